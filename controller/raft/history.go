package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// Raft takes entries with equal index and term for equal, which a restore makes false. This file keeps two
// invariants (decision 0035):
//
//  1. A leader's first batch begins with its controller.Term.
//  2. Raft gets no entries, commit index or snapshot from a leader whose history refutes this node's.
//
// On the wire, the history replaces the requests' deprecated Leader field, which repeats Addr. So the check needs
// no round trip. checkHistory restores the field.

// leaderHistory is the history of this node's latest term as the leader.
type leaderHistory struct {
	mu       sync.Mutex
	term     controller.Term
	encoded  []byte                 // nil until a follower needs it
	informed map[raft.ServerID]bool // these followers get only the header
	reported map[raft.ServerID]bool // these have another history
}

// An encoded history is historyMagic and the id of the current term, followed by all terms.
const (
	historyMagic  = "\x00history"
	historyHeader = len(historyMagic) + 8
)

var (
	errNeedsHistory = errors.New("the node has not compared its history with this leader's yet")
	errOtherHistory = errors.New("the node has another history of the metadata")
)

// ownTerm returns the record of a term that this node leads.
func (n *Node) ownTerm(number uint64) (controller.Term, error) {
	h := &n.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if uint64(h.term.Number) == number {
		return h.term, nil
	}
	last, err := n.entryBefore(number)
	if err != nil {
		return controller.Term{}, err
	}
	if n.raft.CurrentTerm() != number { // another leader may have changed the log
		return controller.Term{}, errDeposed
	}
	// Not Config.Rand: a seeded one would repeat its numbers after a restore.
	h.term = controller.Term{Number: int32(number), ID: rand.Uint64() | 1, AfterOffset: int64(last.Index), AfterTerm: int32(last.Term)}
	h.encoded, h.informed, h.reported = nil, map[raft.ServerID]bool{}, map[raft.ServerID]bool{}
	return h.term, nil
}

// newOrigin returns the origin of a cluster that this node bootstraps. Like a term, it does not use Config.Rand.
func (n *Node) newOrigin() controller.Origin {
	return controller.Origin{ID: rand.Uint64() | 1, CreatedMs: n.cfg.Now().UnixMilli()}
}

// entryBefore returns the index and the term of the last entry before a term that has just begun.
func (n *Node) entryBefore(term uint64) (l raft.Log, err error) {
	for index := n.raft.LastIndex(); n.log.read(index, &l) == nil; index-- {
		if l.Term < term {
			return l, nil
		}
	}
	list, err := listSnapshots(n.cfg.Dir)
	if err != nil || len(list) == 0 || list[0].term >= term {
		return l, errors.Join(fmt.Errorf("cannot find the last entry before term %d", term), err)
	}
	return raft.Log{Index: list[0].index, Term: list[0].term}, nil
}

// storedHistory returns the history of the whole log, and a mark for each term that is not applied yet.
func (n *Node) storedHistory() (h controller.History, unapplied []controller.Mark) {
	img := n.machine.image.Load()
	h = img.History()
	first, _ := n.log.FirstIndex()
	last, _ := n.log.LastIndex()
	for index, seen := max(first, uint64(img.Offset)+1), uint64(img.Epoch); index <= last; index++ {
		var l raft.Log
		if n.log.read(index, &l) != nil || l.Term == seen {
			continue
		}
		t, isBatch := termIn(&l)
		if !isBatch {
			continue
		}
		if t.ID != 0 {
			h = append(h, t)
		}
		seen, unapplied = l.Term, append(unapplied, controller.Mark{Offset: int64(index), Term: int32(l.Term), ID: t.ID})
	}
	return h, unapplied
}

// sendHistory calls send with the value for the Leader field of a request.
func (n *Node) sendHistory(to raft.ServerID, number uint64, send func([]byte) error) error {
	if !n.log.running.Load() {
		return errors.New("the node is starting")
	}
	term, err := n.ownTerm(number)
	if err != nil {
		return err
	}
	h := &n.history
	h.mu.Lock()
	if h.term != term {
		h.mu.Unlock()
		return errDeposed
	}
	if h.encoded == nil {
		terms, _ := n.storedHistory()
		header := binary.BigEndian.AppendUint64([]byte(historyMagic), term.ID)
		h.encoded, _ = binary.Append(header, binary.BigEndian, append(terms, term)) // a Term has a fixed size
	}
	encoded, informed, reported := h.encoded, h.informed, h.reported
	if informed[to] {
		encoded = encoded[:historyHeader]
	}
	h.mu.Unlock()
	if n.raft.CurrentTerm() != number {
		return errDeposed
	}
	err = send(encoded)
	h.mu.Lock()
	defer h.mu.Unlock()
	informed[to] = err == nil
	if err != nil && err.Error() == errOtherHistory.Error() && !reported[to] { // only its text is transmitted
		reported[to] = true
		n.cfg.Logger.Error("metadata: a node has stopped because it has another history, as after a restore; "+
			"its log names the command to run", "node", string(to))
	}
	return err
}

// checkHistory returns an error if a request must not reach Raft. Only filterRequests calls it.
func (n *Node) checkHistory(command any) error {
	var encoded, leader []byte
	var term uint64
	switch q := command.(type) {
	case *raft.AppendEntriesRequest:
		encoded, leader, term, q.Leader = q.Leader, q.ID, q.Term, q.Addr //nolint:staticcheck // see above
	case *raft.InstallSnapshotRequest:
		encoded, leader, term, q.Leader = q.Leader, q.ID, q.Term, q.Addr
	}
	// A deposed leader may lack committed entries, and Raft rejects it.
	if len(encoded) < historyHeader || !bytes.HasPrefix(encoded, []byte(historyMagic)) ||
		bytes.Equal(encoded[:historyHeader], n.checkedHistory) || term < n.raft.CurrentTerm() {
		return nil
	}
	h := make(controller.History, (len(encoded)-historyHeader)/binary.Size(controller.Term{}))
	if _, err := binary.Decode(encoded[historyHeader:], binary.BigEndian, h); err != nil || len(h) == 0 {
		return errNeedsHistory
	}
	// A node that has lost its term with its metadata can have marks from after this leader's time.
	marks := slices.DeleteFunc(n.Marks(), func(m controller.Mark) bool { return uint64(m.Term) > term })
	if _, unapplied := n.storedHistory(); slices.ContainsFunc(marks, h.Refutes) || slices.ContainsFunc(unapplied, h.Reuses) {
		n.fail(&controller.RollbackError{Evidence: fmt.Sprintf(
			"this node has metadata that the active controller, node %s, does not have", leader)})
		return errOtherHistory
	}
	n.checkedHistory = slices.Clone(encoded[:historyHeader])
	return nil
}

// Marks returns the metadata that this node knows to be committed.
func (n *Node) Marks() []controller.Mark {
	marks := []controller.Mark{n.machine.image.Load().Mark()}
	if n.cfg.Marks != nil {
		marks = append(marks, n.cfg.Marks()...)
	}
	return marks
}
