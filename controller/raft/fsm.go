package raft

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// machine implements raft.FSM: it merges committed batches into the image. Raft calls it from one
// goroutine. It never blocks, as the publisher notifies subscribers in a goroutine of its own.
type machine struct {
	// Includes everything applied; published slightly later.
	image    atomic.Pointer[controller.Image]
	publish  func(publication)
	failed   func(error) // called if a committed batch cannot be merged
	restored func()      // called after a snapshot has replaced the image; may be nil
	broken   error
	bytes    atomic.Int64 // bytes applied since the latest snapshot
	deleted  deletedTopics
	moved    movedReplicas
}

func newMachine(publish func(publication), failed func(error)) *machine {
	m := &machine{publish: publish, failed: failed}
	m.image.Store(controller.NewImage())
	return m
}

// Apply merges one batch. It returns nil or an error, which Raft passes to the proposer.
func (m *machine) Apply(l *raft.Log) any {
	if m.broken != nil {
		return m.broken
	}
	term, records, err := controller.DecodeBatch(l.Data)
	if err != nil {
		return m.fail(l.Index, err)
	}
	if term != l.Term {
		// A leader that had already lost its leadership decided the batch. All nodes skip
		// it.
		return raft.ErrLeadershipLost
	}
	old := m.image.Load()
	img, delta, err := controller.Merge(old, records, int64(l.Index), int32(l.Term))
	if err != nil {
		return m.fail(l.Index, err)
	}
	m.bytes.Add(int64(len(l.Data)))
	m.moved.apply(img, delta)
	m.deleted.add(delta.Deleted)
	m.image.Store(img)
	m.publish(publication{old, img, delta})
	return nil
}

func (m *machine) fail(index uint64, err error) error {
	m.broken = fmt.Errorf("metadata at offset %d: %w", index, err)
	m.failed(m.broken)
	return m.broken
}

// Snapshot returns immediately, as images are immutable.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.bytes.Store(0)
	return imageSnapshot{m.image.Load()}, nil
}

// Restore replaces the image with a snapshot, at start or if this node was too far behind.
func (m *machine) Restore(r io.ReadCloser) error {
	defer r.Close()
	img, err := readSnapshot(r)
	if err != nil {
		return err
	}
	old := m.image.Load()
	delta := controller.Diff(old, img)
	m.moved.forget()
	m.deleted.add(delta.Deleted)
	m.image.Store(img)
	m.publish(publication{old, img, delta})
	if m.restored != nil {
		m.restored()
	}
	return nil
}
