package v3

import (
	"strconv"
)

// offsetsResource says where the records of a partition begin and end.
type offsetsResource struct {
	resource
	Cluster  string `json:"cluster_id"`
	Topic    string `json:"topic_name"`
	ID       int32  `json:"partition_id"`
	Earliest int64  `json:"earliest_offset"`
	Latest   int64  `json:"latest_offset"`
}

// bothOffsets is the only value of the parameter offset_type.
const bothOffsets = "earliest_and_latest"

func (a *API) getOffsets(q *request) (any, error) {
	if kind := q.URL.Query().Get("offset_type"); kind != "" && kind != bothOffsets {
		return nil, badRequest("offset_type:%s is invalid", kind)
	}
	p, err := a.readPartition(q)
	if err != nil {
		return nil, err
	}
	if p == nil {
		return nil, errNotFound
	}
	cluster, topic := q.cluster(), q.PathValue("topic")
	id := strconv.Itoa(int(p.Partition))
	out := &offsetsResource{
		resource: resource{"KafkaPartitionWithOffsets", metadata{
			q.link(cluster, "topics", topic, "partitions", id, "offset"),
			resourceName(cluster, "topic", topic, "partition", id, "offset_type", bothOffsets)}},
		Cluster: cluster,
		Topic:   topic,
		ID:      p.Partition,
	}
	starts, err := a.admin.ListStartOffsets(q.Context(), topic)
	if err != nil {
		return nil, err
	}
	ends, err := a.admin.ListEndOffsets(q.Context(), topic)
	if err != nil {
		return nil, err
	}
	start, _ := starts.Lookup(topic, p.Partition)
	end, _ := ends.Lookup(topic, p.Partition)
	out.Earliest, out.Latest = start.Offset, end.Offset
	if start.Err != nil {
		return nil, start.Err
	}
	return out, end.Err
}
