package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/fault"
	"weir/broker/internal/request/stale"
	"weir/controller"
	"weir/internal/report/findings"
	"weir/protocol"
	"weir/security/acl"
)

// mayBeDelayed reports whether onFetchPlanned can block.
func (c *Call) mayBeDelayed() bool { return c.injection != nil }

// awaitsFault reports whether a fault has claimed the request, and fires when its response is ready.
func (c *Call) awaitsFault() bool {
	return c.injection != nil && c.injection.fault != nil && !c.injection.fired
}

// beginFetch returns the hooks of a Fetch.
func (s *Server) beginFetch(c *Call, q *kmsg.FetchRequest, isFollower bool) hooks {
	h := hooks{s: s}
	if isFollower {
		return h
	}
	h.refetch = c.Faults.Refetch()
	// The console reads at any offset that a page asks for, so it has no position that a reset could outdate.
	if string(c.Header.ClientID) != findings.ConsoleClientID {
		h = h.withTracking(c)
	}
	c.Session.hooks.hasFetched = true
	if !isParsable(q) {
		return h
	}
	if h.observed = s.observedConn(c); h.observed != nil {
		h.listed = c.Session.hooks.listed
		s.Observer.Fetched(h.observed, c.Received, q, func(topic string) bool {
			return s.allows(c.Session, acl.Read, acl.Topic, topic)
		})
	}
	return h
}

// needsAllPartitions reports whether a Fetch or ShareFetch must also plan the idle partitions of its
// session. Faults select among all partitions, and any partition may have a stale offset.
func (h hooks) needsAllPartitions(c *Call) bool { return c.injection != nil || h.tracked.HasStale() }

// onFetchPlanned may set the error codes of partitions. An error closes the connection.
func (h hooks) onFetchPlanned(c *Call, o *fetchOp) error {
	if h.tracked != nil {
		h.failStaleOffsets(o)
	}
	if c.injection != nil {
		return c.injection.injectIntoFetch(o)
	}
	return nil
}

// isKnownToPoll reports whether the connection has named a library that repeats an empty Fetch.
func (s *Session) isKnownToPoll() bool { return findings.IsKnownToPoll(s.SoftwareName) }

// readsAsMember reports whether a planned Fetch can be that of a member whose group reads its topics. Only a broker with
// the control API can tell. An incremental Fetch lacks the idle partitions, so the first of its session counts.
func (h hooks) readsAsMember(o *fetchOp) bool {
	if h.s.Faults == nil || h.observed == nil {
		return false
	}
	if !o.fetch.Incremental {
		var reads []findings.Reader
		for i := range o.parts {
			if p := &o.parts[i]; p.code == protocol.None { // the name is the image's
				reads = append(reads, findings.NewReader(h.observed.Client(), findings.Partition{Topic: p.name, Index: p.id.Partition}))
			}
		}
		h.s.Faults.Subscriptions.NoteReads(o.session.subscriber(), reads)
	}
	isMember, _ := h.s.Faults.Subscriptions.ReadsAsMember(o.session.subscriber())
	return isMember
}

// mayBeOtherReader reports whether a Fetch for which readsAsMember was true may still belong to another reader.
func (h hooks) mayBeOtherReader(o *fetchOp) bool {
	_, isAmbiguous := h.s.Faults.Subscriptions.ReadsAsMember(o.session.hooks.subscriber)
	return isAmbiguous
}

// failStaleOffsets fails the partitions in which a consumer continues at its position from before a
// reset. One with an old leader epoch is fenced first, so that it can find the truncation itself. It also
// fails one partition for a client that must refresh its metadata.
func (h hooks) failStaleOffsets(o *fetchOp) {
	var topic *controller.Topic
	hasFailed := false
	for i := range o.parts {
		p, w := &o.parts[i], &o.fetch.Parts[i]
		if p.code != protocol.None {
			continue
		}
		if topic == nil || topic.Name != p.name {
			topic = o.topicOf(w)
		}
		isFenced := w.LeaderEpoch >= 0 && w.LeaderEpoch != topic.Partitions[w.Index].LeaderEpoch
		if !isFenced && h.s.Stale.Fetch(h.tracked, stale.Partition{Topic: p.name, Index: w.Index}, w.Offset, o.received) {
			p.code = protocol.OffsetOutOfRange
		} else if !isFenced && !hasFailed && h.tracked.MustRefresh() { // the tracker must see a fenced position
			p.code, hasFailed = protocol.NotLeaderOrFollower, true
		}
	}
}

// injectIntoFetch applies the fault that matches a planned Fetch.
func (x *injection) injectIntoFetch(o *fetchOp) error {
	o.releaseBuffers() // for a delay; nothing has been read yet
	defer func() { o.fetchBuffers = takeFetchBuffers(len(o.parts)) }()
	err := x.begin(func(yield func(string, int32) bool) {
		for i := 0; i < len(o.parts) && yield(o.parts[i].name, o.parts[i].id.Partition); {
			i++
		}
	})
	if err != nil || x.code() == protocol.None {
		return err
	}
	for i := range o.parts {
		if p := &o.parts[i]; x.fault.FailsSession() || x.fault.Selects(p.name, p.id.Partition) {
			p.code, p.isInjected = x.fault.Code, true
		}
	}
	return nil
}

// onFetchRead tells the control API in which partitions the client has a valid position. It reports
// whether the request has failed, and so must not wait. code is an error of the whole response.
func (h hooks) onFetchRead(c *Call, parts []fetchPart) (code protocol.Code, hasFailed bool) {
	x := c.injection
	if x == nil {
		return protocol.None, false
	}
	for i := range parts {
		if p := &parts[i]; p.code == protocol.None && p.res.Code == protocol.None {
			c.Faults.NoteFetch(c.Session, fault.Reader{ClientID: x.request.ClientID, Topic: p.name, Partition: p.id.Partition})
		}
	}
	return x.sessionCode(), x.code() != protocol.None
}

// onFetchWoken reports whether the wait must end, because a reset replaces the partitions that the
// request watches. The operation is parked.
func (h hooks) onFetchWoken() (mustEnd bool) { return h.overlapsReset() }

// mustRefetch reports whether all records must be withdrawn, because a fault was added after the
// request began. They may be newer than the fault, also if the request has not waited.
func (h hooks) mustRefetch() bool {
	select {
	case <-h.refetch:
		return true
	default:
		return false
	}
}

// onFetchFinished reports the final result of a partition, and whether its records must be withdrawn.
func (h hooks) onFetchFinished(p *fetchPart) (mustWithdraw bool) {
	mustWithdraw = h.tracked != nil && h.trackResult(p)
	if h.observed == nil {
		return mustWithdraw
	}
	if p.code == protocol.None && p.res.Code == protocol.OffsetOutOfRange {
		h.s.Observer.OutOfRange(h.observed, p.id, p.req.Offset)
	}
	if p.res.Records.Size > 0 && !mustWithdraw {
		h.s.Observer.Delivered(h.observed, p.id, p.name, p.req.Offset, p.res.HighWatermark)
		h.noteRecords()
	}
	return mustWithdraw
}

// trackResult records what a consumer gets of a partition. It reports whether there are records that
// were read during a reset.
func (h hooks) trackResult(p *fetchPart) bool {
	id := stale.Partition{Topic: p.name, Index: p.id.Partition}
	switch {
	case p.isInjected:
	case p.res.Code == protocol.FencedLeaderEpoch:
		h.s.Stale.Fenced(h.tracked, id, p.req.Offset, p.req.LeaderEpoch)
	case p.code == protocol.UnknownTopicOrPartition:
		h.s.Stale.Fenced(h.tracked, id, p.req.Offset, -1)
	case p.res.Code == protocol.OffsetOutOfRange && h.overlapsReset():
		h.s.Stale.OutOfRange(h.tracked, id, h.s.Now())
	case p.res.Records.Size > 0:
		return !h.s.Stale.Deliver(h.tracked, id, p.res.HighWatermark, h.generation)
	}
	return false
}
