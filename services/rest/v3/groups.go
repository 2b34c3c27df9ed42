package v3

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

type groupResource struct {
	resource
	Cluster     string  `json:"cluster_id"`
	ID          string  `json:"consumer_group_id"`
	Simple      bool    `json:"is_simple"`
	Assignor    string  `json:"partition_assignor"`
	State       string  `json:"state"`
	Coordinator related `json:"coordinator"`
	Consumers   related `json:"consumers"`
	LagSummary  related `json:"lag_summary"`
}

// group is a consumer group of the classic protocol or of the one of KIP-848.
type group struct {
	id          string
	simple      bool // has committed offsets, but never had members
	assignor    string
	state       string // as Kafka's protocol spells it
	coordinator int32
	members     []*member
}

type member struct {
	id         string
	instance   *string
	client     string
	partitions kadm.TopicsList
}

func (a *API) listGroups(q *request) (any, error) {
	if err := a.checkClusterOfGroup(q); err != nil {
		return nil, err
	}
	listed, err := kadm.NewClient(a.producer.Client).ListGroups(q.Context())
	if err != nil {
		return nil, err
	}
	var names []string
	for _, g := range listed.Sorted() {
		if g.ProtocolType == "consumer" || g.ProtocolType == "" {
			names = append(names, g.Group)
		}
	}
	groups, err := a.describeGroups(q.Context(), names)
	if err != nil {
		return nil, err
	}
	var out []*groupResource
	for _, name := range names {
		if g := groups[name]; g != nil {
			out = append(out, describeGroup(q, g))
		}
	}
	return newList("KafkaConsumerGroupList", q.link(q.cluster(), "consumer-groups"), out), nil
}

func (a *API) getGroup(q *request) (any, error) {
	g, err := a.readGroup(q)
	switch {
	case err != nil:
		return nil, err
	case g == nil:
		return nil, errNotFound
	}
	return describeGroup(q, g), nil
}

func (a *API) checkClusterOfGroup(q *request) error {
	resp, err := a.readCluster(q.Context(), "")
	if err == nil && clusterID(resp) != q.cluster() {
		return notFound("Cluster %s could not be found.", q.cluster())
	}
	return err
}

// readGroup returns the group in the path, or nil if the group does not exist.
func (a *API) readGroup(q *request) (*group, error) {
	if err := a.checkClusterOfGroup(q); err != nil {
		return nil, err
	}
	name := q.PathValue("group")
	all, err := a.describeGroups(q.Context(), []string{name})
	return all[name], err
}

// describeGroups returns the groups that exist and that this client may see.
func (a *API) describeGroups(ctx context.Context, names []string) (map[string]*group, error) {
	if len(names) == 0 {
		return nil, nil // without names, the client would describe all groups
	}
	admin := kadm.NewClient(a.producer.Client)
	classic, err := awaitCoordinators(ctx, func() (kadm.DescribedGroups, error) {
		return admin.DescribeGroups(ctx, names...)
	})
	if err := ignoreForbidden(err); err != nil {
		return nil, err
	}
	out := map[string]*group{}
	var rest []string
	for _, name := range names {
		describedGroup, ok := classic[name]
		switch {
		case !ok, errors.Is(describedGroup.Err, kerr.GroupIDNotFound), describedGroup.State == "Dead":
			rest = append(rest, name)
		case describedGroup.Err != nil:
			return nil, describedGroup.Err
		default:
			out[name] = fromClassic(&describedGroup)
		}
	}
	if len(rest) == 0 {
		return out, nil
	}
	modern, err := admin.DescribeConsumerGroups(ctx, rest...)
	if err := ignoreForbidden(err); err != nil {
		return nil, err
	}
	for name, consumerGroup := range modern {
		switch {
		case errors.Is(consumerGroup.Err, kerr.GroupIDNotFound),
			errors.Is(consumerGroup.Err, kerr.UnsupportedVersion): // Kafka 3.9 without KIP-848
		case consumerGroup.Err != nil:
			return nil, consumerGroup.Err
		default:
			out[name] = fromModern(&consumerGroup)
		}
	}
	return out, nil
}

// coordinatorPause is the pause between two searches for the coordinators of groups.
const coordinatorPause = 100 * time.Millisecond

// awaitCoordinators calls ask until the groups have coordinators. Kafka creates the topic for their
// offsets when a client first looks for a coordinator, and may take seconds to do so.
func awaitCoordinators[T any](ctx context.Context, ask func() (T, error)) (T, error) {
	for {
		answer, err := ask()
		if !errors.Is(err, kerr.CoordinatorNotAvailable) {
			return answer, err
		}
		select {
		case <-time.After(coordinatorPause):
		case <-ctx.Done():
			return answer, err
		}
	}
}

// ignoreForbidden drops the errors for groups that this client may not see, and for brokers that do
// not know the protocol of KIP-848.
func ignoreForbidden(err error) error {
	var denied *kadm.AuthError
	if errors.As(err, &denied) || errors.Is(err, kerr.UnsupportedVersion) {
		return nil
	}
	return err
}

func fromClassic(g *kadm.DescribedGroup) *group {
	out := &group{
		id:          g.Group,
		simple:      g.ProtocolType == "",
		assignor:    g.Protocol,
		state:       g.State,
		coordinator: g.Coordinator.NodeID,
	}
	for _, m := range g.Members {
		partitions := kadm.TopicsSet{}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				partitions.Add(t.Topic, t.Partitions...)
			}
		}
		out.members = append(out.members,
			&member{
				id:         m.MemberID,
				instance:   m.InstanceID,
				client:     m.ClientID,
				partitions: partitions.Sorted(),
			})
	}
	return out
}

func fromModern(g *kadm.DescribedConsumerGroup) *group {
	out := &group{
		id:          g.Group,
		assignor:    g.AssignorName,
		state:       g.State,
		coordinator: g.Coordinator.NodeID,
	}
	for _, m := range g.Members {
		out.members = append(out.members,
			&member{
				id:         m.MemberID,
				instance:   m.InstanceID,
				client:     m.ClientID,
				partitions: m.Assignment.Sorted(),
			})
	}
	return out
}

// groupStates are the states that clients know, by their names in Kafka's protocol.
var groupStates = map[string]string{
	"PreparingRebalance":  "PREPARING_REBALANCE",
	"CompletingRebalance": "COMPLETING_REBALANCE",
	"Stable":              "STABLE",
	"Dead":                "DEAD",
	"Empty":               "EMPTY",
}

func describeGroup(q *request, g *group) *groupResource {
	cluster := q.cluster()
	path := []string{cluster, "consumer-groups", g.id}
	state := groupStates[g.state]
	if state == "" {
		state = "UNKNOWN"
	}
	return &groupResource{
		resource: resource{"KafkaConsumerGroup", metadata{
			q.link(path...), resourceName(cluster, "consumer-group", g.id)}},
		Cluster:     cluster,
		ID:          g.id,
		Simple:      g.simple,
		Assignor:    g.assignor,
		State:       state,
		Coordinator: q.related(cluster, "brokers", strconv.Itoa(int(g.coordinator))),
		Consumers:   q.related(append(path, "consumers")...),
		LagSummary:  q.related(append(path, "lag-summary")...),
	}
}
