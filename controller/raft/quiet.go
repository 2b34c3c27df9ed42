package raft

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The library sends each follower the commit index every commitTimeout, also if nothing has changed.
// A longer commitTimeout would delay retries and returning followers as well, so the transport holds
// these requests back instead:
//
//  1. Only a repetition is held: the follower has confirmed the same request, and that request said
//     that the leader's whole log is committed.
//  2. A new entry, a failed request or Resend releases all held requests.
//  3. No response is made up, so the leader's lease rests on real contacts only.
//  4. Heartbeats to voters are never held.
const (
	maxHold = 10 * time.Second
	// The interval of heartbeats to non-voters that have everything. They take no part in elections
	// or in the lease, but forget the leader after heartbeatTimeout.
	observerBeat = 400 * time.Millisecond
)

// quiet tracks the followers to which the leader has nothing to tell.
type quiet struct {
	epoch time.Time // observerBeat counts from here, so that one wake-up serves all non-voters

	mu      sync.Mutex
	maxHold time.Duration
	newest  uint64        // the last entry that is stored or being stored
	news    chan struct{} // closed and replaced by release
	settled map[raft.ServerID]settledFollower
}

// settledFollower is a follower that has confirmed that the log is committed up to index.
type settledFollower struct {
	term, index uint64
	voter       bool
}

func newQuiet() *quiet {
	return &quiet{epoch: time.Now(), maxHold: maxHold, news: make(chan struct{}), settled: map[raft.ServerID]settledFollower{}}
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

// holdFor returns how long a request may wait, and the channel that ends the wait early.
func (q *quiet) holdFor(id raft.ServerID, req *raft.AppendEntriesRequest) (time.Duration, <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch f, ok := q.settled[id]; {
	case !ok || f.term != req.Term:
	case isAllCommitted(req) && req.PrevLogEntry == f.index:
		return q.maxHold, q.news
	case isHeartbeat(req) && !f.voter:
		return observerBeat - time.Since(q.epoch)%observerBeat, q.news
	}
	return 0, q.news
}

// settle records a follower's confirmation. news is from holdFor before the request was sent: after
// a release in between, the confirmation may come from a process that has ended.
func (q *quiet) settle(id raft.ServerID, f settledFollower, news <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if news == q.news && f.index >= q.newest {
		q.settled[id] = f
	}
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0
}

func isAllCommitted(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry > 0 && req.LeaderCommitIndex == req.PrevLogEntry
}

// errDeposed drops a held request. It would make the follower wait for a leader that has resigned.
var errDeposed = errors.New("the leadership has ended")

// sendWhenDue sends a request, after holding it if it tells the follower nothing.
func (t transport) sendWhenDue(
	id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	n := t.node
	hold, news := n.quiet.holdFor(id, req)
	if hold > 0 {
		select {
		case <-news:
		case <-time.After(hold):
		case <-n.closing:
		}
		if n.raft.State() != raft.Leader || n.raft.CurrentTerm() != req.Term {
			return errDeposed
		}
	}
	err := t.NetworkTransport.AppendEntries(id, addressWithID(id, at), req, resp)
	switch {
	case err != nil || !resp.Success:
		n.quiet.release() // the follower may have restarted, and then lacks the commit index
	case isAllCommitted(req) && n.log.running.Load():
		server := configuredServer(n.raft, id)
		n.quiet.settle(id, settledFollower{req.Term, req.PrevLogEntry, server.Suffrage == raft.Voter}, news)
	}
	return err
}

// Resend makes a leader contact its followers immediately. Call it when a node may have restarted;
// otherwise the leader finds out with its next heartbeat.
func (n *Node) Resend() { n.quiet.release() }
