package raft

import (
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"
)

// fullDisk is what a node knows about the space on the disk of its metadata.
type fullDisk struct {
	failed   atomic.Bool  // a write has failed, and checkSpace has found no space since
	loggedNs atomic.Int64 // when a full disk was logged last, in Unix nanoseconds
	electing atomic.Bool  // the handover for a full disk runs
	probing  sync.Mutex
}

// fullEvery is the interval for log messages about a full disk.
const fullEvery = 10 * time.Second

// noSpace is called for a write that failed because the disk was full. A leader hands over, because the
// other voters would otherwise wait for an election timeout. A sole voter becomes the leader again
// when there is space; until then it cannot save a new term.
func (n *Node) noSpace(err error) {
	n.full.failed.Store(true)
	n.cfg.Disk.NoSpace(probeSize)
	if n.log.running.Load() && n.Voter() {
		if leader, _, ok := n.Leader(); n.countVoters() == 1 {
			n.stable.electing.Store(true)
		} else if ok && leader == n.cfg.NodeID && !n.full.electing.Swap(true) {
			go func() { // ends at the latest with Close
				defer n.full.electing.Store(false)
				n.handOverToAny(n.streams)
			}()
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
