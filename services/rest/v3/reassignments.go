package v3

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/services/rest/cluster"
)

type reassignmentResource struct {
	resource
	Cluster   string  `json:"cluster_id"`
	Topic     string  `json:"topic_name"`
	Partition int32   `json:"partition_id"`
	Adding    []int32 `json:"adding_replicas"`
	Removing  []int32 `json:"removing_replicas"`
	Replicas  related `json:"replicas"`
}

// listReassignments lists those of all topics, or of the topic in the path.
func (a *API) listReassignments(q *request) (any, error) {
	all, err := a.readReassignments(q)
	if err != nil {
		return nil, err
	}
	topic := cmp.Or(q.PathValue("topic"), "-")
	return newList("KafkaReassignmentList",
		q.link(q.cluster(), "topics", topic, "partitions", "-", "reassignments"), all), nil
}

func (a *API) getReassignment(q *request) (any, error) {
	partition, err := q.number("partition")
	if err != nil {
		return nil, err
	}
	all, err := a.readReassignments(q)
	if err != nil {
		return nil, err
	}
	for _, r := range all {
		if r.Partition == partition {
			return r, nil
		}
	}
	return nil, errNotFound
}

// readReassignments asks for the partitions that move between brokers now. If the path has a topic,
// only the partitions of this topic are returned.
func (a *API) readReassignments(q *request) ([]*reassignmentResource, error) {
	if _, err := a.readCluster(q.Context(), q.cluster()); err != nil {
		return nil, err
	}
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(q.Context(), a.producer.Client)
	if err != nil {
		return nil, err
	}
	if err := cluster.CheckCode(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	var out []*reassignmentResource
	for _, t := range resp.Topics {
		if only := q.PathValue("topic"); only != "" && only != t.Topic {
			continue
		}
		for i := range t.Partitions {
			out = append(out, describeReassignment(q, t.Topic, &t.Partitions[i]))
		}
	}
	slices.SortFunc(out, func(a, b *reassignmentResource) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return out, nil
}

func describeReassignment(
	q *request, topic string, p *kmsg.ListPartitionReassignmentsResponseTopicPartition,
) *reassignmentResource {
	cluster, id := q.cluster(), strconv.Itoa(int(p.Partition))
	return &reassignmentResource{
		resource: resource{"KafkaReassignment", metadata{
			q.link(cluster, "topics", topic, "partitions", id, "reassignment"),
			resourceName(cluster, "topic", topic, "partition", id, "reassignment")}},
		Cluster:   cluster,
		Topic:     topic,
		Partition: p.Partition,
		Adding:    append([]int32{}, p.AddingReplicas...),
		Removing:  append([]int32{}, p.RemovingReplicas...),
		Replicas:  q.related(cluster, "topics", topic, "partitions", id, "replicas"),
	}
}
