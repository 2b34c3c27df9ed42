package quorum

import (
	"context"
	"slices"
	"time"

	"weir/controller/raft"
)

// electTurn is how long a voter has to become the leader before the next one is asked.
const electTurn = 500 * time.Millisecond

// stepBack hands the role of the active controller to a healthy voter if a disk of this node is
// hung or full. Raft's own transfer would wait for the disk, so the voter is asked to campaign.
//
// An election succeeds only if a majority saves its votes within the election timeout. If the other
// disks are slow too, a slow controller is better than none.
func (q *Quorum) stepBack(timeout time.Duration) {
	node := q.cfg.Node
	isRecovering := q.cfg.Disks.Hung() && !q.cfg.Disks.Slow()
	if id, _ := node.LeaderAddress(); id != q.cfg.NodeID || !q.cfg.Disks.Sick() || isRecovering {
		return
	}
	voters := slices.DeleteFunc(node.Servers(), func(s raft.Server) bool { return !s.Voter })
	majority := len(voters)/2 + 1
	others := slices.DeleteFunc(voters, func(s raft.Server) bool { return s.ID == q.cfg.NodeID })
	prompt := slices.DeleteFunc(q.askStatuses(q.ctx, timeout, others), func(r report) bool {
		return r.err != nil || !r.Prompt
	})
	if q.cfg.Disks.Prompt() { // a full disk still has its reserve for a vote
		majority--
	}
	if len(prompt) < majority {
		return
	}
	// A voter that lacks entries would lose.
	slices.SortStableFunc(prompt, func(a, b report) int { return int(b.End - a.End) })
	for _, r := range prompt {
		if !r.Sick && q.elect(r.ID) {
			q.cfg.Log.Warn("this node has handed over the role of the active controller, because one "+
				"of its disks is hung or full", "controller", r.ID)
			return
		}
	}
}

// elect asks a voter to campaign, and reports whether another node has become the leader.
func (q *Quorum) elect(voter int32) bool {
	turn, cancel := context.WithTimeout(q.ctx, electTurn)
	defer cancel()
	return q.cfg.Node.Elect(turn, voter) == nil && q.cfg.Node.AwaitOtherLeader(turn)
}
