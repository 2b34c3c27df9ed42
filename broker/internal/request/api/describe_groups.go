package api

import (
	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// groupDescriber describes groups of one type. Each type has an API key of its own, and G is a
// group in the response.
type groupDescriber[G any] struct {
	served  bool // the broker offers groups of this type
	weigh   func(response any) int
	ask     func(m *group.Machine, now int64, t coordinator.Token, id string) coordinator.Effects
	shown   func(g *G) G // what the client may know of a group
	refused func(id string, code protocol.Code) G
}

// answer asks the coordinator of each group. respond makes the response. Refused groups come first,
// as in Kafka.
func (d *groupDescriber[G]) answer(
	server *Server, call *Call, ids []string, respond func(groups []G) Response,
) (Response, error) {
	a := newWeighedCall(call, len(ids), d.weigh)
	for i, id := range ids {
		switch {
		case !d.served:
			a.storeResult(i, nil, protocol.UnsupportedVersion)
		case !server.mayGroup(call.Session, acl.Describe, id):
			a.storeResult(i, nil, protocol.GroupAuthorizationFailed)
		case id == "":
			a.storeResult(i, nil, protocol.InvalidGroupID)
		default:
			a.runInGroup(server, i, id, func(machine *group.Machine, now int64,
				token coordinator.Token) coordinator.Effects {
				return d.ask(machine, now, token, id)
			})
		}
	}
	return a.respond(func(outcomes []operationResult) Response {
		groups := make([]G, 0, len(outcomes))
		for _, first := range []bool{true, false} {
			for i := range outcomes {
				o := &outcomes[i]
				switch {
				case (o.code == protocol.GroupAuthorizationFailed || ids[i] == "") != first:
				case o.code == protocol.None:
					groups = append(groups, d.shown(o.response.(*G)))
				default:
					groups = append(groups, d.refused(ids[i], o.code))
				}
			}
		}
		return respond(groups)
	}), nil
}
