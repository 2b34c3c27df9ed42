package quorum

import (
	"context"
	"maps"
	"slices"
	"time"

	"weir/controller"
	"weir/internal/sys/steady"
	"weir/protocol"
)

const (
	keepInterval  = time.Second
	changeTimeout = 10 * time.Second // for committing a decision
)

// KeepVoters changes the voters as plan.go decides, while this node is the active controller. It
// returns when the broker stops.
func (q *Quorum) KeepVoters() {
	for {
		select {
		case <-q.ctx.Done():
			return
		case <-time.After(steady.Align(keepInterval)):
		case <-q.wake:
		}
		if !q.cfg.Node.Serving() {
			continue
		}
		if err := q.keepOnce(); err != nil {
			q.cfg.Log.Debug("cannot change the voters yet", "error", err.Error())
		}
	}
}

func (q *Quorum) wakeKeeper() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Exclusively calls change while nothing else on this node changes the voters.
func (q *Quorum) Exclusively(change func() error) error {
	q.changing.Lock()
	defer q.changing.Unlock()
	return change()
}

func (q *Quorum) keepOnce() error {
	q.changing.Lock()
	defer q.changing.Unlock()
	if err := q.recordOldRemovals(); err != nil {
		return err
	}
	if q.missesVoter() {
		q.probe(q.ctx)
	}
	v := q.view()
	for _, m := range v.members {
		// It was still running when it was unregistered.
		if m.state == controller.VoteLeaving && !m.voter && !m.live && q.cfg.Node.Image().Broker(m.id) == nil {
			if _, err := q.removeStopped(m.id); err != nil {
				return err
			}
		}
	}
	if v.nextStep().action == wait {
		return nil
	}
	return q.takeSteps(q.ctx)
}

// recordOldRemovals records the votes that a controller of an earlier version has taken. It recorded
// nothing, and the node is still in the quorum, so an operator has asked for it. The caller holds
// q.changing.
func (q *Quorum) recordOldRemovals() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	_, term, _ := q.cfg.Node.Leader()
	checked := [2]int{int(term), len(q.Voters())}
	if checked == q.removalsChecked {
		return nil
	}
	for _, s := range q.cfg.Node.Servers() {
		vote := q.cfg.Node.Image().Vote(s.ID)
		unexplained := vote.State == controller.VoteUnknown || vote.State == controller.VoteChosen
		if s.Voter || !unexplained || !q.cfg.Node.LostVote(s.ID, vote.Index) {
			continue
		}
		if err := q.record(controller.Vote{State: controller.VoteRemoved}, s.ID); err != nil {
			return err
		}
		q.cfg.Log.Info("a node remains a non-voter because it was removed from the voters under an older "+
			"version; to undo that, use weir kafka-metadata-quorum add-controller", "node", s.ID)
	}
	q.removalsChecked = checked
	return nil
}

// takeSteps changes the voters until nothing is left to do. It returns NOT_CONTROLLER if another
// node has to continue. The caller holds q.changing.
func (q *Quorum) takeSteps(ctx context.Context) error {
	for range maxSteps {
		q.probe(ctx)
		if err := ctx.Err(); err != nil { // the probes have failed for that reason
			return err
		}
		if done, err := q.takeStep(); done || err != nil {
			return err
		}
	}
	return nil
}

func (q *Quorum) takeStep() (done bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.cfg.Node.Serving() {
		return true, protocol.NotController
	}
	v := q.view()
	s := v.nextStep()
	switch s.action {
	case wait:
		return true, nil
	case promote:
		if !v.member(s.nodes[0]).entitled() {
			err = q.record(controller.Vote{State: controller.VoteChosen}, s.nodes...)
		}
		if err == nil {
			err = q.promote(s.nodes[0], s.reason)
		}
	case demote:
		err = q.demote(s.nodes[0], s.reason)
	case release:
		err = q.release(s)
	case retain:
		if err = q.record(controller.Vote{State: controller.VoteChosen}, s.nodes...); err == nil {
			q.cfg.Log.Info("a node remains a voter", "node", s.nodes[0], "reason", s.reason)
		}
	case transfer:
		err = q.transfer(s)
	}
	return false, err
}

// record commits a decision about the votes of nodes.
func (q *Quorum) record(vote controller.Vote, nodes ...int32) error {
	vote.Index = q.cfg.Node.LastIndex()
	var records []controller.Record
	for _, id := range nodes {
		records = append(records, vote.Records(id)...)
	}
	ctx, cancel := context.WithTimeout(q.ctx, changeTimeout)
	defer cancel()
	return q.cfg.Node.Propose(ctx, records...)
}

// transfer returns NOT_CONTROLLER after a handover.
func (q *Quorum) transfer(s step) error {
	id, err := q.cfg.Node.HandOver(q.ctx, q.AskVoters(q.ctx, s.nodes))
	if err != nil {
		return err
	}
	q.cfg.Log.Info("transferred the active controller role", "to", id, "reason", s.reason)
	return protocol.NotController
}

func (q *Quorum) release(s step) error {
	err := q.record(controller.Vote{State: controller.VoteReleased}, s.nodes...)
	if err == nil {
		q.cfg.Log.Info("preparing to remove a node from the voters", "nodes", s.nodes, "reason", s.reason)
	}
	return err
}

func (q *Quorum) promote(id int32, reason string) error {
	err := q.cfg.Node.Promote(id)
	if err == nil {
		q.logVoters("a node became a voter", id, reason)
	}
	return err
}

func (q *Quorum) demote(id int32, reason string) error {
	err := q.cfg.Node.Demote(id)
	if err == nil {
		q.logVoters("a node is no longer a voter", id, reason)
	}
	return err
}

func (q *Quorum) logVoters(what string, id int32, reason string) {
	q.cfg.Log.Info(what, "node", id, "reason", reason, "voters", slices.Sorted(maps.Keys(q.Voters())))
}
