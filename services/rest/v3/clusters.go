package v3

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type clusterResource struct {
	resource
	ID             string   `json:"cluster_id"`
	Controller     *related `json:"controller"`
	ACLs           related  `json:"acls"`
	Brokers        related  `json:"brokers"`
	BrokerConfigs  related  `json:"broker_configs"`
	ConsumerGroups related  `json:"consumer_groups"`
	Topics         related  `json:"topics"`
	Reassignments  related  `json:"partition_reassignments"`
}

func (a *API) listClusters(q *request) (any, error) {
	resp, err := a.readCluster(q.Context(), "")
	if err != nil {
		return nil, err
	}
	return newList("KafkaClusterList", q.link(), []*clusterResource{describeCluster(q, resp)}), nil
}

func (a *API) getCluster(q *request) (any, error) {
	resp, err := a.readCluster(q.Context(), "")
	switch {
	case err != nil:
		return nil, err
	case clusterID(resp) != q.cluster():
		return nil, errNotFound
	}
	return describeCluster(q, resp), nil
}

func describeCluster(q *request, m *kmsg.MetadataResponse) *clusterResource {
	id := clusterID(m)
	c := &clusterResource{
		resource:       resource{"KafkaCluster", metadata{q.link(id), resourceName(id)}},
		ID:             id,
		ACLs:           q.related(id, "acls"),
		Brokers:        q.related(id, "brokers"),
		BrokerConfigs:  q.related(id, "broker-configs"),
		ConsumerGroups: q.related(id, "consumer-groups"),
		Topics:         q.related(id, "topics"),
		Reassignments:  q.related(id, "topics", "-", "partitions", "-", "reassignment"),
	}
	if m.ControllerID >= 0 {
		link := q.related(id, "brokers", strconv.Itoa(int(m.ControllerID)))
		c.Controller = &link
	}
	return c
}
