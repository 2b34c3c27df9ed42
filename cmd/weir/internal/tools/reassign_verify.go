package tools

import (
	"context"
	"fmt"
	"slices"

	"weir/client"
	"weir/protocol"
)

// verifyPlan is --verify.
func (t *reassignTool) verifyPlan(ctx context.Context, plan moves) error {
	running, err := t.kafka.ListReassignments(ctx)
	if err != nil {
		return client.Execution(err)
	}
	fmt.Fprintln(t.Out, "Status of partition reassignment:")
	wanted := plan.partitions()
	now := map[string]map[int32][]int32{}
	for _, p := range client.SortedPartitions(wanted) {
		if _, ok := running[p]; ok {
			fmt.Fprintf(t.Out, "Reassignment of partition %s is still in progress.\n", p)
			continue
		}
		if now[p.Topic] == nil {
			if now[p.Topic], err = t.replicasNow(ctx, p.Topic); err != nil {
				return err
			}
		}
		current := now[p.Topic][p.Partition]
		switch {
		case slices.Equal(current, wanted[p]):
			fmt.Fprintf(t.Out, "Reassignment of partition %s is completed.\n", p)
		default:
			fmt.Fprintf(t.Out, "There is no active reassignment of partition %s, but replica set is %s rather "+
				"than %s.\n", p, joinIDs(current, ","), joinIDs(wanted[p], ","))
		}
	}
	moving, err := t.verifyDirs(ctx, plan.dirs())
	if err != nil {
		return err
	}
	if len(running) > 0 || moving || t.preserveThrottles.Given() {
		return nil
	}
	return t.clearThrottles(ctx, plan)
}

// replicasNow returns the replicas of a topic's partitions. A topic that does not exist has none.
func (t *reassignTool) replicasNow(ctx context.Context, topic string) (map[int32][]int32, error) {
	now := map[int32][]int32{}
	described, err := t.kafka.DescribeTopics(ctx, []string{topic}, 2000)
	if client.Is(err, protocol.UnknownTopicOrPartition) {
		return now, nil
	}
	if err != nil {
		return nil, client.Execution(err)
	}
	for _, t := range described {
		for _, p := range t.Partitions {
			now[p.Partition] = p.Replicas
		}
	}
	return now, nil
}

// verifyDirs shows which replicas have reached their log directories. It reports whether one is
// still being moved, or will be when its disk returns.
func (t *reassignTool) verifyDirs(ctx context.Context, planned map[client.Replica]string) (moving bool, err error) {
	dirs, err := t.kafka.ReplicaLogDirs(ctx, sortedReplicas(planned))
	if err != nil {
		return false, client.Execution(err)
	}
	for _, r := range sortedReplicas(planned) {
		d, want := dirs[r], planned[r]
		moving = moving || d.Future != "" || d.Current == ""
		switch {
		case d.Current == "":
			fmt.Fprintf(t.Out, "Partition %s is not found in any live log dir on broker %d. There is likely an "+
				"offline log directory on the broker.\n", r.TopicPartition, r.Broker)
		case d.Future == want:
			fmt.Fprintf(t.Out, "Reassignment of replica %s is still in progress.\n", r)
		case d.Future != "":
			fmt.Fprintf(t.Out, "Partition %s on broker %d is being moved to log dir %s instead of %s.\n",
				r.TopicPartition, r.Broker, d.Future, want)
		case d.Current == want:
			fmt.Fprintf(t.Out, "Reassignment of replica %s completed successfully.\n", r)
		default:
			fmt.Fprintf(t.Out, "Partition %s on broker %d is not being moved from log dir %s to %s.\n",
				r.TopicPartition, r.Broker, d.Current, want)
		}
	}
	if len(planned) == 0 {
		fmt.Fprintln(t.Out)
	}
	return moving, nil
}

// cancelPlan is --cancel.
func (t *reassignTool) cancelPlan(ctx context.Context, plan moves) error {
	running, err := t.kafka.ListReassignments(ctx)
	if err != nil {
		return client.Execution(err)
	}
	active := map[client.TopicPartition][]int32{}
	for _, p := range plan {
		if reassignment := running[p.TopicPartition]; len(reassignment.Adding)+len(reassignment.Removing) > 0 {
			active[p.TopicPartition] = nil
		}
	}
	if len(active) == 0 {
		fmt.Fprintln(t.Out, "None of the specified partition reassignments are active.")
	} else {
		failed, err := t.kafka.Reassign(ctx, active, false)
		if err != nil {
			return client.Execution(err)
		}
		if len(failed) > 0 {
			return terseError(fmt.Sprintf("Error cancelling partition reassignment%s for:\n%s",
				plural(len(failed)), reasons(failed)))
		}
		fmt.Fprintf(t.Out, "Successfully cancelled partition reassignment%s for: %s\n",
			plural(len(active)), names(active))
	}
	dirs, err := t.kafka.ReplicaLogDirs(ctx, sortedReplicas(plan.dirs()))
	if err != nil {
		return client.Execution(err)
	}
	back := map[client.Replica]string{}
	for replica, d := range dirs {
		if d.Future != "" {
			back[replica] = d.Current
		}
	}
	if len(back) == 0 {
		fmt.Fprint(t.Out, "None of the specified partition moves are active.")
	} else if err := t.moveDirs(ctx, back); err != nil {
		return err
	}
	if t.preserveThrottles.Given() {
		return nil
	}
	return t.clearThrottles(ctx, plan)
}
