package raft

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/sys/steady"
)

// The library sends each follower the commit index every commitTimeout, also if nothing has changed.
// A longer commitTimeout would delay retries and returning followers as well, so the transport holds
// these requests back instead:
//
//  1. Only a repetition is held: the follower has confirmed the same request, and that request said
//     that the leader's whole log is committed.
//  2. A new entry, a failed request or Resend releases all held requests.
//  3. No response is made up, so the leader's lease rests on real contacts only.
//  4. Heartbeats to such followers are held until a common tick, so that one wake-up serves them
//     all. A voter never waits longer for one than the library could make it wait.
const (
	maxHold   = 10 * time.Second
	voterBeat = heartbeatTimeout / 5 // the library's interval is random, from half of this to this
	// Non-voters take no part in elections or in the lease, but forget the leader after
	// heartbeatTimeout.
	observerBeat = 2 * voterBeat
)

// quiet tracks the followers to which the leader has nothing to tell.
type quiet struct {
	epoch     time.Time   // the first tick
	prompting atomic.Bool // see promptHeartbeats

	mu      sync.Mutex
	maxHold time.Duration
	newest  uint64        // the last entry that is stored or being stored
	news    chan struct{} // closed and replaced by release
	settled map[raft.ServerID]settledFollower
	dialing map[raft.ServerID]int // streams that are being opened
}

// settledFollower is a follower that has confirmed that the log is committed up to index.
type settledFollower struct {
	term, index uint64
	voter       bool
	nextBeat    time.Duration // the tick for its next heartbeat, since epoch; 0 for immediately
}

func newQuiet() *quiet {
	now := time.Now()
	epoch := now.Add(-steady.SinceTick(now)) // voterBeat equals steady.Tick
	return &quiet{epoch: epoch, maxHold: maxHold, news: make(chan struct{}), settled: map[raft.ServerID]settledFollower{},
		dialing: map[raft.ServerID]int{}}
}

// noteEntries is called before entries are stored, so that the released requests travel during the
// leader's sync and do not delay the entries.
func (q *quiet) noteEntries(logs []*raft.Log) {
	q.mu.Lock()
	q.newest = logs[len(logs)-1].Index
	q.mu.Unlock()
	q.release()
}

func (q *quiet) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	close(q.news)
	q.news = make(chan struct{})
	clear(q.settled)
}

// countDials adds n to the streams that are being opened to a node.
func (q *quiet) countDials(id raft.ServerID, n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dialing[id] += n; q.dialing[id] == 0 {
		delete(q.dialing, id)
	}
}

// holdFor returns how long a request may wait, and the channel that ends the wait early.
func (q *quiet) holdFor(id raft.ServerID, req *raft.AppendEntriesRequest, now time.Time) (time.Duration, <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch f, ok := q.settled[id]; {
	case !ok || f.term != req.Term:
	case q.dialing[id] > 0: // the heartbeat may be waiting for a handshake that outlasts the lease
	case isAllCommitted(req) && req.PrevLogEntry == f.index:
		return q.maxHold, q.news
	case isHeartbeat(req):
		period, passed := observerBeat, now.Sub(q.epoch)
		if f.voter {
			period = voterBeat
		}
		sendAt := max(f.nextBeat, passed)
		f.nextBeat = sendAt.Truncate(period) + period
		q.settled[id] = f
		return sendAt - passed, q.news
	}
	return 0, q.news
}

// settle records a follower's confirmation. news is from holdFor before the request was sent: after
// a release in between, the confirmation may come from a process that has ended.
func (q *quiet) settle(id raft.ServerID, f settledFollower, news <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, known := q.settled[id]; !known && news == q.news && f.index >= q.newest {
		q.settled[id] = f
	}
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0
}

func isAllCommitted(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry > 0 && req.LeaderCommitIndex == req.PrevLogEntry
}

// errDeposed drops a request or a response of a leader that has resigned. A held request would make
// the follower wait for that leader.
var errDeposed = errors.New("leadership was lost")

// sendWhenDue sends a request, after holding it if it tells the follower nothing.
func (t transport) sendWhenDue(
	id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	n := t.node
	hold, news := n.quiet.holdFor(id, req, time.Now())
	if hold > 0 {
		select {
		case <-news:
		case <-time.After(hold):
			n.promptHeartbeats()
		case <-n.closing:
		}
		if n.raft.State() != raft.Leader || n.raft.CurrentTerm() != req.Term {
			return errDeposed
		}
	}
	err := t.sendEntries(id, at, req, resp)
	switch {
	case n.log.running.Load() && n.raft.CurrentTerm() != req.Term:
		return errDeposed // a rejection would fail a VerifyLeader of that term, and so depose the next leader
	case err != nil || !resp.Success:
		n.quiet.release() // the follower may have restarted, and then lacks the commit index
	case isAllCommitted(req) && n.log.running.Load():
		server := configuredServer(n.raft, id)
		n.quiet.settle(id, settledFollower{term: req.Term, index: req.PrevLogEntry, voter: server.Suffrage == raft.Voter}, news)
	}
	return err
}

// promptHeartbeats makes the library pass the next heartbeats to the transport as soon as the current
// ones are done. They then wait for the next tick, and the library's timer for each follower never
// expires. Only the number of wake-ups depends on this.
func (n *Node) promptHeartbeats() {
	if !n.quiet.prompting.Swap(true) {
		go func() {
			defer n.quiet.prompting.Store(false)
			n.raft.VerifyLeader() // blocks while Raft is busy; the result is of no interest
		}()
	}
}

// Resend makes a leader contact its followers immediately. Call it when a node may have restarted;
// otherwise the leader finds out with its next heartbeat.
func (n *Node) Resend() { n.quiet.release() }
