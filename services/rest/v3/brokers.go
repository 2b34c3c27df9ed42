package v3

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type brokerResource struct {
	resource
	Cluster  string  `json:"cluster_id"`
	ID       int32   `json:"broker_id"`
	Host     string  `json:"host"`
	Port     int32   `json:"port"`
	Rack     *string `json:"rack"`
	Configs  related `json:"configs"`
	Replicas related `json:"partition_replicas"`
}

func (a *API) listBrokers(q *request) (any, error) {
	resp, err := a.readCluster(q.Context(), q.cluster())
	if err != nil {
		return nil, err
	}
	var all []*brokerResource
	for i := range resp.Brokers {
		all = append(all, describeBroker(q, &resp.Brokers[i]))
	}
	return newList("KafkaBrokerList", q.link(q.cluster(), "brokers"), all), nil
}

func (a *API) getBroker(q *request) (any, error) {
	id, err := q.number("broker")
	if err != nil {
		return nil, err
	}
	resp, err := a.readCluster(q.Context(), q.cluster())
	if err != nil {
		return nil, err
	}
	for i := range resp.Brokers {
		if resp.Brokers[i].NodeID == id {
			return describeBroker(q, &resp.Brokers[i]), nil
		}
	}
	return nil, errNotFound
}

func describeBroker(q *request, b *kmsg.MetadataResponseBroker) *brokerResource {
	cluster, id := q.cluster(), strconv.Itoa(int(b.NodeID))
	return &brokerResource{
		resource: resource{"KafkaBroker", metadata{
			q.link(cluster, "brokers", id), resourceName(cluster, "broker", id)}},
		Cluster:  cluster,
		ID:       b.NodeID,
		Host:     b.Host,
		Port:     b.Port,
		Rack:     b.Rack,
		Configs:  q.related(cluster, "brokers", id, "configs"),
		Replicas: q.related(cluster, "brokers", id, "partition-replicas"),
	}
}
