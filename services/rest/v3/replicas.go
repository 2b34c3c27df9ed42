package v3

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type replicaResource struct {
	resource
	Cluster   string  `json:"cluster_id"`
	Topic     string  `json:"topic_name"`
	Partition int32   `json:"partition_id"`
	BrokerID  int32   `json:"broker_id"`
	Leads     bool    `json:"is_leader"`
	InSync    bool    `json:"is_in_sync"`
	Broker    related `json:"broker"`
}

func (a *API) listReplicas(q *request) (any, error) {
	p, err := a.readReplicas(q)
	if err != nil {
		return nil, err
	}
	topic := q.PathValue("topic")
	var out []*replicaResource
	for _, broker := range p.Replicas {
		out = append(out, describeReplica(q, topic, p, broker))
	}
	return newList("KafkaReplicaList", q.link(q.cluster(), "topics", topic, "partitions",
		strconv.Itoa(int(p.Partition)), "replicas"), out), nil
}

func (a *API) getReplica(q *request) (any, error) {
	broker, err := q.number("broker")
	if err != nil {
		return nil, err
	}
	p, err := a.readReplicas(q)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(p.Replicas, broker) {
		return nil, errNotFound
	}
	return describeReplica(q, q.PathValue("topic"), p, broker), nil
}

// readReplicas returns the partition in the path, or an error if the topic has no such partition.
func (a *API) readReplicas(q *request) (*kmsg.MetadataResponseTopicPartition, error) {
	p, err := a.readPartition(q)
	if p == nil && err == nil {
		return nil, notFound("Partition %s of topic %s could not be found on cluster %s.",
			q.PathValue("partition"), q.PathValue("topic"), q.cluster())
	}
	return p, err
}

// listReplicasOfBroker lists the replicas of all topics, also of internal ones.
func (a *API) listReplicasOfBroker(q *request) (any, error) {
	id, err := q.number("broker")
	if err != nil {
		return nil, err
	}
	resp, err := a.readMetadata(q.Context(), q.cluster(), kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool {
		return b.NodeID == id
	}) {
		return nil, notFound("Broker %d cannot be found.", id)
	}
	var out []*replicaResource
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			if p := &topic.Partitions[i]; slices.Contains(p.Replicas, id) {
				out = append(out, describeReplica(q, *topic.Topic, p, id))
			}
		}
	}
	slices.SortFunc(out, func(a, b *replicaResource) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return newList("KafkaReplicaList", q.link(q.cluster(), "brokers", strconv.Itoa(int(id)),
		"partition-replicas"), out), nil
}

func describeReplica(
	q *request, topic string, p *kmsg.MetadataResponseTopicPartition, broker int32,
) *replicaResource {
	cluster, partition := q.cluster(), strconv.Itoa(int(p.Partition))
	id := strconv.Itoa(int(broker))
	return &replicaResource{
		resource: resource{"KafkaReplica", metadata{
			q.link(cluster, "topics", topic, "partitions", partition, "replicas", id),
			resourceName(cluster, "topic", topic, "partition", partition, "replica", id)}},
		Cluster:   cluster,
		Topic:     topic,
		Partition: p.Partition,
		BrokerID:  broker,
		Leads:     p.Leader == broker,
		InSync:    slices.Contains(p.ISR, broker),
		Broker:    q.related(cluster, "brokers", id),
	}
}
