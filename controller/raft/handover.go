package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/controller/succession"
	"weir/internal/sys/steady"
)

// This file moves the role of the active controller, for all reasons: a shutdown, a full or hung disk, an
// unreachable listener, a vote that moves, and a process that has exited. The invariants:
//
//  1. Voters are asked in the order of succession.Rank, one at a time, so that they do not split the vote.
//  2. A handover is an ordinary election, so a wrong choice costs time but no metadata.
//  3. A leader does not ask a voter that lacks committed entries, which would depose it and then lose.
//  4. A leader holds back requests so that its successor can catch up, but for at most holdLimit.
//
// The library's own transfer is not used. It needs the leader's disk, and rejects all writes until its
// request to the successor returns.

const (
	catchUpLimit = time.Second            // for a successor to get the leader's last entries
	holdLimit    = 2 * time.Second        // well below a broker's session, because heartbeats are held too
	electLimit   = 5 * time.Second        // for its response, which can need a handshake on a long link
	electTurn    = 500 * time.Millisecond // for its election, apart from round trips
	electTrips   = 8                      // the round trips of an election, with new connections
	handoverPoll = 2 * time.Millisecond
	// askLimit is the wait for the voters' reports. A voter that takes longer is unknown.
	askLimit = 200 * time.Millisecond
)

// handover is the state of this node's handovers.
type handover struct {
	running chan struct{}                   // has an element during one
	hold    atomic.Pointer[context.Context] // the latest hold of requests, which lasts until it is done
	stored  sync.Map                        // raft.ServerID: its last storedEntries
}

// storedEntries is a follower's confirmation that it has the log of a term's leader up to index.
type storedEntries struct{ term, index uint64 }

// noteResponse records how much of the log a follower has.
func (h *handover) noteResponse(id raft.ServerID, q *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) {
	if !r.Success {
		h.stored.Delete(id)
	} else if !isHeartbeat(q) {
		h.stored.Store(id, storedEntries{q.Term, q.PrevLogEntry + uint64(len(q.Entries))})
	}
}

// storedBy returns the last entry that a follower has confirmed to this node in the current term, or 0.
func (n *Node) storedBy(id int32) int64 {
	if v, ok := n.handover.stored.Load(serverID(id)); ok && v.(storedEntries).term == n.raft.CurrentTerm() {
		return int64(v.(storedEntries).index)
	}
	return 0
}

func (h *handover) isHolding() bool {
	hold := h.hold.Load()
	return hold != nil && (*hold).Err() == nil
}

// awaitRelease returns when the current hold has ended, or ctx is done.
func (h *handover) awaitRelease(ctx context.Context) {
	if hold := h.hold.Load(); hold != nil {
		select {
		case <-(*hold).Done():
		case <-ctx.Done():
		}
	}
}

// HandOver asks some voters in turn to replace this node as the leader, and returns the last one that
// it has asked. After an error, this node may still lead.
func (n *Node) HandOver(ctx context.Context, voters []succession.Voter) (int32, error) {
	voters = slices.Clone(voters)
	for i, v := range voters {
		voters[i].End = max(v.End, n.storedBy(v.ID))
	}
	return n.replace(ctx, n.cfg.NodeID, succession.Rank(voters))
}

// TransferTo is HandOver with a single voter.
func (n *Node) TransferTo(id int32) error {
	_, err := n.HandOver(n.streams, []succession.Voter{{ID: id}})
	return err
}

// ReplaceGone asks one voter to replace a leader whose process has certainly ended. The caller must make
// sure that the other voters do not do so concurrently.
//
// A healthy node chooses itself, because no report could rank another one higher, and asking takes time.
func (n *Node) ReplaceGone(ctx context.Context, gone int32) error {
	voters := n.askVoters(ctx, n.cfg.NodeID)
	if n.rejoin.active.Load() || n.checkCandidacy(n.raft.LastIndex()) != nil {
		voters = nil
	}
	if len(voters) == 0 || voters[0].Health != succession.Healthy {
		voters = append(voters, n.askVoters(ctx, n.otherVoters(gone)...)...)
	}
	_, err := n.replace(ctx, gone, succession.Rank(voters)[:min(1, len(voters))])
	return err
}

// askVoters returns what some voters report within a moment. It omits those whose processes have ended.
func (n *Node) askVoters(ctx context.Context, ids ...int32) []succession.Voter {
	if n.cfg.AskVoters != nil {
		ctx, cancel := context.WithTimeout(ctx, askLimit)
		defer cancel()
		return n.cfg.AskVoters(ctx, ids)
	}
	var unknown []succession.Voter
	for _, id := range ids {
		unknown = append(unknown, succession.Voter{ID: id})
	}
	return unknown
}

// otherVoters returns the voters other than this node and some others.
func (n *Node) otherVoters(except ...int32) (ids []int32) {
	for _, s := range n.Servers() {
		if s.Voter && s.ID != n.cfg.NodeID && !slices.Contains(except, s.ID) {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// handOverToAny is HandOver with all other voters. If it fails, they elect a leader after their timeout.
func (n *Node) handOverToAny(ctx context.Context) {
	if _, err := n.HandOver(ctx, n.askVoters(ctx, n.otherVoters()...)); err != nil {
		n.cfg.Logger.Debug("metadata: no voter has taken over as the active controller", "error", err.Error())
	}
}

// replace gives each voter a turn, until the leader is not former. It returns the last one that had a turn.
func (n *Node) replace(ctx context.Context, former int32, ranked []succession.Voter) (int32, error) {
	select {
	case n.handover.running <- struct{}{}:
		defer func() { <-n.handover.running }()
	case <-ctx.Done():
		return -1, ctx.Err()
	}
	// A leader that is closing or unreachable never hears from its successor, and only finds that it is
	// deposed. One with a hung disk only hears from its successor.
	led := n.raft.State() == raft.Leader
	isReplaced := func() bool { return n.knowsOtherLeader(former) || led && n.raft.State() != raft.Leader }
	err := errors.New("no other voter can take over")
	for _, v := range ranked {
		if err = n.giveTurn(ctx, former, v.ID, isReplaced); err == nil || isReplaced() {
			return v.ID, nil
		}
		if err = fmt.Errorf("voter %d has not taken over: %w", v.ID, err); ctx.Err() != nil {
			break
		}
	}
	return -1, err
}

func (n *Node) knowsOtherLeader(than int32) bool {
	id, _, ok := n.Leader()
	return ok && id != than
}

// giveTurn asks a voter to campaign, and waits for the result.
func (n *Node) giveTurn(ctx context.Context, former, id int32, isReplaced func() bool) error {
	if n.raft.State() == raft.Leader {
		hold, release := context.WithTimeout(ctx, holdLimit)
		defer release()
		n.handover.hold.Store(&hold)
		// A hung disk can keep the leader from sending its last entries. The other voters then lack them
		// too, and their votes suffice.
		n.poll(ctx, catchUpLimit, func() bool { return n.storedBy(id) >= n.LastIndex() || isReplaced() })
		if n.raft.State() == raft.Leader && n.storedBy(id) < n.CommitIndex() {
			return errors.New("it lacks committed metadata")
		}
	}
	if n.knowsOtherLeader(former) {
		return nil
	}
	began := time.Now()
	asking, cancel := context.WithTimeout(ctx, electLimit)
	defer cancel()
	if err := n.Elect(asking, id); err != nil {
		return err
	}
	if !n.poll(ctx, min(electTurn+electTrips*time.Since(began), electLimit), isReplaced) {
		return errors.New("it has not won its election")
	}
	return nil
}

// poll reports whether a condition holds within a time, and before ctx is done or the node stops.
func (n *Node) poll(ctx context.Context, limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); !holds(); {
		if time.Now().After(end) || n.Err() != nil || steady.Sleep(ctx, handoverPoll) != nil {
			return false
		}
	}
	return true
}

// Elect makes a voter start an election, and returns when that voter has received the request. Other
// voters vote for it if its log is complete, even if they have just heard from the current leader.
func (n *Node) Elect(ctx context.Context, id int32) error {
	voter := configuredServer(n.raft, serverID(id))
	if voter.ID == "" || voter.Suffrage != raft.Voter {
		return fmt.Errorf("node %d is not a voter", id)
	}
	heard := make(chan error, 1)
	go func() { // ends at the latest with Close
		q := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
		switch {
		case id != n.cfg.NodeID:
			heard <- n.transport.TimeoutNow(voter.ID, voter.Address, q, &raft.TimeoutNowResponse{})
		case n.rejoin.active.Load():
			heard <- errRejoining
		default: // a node need not be able to connect to its own address
			heard <- n.askRaft(raft.RPC{Command: q}).Error
		}
	}()
	select {
	case err := <-heard:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
