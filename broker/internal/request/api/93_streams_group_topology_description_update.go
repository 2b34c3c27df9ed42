package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/config"
	"weir/protocol"
	"weir/security/acl"
)

// StreamsGroupTopologyDescriptionUpdate (93), v0. Answered by the group coordinator (KIP-1331).
//
// Needs: READ on Group. streams.version must be finalized at 1,
// group.coordinator.rebalance.protocols must have streams, and the broker must keep descriptions:
// group.streams.topology.description.plugin.class is Kafka's InMemoryTopologyDescriptionPlugin.
// Differs from Kafka: nothing known.

func streamsGroupTopologyDescriptionUpdate(
	s *Server, c *Call, q *kmsg.StreamsGroupTopologyDescriptionUpdateRequest,
) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.StreamsGroupTopologyDescriptionUpdateResponse)
		resp.ErrorCode = int16(code)
		return resp
	}
	switch {
	case !s.servesStreams():
		return failed(protocol.UnsupportedVersion), nil
	case !s.mayGroup(c.Session, acl.Read, q.Group):
		return failed(protocol.GroupAuthorizationFailed), nil
	case s.Config.String("group.streams.topology.description.plugin.class") != config.InMemoryTopologies:
		resp := failed(protocol.UnsupportedVersion).(*kmsg.StreamsGroupTopologyDescriptionUpdateResponse)
		resp.ErrorMessage = text("The broker has no streams group topology description plugin configured.")
		return resp, nil
	}
	return s.askGroup(q.Group, func(m *group.Machine, now int64,
		t coordinator.Token) coordinator.Effects {
		return m.SetStreamsDescription(now, t, q)
	}, failed), nil
}
