package api

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// ListGroups (16), v0-5. Answered by every broker, for the groups that it coordinates.
//
// Versions: 3 flexible · 4 state filter (KIP-518) · 5 type filter (KIP-848).
// Needs: DESCRIBE on Cluster for all groups, else DESCRIBE on each Group that is listed.
// Differs from Kafka: The list includes changes that are not replicated yet. A request with Weir's
// tagged field gets the findings about groups instead.

func listGroups(server *Server, c *Call, q *kmsg.ListGroupsRequest) (Response, error) {
	if resp := server.onListGroups(c, q); resp != nil {
		return resp, nil
	}
	partitions := server.Groups.Partitions()
	call := newWeighedCall(c, len(partitions), weighGroups)
	call.limit = math.MaxInt // a client could not ask for the rest of the list
	for i, p := range partitions {
		call.runInPartition(server, i, p, func(machine *group.Machine, now int64,
			token coordinator.Token) coordinator.Effects {
			return machine.ListGroups(now, token, q.StatesFilter, q.TypesFilter)
		})
	}
	return call.respond(func(outcomes []operationResult) Response {
		resp := q.ResponseKind().(*kmsg.ListGroupsResponse)
		all := server.allows(c.Session, acl.Describe, acl.Cluster, acl.ClusterName)
		for i := range outcomes {
			switch result := &outcomes[i]; result.code {
			case protocol.None:
				for _, g := range result.response.([]kmsg.ListGroupsResponseGroup) {
					if all || server.allows(c.Session, acl.Describe, acl.Group, g.Group) {
						resp.Groups = append(resp.Groups, g)
					}
				}
			// another broker has taken over the partition, and lists its groups
			case protocol.NotCoordinator:
			default:
				resp.ErrorCode = int16(result.code)
				resp.Groups = nil
				return resp
			}
		}
		return resp
	}), nil
}
