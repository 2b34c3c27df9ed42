package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/text/java"
	"weir/protocol"
)

// describeTopics prints topics and their partitions.
func (t *topicTool) describeTopics(ctx context.Context) error {
	topics, err := t.chosen(ctx)
	if err != nil {
		return err
	}
	names := make([]string, len(topics))
	for i, topic := range topics {
		names[i] = topic.Name
	}
	configs := slices.Collect(t.kafka.DescribeEach(ctx, client.TopicResource, names))
	for i := range configs {
		if configs[i].Err != nil {
			return configs[i].Err
		}
	}
	live, err := t.kafka.Brokers(ctx)
	if err != nil {
		return err
	}
	moves, err := t.moves(ctx, topics)
	if err != nil {
		return err
	}
	for i, topic := range topics {
		t.printTopic(topic, configs[i].Entries, moves[topic.Name])
		t.printPartitions(topic, configs[i].Entries, live, moves[topic.Name])
	}
	return nil
}

// chosen returns the topics to describe: the one with --topic-id, or those that --topic matches.
func (t *topicTool) chosen(ctx context.Context) ([]client.Topic, error) {
	if t.topicID.Given() {
		id, err := parseUUID(t.topicID.Text())
		if err != nil {
			return nil, errors.Join(t.ValueError(), err)
		}
		if id != (protocol.UUID{}) {
			return t.byID(ctx, id)
		}
	}
	names, err := t.find(ctx)
	if err == nil {
		err = t.exists(names)
	}
	if err != nil || len(names) == 0 {
		return nil, err
	}
	limit := 2000
	if t.limit.Given() {
		limit = t.limit.Int()
		if t.ValueError() != nil {
			return nil, t.ValueError()
		}
	}
	topics, err := t.kafka.DescribeTopics(ctx, names, int32(limit))
	client.HashOrderFunc(topics, len(topics), func(t client.Topic) int32 { return java.HashCode(t.Name) })
	return topics, err
}

func (t *topicTool) byID(ctx context.Context, id protocol.UUID) ([]client.Topic, error) {
	topics, err := t.kafka.Topics(ctx)
	if err != nil {
		return nil, err
	}
	for _, topic := range topics {
		if topic.TopicID == id && !(t.excludeInternal.Given() && internalTopic(*topic.Topic)) {
			return []client.Topic{client.TopicOfMetadata(topic)}, nil
		}
	}
	if t.ifExists.Given() {
		return nil, nil
	}
	return nil, fmt.Errorf("TopicId '%s' does not exist as expected", id)
}

// moves returns the reassignments of the topics, by topic and partition. A cluster that has no
// reassignments, or does not show them to this user, has none.
func (t *topicTool) moves(
	ctx context.Context, topics []client.Topic,
) (map[string]map[int32]kmsg.ListPartitionReassignmentsResponseTopicPartition, error) {
	all := map[string]map[int32]kmsg.ListPartitionReassignmentsResponseTopicPartition{}
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = 30000
	for _, topic := range topics {
		r := kmsg.NewListPartitionReassignmentsRequestTopic()
		r.Topic = topic.Name
		for _, partition := range topic.Partitions {
			r.Partitions = append(r.Partitions, partition.Partition)
		}
		req.Topics = append(req.Topics, r)
	}
	if len(topics) == 0 {
		return all, nil
	}
	answer, err := t.kafka.Call(ctx, "listPartitionReassignments", req)
	if err == nil {
		resp := answer.(*kmsg.ListPartitionReassignmentsResponse)
		err = client.Failure(resp.ErrorCode, resp.ErrorMessage)
		for _, topic := range resp.Topics {
			all[topic.Topic] = map[int32]kmsg.ListPartitionReassignmentsResponseTopicPartition{}
			for _, part := range topic.Partitions {
				all[topic.Topic][part.Partition] = part
			}
		}
	}
	var e *client.Exception
	if errors.As(err, &e) && (e.Code == protocol.UnsupportedVersion || e.Code == protocol.ClusterAuthorizationFailed) {
		err = nil
	}
	return all, err
}

type partitionMoves = map[int32]kmsg.ListPartitionReassignmentsResponseTopicPartition

func (t *topicTool) reports() bool {
	return t.unavailable.Given() || t.underReplicated.Given() || t.underMinISR.Given() || t.atMinISR.Given()
}

func (t *topicTool) printTopic(topic client.Topic, configs []client.ConfigEntry, moves partitionMoves) {
	var changed []string
	configs = slices.Clone(configs)
	client.HashOrderFunc(configs, len(configs), func(c client.ConfigEntry) int32 { return java.HashCode(c.Name) })
	for _, c := range configs {
		if c.Source != kmsg.ConfigSourceDefaultConfig {
			changed = append(changed, c.Name+"="+c.Text())
		}
	}
	if t.reports() || t.overrides.Given() && len(changed) == 0 || len(topic.Partitions) == 0 {
		return
	}
	fmt.Fprintf(t.Out, "Topic: %s", topic.Name)
	if topic.ID != (protocol.UUID{}) {
		fmt.Fprintf(t.Out, "\tTopicId: %s", topic.ID)
	}
	fmt.Fprintf(t.Out, "\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
		len(topic.Partitions), replicationFactor(topic.Partitions[0], moves), strings.Join(changed, ","))
}

// replicationFactor returns how many replicas a partition has without those that a reassignment
// adds.
func replicationFactor(p client.Partition, moves partitionMoves) int {
	m, ok := moves[p.Partition]
	moving := func(id int32) bool {
		return slices.Contains(m.AddingReplicas, id) || slices.Contains(m.RemovingReplicas, id)
	}
	if ok && slices.ContainsFunc(p.Replicas, moving) {
		return len(m.Replicas) - len(m.AddingReplicas)
	}
	return len(p.Replicas)
}

func (t *topicTool) printPartitions(
	topic client.Topic, configs []client.ConfigEntry, live []client.Node, moves partitionMoves,
) {
	if t.overrides.Given() {
		return
	}
	least := 0
	for _, c := range configs {
		if c.Name == "min.insync.replicas" {
			least, _ = strconv.Atoi(c.Text())
		}
	}
	for _, p := range topic.Partitions {
		leaderless := !slices.ContainsFunc(live, func(n client.Node) bool { return n.ID == p.Leader })
		if !t.reports() ||
			t.underReplicated.Given() && replicationFactor(p, moves) > len(p.ISR) ||
			t.unavailable.Given() && leaderless ||
			t.underMinISR.Given() && (leaderless || len(p.ISR) < least) ||
			t.atMinISR.Given() && len(p.ISR) == least {
			t.printPartition(topic.Name, p, leaderless, moves)
		}
	}
}

func (t *topicTool) printPartition(topic string, p client.Partition, leaderless bool, moves partitionMoves) {
	leader := strconv.Itoa(int(p.Leader))
	if leaderless {
		leader = "none"
	}
	fmt.Fprintf(t.Out, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s",
		topic, p.Partition, leader, joinIDs(p.Replicas, ","), joinIDs(p.ISR, ","))
	if m, ok := moves[p.Partition]; ok {
		fmt.Fprintf(t.Out, "\tAdding Replicas: %s\tRemoving Replicas: %s",
			joinIDs(m.AddingReplicas, ","), joinIDs(m.RemovingReplicas, ","))
	}
	elr, last := "N/A", "N/A"
	if p.HasELR {
		elr = joinIDs(p.ELR, ",")
		last = joinIDs(p.LastELR, ",")
	}
	fmt.Fprintf(t.Out, "\tElr: %s\tLastKnownElr: %s\n", elr, last)
}
