package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// fetcher fetches partitions from one leader. It has at most one request in flight, because the
// offsets of the next request acknowledge the records of the last response.
type fetcher struct {
	m        *Manager
	key      fetcherKey
	wake     chan struct{}
	stopping chan struct{}

	mu                sync.Mutex
	wanted            map[partition.ID]int32 // partitions to fetch, and their leader epochs
	changed           []partition.ID         // added to wanted, changed or removed
	conn              Leader                 // nil if not connected
	connEpoch         int64                  // leaderBrokerEpoch when conn was dialed
	isWaitingAtLeader bool                   // a Fetch request is waiting at the leader
	isSleeping        bool                   // for longer than replica.fetch.wait.max.ms
	isInterrupting    bool                   // a timer is set to interrupt that request
	interruptedMs     int64
	interrupted       atomic.Bool // that request is outdated, or its connection is
	stopped           bool

	// The fields below belong to the fetcher's goroutine.
	changesToApply []partition.ID
	partitions     map[partition.ID]*followedPartition
	active         int                             // number of partitions in the state fetchActive
	toInclude      []*followedPartition            // active partitions for the next request
	paused         map[*followedPartition]struct{} // tried again after an error
	outOfRange     []*followedPartition            // the leader does not have their offset
	reading        *stateRead                      // nil if none is in progress; toRead is then empty
	toRead         []*followedPartition            // wait for their stateRead
	forget         []partition.ID                  // partitions to remove from the session
	unsynced       []unsynced
	proposed       startBatch   // of the current response
	moving         []startBatch // in progress, or not reported yet
	sessionID      int32        // 0 without a session
	// the previous session, which the next full request closes
	previousSession int32
	sessionEpoch    int32 // session epoch of the next request
	failures        int   // consecutive failures of the connection
	isIdle          bool  // the last response had no partitions
	req             FetchRequest
	requestedMs     int64 // when req was sent
	sizer           fetchSizer
}

// followedPartition is a partition that a fetcher fetches.
type followedPartition struct {
	id           partition.ID
	epoch        int32 // the leader epoch in which it is fetched
	offset       int64
	lastEpoch    int32
	logStart     int64
	movingStart  int64 // the log start that is being made durable, or 0
	compacted    int64
	lag          int64 // behind the leader's high watermark, as of the last response
	state        fetchState
	inSession    bool
	isToInclude  bool // the partition is in fetcher.toInclude
	isAtDamage   bool // the next batch is corrupt, which was logged
	hasThrottles bool // its topic has
	failures     int
	retryMs      int64
	divergedAt   int64 // the offset of the last Fetch that diverged
	copied       int   // bytes since syncCopy last started a sync

	// Set by the goroutines that sync the log: see syncRecords.
	syncs      atomic.Int32 // in progress
	syncFailed atomic.Bool
}

type fetchState int8

const (
	fetchNone fetchState = iota // not fetched until the metadata changes
	fetchActive
	fetchPaused      // tried again after retryMs
	fetchAwaitsState // in fetcher.reading or fetcher.toRead
)

func newFetcher(m *Manager, k fetcherKey) *fetcher {
	f := &fetcher{
		m:          m,
		key:        k,
		wake:       make(chan struct{}, 1),
		stopping:   make(chan struct{}),
		wanted:     map[partition.ID]int32{},
		partitions: map[partition.ID]*followedPartition{},
		paused:     map[*followedPartition]struct{}{},
	}
	f.req.IsOutdated = f.interrupted.Load
	return f
}

// run fetches until no partition is left to fetch from this leader.
func (f *fetcher) run() {
	defer f.disconnect()
	defer f.cancelStateRead()
	for f.applyChanges() {
		f.advanceStateReads()
		f.resumePartitions()
		switch {
		case len(f.partitions) == 0 && f.linger():
		case len(f.partitions) == 0 && f.m.fetchers.removeIfUnused(f):
			return
		case f.active == 0:
			f.waitForChange(f.msUntilResume())
		case f.key.paced && f.awaitTurn():
		case !f.connect():
			f.failures++
			f.waitForChange(backoff(f.failures, f.m.fetchers.fetchSettings.backoffMs))
		default:
			f.fetchOnce()
		}
	}
}

// lingerMs is how long a fetcher without partitions keeps its connection and session for new ones.
const lingerMs = 60_000

// linger waits for a partition if the connection is worth keeping, and reports whether it is.
func (f *fetcher) linger() bool {
	left := f.requestedMs + lingerMs - f.m.steadyMs()
	if _, ok := f.conn.(LinkedLeader); !ok || left <= 0 {
		return false
	}
	f.req.IsResumed = true
	f.waitForChange(left)
	return true
}

// applyChanges applies the partitions that were added or removed. It returns false if the fetcher
// was stopped.
func (f *fetcher) applyChanges() bool {
	f.mu.Lock()
	if f.stopped {
		f.mu.Unlock()
		f.m.fetchers.removeFetcher(f)
		return false
	}
	f.changesToApply = append(f.changesToApply[:0], f.changed...)
	f.changed = f.changed[:0]
	f.mu.Unlock()
	for _, id := range f.changesToApply {
		f.mu.Lock()
		_, wanted := f.wanted[id]
		f.mu.Unlock()
		p := f.partitions[id]
		switch {
		case wanted && p == nil:
			p = &followedPartition{id: id}
			f.partitions[id] = p
			fallthrough
		case wanted:
			p.failures = 0
			f.beginPartition(p)
		case p != nil:
			f.stopPartition(p, fetchNone)
			delete(f.partitions, id)
		}
	}
	return true
}

// beginPartition starts to fetch a partition from its log end offset.
func (f *fetcher) beginPartition(p *followedPartition) {
	var leader int32
	code, _ := f.m.changeReplica(p.id, func(r *replica, e *partition.Effects) {
		leader, p.epoch = r.p.Leader()
		f.updateOffset(p, r, e)
	})
	if code != protocol.None {
		f.pauseAfterError(p, code)
		return
	}
	// The metadata has changed. This fetcher is about to lose the partition.
	if leader != f.key.leader {
		f.stopPartition(p, fetchNone)
		return
	}
	if p.state != fetchActive {
		p.state = fetchActive
		f.active++
		f.sizer.isCatchingUp = f.sizer.isCatchingUp || !f.isInISR(p)
	}
	f.includeInNext(p)
}

// includeInNext includes the partition in the next request.
func (f *fetcher) includeInNext(p *followedPartition) {
	if !p.isToInclude {
		p.isToInclude = true
		f.toInclude = append(f.toInclude, p)
	}
}

// stopPartition stops fetching a partition and sets its new state.
func (f *fetcher) stopPartition(p *followedPartition, to fetchState) {
	if p.state == fetchActive {
		f.active--
		if p.inSession {
			p.inSession = false
			f.forget = append(f.forget, p.id)
		}
	}
	p.state = to
}

// firstBackoff is the pause in milliseconds after the first failure of a partition or a leader. It
// is short because a new leader often has not heard yet that it leads.
const firstBackoff = 10

// backoff returns the pause in milliseconds after a number of consecutive failures.
func backoff(failures int, most int64) int64 {
	return min(firstBackoff<<min(failures-1, 20), most)
}

// pauseAfterError pauses a partition after an error.
func (f *fetcher) pauseAfterError(p *followedPartition, code protocol.Code) {
	p.failures++
	f.pausePartition(p, backoff(p.failures, f.m.fetchers.fetchSettings.backoffMs))
	// The first failures are usually caused by metadata that has not arrived yet.
	if p.failures == 8 {
		f.m.log.Warn("cannot fetch for a replica", "partition", p.id.String(),
			"leader", f.key.leader, "error", code.String())
	}
}

func (f *fetcher) pausePartition(p *followedPartition, ms int64) {
	f.stopPartition(p, fetchPaused)
	p.retryMs = f.m.steadyMs() + ms
	f.paused[p] = struct{}{}
}

// resumePartitions resumes the partitions whose pause is over.
func (f *fetcher) resumePartitions() {
	if len(f.paused) == 0 {
		return
	}
	now := f.m.steadyMs()
	for p := range f.paused {
		// The partition was removed, or added again, in the meantime.
		gone := p.state != fetchPaused || f.partitions[p.id] != p
		if !gone && p.syncs.Load() > 0 {
			p.retryMs = now + syncCheckMs
		}
		if !gone && p.retryMs > now {
			continue
		}
		delete(f.paused, p)
		if !gone && (p.failures > 0 || !f.pauseIfThrottled(p)) {
			f.beginPartition(p)
		}
	}
}

// msUntilResume returns the milliseconds until the next paused partition is due.
func (f *fetcher) msUntilResume() int64 {
	now := f.m.steadyMs()
	wait := int64(time.Minute / time.Millisecond)
	for p := range f.paused {
		wait = min(wait, p.retryMs-now)
	}
	return max(wait, 1)
}

// waitForChange waits for ms milliseconds, or until something changes.
func (f *fetcher) waitForChange(ms int64) {
	due := make(chan struct{})
	t := f.m.cfg.AfterFunc(time.Duration(ms)*time.Millisecond, func() { close(due) })
	defer t.Stop()
	select {
	case <-due:
	case <-f.wake:
	case <-f.stopping:
	}
}

func (f *fetcher) connect() bool {
	f.mu.Lock()
	have := f.conn != nil
	f.mu.Unlock()
	if have {
		return true
	}
	epoch := f.leaderBrokerEpoch()
	c, err := f.m.cfg.Dial(f.key.leader)
	if err != nil {
		f.m.log.Debug("leader is unreachable", "leader", f.key.leader, "error", err)
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stopped {
		c.Close()
		return false
	}
	f.conn, f.connEpoch = c, epoch
	return true
}

// leaderBrokerEpoch returns the broker epoch of the leader, or -1 if it is offline.
func (f *fetcher) leaderBrokerEpoch() int64 {
	if b := f.m.image.Load().Broker(f.key.leader); b != nil && !b.Fenced {
		return b.Epoch
	}
	return -1
}

// closeIfStale closes the connection to a leader that was fenced or has restarted. If its host is
// gone, a request would only end after replica.socket.timeout.ms.
func (f *fetcher) closeIfStale() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.conn != nil && f.connEpoch != f.leaderBrokerEpoch() {
		f.interrupted.Store(true)
		f.conn.Close()
	}
}

// disconnect closes the connection and ends the fetch session.
func (f *fetcher) disconnect() {
	f.mu.Lock()
	if f.conn != nil {
		f.conn.Close()
		f.conn = nil
	}
	f.mu.Unlock()
	f.endSession()
}

// endSession makes the next request a full one, which contains all partitions.
func (f *fetcher) endSession() {
	if f.sessionID != 0 {
		f.previousSession = f.sessionID
	}
	f.sessionID, f.sessionEpoch = 0, 0
	for _, p := range f.partitions {
		p.inSession = false
	}
}
