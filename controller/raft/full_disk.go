package raft

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// fullDisk is what a node knows about the space on the disk of its metadata.
type fullDisk struct {
	failed   atomic.Bool  // a write has failed, and checkSpace has found no space since
	loggedNs atomic.Int64 // when a full disk was logged last, in Unix nanoseconds
	electing atomic.Bool  // electAnother runs
	probing  sync.Mutex
}

// fullEvery is the interval for log messages about a full disk.
const fullEvery = 10 * time.Second

// noSpace is called by Raft's goroutines for a write that failed because the disk was full. Raft
// then gives up the leadership, and another voter takes over. A sole voter becomes the leader again
// when there is space; until then it cannot save a new term.
func (n *Node) noSpace(err error) {
	n.full.failed.Store(true)
	n.cfg.Disk.NoSpace(probeSize)
	if n.log.running.Load() && n.Voter() {
		if n.countVoters() == 1 {
			n.stable.electing.Store(true)
		} else if n.raft.State() == raft.Leader && !n.full.electing.Swap(true) {
			go n.electAnother()
		}
	}
	now := time.Now().UnixNano()
	if last := n.full.loggedNs.Swap(now); now-last < int64(fullEvery) {
		n.full.loggedNs.Store(last)
		return
	}
	n.cfg.Logger.Warn("metadata: the disk is full; changes are rejected until space is freed", "dir",
		n.cfg.Dir, "error", err.Error())
}

// electTurn is how long a voter has to become the leader before the next one is asked.
const electTurn = 300 * time.Millisecond

// electAnother asks the other voters, one after the other, to become the leader, until there is
// one. Without the request, they would wait for an election timeout. A voter that lacks committed
// entries loses its election.
func (n *Node) electAnother() {
	defer n.full.electing.Store(false)
	for _, s := range n.Servers() {
		if !s.Voter || s.ID == n.cfg.NodeID {
			continue
		}
		turn, cancel := context.WithTimeout(n.streams, electTurn)
		// An error means that the voter is away, which the next turn covers.
		_ = n.Elect(turn, s.ID)
		elected := n.AwaitOtherLeader(turn)
		cancel()
		if elected || n.streams.Err() != nil {
			return
		}
	}
}

// AwaitOtherLeader reports whether another node has become the leader before ctx is done.
func (n *Node) AwaitOtherLeader(ctx context.Context) bool {
	t := time.NewTicker(commitTimeout)
	defer t.Stop()
	for {
		if id, _, ok := n.Leader(); ok && id != n.cfg.NodeID {
			return true
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return false
		}
	}
}

const (
	probeName = "space.tmp"
	probeSize = 64 << 10 // more than most entries need
)

// checkSpace returns an error if the disk of the metadata was full and still is.
func (n *Node) checkSpace() error {
	if !n.full.failed.Load() {
		return nil
	}
	n.full.probing.Lock()
	defer n.full.probing.Unlock()
	path := filepath.Join(n.cfg.Dir, probeName)
	err := n.stable.disk.writeZeros(path, probeSize)
	_ = n.stable.disk.files().Remove(path) // the next probe overwrites it
	if err == nil {
		n.full.failed.Store(false)
		n.stable.keepSpare()
	}
	return err
}
