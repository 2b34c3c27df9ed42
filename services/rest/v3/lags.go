package v3

import (
	"cmp"
	"slices"
	"strconv"
)

type lagResource struct {
	resource
	Cluster   string  `json:"cluster_id"`
	Group     string  `json:"consumer_group_id"`
	Topic     string  `json:"topic_name"`
	Partition int32   `json:"partition_id"`
	Consumer  string  `json:"consumer_id"` // "" if the partition has no consumer
	Instance  *string `json:"instance_id"`
	Client    string  `json:"client_id"`
	Current   int64   `json:"current_offset"`
	End       int64   `json:"log_end_offset"`
	Lag       int64   `json:"lag"`
}

func (a *API) listLags(q *request) (any, error) {
	out, err := a.readLags(q)
	if err != nil {
		return nil, err
	}
	return newList("KafkaConsumerLagList",
		q.link(q.cluster(), "consumer-groups", q.PathValue("group"), "lags"), out), nil
}

func (a *API) getLag(q *request) (any, error) {
	partition, err := q.number("partition")
	if err != nil {
		return nil, err
	}
	all, err := a.readLags(q)
	if err != nil {
		return nil, err
	}
	for _, r := range all {
		if r.Topic == q.PathValue("topic") && r.Partition == partition {
			return r, nil
		}
	}
	return nil, errNotFound
}

// readLags returns the lag of each partition for which the group in the path has committed an
// offset. The greatest lag is the first.
func (a *API) readLags(q *request) ([]*lagResource, error) {
	group, err := a.readGroup(q)
	switch {
	case err != nil:
		return nil, err
	case group == nil:
		return nil, notFound("Consumer Group %s could not be found.", q.PathValue("group"))
	}
	committed, err := a.admin.FetchOffsets(q.Context(), group.id)
	switch {
	case err != nil:
		return nil, err
	case len(committed) == 0:
		return nil, notFound("Consumer group offsets could not be found.")
	}
	ends, err := a.admin.ListCommittedOffsets(q.Context(), committed.Offsets().TopicsSet().Topics()...)
	if err != nil {
		return nil, err
	}
	consumers := group.consumers()
	var out []*lagResource
	for _, c := range committed.Sorted() {
		end, ok := ends.Lookup(c.Topic, c.Partition)
		if c.Err != nil || !ok || end.Err != nil {
			continue // the topic was deleted, or the partition has no leader now
		}
		r := newLagResource(q, c.Topic, c.Partition)
		r.Current, r.End = c.At, end.Offset
		r.Lag = max(0, r.End-r.Current)
		if member := consumers[topicPartition{c.Topic, c.Partition}]; member != nil {
			r.Consumer, r.Client = member.id, member.client
			r.Instance = member.instance
		}
		out = append(out, r)
	}
	slices.SortStableFunc(out, func(a, b *lagResource) int { return cmp.Compare(b.Lag, a.Lag) })
	return out, nil
}

type topicPartition struct {
	topic string
	id    int32
}

// consumers returns the member that each partition is assigned to.
func (g *group) consumers() map[topicPartition]*member {
	out := map[topicPartition]*member{}
	for _, m := range g.members {
		for _, t := range m.partitions {
			for _, p := range t.Partitions {
				out[topicPartition{t.Topic, p}] = m
			}
		}
	}
	return out
}

func newLagResource(q *request, topic string, partition int32) *lagResource {
	cluster, group := q.cluster(), q.PathValue("group")
	id := strconv.Itoa(int(partition))
	return &lagResource{
		resource: resource{"KafkaConsumerLag", metadata{
			q.link(cluster, "consumer-groups", group, "lags", topic, "partitions", id),
			resourceName(cluster, "consumer-group", group, "lag", topic, "partition", id)}},
		Cluster:   cluster,
		Group:     group,
		Topic:     topic,
		Partition: partition,
	}
}

type lagSummaryResource struct {
	resource
	Cluster      string  `json:"cluster_id"`
	Group        string  `json:"consumer_group_id"`
	Max          int64   `json:"max_lag"`
	Total        int64   `json:"total_lag"`
	ConsumerID   string  `json:"max_lag_consumer_id"`
	Consumer     related `json:"max_lag_consumer"`
	ClientID     string  `json:"max_lag_client_id"`
	InstanceID   *string `json:"max_lag_instance_id"`
	Topic        string  `json:"max_lag_topic_name"`
	PartitionID  int32   `json:"max_lag_partition_id"`
	MaxPartition related `json:"max_lag_partition"`
}

func (a *API) getLagSummary(q *request) (any, error) {
	all, err := a.readLags(q)
	switch {
	case err != nil:
		return nil, err
	case len(all) == 0:
		return nil, notFound("Consumer group offsets could not be found.")
	}
	cluster, group := q.cluster(), q.PathValue("group")
	worst := all[0]
	out := &lagSummaryResource{
		resource: resource{"KafkaConsumerGroupLagSummary", metadata{
			q.link(cluster, "consumer-groups", group, "lag-summary"),
			resourceName(cluster, "consumer-group", group, "lag-summary")}},
		Cluster:     cluster,
		Group:       group,
		Max:         worst.Lag,
		ConsumerID:  worst.Consumer,
		Consumer:    q.related(cluster, "consumer-groups", group, "consumers", worst.Consumer),
		ClientID:    worst.Client,
		InstanceID:  worst.Instance,
		Topic:       worst.Topic,
		PartitionID: worst.Partition,
		MaxPartition: q.related(cluster, "topics", worst.Topic, "partitions",
			strconv.Itoa(int(worst.Partition))),
	}
	for _, r := range all {
		out.Total += r.Lag
	}
	return out, nil
}
