package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/internal/report/grouphistory"
	"weir/internal/report/offline"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeGroups (15), v0-6. Answered by the group coordinator. It describes classic groups.
//
// Versions: 3 authorized operations · 4 static members · 5 flexible · 6 GROUP_ID_NOT_FOUND
// (KIP-1043).
// Needs: DESCRIBE on Group.
// Differs from Kafka: Groups that do not fit into one response get INVALID_REQUEST. A description
// includes changes that are not replicated yet. A request with Weir's tagged field gets the recent
// rebalances instead of a description. If the coordinator of a single requested group is offline, the
// error message says why.

func describeGroups(server *Server, c *Call, q *kmsg.DescribeGroupsRequest) (Response, error) {
	c.Session.commits.markAdmin()
	if grouphistory.IsWanted(q) && len(q.Groups) == 1 && server.Rebalances != nil &&
		server.allows(c.Session, acl.Describe, acl.Group, q.Groups[0]) {
		return describeRebalances(server, c, q)
	}
	call := newWeighedCall(c, len(q.Groups), weighGroup)
	for i, id := range q.Groups {
		if !server.mayGroup(c.Session, acl.Describe, id) {
			call.storeResult(i, nil, protocol.GroupAuthorizationFailed)
			continue
		}
		call.runInGroup(server, i, id, func(machine *group.Machine, now int64,
			token coordinator.Token) coordinator.Effects {
			return machine.DescribeGroup(now, token, q.Version, id)
		})
	}
	return call.respond(func(outcomes []operationResult) Response {
		resp := q.ResponseKind().(*kmsg.DescribeGroupsResponse)
		described := make([]kmsg.DescribeGroupsResponseGroup, 0, len(outcomes))
		for i := range outcomes {
			g := kmsg.NewDescribeGroupsResponseGroup()
			switch o := &outcomes[i]; o.code {
			case protocol.None:
				g = *o.response.(*kmsg.DescribeGroupsResponseGroup)
				if q.Version >= 3 && q.IncludeAuthorizedOperations && g.ErrorCode == 0 {
					g.AuthorizedOperations = server.authorizedOperations(c.Session, acl.Group, g.Group)
				}
				described = append(described, g)
			case protocol.GroupAuthorizationFailed: // refused groups come first, as in Kafka
				g.Group = q.Groups[i]
				g.ErrorCode = int16(o.code)
				resp.Groups = append(resp.Groups, g)
			default:
				g.Group = q.Groups[i]
				g.ErrorCode = int16(o.code)
				if len(outcomes) == 1 { // the message is long
					g.ErrorMessage = explainOfflineCoordinator(server, c.Session.ListenerName, g.Group)
				}
				described = append(described, g)
			}
		}
		resp.Groups = append(resp.Groups, described...)
		return resp
	}), nil
}

// explainOfflineCoordinator returns what a group's partition waits for, or nil if it has a leader. The
// text has no address, which a proxy would have to rewrite.
func explainOfflineCoordinator(server *Server, listener, id string) *string {
	of, img := server.coordinatorsOf(groupCoordinator), server.Image()
	if of == nil {
		return nil
	}
	p := img.Topic(of.topic).Partition(of.partition(id))
	if p == nil || p.Leader >= 0 {
		return nil
	}
	var running []int32
	for _, n := range nodes(img, listener, false) {
		running = append(running, n.ID)
	}
	var d offline.Diagnosis
	d.Add(p.Replicas, offlineReplicas(img, listener, p), running)
	return text(offline.CoordinatorPrefix + img.WithPolicy(d, server.Config).Text("HOST:PORT"))
}

// describeRebalances responds with the rebalances of one group. Only its coordinator knows one that
// is in progress.
func describeRebalances(server *Server, c *Call, q *kmsg.DescribeGroupsRequest) (Response, error) {
	call := newCoordinatorCall(1)
	id := q.Groups[0]
	call.runInGroup(server, 0, id, func(machine *group.Machine, now int64, token coordinator.Token) coordinator.Effects {
		list := server.Rebalances(id)
		if running, ok := machine.RunningRebalance(now, id); ok {
			list = append(list, running)
		}
		return coordinator.Effects{Replies: []coordinator.Reply{{To: token, Response: list}}, Report: true}
	})
	return call.respond(func(outcomes []operationResult) Response {
		list, ok := outcomes[0].response.([]grouphistory.Rebalance)
		if !ok {
			list = server.Rebalances(id)
		}
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group = id
		grouphistory.Attach(&g, list)
		return &kmsg.DescribeGroupsResponse{Version: q.Version, Groups: []kmsg.DescribeGroupsResponseGroup{g}}
	}), nil
}
