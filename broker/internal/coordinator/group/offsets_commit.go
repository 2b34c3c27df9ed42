package group

import (
	"math"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// OffsetCommit handles an OffsetCommit request (8). The reply is a *kmsg.OffsetCommitResponse. The
// handler has set the name of each topic, and its id if it is known.
func (m *Machine) OffsetCommit(
	now int64, token coordinator.Token, r *kmsg.OffsetCommitRequest,
) coordinator.Effects {
	s := m.startStep(now)
	resp := newCommitResponse(r)
	s.reply(token, resp)
	if code := s.commitOffsets(r, resp); code != protocol.None {
		s.effects.Records = s.effects.Records[:0]
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				resp.Topics[i].Partitions[j].ErrorCode = int16(code)
			}
		}
	}
	return s.effects
}

// commitOffsets adds the records. If it returns an error, the whole request fails.
func (s *step) commitOffsets(
	r *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse,
) protocol.Code {
	commit := offsetCommit{group: r.Group, expiresAt: -1}
	if code := s.machine.startCommit(&commit, r.MemberID, r.InstanceID, r.Generation, false, r.Version,
		r.Version >= 9); code != protocol.None {
		return code
	}
	if group := s.machine.groups[r.Group]; group != nil && group.consumer == nil && group.classic != nil {
		s.renewByCommit(group.classic, r.MemberID)
	}
	if r.RetentionTimeMillis != -1 && r.Version >= 2 && r.Version <= 4 {
		commit.expiresAt = s.now + min(r.RetentionTimeMillis, math.MaxInt64-s.now)
	}
	for i := range r.Topics {
		topic := &r.Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			partitionCode, requestCode := s.commitPartition(&commit, topic.Topic, topic.TopicID,
				p.Partition, p.Offset, p.LeaderEpoch, p.Metadata)
			if requestCode != protocol.None {
				return requestCode
			}
			resp.Topics[i].Partitions[j].ErrorCode = int16(partitionCode)
		}
	}
	return protocol.None
}

// offsetCommit is a commit in progress, with a transaction or without.
type offsetCommit struct {
	group     string
	check     partitionCheck // nil: the member may commit all partitions
	expiresAt int64          // -1: by the retention of the group
	mayBeLate bool           // see late_commits.go
}

// startCommit checks whether a member may commit. knowsMissing says that the client knows
// GROUP_ID_NOT_FOUND.
func (m *Machine) startCommit(
	c *offsetCommit, member string, instance *string, generation int32, txn bool, version int16,
	knowsMissing bool,
) (code protocol.Code) {
	g := m.groups[c.group]
	if g == nil && generation >= 0 {
		if m.dropped[c.group] {
			return protocol.UnknownMemberID // see refuseDropped
		}
		if knowsMissing {
			return protocol.GroupIDNotFound
		}
		return protocol.IllegalGeneration
	}
	c.mayBeLate = m.lateLimit != nil && member != "" && m.predating[memberOfGroup{c.group, member}]
	c.check, code = protocolOf(g).checkCommit(member, instance, generation, txn, version)
	return code
}

// RejectsAsUnknown reports whether a member's commit gets UNKNOWN_MEMBER_ID, whichever offsets it has.
func (m *Machine) RejectsAsUnknown(group, member string, generation int32) bool {
	const version = 9 // all group protocols accept it
	return member != "" &&
		m.startCommit(&offsetCommit{group: group}, member, nil, generation, false, version, true) == protocol.UnknownMemberID
}

// CommittedOffset returns the stored offset of a group for a partition, if it has one.
func (m *Machine) CommittedOffset(group, topic string, partition int32) (offset int64, ok bool) {
	if g := m.groups[group]; g != nil {
		if c := g.offsets.get(topic, partition); c != nil {
			return c.offset, true
		}
	}
	return 0, false
}

// commitPartition writes the record of one partition. own is the partition's error code, and all
// one that stands for the whole request.
func (s *step) commitPartition(
	c *offsetCommit, topic string, id protocol.UUID, partition int32, offset int64, epoch int32,
	metadata *string,
) (partitionCode, requestCode protocol.Code) {
	if s.machine.metadataTooLarge(metadata) {
		return protocol.OffsetMetadataTooLarge, protocol.None
	}
	if c.check != nil {
		if code := c.check.checkPartition(topic, id, partition); code != protocol.None {
			return protocol.None, code
		}
	}
	if c.mayBeLate && epoch >= 0 {
		current, _ := s.machine.metadata.TopicID(topic)
		if end, known := s.machine.lateLimit(current, partition, epoch, s.now-lateMs); !known {
			return protocol.None, protocol.CoordinatorLoadInProgress
		} else if offset > end {
			offset, epoch = end, -1
		}
	}
	s.putOffset(c.group, topic, partition, offset, epoch, stringOrEmpty(metadata), c.expiresAt, id)
	return protocol.None, protocol.None
}

// offsetsOnly stands for a group that has offsets, but no members. Clients see a classic group in
// state Empty without a protocol.
var offsetsOnly = &classicGroup{state: stateEmpty, since: -1}

// protocolOf returns the classic or consumer group of g. If there is neither, or no group, it
// returns simple.
func protocolOf(g *group) protocolGroup {
	if g != nil {
		if p := g.protocol(); p != nil {
			return p
		}
	}
	return offsetsOnly
}

func stringOrEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// metadataTooLarge compares the length with the limit in UTF-16 code units, like Kafka.
func (m *Machine) metadataTooLarge(metadata *string) bool {
	limit := int(m.cfg.OffsetMetadataMaxBytes)
	if metadata == nil || len(*metadata) <= limit {
		return false
	}
	n := utf8.RuneCountInString(*metadata)
	for _, r := range *metadata {
		if r > 0xffff {
			n++
		}
	}
	return n > limit
}

// commitResponse is a response with room for a typical commit, so that it takes one allocation.
type commitResponse struct {
	kmsg.OffsetCommitResponse
	topics [1]kmsg.OffsetCommitResponseTopic
	parts  [10]kmsg.OffsetCommitResponseTopicPartition
}

// newCommitResponse returns a response with all partitions of the request and no errors.
func newCommitResponse(r *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
	var resp *kmsg.OffsetCommitResponse
	var parts []kmsg.OffsetCommitResponseTopicPartition
	n := 0
	for i := range r.Topics {
		n += len(r.Topics[i].Partitions)
	}
	if len(r.Topics) == 1 && n <= 10 {
		c := new(commitResponse)
		resp = &c.OffsetCommitResponse
		parts = c.parts[:n]
		resp.Topics = c.topics[:]
	} else {
		resp = new(kmsg.OffsetCommitResponse)
		parts = make([]kmsg.OffsetCommitResponseTopicPartition, n)
		resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(r.Topics))
	}
	resp.Version = r.Version
	for i := range r.Topics {
		topic := &r.Topics[i]
		n := len(topic.Partitions)
		resp.Topics[i] = kmsg.OffsetCommitResponseTopic{
			Topic:      topic.Topic,
			TopicID:    topic.TopicID,
			Partitions: parts[:n:n],
		}
		for j := range topic.Partitions {
			parts[j].Partition = topic.Partitions[j].Partition
		}
		parts = parts[n:]
	}
	return resp
}

// TxnOffsetCommit handles a TxnOffsetCommit request (28). The reply is a
// *kmsg.TxnOffsetCommitResponse. The records belong to the producer's transaction and count if it
// commits.
func (m *Machine) TxnOffsetCommit(
	now int64, token coordinator.Token, r *kmsg.TxnOffsetCommitRequest,
) coordinator.Effects {
	s := m.startStep(now)
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	resp.Version = r.Version
	for i := range r.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{
			Topic:   r.Topics[i].Topic,
			TopicID: r.Topics[i].TopicID,
		}
		topic.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition,
			len(r.Topics[i].Partitions))
		for j := range topic.Partitions {
			topic.Partitions[j].Partition = r.Topics[i].Partitions[j].Partition
		}
		resp.Topics = append(resp.Topics, topic)
	}
	s.reply(token, resp)
	if code := s.commitTxn(r, resp); code != protocol.None {
		if code == protocol.StaleMemberEpoch && r.Version < 6 {
			code = protocol.IllegalGeneration
		}
		s.effects.Records = s.effects.Records[:0]
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				resp.Topics[i].Partitions[j].ErrorCode = int16(code)
			}
		}
	}
	if len(s.effects.Records) > 0 {
		s.effects.Producer = &coordinator.Producer{
			ID:              r.ProducerID,
			Epoch:           r.ProducerEpoch,
			TransactionalID: r.TransactionalID,
		}
	}
	return s.effects
}

func (s *step) commitTxn(
	r *kmsg.TxnOffsetCommitRequest, resp *kmsg.TxnOffsetCommitResponse,
) protocol.Code {
	commit := offsetCommit{group: r.Group, expiresAt: -1}
	if code := s.machine.startCommit(&commit, r.MemberID, r.InstanceID, r.Generation, true, r.Version,
		r.Version >= 6); code != protocol.None {
		return code
	}
	for i := range r.Topics {
		topic := &r.Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			partitionCode, requestCode := s.commitPartition(&commit, topic.Topic, topic.TopicID,
				p.Partition, p.Offset, p.LeaderEpoch, p.Metadata)
			if requestCode != protocol.None {
				return requestCode
			}
			resp.Topics[i].Partitions[j].ErrorCode = int16(partitionCode)
		}
	}
	return protocol.None
}
