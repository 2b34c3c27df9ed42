package v3

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type partitionResource struct {
	resource
	Cluster      string   `json:"cluster_id"`
	Topic        string   `json:"topic_name"`
	ID           int32    `json:"partition_id"`
	Leader       *related `json:"leader"`
	Replicas     related  `json:"replicas"`
	Reassignment related  `json:"reassignment"`
}

func (a *API) listPartitions(q *request) (any, error) {
	t, err := a.readTopic(q.Context(), q.cluster(), q.PathValue("topic"), false)
	if err != nil {
		return nil, err
	}
	var out []*partitionResource
	for i := range t.Partitions {
		out = append(out, describePartition(q, &t.Partitions[i]))
	}
	slices.SortFunc(out, func(a, b *partitionResource) int { return cmp.Compare(a.ID, b.ID) })
	return newList("KafkaPartitionList", q.link(q.cluster(), "topics", *t.Topic, "partitions"),
		out), nil
}

func (a *API) getPartition(q *request) (any, error) {
	p, err := a.readPartition(q)
	if err != nil {
		return nil, err
	}
	if p == nil {
		return nil, errNotFound
	}
	return describePartition(q, p), nil
}

// readPartition returns the partition in the path, or nil if the topic has no such partition.
func (a *API) readPartition(q *request) (*kmsg.MetadataResponseTopicPartition, error) {
	id, err := q.number("partition")
	if err != nil {
		return nil, err
	}
	t, err := a.readTopic(q.Context(), q.cluster(), q.PathValue("topic"), false)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		e := toAPIError(err)
		e.Message = fmt.Sprintf("This server does not host topic-partition %d for topic %s", id,
			q.PathValue("topic"))
		return nil, e
	case err != nil:
		return nil, err
	}
	for i := range t.Partitions {
		if t.Partitions[i].Partition == id {
			return &t.Partitions[i], nil
		}
	}
	return nil, nil
}

func describePartition(q *request, p *kmsg.MetadataResponseTopicPartition) *partitionResource {
	cluster, topic := q.cluster(), q.PathValue("topic")
	id := strconv.Itoa(int(p.Partition))
	path := []string{cluster, "topics", topic, "partitions", id}
	out := &partitionResource{
		resource: resource{"KafkaPartition", metadata{
			q.link(path...), resourceName(cluster, "topic", topic, "partition", id)}},
		Cluster:      cluster,
		Topic:        topic,
		ID:           p.Partition,
		Replicas:     q.related(append(path, "replicas")...),
		Reassignment: q.related(append(path, "reassignment")...),
	}
	if p.Leader >= 0 {
		link := q.related(append(path, "replicas", strconv.Itoa(int(p.Leader)))...)
		out.Leader = &link
	}
	return out
}
