package quorum

import (
	"cmp"
	"slices"
	"time"

	"weir/controller/raft"
	"weir/internal/handshake"
)

// electTurn is how long a voter has to become the leader before the next one is asked.
const electTurn = 500 * time.Millisecond

// stepBack hands the role of the active controller to a healthy voter if a disk of this node is
// hung or full. Raft's own transfer would wait for the disk, so the voter is asked to campaign.
func (q *Quorum) stepBack(timeout time.Duration) {
	node := q.cfg.Node
	isRecovering := q.cfg.Disks.Hung() && !q.cfg.Disks.Slow()
	if id, _ := node.LeaderAddress(); id != q.cfg.NodeID || !q.cfg.Disks.Sick() || isRecovering {
		return
	}
	others := slices.DeleteFunc(node.Servers(), func(s raft.Server) bool { return !s.Voter || s.ID == q.cfg.NodeID })
	for _, r := range healthyVoters(q.askStatuses(q.ctx, timeout, others), q.cfg.Disks.Prompt()) {
		if q.elect(r.ID) {
			q.cfg.Log.Warn("this node resigned as the active controller because one of its disks is hung "+
				"or full", "controller", r.ID)
			return
		}
	}
}

// healthyVoters returns the other voters that can take over, the best first. canVote tells
// whether this node can save a vote, which a full disk does in its reserve.
//
// An election succeeds only if a majority saves its votes within the election timeout. If the other
// disks are slow too, a slow controller is better than none. A node of an earlier version reports
// nothing about its disks. It counts as healthy, and never hands the role back.
func healthyVoters(others []report, canVote bool) []report {
	majority := (len(others)+1)/2 + 1
	if canVote {
		majority--
	}
	prompt := slices.DeleteFunc(others, func(r report) bool { return r.err != nil || !r.Prompt && !r.isOld })
	if len(prompt) < majority {
		return nil
	}
	// A voter that lacks entries would lose.
	slices.SortStableFunc(prompt, func(a, b report) int { return cmp.Compare(b.End, a.End) })
	return slices.DeleteFunc(prompt, func(r report) bool { return r.Sick })
}

// elect asks a voter to campaign, and reports whether another node has become the leader.
func (q *Quorum) elect(voter int32) bool {
	turn, cancel := handshake.WithTimeout(q.ctx, electTurn)
	defer cancel()
	return q.cfg.Node.Elect(turn, voter) == nil && q.cfg.Node.AwaitOtherLeader(turn)
}
