package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share/inflight"
	"weir/protocol"
	"weir/security/acl"
)

// ShareAcknowledge (79), v1-2. Answered by the partition leader (KIP-932).
//
// Versions: 2 renewal of acquisition locks (KIP-1222).
// Needs: READ on Group; READ on each Topic. share.version must be finalized at 1.
// Differs from Kafka:
//   - If acknowledgements are rejected, the response names a leader only if the leader has changed.
//     Kafka names broker 0 otherwise, and some clients then look for the partition there.
//   - The response also lists partitions without acknowledgements. Kafka omits them.
//   - A repeated acknowledgement succeeds if all records up to its last offset are done. After
//     acquired records were deleted, Kafka can instead return INVALID_RECORD_STATE.

func shareAcknowledge(server *Server, c *Call, request *kmsg.ShareAcknowledgeRequest) (Response, error) {
	resp := request.ResponseKind().(*kmsg.ShareAcknowledgeResponse)
	code := server.checkShareMember(c.Session, request.GroupID, request.MemberID)
	if code == protocol.None {
		code = server.ShareGroups.ContinueSession(*request.GroupID, *request.MemberID, request.ShareSessionEpoch)
	}
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp, nil
	}
	var acks []shareAck
	for i := range request.Topics {
		topic := &request.Topics[i]
		for j := range topic.Partitions {
			part := &topic.Partitions[j]
			ack := shareAck{id: partition.ID{Topic: topic.TopicID, Partition: part.Partition}}
			for k := range part.AcknowledgementBatches {
				batch := &part.AcknowledgementBatches[k]
				ack.add(batch.FirstOffset, batch.LastOffset, batch.AcknowledgeTypes)
			}
			acks = append(acks, ack)
		}
	}
	code, err := server.onShareAcknowledge(c, acks)
	if err != nil {
		return nil, err
	}
	resp.ErrorCode = int16(code)
	group, member := *request.GroupID, *request.MemberID
	call := server.acknowledge(c.Session, group, member, acks, c.Header.Version >= 2, request.IsRenewAck)
	listener := c.Session.ListenerName
	return call.respond(func(outcomes []operationResult) Response {
		resp.AcquisitionLockTimeoutMillis = int32(server.ShareGroups.Config(*request.GroupID).LockMs)
		var ends shareEndpoints
		for i := range outcomes {
			part := kmsg.NewShareAcknowledgeResponseTopicPartition()
			part.Partition = acks[i].id.Partition
			part.ErrorCode, part.ErrorMessage = refusalOf(&outcomes[i])
			part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = ends.leader(server, listener,
				acks[i].id, protocol.Code(part.ErrorCode))
			if n := len(resp.Topics); n == 0 || resp.Topics[n-1].TopicID != acks[i].id.Topic {
				resp.Topics = append(resp.Topics,
					kmsg.ShareAcknowledgeResponseTopic{TopicID: acks[i].id.Topic})
			}
			responseTopic := &resp.Topics[len(resp.Topics)-1]
			responseTopic.Partitions = append(responseTopic.Partitions, part)
		}
		for _, n := range ends {
			resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint{
				NodeID: n.ID,
				Host:   n.Host,
				Port:   n.Port,
				Rack:   text(n.Rack),
			})
		}
		if request.ShareSessionEpoch == -1 {
			server.ShareGroups.EndSession(*request.GroupID, *request.MemberID)
		}
		return resp
	}), nil
}

// shareAck has the acknowledgements of one partition.
type shareAck struct {
	id       partition.ID
	list     []inflight.Acknowledgement
	injected protocol.Code // set by the hooks; replaces a successful result
}

func (a *shareAck) add(first, last int64, types []int8) {
	a.list = append(a.list, inflight.Acknowledgement{
		Range: inflight.Range{First: first, Last: last},
		Types: types,
	})
}

// valid checks the order of the ranges and the types of acknowledgements. These checks do not
// depend on the state of the records.
func (a *shareAck) valid(maxType int8, renew bool) bool {
	end := int64(-1)
	for i := range a.list {
		b := &a.list[i]
		if b.First > b.Last || b.First < end || len(b.Types) == 0 ||
			len(b.Types) > 1 && b.Last-b.First != int64(len(b.Types)-1) {
			return false
		}
		for _, t := range b.Types {
			if t < 0 || t > maxType || t == inflight.Renew && !renew {
				return false
			}
		}
		end = b.Last
	}
	return true
}

// acknowledge applies the acknowledgements of all partitions. Each result is an *inflight.Refusal
// or nil.
func (s *Server) acknowledge(
	who *Session, group, member string, acks []shareAck, renewable, renew bool,
) *coordinatorCall {
	a := newCoordinatorCall(len(acks))
	img := s.Image()
	maxType := inflight.Reject
	if renewable {
		maxType = inflight.Renew
	}
	for i := range acks {
		x := &acks[i]
		topic := img.TopicByID(x.id.Topic)
		code := protocol.None
		switch {
		case topic == nil:
			code = protocol.UnknownTopicID
		case !x.valid(maxType, renew):
			code = protocol.InvalidRequest
		case !s.may(who, acl.Read, acl.Topic, topic.Name):
			code = protocol.TopicAuthorizationFailed
		case topic.Partition(x.id.Partition) == nil:
			code = protocol.UnknownTopicOrPartition
		}
		if code != protocol.None || len(x.list) == 0 {
			a.storeResult(i, nil, cmp.Or(code, x.injected))
			continue
		}
		s.ShareGroups.Acknowledge(group, member, x.id, x.list, func(err *inflight.Refusal) {
			if err == nil {
				a.storeResult(i, nil, x.injected)
				return
			}
			a.storeResult(i, err, err.Code)
		})
	}
	return a
}

// refusalOf returns the fields of a response for a result of acknowledge.
func refusalOf(o *operationResult) (code int16, message *string) {
	if err, ok := o.response.(*inflight.Refusal); ok {
		message = text(err.Message)
	}
	return int16(o.code), message
}

// shareEndpoints are the leaders that a response names.
type shareEndpoints []protocol.NodeEndpoint

// leader returns the current leader of a partition, for an error that says that this broker is not
// the leader. With any other error it returns -1, because franz-go takes 0 for the id of a broker,
// and would then look for the partition there.
func (e *shareEndpoints) leader(
	s *Server, listener string, id partition.ID, code protocol.Code,
) (node, epoch int32) {
	switch code {
	case protocol.None:
		return 0, 0
	case protocol.NotLeaderOrFollower, protocol.FencedLeaderEpoch:
	default:
		return -1, -1
	}
	img := s.Image()
	p := img.TopicByID(id.Topic).Partition(id.Partition)
	if p == nil {
		return -1, -1
	}
	if host, port, rack, ok := endpoint(img, p.Leader, listener); ok {
		n := protocol.NodeEndpoint{ID: p.Leader, Host: host, Port: port}
		if rack != nil {
			n.Rack = *rack
		}
		for _, known := range *e {
			if known.ID == n.ID {
				return p.Leader, p.LeaderEpoch
			}
		}
		*e = append(*e, n)
	}
	return p.Leader, p.LeaderEpoch
}
