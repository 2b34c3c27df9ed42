package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/fetch"
	"weir/broker/stale"
	"weir/controller"
	"weir/coordinator/group"
	"weir/protocol"
)

// tracked returns the connection of a request for Server.Stale, or nil if it is not tracked.
func (s *Server) tracked(c *Call) *stale.Conn {
	if !s.Stale.IsEnabled() || c.Session.isControl {
		return nil
	}
	if c.Session.stale == nil {
		c.Session.stale = &stale.Conn{IsUntracked: c.Session.hasFetched}
	}
	s.Stale.Identify(c.Session.stale, c.Header.ClientID, s.NodeID, c.Session.Peer)
	return c.Session.stale
}

// isStale reports whether a consumer continues at its position from before a reset. One with an old
// leader epoch is fenced first, so that it can find the truncation itself.
func (o *fetchOp) isStale(topic *controller.Topic, w *fetch.Partition) bool {
	if o.tracked == nil || w.LeaderEpoch >= 0 && w.LeaderEpoch != topic.Partitions[w.Index].LeaderEpoch {
		return false
	}
	return o.s.Stale.Fetch(o.tracked, stale.Partition{Topic: topic.Name, Index: w.Index}, w.Offset, o.received)
}

// trackResult records what a consumer gets of a partition. It withholds records that were read during a reset.
func (o *fetchOp) trackResult(p *fetchPart) {
	id := stale.Partition{Topic: p.name, Index: p.id.Partition}
	switch {
	case p.isInjected:
	case p.res.Code == protocol.FencedLeaderEpoch:
		o.s.Stale.Fenced(o.tracked, id, p.req.Offset, p.req.LeaderEpoch)
	case p.code == protocol.UnknownTopicOrPartition:
		o.s.Stale.Fenced(o.tracked, id, p.req.Offset, -1)
	case p.res.Code == protocol.OffsetOutOfRange && o.s.Stale.Interrupts(o.generation):
		o.s.Stale.OutOfRange(o.tracked, id, o.s.Now())
	case p.res.Records.Size > 0 && !o.s.Stale.Deliver(o.tracked, id, p.res.HighWatermark, o.generation):
		o.size -= p.res.Records.Size
		o.copied -= p.res.Records.InMemory()
		p.res.Records.Release()
	}
}

// trackListed records a result of ListOffsets, and may lower it.
func (s *Server) trackListed(c *Call, topic string, timestamp int64, r *kmsg.ListOffsetsResponseTopicPartition) {
	conn, kind, offset := s.tracked(c), stale.Listed, &r.Offset
	if conn == nil || r.ErrorCode != 0 {
		return
	}
	if timestamp == latestTimestamp {
		kind = stale.Latest
	}
	if len(r.OldStyleOffsets) > 0 {
		offset = &r.OldStyleOffsets[0]
	}
	*offset = s.Stale.LookUp(conn, stale.Partition{Topic: topic, Index: r.Partition}, kind, *offset, c.Received)
}

// trackCommitted records the result of OffsetFetch.
func (s *Server) trackCommitted(conn *stale.Conn, topics []kmsg.OffsetFetchResponseGroupTopic) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			s.Stale.LookUp(conn, stale.Partition{Topic: t.Topic, Index: p.Partition}, stale.Committed, p.Offset, s.Now())
		}
	}
}

// staleCommits filters the partitions of an OffsetCommit or a TxnOffsetCommit. A stale one is reported as
// stored: it has lost a race with the reset, which would have removed it.
type staleCommits struct {
	tracker       *stale.Tracker
	conn          *stale.Conn // nil if nothing is stale
	generation    int64
	group, member string
	out           *commits
}

func (s *Server) staleCommits(c *Call, out *commits, group, member string) staleCommits {
	return staleCommits{tracker: s.Stale, generation: s.Stale.Generation(), conn: s.tracked(c), group: group, member: member, out: out}
}

// withoutStale returns the other partitions of a topic. code is from resolveCommitTopic.
func withoutStale[P any](f staleCommits, name string, id [16]byte, code protocol.Code, all []P,
	fields func(P) (index int32, offset int64, epoch int32),
) []P {
	if f.conn == nil || code != protocol.None && code != protocol.UnknownTopicOrPartition {
		return all
	}
	return slices.DeleteFunc(all, func(p P) bool {
		x := stale.Commit{Group: f.group, Member: f.member, Partition: stale.Partition{Topic: name}}
		x.Index, x.Offset, x.Epoch = fields(p)
		if !f.tracker.Commit(f.conn, x) && !f.isInterrupted() {
			return false
		}
		f.out.addStale(name, id, x.Index)
		return true
	})
}

// checkMember runs in the coordinator. A removed member must learn that it has to rejoin, and must not
// commit its transaction, even if all of its offsets are stale.
func (f staleCommits) checkMember(m *group.Machine, generation int32) {
	if len(f.out.stale) > 0 && m.RejectsAsUnknown(f.group, f.member, generation) {
		f.out.rejectStale(protocol.UnknownMemberID)
	}
}

// isInterrupted must be asked again in the coordinator, where the reset may have overtaken the request.
func (f staleCommits) isInterrupted() bool {
	return f.conn != nil && f.tracker.Interrupts(f.generation)
}
