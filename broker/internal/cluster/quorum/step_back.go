package quorum

import (
	"slices"
	"time"

	"weir/controller/raft"
	"weir/controller/succession"
)

// stepBack hands the role of the active controller to another voter if a disk of this node is hung
// or full.
func (q *Quorum) stepBack(timeout time.Duration) {
	node := q.cfg.Node
	isRecovering := q.cfg.Disks.Hung() && !q.cfg.Disks.Slow()
	if id, _ := node.LeaderAddress(); id != q.cfg.NodeID || !q.cfg.Disks.Sick() || isRecovering {
		return
	}
	others := slices.DeleteFunc(node.Servers(), func(s raft.Server) bool { return !s.Voter || s.ID == q.cfg.NodeID })
	voters := betterVoters(q.askStatuses(q.ctx, timeout, others), q.cfg.Disks.Prompt())
	if id, err := node.HandOver(q.ctx, voters); err == nil { // otherwise the next check tries again
		q.cfg.Log.Warn("this node resigned as the active controller because one of its disks is hung "+
			"or full", "controller", id)
	}
}

// betterVoters returns the other voters that can take over from a controller with a sick disk. canVote
// tells whether this node can save a vote, which a full disk does in its reserve.
//
// An election succeeds only if a majority saves its votes within the election timeout. If the other
// disks are slow too, a slow controller is better than none.
func betterVoters(others []report, canVote bool) []succession.Voter {
	majority := (len(others)+1)/2 + 1
	if canVote {
		majority--
	}
	prompt := slices.DeleteFunc(others, func(r report) bool { return r.err != nil || !r.Prompt })
	if len(prompt) < majority {
		return nil
	}
	return slices.DeleteFunc(asSuccessors(prompt), isUnfit)
}
