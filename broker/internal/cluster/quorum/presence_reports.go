package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/handshake"
	"weir/internal/sys/steady"
	"weir/membership/stream"
)

// The time between two messages of a node to the leader.
const (
	// the node does not have all metadata yet, or has not reached a leader
	attendSoon  = 100 * time.Millisecond
	attendLater = 5 * time.Second
)

// Attend regularly tells the leader this node's address and how much of the metadata it has. The
// address may have changed, or the node may now be ready for a vote. Attend returns when the broker
// stops.
func (q *Quorum) Attend() {
	retries := 0
	q.repeatUntilStop(func() time.Duration {
		if pause := q.AttendOnce(q.ctx); pause > attendSoon {
			retries = 0
			return pause
		}
		retries++
		return retryPause(retries)
	})
}

// retryPause returns the pause after so many messages in a row that must be repeated. Overload
// may be the reason why the node lags or finds no leader.
func retryPause(retries int) time.Duration {
	return min(attendSoon*time.Duration(1+retries/5), attendLater/2)
}

// seedsPerRound limits the nodes that a node without a leader asks before it pauses.
const seedsPerRound = 3

// nextSeeds returns the next few of the other nodes, in turn.
func (q *Quorum) nextSeeds() []string {
	seeds := slices.Compact(slices.Sorted(slices.Values(q.cfg.Nodes.Seeds())))
	if len(seeds) <= seedsPerRound {
		return seeds
	}
	first := int(q.seedRound.Add(1) * seedsPerRound % int64(len(seeds)))
	return append(seeds, seeds...)[first : first+seedsPerRound]
}

// repeatUntilStop calls step until the broker stops. The function step returns the time until the
// next call.
func (q *Quorum) repeatUntilStop(step func() time.Duration) {
	next := time.NewTimer(0)
	defer next.Stop()
	for q.ctx.Err() == nil {
		select {
		case <-q.ctx.Done():
		case <-next.C:
			next.Reset(steady.Align(step()))
		}
	}
}

// AttendOnce sends one such message to the leader, and returns the time until the next one. If this
// node does not know the leader, it asks any other node, because the other nodes may not know the
// address of this node.
func (q *Quorum) AttendOnce(ctx context.Context) time.Duration {
	q.meetOtherGenerations(ctx)
	node := q.cfg.Node
	id, address := node.LeaderAddress()
	if id == q.cfg.NodeID {
		q.restart.finish()
		return attendLater
	}
	ask := []string{address}
	if id < 0 {
		ask = q.nextSeeds()
	}
	for _, address := range ask {
		p := q.currentPresence()
		a, err := q.sendPresence(ctx, address, p)
		starting := err == nil && q.restart.isCatchingUp(p.Index, a.Index, node)
		switch {
		case err == nil && (!p.Complete && !p.Unfit || starting):
			return attendSoon
		case err == nil:
			return attendLater
		case errors.Is(err, ErrEnds):
			// the cluster would count this process's acknowledgements for the other one
			q.end(ctx, err)
		}
		var denied *stream.Denied
		notAdmitted := errors.Is(err, ErrNotAdmitted)
		if (notAdmitted || errors.As(err, &denied)) &&
			q.refused.IsNew(q.cfg.Now(), address, err.Error()) {
			q.cfg.Log.Warn("the cluster rejected this node", "error", err.Error())
		}
		if notAdmitted {
			return attendLater
		}
	}
	return attendSoon
}

// AwaitVote returns when a node that has lost its vote with its disk is a voter again, or after a
// moment. The next node may be stopped as soon as this one is ready, and an even number of voters
// tolerates fewer failures.
func (q *Quorum) AwaitVote(ctx context.Context) {
	ctx, cancel := handshake.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for !q.cfg.Node.Voter() && len(q.Voters())%2 == 0 {
		if s := q.cfg.Node.Image().Vote(q.cfg.NodeID).State; s != controller.VoteReleased && s != controller.VoteAdded {
			return
		}
		q.AttendOnce(ctx)
		if steady.Sleep(ctx, attendSoon/5) != nil {
			return
		}
	}
}

// restartCheck compares this node's old log with the cluster, once after the process has started.
// The node may have lost its vote while its process did not run, for example because the broker was
// unregistered. It can then get another.
type restartCheck struct {
	mu     sync.Mutex
	target int64 // the last entry of the leader when this node first reported to it, or 0
	ended  bool
}

// isCatchingUp reports whether the node must still apply entries from before its start. applied is
// the last entry that it has applied, and last is that of the leader.
func (s *restartCheck) isCatchingUp(applied, last int64, node *raft.Node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.target == 0 {
		s.target = max(last, 1)
	}
	if s.ended || applied < s.target {
		return !s.ended
	}
	s.ended = true
	if !node.Voter() {
		node.Reinstate(s.target)
	}
	return false
}

// hasMetLeader reports whether this process has been the leader, or has reported to one.
func (s *restartCheck) hasMetLeader() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended || s.target != 0
}

// finish is called on the leader, which has a vote.
func (s *restartCheck) finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
}

func (q *Quorum) currentPresence() Presence {
	node := q.cfg.Node
	p := NewPresence(q.cfg.Settings, q.cfg.Calls, "", q.cfg.Incarnation)
	p.Node, p.Empty = q.cfg.NodeID, false
	p.Directory, p.End = q.cfg.Directory.String(), node.LastIndex()
	p.Unfit = node.Rejoining() || q.hasSickMetadataDisk()
	commit := node.CommitIndex()
	p.Index = node.AppliedIndex()
	p.Complete = commit > 0 && p.Index >= commit-1 && !p.Unfit
	// Retired is read after the applied index. So the node is not retired by any entry up to that
	// index.
	p.Ready = p.Complete && !node.Retired() && !q.removed()
	return p
}

func (q *Quorum) hasSickMetadataDisk() bool { return q.cfg.Sick != nil && q.cfg.Sick() }
