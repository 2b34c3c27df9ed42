package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// TxnOffsetCommit (28), v0-6. Answered by the group coordinator, which has the transaction
// coordinator verify the producer first.
//
// Versions: 2 leader epochs · 3 flexible, members (KIP-447) · 4 TRANSACTION_ABORTABLE · 5 implicit
// AddOffsetsToTxn (KIP-890) · 6 topic ids.
// Needs: WRITE on TransactionalId, READ on Group, READ on each Topic.
// Differs from Kafka: A request that stores no offset creates no group. Kafka creates an empty one.

func txnOffsetCommit(s *Server, c *Call, q *kmsg.TxnOffsetCommitRequest) (Response, error) {
	out := new(commits)
	refuse := func(code protocol.Code) Response {
		out.rejectDropped(code)
		out.refuseTxnOffsets(q.Topics, code)
		return out.txnOffsets(q)
	}
	hooks := s.beginHooks(c)
	switch {
	case !s.mayTxn(c.Session, acl.Write, q.TransactionalID):
		return refuse(protocol.TransactionalIDAuthorizationFailed), nil
	case !s.mayGroup(c.Session, acl.Read, q.Group):
		return refuse(protocol.GroupAuthorizationFailed), nil
	}
	filter := hooks.beginCommit(c, out, q.Group, q.MemberID)
	img := s.Image()
	kept := q.Topics[:0]
	for i := range q.Topics {
		requestTopic := q.Topics[i]
		topic, code := s.resolveCommitTopic(c.Session, img, &requestTopic.Topic, &requestTopic.TopicID,
			q.Version >= 6)
		requestTopic.Partitions = filterCommits(filter, requestTopic.Topic, requestTopic.TopicID, topic, code, requestTopic.Partitions,
			func(p *kmsg.TxnOffsetCommitRequestTopicPartition) (int32, int64, *int32) {
				return p.Partition, p.Offset, &p.LeaderEpoch
			})
		if code != protocol.None {
			out.refuseTxnOffsets([]kmsg.TxnOffsetCommitRequestTopic{requestTopic}, code)
			continue
		}
		requestTopic.Partitions = knownPartitions(out, topic, requestTopic.Partitions,
			func(part *kmsg.TxnOffsetCommitRequestTopicPartition) int32 {
				return part.Partition
			})
		if len(requestTopic.Partitions) > 0 {
			kept = append(kept, requestTopic)
		}
	}
	q.Topics = kept
	if len(kept) == 0 && len(out.dropped) == 0 { // otherwise the group still joins the transaction, which EndTxn needs
		return out.txnOffsets(q), nil
	}
	if q.Group == "" {
		return refuse(protocol.InvalidGroupID), nil
	}
	call := newCoordinatorCall(1)
	s.verifyOffsets(img, q, func(id partition.ID, guard partition.Guard, code protocol.Code) {
		if code != protocol.None {
			call.storeResult(0, nil, s.CoordinatorCode(code))
			return
		}
		call.runInPartition(s, 0, id.Partition,
			func(machine *group.Machine, now int64, token coordinator.Token) coordinator.Effects {
				filter.onCoordinator(machine, q.Generation)
				return s.commitTxnOffsets(machine, now, token, q, id, guard)
			})
	})
	return call.respond(func(outcomes []operationResult) Response {
		o := &outcomes[0]
		if o.code != protocol.None {
			// clients with these versions fail on later codes
			if q.Version < 2 && o.code == protocol.CoordinatorLoadInProgress {
				o.code = protocol.CoordinatorNotAvailable
			}
			return refuse(o.code)
		}
		answer := o.response.(*kmsg.TxnOffsetCommitResponse)
		hooks.onGroupResponse(q.Group, q, answer)
		if len(out.topics) == 0 {
			return answer
		}
		for _, responseTopic := range answer.Topics {
			for _, topicPartition := range responseTopic.Partitions {
				code := protocol.Code(topicPartition.ErrorCode)
				out.add(responseTopic.Topic, responseTopic.TopicID, topicPartition.Partition, code)
			}
		}
		return out.txnOffsets(q)
	}), nil
}

// commitTxnOffsets runs the operation on the group. The same coordinator writes the markers of the
// transaction, so the guard stays valid until the records are appended.
func (s *Server) commitTxnOffsets(
	m *group.Machine, now int64, t coordinator.Token, q *kmsg.TxnOffsetCommitRequest,
	id partition.ID, g partition.Guard,
) coordinator.Effects {
	fx := m.TxnOffsetCommit(now, t, q)
	if fx.Producer == nil {
		return fx
	}
	if code := s.Replicas.CheckVerified(id, q.ProducerID, q.ProducerEpoch, g); code != protocol.None {
		var out commits
		out.refuseTxnOffsets(q.Topics, s.CoordinatorCode(code))
		return coordinator.Effects{Replies: []coordinator.Reply{{To: t, Response: out.txnOffsets(q)}}}
	}
	return fx
}

// verifyOffsets makes the transaction coordinator check that the producer's transaction includes
// the group's partition of __consumer_offsets, or add it. It calls then once, possibly before it
// returns.
func (s *Server) verifyOffsets(
	img *controller.Image, q *kmsg.TxnOffsetCommitRequest,
	then func(id partition.ID, g partition.Guard, code protocol.Code),
) {
	n := s.groupPartition(q.Group)
	id := partition.ID{Partition: n}
	if t := img.Topic(offsetsTopic); t != nil {
		id.Topic = t.ID
	}
	add := q.Version >= 5
	guard, code := s.startVerification(id, q.ProducerID, q.ProducerEpoch, 0, add)
	if code != protocol.None || !guard.Needed() || s.TxnVerifier == nil || !add && !s.verifiesTxns() {
		then(id, guard, code)
		return
	}
	ask := &TxnPartitions{
		TransactionalID: q.TransactionalID,
		ProducerID:      q.ProducerID,
		ProducerEpoch:   q.ProducerEpoch,
		Add:             add,
		Partitions:      []TxnPartition{{offsetsTopic, n}},
	}
	s.TxnVerifier.VerifyPartitions(ask, func(codes []protocol.Code) {
		code := protocol.NetworkException
		if len(codes) > 0 {
			code = commitCode(codes[0], q.Version)
		}
		then(id, guard, code)
	})
}

// commitCode maps a code of the transaction coordinator to the client's, as Kafka's
// AddPartitionsToTxnManager does.
func commitCode(c protocol.Code, version int16) protocol.Code {
	switch {
	case c == protocol.ProducerFenced:
		return protocol.InvalidProducerEpoch
	case c == protocol.ClusterAuthorizationFailed, c == protocol.TransactionAbortable && version < 4:
		return protocol.InvalidTxnState
	}
	return c
}
