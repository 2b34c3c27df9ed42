package partition

import (
	"maps"
	"slices"

	"weir/protocol"
)

// A fetch session does not read a partition again until the partition notifies it. Invariants:
//
//  1. A read subscribes only if repeating it would return the same result, without records, and would
//     change nothing but the time of a follower's last fetch.
//  2. That result depends only on the request, the broker's metadata and the readView. The session
//     handles the first two. Notify compares the view, so no step has to know what it has changed.
//  3. An idle follower is in the ISR and has the whole log. Each request of its session counts as a
//     fetch at the log end offset.

// Subscriber is a partition of a fetch session. Its methods are called within steps, so they must not
// block or use a partition.
type Subscriber interface {
	// Changed tells that a read may now have another result. If that may end a long poll, urgent is
	// set and the subscription is over. Changed returns the request to wake, or nil.
	Changed(urgent bool) Waiter
	// Closed reports whether the session no longer contains the partition.
	Closed() bool
	// LastFetchMs returns the time of the last request that skipped the partition because it had not
	// changed.
	LastFetchMs() int64
}

// readView is the state that determines the result of a read without records.
type readView struct {
	readRules
	limits         readLimits
	localStart     int64
	logStart       int64
	compactedByAll int64
}

// readRules is the state that decides whether a read fails, and whether it may subscribe.
type readRules struct {
	role
	latestEpoch int32
	hasHoles    bool
	hasDeletes  bool
}

func (p *Partition) readView() readView {
	local := p.log.Start()
	return readView{
		readRules:      readRules{p.role, p.epochs.latest(), len(p.producers.holes) > 0, len(p.deletes) > 0},
		limits:         p.limits(),
		localStart:     local,
		logStart:       p.logStart(local),
		compactedByAll: p.compactedByAll,
	}
}

// subscribers are the subscriptions of a partition.
type subscribers struct {
	byIsolation [len(readLimits{})]map[Subscriber]struct{}
	seen        readView // at the last notification; only valid while there are subscribers
	pruneAt     int      // the number of subscriptions at which closed ones are removed
}

func (x *subscribers) count() int {
	return len(x.byIsolation[ReadUncommitted]) + len(x.byIsolation[ReadCommitted]) + len(x.byIsolation[ReadToEnd])
}

// add adds a subscription. Sessions end without locking their partitions, so add also removes closed
// subscriptions whenever their number has doubled.
func (x *subscribers) add(s Subscriber, i Isolation) {
	if x.count() >= x.pruneAt {
		for _, set := range x.byIsolation {
			maps.DeleteFunc(set, func(s Subscriber, _ struct{}) bool { return s.Closed() })
		}
		x.pruneAt = 2*x.count() + 4
	}
	if x.byIsolation[i] == nil {
		x.byIsolation[i] = map[Subscriber]struct{}{}
	}
	x.byIsolation[i][s] = struct{}{}
}

// Subscribe subscribes q.Subscriber after PlanRead has returned r for q. It returns false if the
// session has to read the partition again in its next request.
func (p *Partition) Subscribe(q *ReadRequest, r *ReadPlan, e *Effects) bool {
	if r.Code != protocol.None || r.Diverging.Epoch >= 0 || r.Older || q.Offset < r.Limit || p.mayRedirect(q) {
		return false
	}
	v := p.readView()
	// The plan has the offsets from before the read, which may have moved the high watermark.
	if v.hasHoles || v.limits[ReadUncommitted] != r.HighWatermark || v.logStart != r.LogStart ||
		p.older != nil && p.older.Start() < 0 {
		return false
	}
	var f *follower
	if q.ReplicaID >= 0 {
		f = p.follower(q.ReplicaID)
		if !r.InSync || !f.isAt(q) || v.hasDeletes {
			return false
		}
	}
	if p.subscribers == nil {
		p.subscribers = new(subscribers)
	}
	p.notify(&v, e)
	p.subscribers.add(q.Subscriber, q.Isolation)
	if f != nil && f.idle != q.Subscriber {
		f.endIdle(e)
		f.idle = q.Subscriber
	}
	return true
}

// mayRedirect reports whether a consumer may get a preferred replica, now or when a follower fetches.
func (p *Partition) mayRedirect(q *ReadRequest) bool {
	return len(q.Near) > 0 && !slices.Contains(q.Near, p.self) &&
		slices.ContainsFunc(p.followers, func(f follower) bool { return slices.Contains(q.Near, f.id) })
}

// MustNotify reports whether the partition has changed for its subscribers. The caller must check it
// after each series of steps, and then call Notify. The start of a remote log moves without a step, so
// such partitions must also be checked periodically.
func (p *Partition) MustNotify() bool {
	return p.subscribers != nil && p.subscribers.count() > 0 && p.readView() != p.subscribers.seen
}

// Notify notifies the subscribers whose reads may have another result. MustNotify must be true.
func (p *Partition) Notify(e *Effects) {
	v := p.readView()
	p.notify(&v, e)
}

func (p *Partition) notify(now *readView, e *Effects) {
	was := &p.subscribers.seen
	if *now == *was {
		return
	}
	mayFail := now.readRules != was.readRules || now.limits[ReadToEnd] < was.limits[ReadToEnd]
	// Consumers do not see the log end offset, nor how far the replicas have compacted.
	forConsumers := now.localStart != was.localStart || now.logStart != was.logStart ||
		now.limits[ReadUncommitted] != was.limits[ReadUncommitted] ||
		now.limits[ReadCommitted] != was.limits[ReadCommitted]
	for i := range now.limits {
		if urgent := mayFail || now.limits[i] != was.limits[i]; urgent || forConsumers || Isolation(i) == ReadToEnd {
			p.notifyReaders(Isolation(i), urgent, e)
		}
	}
	*was = *now
}

func (p *Partition) notifyReaders(i Isolation, urgent bool, e *Effects) {
	set := p.subscribers.byIsolation[i]
	if len(set) == 0 {
		return
	}
	for s := range set {
		notifySubscriber(s, urgent, e)
	}
	if !urgent {
		return
	}
	clear(set)
	if i == ReadToEnd {
		for j := range p.followers {
			p.followers[j].countIdleFetches()
			p.followers[j].idle = nil
		}
	}
}

func notifySubscriber(s Subscriber, urgent bool, e *Effects) {
	if w := s.Changed(urgent); w != nil {
		e.Wake = append(e.Wake, w)
	}
}

// isAt reports whether the leader has recorded the follower's position in q.
func (f *follower) isAt(q *ReadRequest) bool {
	return f.end == q.Offset && f.start == q.ReplicaLogStart && f.compacted == q.ReplicaCompacted &&
		f.brokerEpoch == q.ReplicaEpoch
}

// countIdleFetches records the fetches that skipped the partition. It must be called before the
// follower's times are used, unless the follower has the whole log.
func (f *follower) countIdleFetches() {
	if f.idle != nil {
		ms := f.idle.LastFetchMs()
		f.fetchMs, f.caughtUpMs = max(f.fetchMs, ms), max(f.caughtUpMs, ms)
	}
}

// endIdle makes the follower's session report its position again, because another request has
// replaced it.
func (f *follower) endIdle(e *Effects) {
	if f.idle != nil {
		f.countIdleFetches()
		notifySubscriber(f.idle, false, e)
		f.idle = nil
	}
}
