package client

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/offline"
	"weir/internal/report/permits"
	"weir/internal/text/java"
	"weir/protocol"
)

// Group is a group as ListGroups returns it.
type Group struct {
	ID, Protocol string
	State, Type  string // in Kafka's spelling, or "" if an old broker does not return it
}

// IsShare reports whether the members of a group share the records of each partition.
func (g Group) IsShare() bool { return strings.EqualFold(g.Type, "share") }

// FindGroup returns the group with a name. ok is false if there is no such group. A group that
// the user may not describe, or whose coordinator is offline, is an error.
func (c *Client) FindGroup(ctx context.Context, name string) (g Group, ok bool, err error) {
	groups, err := c.ListGroups(ctx, nil, nil)
	index := slices.IndexFunc(groups, func(g Group) bool { return g.ID == name })
	if err != nil {
		return Group{}, false, err
	}
	if index < 0 {
		return Group{}, false, c.whyUnlisted(ctx, name)
	}
	return groups[index], true, nil
}

// whyUnlisted returns an error if a group may exist although no broker lists it.
func (c *Client) whyUnlisted(ctx context.Context, name string) error {
	brokers, err := c.Brokers(ctx)
	if err != nil || len(brokers) == 0 {
		return err
	}
	// Any broker checks the permission. Looking for the coordinator would create the offsets topic.
	resp, err := c.CallBroker(ctx, brokers[0].ID, "describeGroups", &kmsg.DescribeGroupsRequest{Groups: []string{name}})
	if err != nil {
		return err
	}
	leaderless, partitions := c.OfflineCoordinators(ctx)
	for _, g := range resp.(*kmsg.DescribeGroupsResponse).Groups {
		if protocol.Code(g.ErrorCode) == protocol.GroupAuthorizationFailed {
			return Failure(g.ErrorCode, nil)
		}
		// The offsets topic is hidden from most users.
		if partitions == 0 && g.ErrorMessage != nil && strings.HasPrefix(*g.ErrorMessage, offline.CoordinatorPrefix) {
			return fmt.Errorf("cannot find group %s: %s", name, *g.ErrorMessage)
		}
	}
	if partitions > 0 {
		if p := (java.HashCode(name) & math.MaxInt32) % int32(partitions); slices.Contains(leaderless, p) {
			return fmt.Errorf("the coordinator of group %s is offline: partition %d of %s has %w", name, p,
				offsetsTopic, ErrNoLeader)
		}
	}
	return nil
}

const offsetsTopic = "__consumer_offsets"

// OfflineCoordinators returns the partitions of the offsets topic without a leader, and the number
// of all its partitions. No broker lists the groups of the former. If the topic cannot be described,
// there are no groups yet, or the user may not see it.
func (c *Client) OfflineCoordinators(ctx context.Context) (offline []int32, partitions int) {
	if permits.LacksOnTopic(ctx, kmsg.ACLOperationDescribe, offsetsTopic) {
		return nil, 0
	}
	topics, err := kadm.NewClient(c.Client).ListTopicsWithInternal(ctx, offsetsTopic)
	if err != nil {
		return nil, 0
	}
	for id, p := range topics[offsetsTopic].Partitions {
		if p.Leader < 0 {
			offline = append(offline, id)
		}
	}
	return offline, len(topics[offsetsTopic].Partitions)
}

// ListGroups returns the groups of all brokers. states and types limit them; nil means all.
func (c *Client) ListGroups(ctx context.Context, states, types []string) ([]Group, error) {
	if c.Controllers() {
		return nil, &Exception{Class: kafkaException, Message: "Failed to find brokers to send ListGroups"}
	}
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var groups []Group
	index := map[string]bool{}
	for _, b := range brokers {
		req := kmsg.NewPtrListGroupsRequest()
		req.StatesFilter = states
		req.TypesFilter = types
		answer, err := c.callLoaded(ctx, b.ID, "listGroups", req, func(r kmsg.Response) int16 {
			return r.(*kmsg.ListGroupsResponse).ErrorCode
		})
		if err != nil {
			return nil, err
		}
		// An old broker ignores the filters, and returns all groups.
		if req.Version < 4 && len(states) > 0 {
			return nil, tooOld("The broker only supports ListGroups v%d, but we need v4 or newer to request groups "+
				"by states.", req.Version)
		}
		if req.Version < 5 && len(types) > 0 &&
			!slices.ContainsFunc(types, func(t string) bool { return strings.EqualFold(t, "classic") }) {
			return nil, tooOld("The broker only supports ListGroups v%d, but we need v5 or newer to request groups "+
				"by type.", req.Version)
		}
		resp := answer.(*kmsg.ListGroupsResponse)
		if err := Failure(resp.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, g := range resp.Groups {
			if !index[g.Group] {
				index[g.Group] = true
				groups = append(groups, Group{
					ID:       g.Group,
					Protocol: g.ProtocolType,
					State:    g.GroupState,
					Type:     groupType(g.GroupType),
				})
			}
		}
	}
	HashOrderFunc(groups, 0, func(g Group) int32 { return java.HashCode(g.ID) })
	return groups, nil
}

// groupType returns the type of a group in the spelling of Java's enum.
func groupType(name string) string {
	if name == "" {
		return name
	}
	return strings.ToUpper(name[:1]) + strings.ToLower(name[1:])
}

// CallCoordinator is like Call, but sends the request to the coordinator of a group. failed returns
// the error code of a response, which may say that the coordinator has moved.
func (c *Client) CallCoordinator(
	ctx context.Context, call string, req kmsg.Request, failed func(kmsg.Response) int16,
) (kmsg.Response, error) {
	return c.retry(ctx, call, func(ctx context.Context) (kmsg.Response, error) {
		resp, err := c.Request(ctx, req)
		return settled(resp, err, failed)
	})
}

// callLoaded is like CallBroker, but repeats the request while the broker loads the groups or
// transactions that it coordinates. failed returns the error code of a response.
func (c *Client) callLoaded(
	ctx context.Context, id int32, call string, req kmsg.Request, failed func(kmsg.Response) int16,
) (kmsg.Response, error) {
	return c.retry(ctx, call, func(ctx context.Context) (kmsg.Response, error) {
		resp, err := c.Broker(int(id)).RetriableRequest(ctx, req)
		return settled(resp, err, failed)
	})
}

// settled turns a response into an error if a coordinator was not ready, so that the request is
// repeated.
func settled(resp kmsg.Response, err error, failed func(kmsg.Response) int16) (kmsg.Response, error) {
	if err == nil && moved(protocol.Code(failed(resp))) {
		return nil, protocol.Code(failed(resp))
	}
	return resp, err
}

// moved reports whether an error means that the coordinator of the group or transactional id is not
// ready, or that another broker is now the coordinator.
func moved(code protocol.Code) bool {
	return slices.Contains([]protocol.Code{protocol.CoordinatorLoadInProgress, protocol.CoordinatorNotAvailable,
		protocol.NotCoordinator}, code)
}
