package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// historyCheck finds out whether the bucket was written with metadata that the cluster no longer has.
// Leader epochs are then used twice, and the name of an object no longer identifies its records.
//
//  1. Until the check has passed, no object is read, written or deleted.
//  2. It reads the bucket before the metadata, so the metadata cannot merely lag.
//  3. It passes once. Whatever a copy of the cluster writes later cannot stop this process.
type historyCheck struct {
	s           *Store
	prefix      string // of the cluster
	incarnation protocol.UUID
	fail        func(error)
	hasMetadata chan struct{}
	atStart     *controller.Image // set before hasMetadata is closed
	suspects    atomic.Bool       // only the controller's confirmation is missing

	mu   sync.Mutex
	last *checkAttempt
}

type checkAttempt struct {
	done chan struct{}
	err  error
}

// checkWait is how long a slow store delays the start of a broker.
const checkWait = time.Second

// BeginCheck begins to compare the bucket with the metadata, and makes the Store keep this broker's mark
// there. It must be called before partitions are used, and AwaitCheck must follow. Further calls do
// nothing. fail gets the *controller.RollbackError, also after AwaitCheck has returned.
func (s *Store) BeginCheck(incarnation protocol.UUID, fail func(error)) {
	h := &historyCheck{s: s, prefix: s.clusterPrefix(), incarnation: incarnation, fail: fail, hasMetadata: make(chan struct{})}
	if s.check.CompareAndSwap(nil, h) {
		h.attempt()
	}
}

// AwaitCheck returns a *controller.RollbackError if the bucket proves that the metadata has gone back in
// time. If the store is down, it returns nil and the check continues. It is called once, before the
// broker registers, so that a failed start does not raise the leader epochs beyond the evidence.
func (s *Store) AwaitCheck(ctx context.Context) error {
	h := s.check.Load()
	h.atStart = s.image.Load()
	close(h.hasMetadata)
	if !hasTieredTopics(h.atStart) {
		return nil
	}
	soon, cancel := context.WithTimeout(ctx, checkWait)
	defer cancel()
	err := s.verifyHistory(soon)
	if h.suspects.Load() {
		err = s.verifyHistory(ctx)
	}
	if isRollback(err) {
		return err
	}
	return nil
}

func isRollback(err error) bool { return errors.As(err, new(*controller.RollbackError)) }

func hasTieredTopics(img *controller.Image) bool {
	for t := range img.Topics() {
		if IsTiered(img, t) {
			return true
		}
	}
	return false
}

// verifyHistory returns nil if the check has passed. A command on a stopped node has none.
func (s *Store) verifyHistory(ctx context.Context) error {
	h := s.check.Load()
	if h == nil {
		return nil
	}
	a := h.attempt()
	select {
	case <-a.done:
		return a.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// attempt returns the attempt that is in progress or has decided, or else starts one.
func (h *historyCheck) attempt() *checkAttempt {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.last != nil {
		return h.last
	}
	a := &checkAttempt{done: make(chan struct{})}
	h.last = a
	if !h.s.spawn(func() {
		defer close(a.done)
		if a.err = h.compare(); isRollback(a.err) {
			h.fail(a.err)
		} else if a.err != nil {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.last = nil
		}
	}) {
		a.err = context.Canceled
		close(a.done)
	}
	return a
}

func (h *historyCheck) compare() error {
	s := h.s
	marks, err := s.listMarks(s.ctx, h.prefix)
	if err != nil {
		return err
	}
	select {
	case <-h.hasMetadata:
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
	img := s.image.Load()
	if slices.ContainsFunc(marks, func(m savedMark) bool { return m.isMissingIn(img) }) {
		if img, err = h.newest(); err != nil {
			return err
		}
		directories := directoriesOf(img)
		for _, m := range marks {
			if m.isMissingIn(img) && slices.Contains(directories, m.directory) {
				return &controller.RollbackError{
					Evidence: "tiered storage was written with newer metadata (" + h.prefix + m.name() + ")",
				}
			}
		}
	}
	if slices.ContainsFunc(marks, func(m savedMark) bool { return m.isOf(img.Broker(s.cfg.NodeID)) }) {
		return nil
	}
	return h.compareEpochs()
}

func (h *historyCheck) newest() (*controller.Image, error) {
	h.suspects.Store(true)
	defer h.suspects.Store(false)
	return h.s.cfg.Newest(h.s.ctx)
}

// compareEpochs checks the objects of this broker's partitions, because earlier versions left no marks.
func (h *historyCheck) compareEpochs() error {
	s := h.s
	var ids []partition.ID
	for t := range h.atStart.Topics() {
		for n, meta := range t.Partitions {
			if IsTiered(h.atStart, t) && slices.Contains(meta.Replicas, s.cfg.NodeID) {
				ids = append(ids, partition.ID{Topic: t.ID, Partition: int32(n)})
			}
		}
	}
	epochs := make([]int32, len(ids))
	err := inParallel(len(ids), func(i int) error {
		found, err := s.listObjects(s.ctx, s.partitionPrefix(ids[i]))
		if err == nil {
			epochs[i] = object.NextEpoch(found.objects) - 1
		}
		return err
	})
	if err != nil || h.findUnissued(s.image.Load(), ids, epochs) == nil {
		return err
	}
	img, err := h.newest()
	if err != nil {
		return err
	}
	return h.findUnissued(img, ids, epochs)
}

// findUnissued returns an error if no leader of img's history can have uploaded in one of the epochs.
func (h *historyCheck) findUnissued(img *controller.Image, ids []partition.ID, epochs []int32) error {
	for i, id := range ids {
		t := img.TopicByID(id.Topic)
		if t == nil {
			continue
		}
		now, before := t.Partition(id.Partition), h.atStart.TopicByID(id.Topic).Partition(id.Partition)
		leader := img.Broker(now.Leader)
		// This process has uploaded nothing yet.
		isUnused := leader != nil && leader.Incarnation == h.incarnation && now.LeaderEpoch > before.LeaderEpoch
		if epochs[i] > now.LeaderEpoch || epochs[i] == now.LeaderEpoch && isUnused {
			return &controller.RollbackError{Evidence: fmt.Sprintf("tiered storage has objects of %s-%d from leader "+
				"epoch %d, which the metadata had not reached", t.Name, id.Partition, epochs[i])}
		}
	}
	return nil
}
