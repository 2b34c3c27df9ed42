package v2

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"weir/services/rest/cluster"
)

func (a *API) root(*request) (any, error) { return struct{}{}, nil }

func (a *API) listBrokers(q *request) (any, error) {
	ctx, cancel := q.limited()
	defer cancel()
	brokers, err := a.admin.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	ids := brokers.NodeIDs()
	slices.Sort(ids)
	return map[string][]int32{"brokers": ids}, nil
}

func (a *API) listTopics(q *request) (any, error) {
	ctx, cancel := q.limited()
	defer cancel()
	topics, err := a.admin.ListTopics(ctx)
	if err != nil {
		return nil, err
	}
	return append([]string{}, topics.Names()...), nil
}

// topicAnswer describes a topic.
type topicAnswer struct {
	Name       string             `json:"name"`
	Configs    map[string]*string `json:"configs"`
	Partitions []partitionAnswer  `json:"partitions"`
}

// partitionAnswer describes a partition.
type partitionAnswer struct {
	Partition int32           `json:"partition"`
	Leader    int32           `json:"leader"`
	Replicas  []replicaAnswer `json:"replicas"`
}

type replicaAnswer struct {
	Broker int32 `json:"broker"`
	Leader bool  `json:"leader"`
	InSync bool  `json:"in_sync"`
}

func (a *API) getTopic(q *request) (any, error) {
	ctx, cancel := q.limited()
	defer cancel()
	name := q.PathValue("topic")
	partitions, err := a.describePartitions(ctx, name)
	if err != nil {
		return nil, err
	}
	described, err := a.admin.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return nil, err
	}
	configs := map[string]*string{}
	for _, topic := range described {
		if topic.Err != nil {
			return nil, topic.Err
		}
		for _, c := range topic.Configs {
			configs[c.Key] = c.Value
		}
	}
	return topicAnswer{name, configs, partitions}, nil
}

// describePartitions returns the partitions of a topic in order.
func (a *API) describePartitions(ctx context.Context, topic string) ([]partitionAnswer, error) {
	metadata, err := a.admin.Metadata(ctx, topic)
	if err != nil {
		return nil, err
	}
	found, ok := metadata.Topics[topic]
	if !ok {
		return nil, kerr.UnknownTopicOrPartition
	}
	if found.Err != nil {
		return nil, found.Err
	}
	all := make([]partitionAnswer, 0, len(found.Partitions))
	for _, p := range found.Partitions {
		all = append(all, describePartition(p))
	}
	slices.SortFunc(all, func(a, b partitionAnswer) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	return all, nil
}

func describePartition(p kadm.PartitionDetail) partitionAnswer {
	answer := partitionAnswer{p.Partition, p.Leader, make([]replicaAnswer, 0, len(p.Replicas))}
	for _, id := range p.Replicas {
		answer.Replicas = append(answer.Replicas,
			replicaAnswer{id, id == p.Leader, slices.Contains(p.ISR, id)})
	}
	return answer
}

func (a *API) listPartitions(q *request) (any, error) {
	ctx, cancel := q.limited()
	defer cancel()
	return a.describePartitions(ctx, q.PathValue("topic"))
}

var errNoPartition = &cluster.Error{Status: 404, Code: 40402, Message: "Partition not found."}

func (a *API) getPartition(q *request) (any, error) {
	ctx, cancel := q.limited()
	defer cancel()
	return a.findPartition(ctx, q)
}

// findPartition returns the partition in the path of a request.
func (a *API) findPartition(ctx context.Context, q *request) (*partitionAnswer, error) {
	number, err := q.partition()
	if err != nil {
		return nil, err
	}
	all, err := a.describePartitions(ctx, q.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	for i := range all {
		if all[i].Partition == number {
			return &all[i], nil
		}
	}
	return nil, errNoPartition
}

func (a *API) getPartitionOffsets(q *request) (any, error) {
	ctx, cancel := q.limited()
	defer cancel()
	p, err := a.findPartition(ctx, q)
	if err != nil {
		return nil, err
	}
	first, err := findOffset(ctx, a.admin.ListStartOffsets, q.PathValue("topic"), p.Partition)
	if err != nil {
		return nil, err
	}
	end, err := findOffset(ctx, a.admin.ListEndOffsets, q.PathValue("topic"), p.Partition)
	if err != nil {
		return nil, err
	}
	return struct {
		Beginning int64 `json:"beginning_offset"`
		End       int64 `json:"end_offset"`
	}{first, end}, nil
}

func findOffset(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error),
	topic string, partition int32,
) (int64, error) {
	listed, err := list(ctx, topic)
	if err != nil {
		return 0, err
	}
	found, ok := listed.Lookup(topic, partition)
	if !ok {
		return 0, errNoPartition
	}
	return found.Offset, found.Err
}
