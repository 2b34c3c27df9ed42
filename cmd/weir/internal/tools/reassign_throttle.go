package tools

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/client"
)

// dirRate is the setting that slows the moves between the log directories of a broker down.
const dirRate = "replica.alter.log.dirs.io.max.bytes.per.second"

// limit sets the throttles that the options ask for.
func (t *reassignTool) limit(
	ctx context.Context, running map[client.TopicPartition]client.Reassignment, wanted,
	current map[client.TopicPartition][]int32, plan moves,
) error {
	rate := t.throttle.Int64()
	dirs := t.dirThrottle.Int64()
	if err := t.ValueError(); err != nil || rate < 0 && dirs < 0 {
		return err
	}
	fmt.Fprintln(t.Out, mustVerify)
	if rate >= 0 {
		copied := client.PlanCopies(running, wanted, current)
		if err := t.kafka.LimitCopies(ctx, copied, rate); err != nil {
			return client.Execution(err)
		}
		fmt.Fprintf(t.Out, "The inter-broker throttle limit was set to %d B/s\n", rate)
	}
	if dirs < 0 {
		return nil
	}
	var brokers []int32
	for r := range plan.dirs() {
		brokers = append(brokers, r.Broker)
	}
	limit := client.Properties{dirRate: strconv.FormatInt(dirs, 10)}
	if err := t.kafka.AlterBrokers(ctx, brokers, limit, nil); err != nil {
		return client.Execution(err)
	}
	fmt.Fprintf(t.Out, "The replica-alter-dir throttle limit was set to %d B/s\n", dirs)
	return nil
}

// clearThrottles removes the throttles from all brokers and from the topics of a plan.
func (t *reassignTool) clearThrottles(ctx context.Context, plan moves) error {
	nodes, err := t.kafka.Brokers(ctx)
	if err != nil {
		return client.Execution(err)
	}
	var ids []int32
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	for _, p := range plan {
		ids = append(ids, p.replicas...)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	fmt.Fprintf(t.Out, "Clearing broker-level throttles on broker%s %s\n", plural(len(ids)), joinIDs(ids, ","))
	if err := t.kafka.AlterBrokers(ctx, ids, nil, []string{client.LeaderRate, client.FollowerRate, dirRate}); err != nil {
		return client.Execution(err)
	}
	topics := topicsOf(client.SortedPartitions(plan.partitions()))
	client.HashOrder(topics, 0)
	fmt.Fprintf(t.Out, "Clearing topic-level throttles on topic%s %s\n", plural(len(topics)), strings.Join(topics, ","))
	for _, topic := range topics {
		lists := []string{client.LeaderReplicas, client.FollowerReplicas}
		err := t.kafka.AlterConfigs(ctx, client.TopicResource, topic, nil, lists)
		if err != nil {
			return client.Execution(err)
		}
	}
	return nil
}
