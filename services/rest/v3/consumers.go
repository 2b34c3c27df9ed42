package v3

import (
	"cmp"
	"slices"
	"strconv"
)

type consumerResource struct {
	resource
	Cluster     string  `json:"cluster_id"`
	Group       string  `json:"consumer_group_id"`
	ID          string  `json:"consumer_id"`
	Instance    *string `json:"instance_id"`
	Client      string  `json:"client_id"`
	Assignments related `json:"assignments"`
}

func (a *API) listConsumers(q *request) (any, error) {
	members, err := a.readMembers(q)
	if err != nil {
		return nil, err
	}
	var out []*consumerResource
	for _, m := range members {
		out = append(out, describeConsumer(q, m))
	}
	slices.SortFunc(out, func(a, b *consumerResource) int { return cmp.Compare(a.ID, b.ID) })
	return newList("KafkaConsumerList",
		q.link(q.cluster(), "consumer-groups", q.PathValue("group"), "consumers"), out), nil
}

func (a *API) getConsumer(q *request) (any, error) {
	m, err := a.readMember(q)
	switch {
	case err != nil:
		return nil, err
	case m == nil:
		return nil, errNotFound
	}
	return describeConsumer(q, m), nil
}

// readMembers returns the members of the group in the path.
func (a *API) readMembers(q *request) ([]*member, error) {
	g, err := a.readGroup(q)
	switch {
	case err != nil:
		return nil, err
	case g == nil:
		return nil, notFound("Consumer Group %s does not exist.", q.PathValue("group"))
	}
	return g.members, nil
}

// readMember returns the member in the path, or nil if the group has no such member.
func (a *API) readMember(q *request) (*member, error) {
	members, err := a.readMembers(q)
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		if m.id == q.PathValue("consumer") {
			return m, nil
		}
	}
	return nil, nil
}

func describeConsumer(q *request, m *member) *consumerResource {
	cluster, group := q.cluster(), q.PathValue("group")
	path := []string{cluster, "consumer-groups", group, "consumers", m.id}
	return &consumerResource{
		resource: resource{"KafkaConsumer", metadata{
			q.link(path...), resourceName(cluster, "consumer-group", group, "consumer", m.id)}},
		Cluster:     cluster,
		Group:       group,
		ID:          m.id,
		Instance:    m.instance,
		Client:      m.client,
		Assignments: q.related(append(path, "assignments")...),
	}
}

type assignmentResource struct {
	resource
	Cluster     string  `json:"cluster_id"`
	Group       string  `json:"consumer_group_id"`
	Consumer    string  `json:"consumer_id"`
	Topic       string  `json:"topic_name"`
	PartitionID int32   `json:"partition_id"`
	Partition   related `json:"partition"`
	Lag         related `json:"lag"`
}

func (a *API) listAssignments(q *request) (any, error) {
	out, err := a.readAssignments(q)
	if err != nil {
		return nil, err
	}
	return newList("KafkaConsumerAssignmentList", q.link(q.cluster(), "consumer-groups",
		q.PathValue("group"), "consumers", q.PathValue("consumer"), "assignments"), out), nil
}

func (a *API) getAssignment(q *request) (any, error) {
	partition, err := q.number("partition")
	if err != nil {
		return nil, err
	}
	all, err := a.readAssignments(q)
	if err != nil {
		return nil, err
	}
	for _, r := range all {
		if r.Topic == q.PathValue("topic") && r.PartitionID == partition {
			return r, nil
		}
	}
	return nil, errNotFound
}

// readAssignments returns the partitions of the consumer in the path, sorted.
func (a *API) readAssignments(q *request) ([]*assignmentResource, error) {
	m, err := a.readMember(q)
	switch {
	case err != nil:
		return nil, err
	case m == nil:
		return nil, notFound("Consumer %s does not exist.", q.PathValue("consumer"))
	}
	var out []*assignmentResource
	for _, t := range m.partitions {
		for _, p := range t.Partitions {
			out = append(out, describeAssignment(q, t.Topic, p))
		}
	}
	return out, nil
}

func describeAssignment(q *request, topic string, partition int32) *assignmentResource {
	cluster, group := q.cluster(), q.PathValue("group")
	consumer, id := q.PathValue("consumer"), strconv.Itoa(int(partition))
	return &assignmentResource{
		resource: resource{"KafkaConsumerAssignment", metadata{
			q.link(cluster, "consumer-groups", group, "consumers", consumer, "assignments", topic,
				"partitions", id),
			resourceName(cluster, "consumer-group", group, "consumer", consumer, "assignment",
				topic, "partition", id)}},
		Cluster:     cluster,
		Group:       group,
		Consumer:    consumer,
		Topic:       topic,
		PartitionID: partition,
		Partition:   q.related(cluster, "topics", topic, "partitions", id),
		Lag:         q.related(cluster, "consumer-groups", group, "lags", topic, "partitions", id),
	}
}
