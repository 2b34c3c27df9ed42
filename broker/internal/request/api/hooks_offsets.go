package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/explore"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/request/stale"
	"weir/controller"
	"weir/internal/report/findings"
	"weir/protocol"
)

// onOffsetListed reports a client's partition of a ListOffsets, also if its result comes later. It may
// lower the offset.
func (s *Server) onOffsetListed(c *Call, topic string, timestamp int64, r *kmsg.ListOffsetsResponseTopicPartition) {
	h := s.beginHooks(c).withTracking(c)
	if r.ErrorCode != 0 {
		return
	}
	if h.tracked != nil {
		offset := &r.Offset
		if len(r.OldStyleOffsets) > 0 {
			offset = &r.OldStyleOffsets[0]
		}
		id := stale.Partition{Topic: topic, Index: r.Partition}
		if timestamp >= 0 {
			*offset = s.Stale.ListedByTime(h.tracked, id, *offset, c.Received)
		}
		*offset = s.Stale.Listed(h.tracked, id, timestamp == latestTimestamp, *offset, c.Received)
	}
	if h.observed != nil {
		latest := int64(-1)
		if timestamp == latestTimestamp {
			latest = r.Offset
		}
		s.Observer.LookedUp(h.observed, findings.Partition{Topic: topic, Index: r.Partition}, latest)
	}
}

// onOffsetsRequested tells the control API, if there is one, which topics' offsets a client asks for.
func (s *Server) onOffsetsRequested(c *Call, g *kmsg.OffsetFetchRequestGroup) {
	for _, t := range g.Topics {
		s.exploreRead(c, g.Group, t.Topic, false)
	}
	if s.Faults == nil || c.Session.members.keys != nil { // a member reports its topics itself
		return
	}
	var topics []string
	for _, t := range g.Topics {
		topics = append(topics, t.Topic)
	}
	s.Faults.Subscriptions.NoteOffsetFetch(c.Session.subscriber(), g.Group, topics)
}

// beginOffsetFetch returns the hooks of an OffsetFetch.
func (s *Server) beginOffsetFetch(c *Call) hooks { return s.beginHooks(c).withTracking(c) }

// onOffsetsFetched reports the result of an OffsetFetch for a group whose topics the request names.
func (h hooks) onOffsetsFetched(member *string, g *kmsg.OffsetFetchResponseGroup) {
	if h.tracked != nil {
		// franz-go joins on another connection, so until its next heartbeat this one has no member, or the previous one.
		if member != nil && *member != "" && g.ErrorCode == 0 {
			h.s.Stale.Member(h.tracked, g.Group, *member, false, h.s.Now())
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				id := stale.Partition{Topic: t.Topic, Index: p.Partition}
				h.s.Stale.Committed(h.tracked, g.Group, id, p.Offset, h.generation, h.s.Now())
			}
		}
	}
	if h.observed != nil && g.ErrorCode == 0 {
		h.s.Observer.OffsetsFetched(h.observed, g.Group, g.Topics)
	}
}

// commitFilter drops the stale partitions of an OffsetCommit or a TxnOffsetCommit. Such a partition is
// reported as stored: it has lost a race with the reset, which would have removed it.
type commitFilter struct {
	hooks           hooks
	group, member   string
	lacksGeneration bool
	out             *commits
}

// beginCommit returns the filter for a request that may commit to the group.
func (h hooks) beginCommit(c *Call, out *commits, group, member string) commitFilter {
	return commitFilter{hooks: h.withTracking(c), group: group, member: member, out: out}
}

// filterCommits returns the partitions of a topic that are not dropped. topic and code are from
// resolveCommitTopic.
func filterCommits[P any](f commitFilter, name string, id [16]byte, topic *controller.Topic, code protocol.Code, all []P,
	fields func(*P) (index int32, offset int64, epoch *int32),
) []P {
	h, kept := f.hooks, all[:0]
	mayDrop := h.tracked != nil && (code == protocol.None || code == protocol.UnknownTopicOrPartition)
	for i := range all {
		index, offset, epoch := fields(&all[i])
		if mayDrop {
			x := f.commitOf(name, index, offset, *epoch)
			x.IsMissing, x.At = topic == nil || topic.Partition(index) == nil, h.s.Now()
			evidence := h.s.Stale.Commit(h.tracked, x)
			if evidence == stale.None && h.overlapsReset() {
				evidence = stale.Interrupted
			}
			if evidence != stale.None {
				f.drop(id, x, evidence)
				f.out.markDropped(name, id)
				continue
			}
		}
		// Programs that set no epoch send 0. After a reset, a consumer would take that offset for a truncated one.
		if *epoch == 0 && h.s.Image().EpochFloor() > 0 {
			*epoch = -1
		}
		kept = append(kept, all[i])
	}
	return kept
}

func (f commitFilter) commitOf(topic string, index int32, offset int64, epoch int32) stale.Commit {
	return stale.Commit{
		Group: f.group, Member: f.member, Partition: stale.Partition{Topic: topic, Index: index}, Offset: offset, Epoch: epoch,
		LacksGeneration: f.lacksGeneration,
	}
}

// drop makes a commit succeed without being stored. Every dropped commit passes here, on the goroutine of
// the connection or of the coordinator.
func (f commitFilter) drop(topicID [16]byte, x stale.Commit, evidence stale.Evidence) {
	f.out.add(x.Topic, topicID, x.Index, protocol.None)
	if h := f.hooks; h.observed != nil {
		at := findings.Partition{Topic: x.Topic, Index: x.Index}
		h.s.Observer.Dropped(h.observed, findings.Drop{Group: x.Group, Partition: at, Offset: x.Offset}, string(evidence))
	}
}

// onCoordinator runs in the coordinator, before the commit. A removed member must learn that it has to
// rejoin, and must not commit its transaction, even if all of its offsets are dropped.
func (f commitFilter) onCoordinator(m *group.Machine, generation int32) {
	if len(f.out.dropped) > 0 && m.RejectsAsUnknown(f.group, f.member, generation) {
		f.out.rejectDropped(protocol.UnknownMemberID)
	}
}

// onOffsetCommit is onCoordinator for an OffsetCommit. It also drops the rest of the request, if a reset
// has overtaken it on its way to the coordinator.
func (f commitFilter) onOffsetCommit(m *group.Machine, q *kmsg.OffsetCommitRequest) {
	f.onCoordinator(m, q.Generation)
	if !f.hooks.overlapsReset() {
		return
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			f.drop(t.TopicID, f.commitOf(t.Topic, p.Partition, p.Offset, p.LeaderEpoch), stale.Interrupted)
		}
	}
	q.Topics = nil
}

// observeCommit tells the control API the offsets of a commit that has succeeded, and ignores other requests.
func (h hooks) observeCommit(request kmsg.Request) {
	isConsumer := true // and no tool that moves offsets
	note := func(group, topic string, index int32, offset int64) {
		t := h.s.Image().Topic(topic)
		if t == nil {
			return
		}
		if isConsumer {
			h.s.Observer.Committed(group, t, index, offset)
		}
		at := findings.Partition{Topic: t.Name, Index: index}
		h.s.Faults.Activity.NoteCommit(group, at, offset, h.s.Now())
		h.exploreCommit(request, group, explore.Place{Partition: at, Offset: offset})
	}
	switch q := request.(type) {
	case *kmsg.OffsetCommitRequest:
		isConsumer = q.MemberID != ""
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				note(q.Group, t.Topic, p.Partition, p.Offset)
			}
		}
	case *kmsg.TxnOffsetCommitRequest:
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				note(q.Group, t.Topic, p.Partition, p.Offset)
			}
		}
	}
}
