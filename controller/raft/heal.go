package raft

import (
	"errors"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/sys/slowlock"
)

// A leader reads old entries and snapshots only for nodes that lag, and can find damage then. Its
// image has everything that they had, so it replaces them with a new snapshot and keeps running.

// healPause limits how often a failing disk gets a new snapshot.
const healPause = time.Second

// healer replaces damaged files of a running node.
type healer struct {
	active atomic.Bool
	newest atomic.Uint64 // the last entry of the newest snapshot that the node has had

	scrubbing, replacing slowlock.Mutex // held during Scrub and replaceLog, in this order
}

// supersedes reports whether a snapshot can replace an unreadable entry, and starts one. Raft sends
// the snapshot in place of an entry that it does not find.
func (n *Node) supersedes(index uint64, damage error) bool {
	if n.raft.State() != raft.Leader || index > n.raft.AppliedIndex() {
		return false
	}
	n.heal(damage)
	return true
}

// heal takes a snapshot in the background, and deletes the entries before it.
func (n *Node) heal(damage error) {
	if n.healer.active.Swap(true) {
		return
	}
	n.cfg.Logger.Error("metadata: a file is damaged; replacing it with a snapshot of the metadata in memory",
		"damage", damage.Error())
	go func() { // ends at the latest with Close
		defer n.healer.active.Store(false)
		if err := n.replaceLog(); err != nil && !errors.Is(err, raft.ErrRaftShutdown) {
			n.cfg.Logger.Warn("metadata: taking a snapshot failed", "error", err)
		}
		select {
		case <-time.After(healPause):
		case <-n.closing:
		}
	}()
}

// replaceLog takes a snapshot, and deletes the entries before it.
func (n *Node) replaceLog() error {
	n.healer.replacing.Lock()
	defer n.healer.replacing.Unlock()
	// Raft takes no snapshot right after a change of the configuration.
	if n.raft.State() == raft.Leader {
		if err := n.barrier(); err != nil {
			return err
		}
	}
	setTrailing := func(entries uint64) error {
		c := n.raft.ReloadableConfig()
		c.TrailingLogs = entries
		return n.raft.ReloadConfig(c)
	}
	return errors.Join(setTrailing(0), n.TakeSnapshot(), setTrailing(trailingEntries))
}

// verifiedSnapshots is a snapshot store that does not let a running node send a damaged snapshot.
type verifiedSnapshots struct {
	raft.SnapshotStore
	node *Node
}

// Create implements raft.SnapshotStore.
func (s verifiedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, changed uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, c, changed, t)
	if err != nil {
		return nil, err
	}
	return notedSink{sink, func() { s.node.healer.newest.Store(index) }}, nil
}

type notedSink struct {
	raft.SnapshotSink
	closed func()
}

// Close implements raft.SnapshotSink.
func (s notedSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil {
		s.closed()
	}
	return err
}

// List implements raft.SnapshotStore. The library's store skips a snapshot that it cannot read, and
// the log may not continue an older one.
func (s verifiedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	newest := s.node.healer.newest.Load()
	list, err := s.SnapshotStore.List()
	if err == nil && newest > 0 && (len(list) == 0 || list[0].Index < newest) {
		err = errors.New(fileDamage(filepath.Join(s.node.cfg.Dir, snapshotsName), "the newest snapshot is corrupt or missing").String())
	}
	return list, s.check(err)
}

// Open implements raft.SnapshotStore. The library's checksum does not cover the configuration.
func (s verifiedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, data, err := s.SnapshotStore.Open(id)
	if err != nil || !s.node.log.running.Load() { // the start has verified it
		return meta, data, s.check(err)
	}
	stored := storedSnapshot{filepath.Join(s.node.cfg.Dir, snapshotsName, id), meta.Term, meta.Index}
	_, damage, err := stored.read(s.node.durable.current())
	if damage != nil {
		err = errors.New(damage.String())
	}
	if err != nil {
		data.Close()
		return nil, nil, s.check(err)
	}
	return meta, data, nil
}

func (s verifiedSnapshots) check(err error) error {
	if err != nil && s.node.log.running.Load() && s.node.raft.State() == raft.Leader {
		s.node.heal(err)
	}
	return err
}
