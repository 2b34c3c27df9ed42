package raft

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// The library installs every snapshot that its leader sends, and deletes the whole log. It still
// remembers the deleted last entry, though, and does not compare a request with the snapshot's last
// entry once others follow it. One lost or late message would so make a follower lose acknowledged
// entries, and leave a gap in its log. This file keeps three invariants:
//
//  1. The entry before the log's first one has a term, so a repeated request matches it.
//  2. A snapshot whose entries the node has is acknowledged, but not installed.
//  3. Raft does not continue with a last entry that an installation has deleted.

// snapshotEnd is the type of an entry of which only a snapshot knows the index and the term. It is
// never stored, applied or sent.
const snapshotEnd raft.LogType = 255

var errSnapshotEnd = errors.New("a snapshot has replaced the entries")

// errReplacedTail needs uncommitted entries that reach beyond the leader's snapshot.
var errReplacedTail = errors.New("the controller's snapshot has replaced uncommitted entries; " +
	"nothing is lost, but the node must be restarted")

// anchoredLog is the log as Raft sees it.
type anchoredLog struct {
	*logStore
	snapshots raft.SnapshotStore
}

// GetLog implements raft.LogStore.
func (s anchoredLog) GetLog(index uint64, l *raft.Log) error {
	err := s.logStore.GetLog(index, l)
	if !errors.Is(err, raft.ErrLogNotFound) || !s.running.Load() {
		return err
	}
	if first, _ := s.FirstIndex(); index+1 == first {
		list, _ := s.snapshots.List() // the entry stays missing
		for _, meta := range list {
			if meta.Index == index {
				*l = raft.Log{Index: index, Term: meta.Term, Type: snapshotEnd}
				return nil
			}
		}
	}
	return err
}

// installSnapshot handles a leader's snapshot. Raft has finished all earlier requests.
func (n *Node) installSnapshot(rpc raft.RPC, q *raft.InstallSnapshotRequest) {
	var own raft.Log
	if term := n.raft.CurrentTerm(); q.Term >= term && (q.LastLogIndex <= n.raft.AppliedIndex() ||
		n.log.read(q.LastLogIndex, &own) == nil && own.Term == q.LastLogTerm) {
		_, err := io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: true}, err)
		return
	}
	last, _ := n.log.LastIndex()
	response := n.askRaft(rpc)
	if r, ok := response.Response.(*raft.InstallSnapshotResponse); ok && r.Success && last >= q.LastLogIndex {
		n.fail(errReplacedTail)
	}
	rpc.RespChan <- response
}
