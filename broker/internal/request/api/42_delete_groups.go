package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// DeleteGroups (42), v0-3. Answered by the group coordinator.
//
// Versions: 2 flexible.
// Needs: DELETE on Group.
// Differs from Kafka: nothing known.

func deleteGroups(server *Server, call *Call, q *kmsg.DeleteGroupsRequest) (Response, error) {
	ids := mergeDuplicates(q.Groups, func(id *string) string { return *id }, keepNext)
	a := newCoordinatorCall(len(ids))
	for i, id := range ids {
		if !server.mayGroup(call.Session, acl.Delete, id) {
			a.storeResult(i, nil, protocol.GroupAuthorizationFailed)
			continue
		}
		a.runInGroup(server, i, id, func(machine *group.Machine, now int64,
			token coordinator.Token) coordinator.Effects {
			return machine.DeleteGroup(now, token, id)
		})
	}
	return a.respond(func(outcomes []operationResult) Response {
		resp := q.ResponseKind().(*kmsg.DeleteGroupsResponse)
		for i := range outcomes {
			g := kmsg.NewDeleteGroupsResponseGroup()
			if o := &outcomes[i]; o.code == protocol.None {
				g = *o.response.(*kmsg.DeleteGroupsResponseGroup)
			} else {
				g.Group = ids[i]
				g.ErrorCode = int16(o.code)
			}
			resp.Groups = append(resp.Groups, g)
		}
		return resp
	}), nil
}
