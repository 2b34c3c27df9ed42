package quorum

import (
	"context"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/handshake"
	"weir/internal/sys/steady"
)

// deadVoterTimeout is the config for how long a voter is dead before it is replaced.
const deadVoterTimeout = "controller.quorum.dead.voter.timeout.ms"

const (
	reportValid  = 15 * time.Second // how long a node counts as live after its last report
	probeTimeout = time.Second
	promoteLag   = 1000 // the most entries that a node may lack when it gets a vote
)

// reports has what the nodes have told this node since it became the active controller.
type reports struct {
	mu    sync.Mutex
	term  int32
	since time.Time // when the term was first seen; no node counts as dead for longer
	nodes map[int32]nodeReport
}

type nodeReport struct {
	Presence
	caughtUp bool
	lastLive time.Time
	failed   bool // the last report or probe found that the node cannot act as a voter
}

// lockReports locks the reports, and drops those of an earlier term.
func (q *Quorum) lockReports() *reports {
	r := &q.reports
	r.mu.Lock()
	if _, term, _ := q.cfg.Node.Leader(); term != r.term || r.nodes == nil {
		r.term, r.since, r.nodes = term, q.cfg.Now(), map[int32]nodeReport{}
	}
	return r
}

// updateReport changes the report of a node, and notes the time if the node is live.
func (q *Quorum) updateReport(id int32, change func(*nodeReport)) {
	r := q.lockReports()
	defer r.mu.Unlock()
	n := r.nodes[id]
	change(&n)
	if !n.failed {
		n.lastLive = q.cfg.Now()
	}
	r.nodes[id] = n
}

func (q *Quorum) notePresence(id int32, p Presence) {
	caughtUp := (p.Ready || p.Complete) && p.Index >= q.cfg.Node.CommitIndex()-promoteLag
	q.updateReport(id, func(n *nodeReport) { n.Presence, n.caughtUp, n.failed = p, caughtUp, p.Unfit })
}

// statusResponse is the response to rpc.Status.
type statusResponse struct {
	nodeStatus
	Self    *Presence  `json:",omitempty"` // nil unless the node runs the quorum
	Peer    *raft.Peer `json:",omitempty"`
	Remains *Remains   `json:",omitempty"`
}

// probe updates the reports of the voters and of the nodes that could become voters. A report can be
// seconds old, and a vote for a node that has died since could cost the majority.
func (q *Quorum) probe(ctx context.Context) {
	ctx, cancel := handshake.WithTimeout(ctx, probeTimeout)
	defer cancel()
	servers := q.cfg.Node.Servers()
	r := q.lockReports()
	servers = slices.DeleteFunc(servers, func(s raft.Server) bool {
		n := r.nodes[s.ID]
		return s.ID == q.cfg.NodeID || !s.Voter && n.Address != "" && !n.Votes
	})
	r.mu.Unlock()
	var all sync.WaitGroup
	for _, s := range servers {
		all.Go(func() {
			st, err := askUntilLed(ctx, q.cfg.Calls.Call, q.cfg.Nodes.Address(s.ID))
			if err == nil && st.Self != nil && st.Self.Node == s.ID && st.Led {
				q.notePresence(s.ID, *st.Self)
			} else {
				q.updateReport(s.ID, func(n *nodeReport) { n.failed = true })
			}
		})
	}
	all.Wait()
}

// askUntilLed returns a node's status, and asks again while the node knows no leader, until ctx ends. A new
// leader serves once a majority has heard from it, so the others can still be unaware of it.
func askUntilLed(ctx context.Context, call caller, address string) (statusResponse, error) {
	for {
		var st statusResponse
		err := call(ctx, address, rpc.Status, struct{}{}, &st)
		isUnaware := err == nil && st.Self != nil && !st.Led
		if !isUnaware || steady.Sleep(ctx, probeTimeout/20) != nil {
			return st, err
		}
	}
}

// silence returns for how long a node has not been live. The caller holds the lock.
func (r *reports) silence(id int32, now time.Time) time.Duration {
	return min(now.Sub(r.nodes[id].lastLive), now.Sub(r.since))
}

// missesVoter reports whether the report of a voter is overdue, and no probe has failed yet.
func (q *Quorum) missesVoter() bool {
	voters, limit := q.Voters(), min(reportValid, q.cfg.Settings.Duration(deadVoterTimeout))
	r := q.lockReports()
	defer r.mu.Unlock()
	for id := range voters {
		if id != q.cfg.NodeID && !r.nodes[id].failed && r.silence(id, q.cfg.Now()) > limit {
			return true
		}
	}
	return false
}

// view returns the quorum according to the reports.
func (q *Quorum) view() view {
	q.notePresence(q.cfg.NodeID, q.currentPresence())
	img, servers, now := q.cfg.Node.Image(), q.cfg.Node.Servers(), q.cfg.Now()
	v := view{leader: q.cfg.NodeID}
	r := q.lockReports()
	defer r.mu.Unlock()
	static := map[int32]bool{}
	for _, s := range servers {
		for _, id := range r.nodes[s.ID].Static {
			static[id] = true
		}
	}
	for _, s := range servers {
		n, vote := r.nodes[s.ID], img.Vote(s.ID)
		m := member{id: s.ID, rack: n.Rack, voter: s.Voter, static: static[s.ID], state: vote.State}
		m.live = !n.failed && now.Sub(n.lastLive) < reportValid
		m.ready = n.Votes && n.caughtUp
		m.dead = n.failed && r.silence(s.ID, now) > q.cfg.Settings.Duration(deadVoterTimeout)
		if b := img.Broker(s.ID); b != nil && m.rack == "" {
			m.rack = b.Rack
		}
		if m.state == controller.VoteLeaving && m.live && n.Incarnation != "" && n.Incarnation != vote.Incarnation.String() {
			m.state = controller.VoteReleased // it was restarted, and registers again
		}
		v.members = append(v.members, m)
	}
	return v
}
