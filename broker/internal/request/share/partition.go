package share

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	coordinator "weir/broker/internal/coordinator/share"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share/inflight"
	"weir/protocol"
)

// sharePartition is a partition with the delivery state of one share group.
type sharePartition struct {
	manager     *Manager
	key         partitionKey
	leaderEpoch atomic.Int32 // leader epoch

	mu         sync.Mutex
	state      *inflight.Partition // nil until the state is loaded
	stateEpoch int32
	fenceCode  protocol.Code // why the share partition cannot be used any more

	// waiters are the requests that wait for records, in the order of their arrival. They are woken
	// one at a time, because the first may acquire all available records. woken is the request that
	// was woken and has not read yet. It also gets the records that become available until then.
	waiters []*Fetch
	woken   *Fetch
	parked  []*parking
	// beyondEnd is an offset after the end of the log, at which a request has tried to read. An
	// unclean election can shorten the log.
	beyondEnd int64
	// of the log, for new records; nil if the share partition does not wait for any
	logWatch *logWatch

	expired []*expiry // whose changes the share coordinator has not stored yet

	timer          *time.Timer
	timerAt        int64   // when the timer fires, by nowMs; 0 if it does not
	bytesPerRecord float64 // how many bytes of the log a record takes, on average
}

// loadState reads the state from the share coordinator.
func (s *sharePartition) loadState() {
	k := coordinator.Key{Group: s.key.group, Topic: s.key.id.Topic, Partition: s.key.id.Partition}
	s.manager.cfg.Store.Read(&k, s.leaderEpoch.Load(), func(r *coordinator.State) {
		if r.Code != protocol.None {
			s.manager.removePartition(s, s.manager.loadError(r.Code))
			return
		}
		list, stateEpoch := storedBatches(r), r.StateEpoch
		begin := func(start int64, code protocol.Code) {
			if code != protocol.None {
				s.manager.removePartition(s, code)
				return
			}
			s.begin(start, stateEpoch, list)
		}
		if r.Start >= 0 {
			begin(r.Start, protocol.None)
		} else {
			s.findStart(begin)
		}
	})
}

// loadError returns the error for the client if the share coordinator has not returned a state.
//
// After a reset, a member keeps its assignment of a partition that is gone. If the partition returns,
// it is uninitialized until the group's next heartbeat, so the member has to retry.
func (m *Manager) loadError(code protocol.Code) protocol.Code {
	if code == protocol.InvalidRequest && m.cfg.WasReset != nil && m.cfg.WasReset() {
		return protocol.NotLeaderOrFollower
	}
	return clientError(code, "").Code
}

func storedBatches(r *coordinator.State) []inflight.Batch {
	list := make([]inflight.Batch, len(r.Batches))
	for i, b := range r.Batches {
		list[i] = inflight.Batch{
			First: b.First,
			Last:  b.Last,
			State: inflight.State(b.State),
			Count: b.Count,
		}
	}
	return list
}

// StartOffset returns the first offset whose delivery is not complete, or -1 if it is unknown. This
// broker must be the leader. The share coordinator's start offset is not enough: it is missing before
// the first acknowledgement, and does not include the last one.
func (m *Manager) StartOffset(ctx context.Context, group string, id partition.ID, leaderEpoch int32) int64 {
	if s := m.findPartition(partitionKey{group, id}); s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.state == nil {
			return -1
		}
		return s.state.Start()
	}
	start := make(chan int64, 1)
	k := coordinator.Key{Group: group, Topic: id.Topic, Partition: id.Partition}
	m.cfg.Store.Read(&k, leaderEpoch, func(r *coordinator.State) {
		if r.Code != protocol.None || r.Start < 0 {
			start <- -1
			return
		}
		state, _ := inflight.Load(nil, r.Start, storedBatches(r))
		start <- state.Start()
	})
	select {
	case offset := <-start:
		return offset
	case <-ctx.Done():
		return -1
	}
}

// begin sets the loaded state.
func (s *sharePartition) begin(start int64, stateEpoch int32, list []inflight.Batch) {
	cfg := s.manager.Config(s.key.group)
	s.mu.Lock()
	var dead []inflight.Batch
	if s.fenceCode == protocol.None {
		s.state, dead = inflight.Load(&cfg.Config, start, list)
		s.stateEpoch = stateEpoch
	}
	waiters := s.waiters
	s.waiters = nil
	s.mu.Unlock()
	for _, w := range waiters { // they could not read before the state was loaded
		w.Wake()
	}
	s.copyDeadLetters(dead)
}

// findStart finds the offset at which a new group starts to read, and passes it to done. If it must
// search among records that lie elsewhere, it calls done later.
func (s *sharePartition) findStart(done func(start int64, code protocol.Code)) {
	cfg := s.manager.Config(s.key.group)
	ms := cfg.ResetMs
	if cfg.ResetAgo {
		ms = max(0, s.manager.cfg.Now().UnixMilli()-ms)
	}
	replicas := s.manager.cfg.Replicas
	finish := func(r partition.OffsetResult) {
		if r.Code == protocol.None && r.Offset < 0 { // all records are older
			r = replicas.ListOffset(s.key.id, latest, partition.ReadUncommitted, -1, true)
		}
		done(r.Offset, r.Code)
	}
	r := replicas.ListOffset(s.key.id, ms, partition.ReadUncommitted, -1, true)
	if !r.InOlder {
		finish(r)
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), olderPatience)
		defer cancel()
		finish(replicas.ListOlder(ctx, s.key.id, ms, partition.ReadUncommitted, -1, true))
	}()
}

// The special timestamps of the log's end and start.
const (
	latest   = -1
	earliest = -2
)

// clientError converts an error of the share coordinator to the error for the client, as Kafka
// does.
func clientError(code protocol.Code, message string) *inflight.Refusal {
	if message == "" {
		message = code.Message()
	}
	switch code {
	case protocol.NotCoordinator, protocol.CoordinatorNotAvailable, protocol.CoordinatorLoadInProgress:
		code = protocol.CoordinatorNotAvailable
	case protocol.GroupIDNotFound, protocol.UnknownTopicOrPartition:
	case protocol.FencedLeaderEpoch, protocol.FencedStateEpoch:
		code = protocol.NotLeaderOrFollower
	default:
		code = protocol.UnknownServerError
	}
	return &inflight.Refusal{Code: code, Message: message}
}

// fence makes the share partition unusable. Waiting requests fail with the code. A later request
// loads the share partition again.
func (s *sharePartition) fence(code protocol.Code) {
	s.mu.Lock()
	if s.fenceCode == protocol.None {
		s.fenceCode = code
	}
	s.unparkSessions()
	waiters := s.waiters
	watch := s.logWatch
	s.waiters = nil
	s.logWatch = nil
	if s.timer != nil {
		s.timer.Stop()
	}
	s.mu.Unlock()
	watch.stop()
	for _, w := range waiters {
		w.Wake()
	}
}

// applyConfig applies the current settings of the group, and returns them. The caller holds the
// lock.
func (s *sharePartition) applyConfig() *GroupConfig {
	cfg := s.manager.Config(s.key.group)
	s.state.Config = &cfg.Config
	return cfg
}

// addWaiter adds a request to those that wait for records.
func (s *sharePartition) addWaiter(f *Fetch) {
	s.mu.Lock()
	if s.fenceCode != protocol.None {
		s.mu.Unlock()
		f.Wake()
		return
	}
	if !slices.Contains(s.waiters, f) {
		s.waiters = append(s.waiters, f)
	}
	s.clearWoken(f)
	s.mu.Unlock()
	s.wakeWaiter()
}

// clearWoken lets wakeWaiter wake the next request, if f was the last that it has woken. The caller
// holds the lock.
func (s *sharePartition) clearWoken(f *Fetch) {
	if s.woken == f {
		s.woken = nil
	}
}

// removeWaiter removes a request from the queue. If the request was woken, removeWaiter wakes the
// next request, because records may be left.
func (s *sharePartition) removeWaiter(f *Fetch) {
	s.mu.Lock()
	s.clearWoken(f)
	i := slices.Index(s.waiters, f)
	if i >= 0 {
		s.waiters = slices.Delete(s.waiters, i, i+1)
	}
	var idle *logWatch
	if len(s.waiters) == 0 && len(s.parked) == 0 {
		idle = s.logWatch
		s.logWatch = nil
	}
	s.mu.Unlock()
	idle.stop()
	if i < 0 {
		s.wakeWaiter()
	}
}

// wakeWaiter unparks the sessions and wakes the first waiting request if records may be available.
// Otherwise it waits for new records in the log.
func (s *sharePartition) wakeWaiter() {
	s.mu.Lock()
	if len(s.waiters)+len(s.parked) == 0 || s.woken != nil || s.state == nil || s.fenceCode != protocol.None {
		s.mu.Unlock()
		return
	}
	at, ok := s.state.FetchOffset()
	if !ok {
		s.mu.Unlock()
		return
	}
	isolation := s.applyConfig().Isolation
	available := s.manager.cfg.Replicas.Available(s.key.id, at, isolation, -1, true)
	if available == 0 {
		old := s.logWatch
		if old != nil && old.isolation == isolation {
			s.mu.Unlock()
			return
		}
		watch := &logWatch{s, isolation}
		s.logWatch = watch
		s.mu.Unlock()
		old.stop()
		s.manager.cfg.Replicas.Watch(s.key.id, at, isolation, watch)
		s.mu.Lock()
		ended := s.logWatch != watch
		s.mu.Unlock()
		if ended { // possibly before the log knew the watch
			watch.stop()
		}
		return
	}
	s.unparkSessions()
	// If the log ends before the offset, a request waits for its time-out.
	if len(s.waiters) == 0 || available < 0 && s.beyondEnd == at {
		s.mu.Unlock()
		return
	}
	fetch := s.waiters[0]
	s.woken = fetch
	s.waiters = slices.Delete(s.waiters, 0, 1)
	s.mu.Unlock()
	fetch.Wake()
}

// logWatch waits for new records in the log of a share partition. The log knows a watch by its
// address, so a watch that ends late does not end the next watch.
type logWatch struct {
	partition *sharePartition
	isolation partition.Isolation
}

// Wake implements partition.Waiter: the log has new records, or has failed.
func (w *logWatch) Wake() {
	s := w.partition
	s.mu.Lock()
	current := s.logWatch == w
	if current {
		s.logWatch = nil
	}
	s.mu.Unlock()
	if current {
		w.stop()
		s.wakeWaiter()
	}
}

// stop tells the log that the watch is over. w may be nil.
func (w *logWatch) stop() {
	if w != nil {
		w.partition.manager.cfg.Replicas.Unwatch(w.partition.key.id, w)
	}
}

// setTimer makes the timer fire at the given time, when an acquisition lock ends. A timer that
// fires earlier stays as it is. The caller holds the lock of s.
func (s *sharePartition) setTimer(now, at int64) {
	if s.fenceCode != protocol.None || s.timerAt != 0 && s.timerAt <= at {
		return
	}
	s.timerAt = at
	d := time.Duration(max(at-now, 1)) * time.Millisecond
	if s.timer == nil {
		s.timer = time.AfterFunc(d, s.expireLocks)
	} else {
		s.timer.Reset(d)
	}
}

// setNextTimer arms the timer for the acquisition lock that ends next.
func (s *sharePartition) setNextTimer(now int64) {
	if at, ok := s.state.Deadline(); ok {
		s.setTimer(now, at)
	}
}

// expireLocks makes records available again whose acquisition lock has ended.
func (s *sharePartition) expireLocks() {
	now := s.manager.nowMs()
	s.mu.Lock()
	s.timerAt = 0
	if s.fenceCode != protocol.None {
		s.mu.Unlock()
		return
	}
	s.applyConfig()
	c := new(inflight.Change)
	dead := s.state.Expire(now, c)
	s.setNextTimer(now)
	e := s.addExpiry(c)
	s.mu.Unlock()
	s.writeExpiry(e, dead)
}

// writeState writes a change to the share coordinator. If locks of the same records have ended and
// that is not stored yet, the change waits.
func (s *sharePartition) writeState(change *inflight.Change, done func(*inflight.Refusal)) {
	if s.waitForExpiry(change, func() { s.writeState(change, done) }) {
		return
	}
	s.sendState(change, done)
}

// sendState sends a change to the share coordinator.
func (s *sharePartition) sendState(change *inflight.Change, done func(*inflight.Refusal)) {
	w := coordinator.Write{
		LeaderEpoch: s.leaderEpoch.Load(),
		Batches:     make([]coordinator.Batch, len(change.Batches)),
	}
	for i, batch := range change.Batches {
		w.Batches[i] = coordinator.Batch{
			First: batch.First,
			Last:  batch.Last,
			State: int8(batch.State),
			Count: batch.Count,
		}
	}
	s.mu.Lock()
	w.StateEpoch = s.stateEpoch
	w.Start = s.state.Start()
	w.Complete = s.state.NumComplete()
	s.mu.Unlock()
	k := coordinator.Key{Group: s.key.group, Topic: s.key.id.Topic, Partition: s.key.id.Partition}
	s.manager.cfg.Store.Write(&k, &w, func(r *coordinator.Result) {
		if r.Code == protocol.None {
			done(nil)
			return
		}
		err := clientError(r.Code, r.Message)
		s.manager.cfg.Log.Debug("cannot persist the state of a share partition", "group", s.key.group,
			"partition", s.key.id.Partition, "error", r.Code.String())
		done(err)
		switch err.Code {
		case protocol.NotLeaderOrFollower, protocol.GroupIDNotFound, protocol.UnknownTopicOrPartition:
			s.manager.removePartition(s, err.Code)
		}
	})
}

// Acknowledge applies the acknowledgements of a member for one partition. It may call done before
// it returns.
func (m *Manager) Acknowledge(
	group, member string, id partition.ID, list []inflight.Acknowledgement,
	done func(*inflight.Refusal),
) {
	s := m.findPartition(partitionKey{group, id})
	if s == nil {
		done(&inflight.Refusal{
			Code:    protocol.UnknownTopicOrPartition,
			Message: protocol.UnknownTopicOrPartition.Message(),
		})
		return
	}
	s.mu.Lock()
	if s.state == nil || s.fenceCode != protocol.None {
		code := s.fenceCode
		if code == protocol.None {
			code = protocol.UnknownTopicOrPartition
		}
		s.mu.Unlock()
		done(&inflight.Refusal{Code: code, Message: code.Message()})
		return
	}
	s.applyConfig()
	now := m.nowMs()
	c := new(inflight.Change)
	err := s.state.Acknowledge(now, member, list, c)
	// For renewed locks, which may end earlier than before.
	s.setTimer(now, now+s.state.Config.LockMs)
	s.mu.Unlock()
	s.storeAndComplete(c, err, done)
}

// releaseMember releases the records of a member whose session has ended.
func (s *sharePartition) releaseMember(member string) {
	s.mu.Lock()
	if s.state == nil || s.fenceCode != protocol.None {
		s.mu.Unlock()
		return
	}
	c := new(inflight.Change)
	s.state.ReleaseMember(member, c)
	s.mu.Unlock()
	s.storeAndComplete(c, nil, func(*inflight.Refusal) {})
}

// storeAndComplete sends a change to the share coordinator. When the coordinator has answered, it
// completes or undoes the change.
func (s *sharePartition) storeAndComplete(
	c *inflight.Change, err *inflight.Refusal, done func(*inflight.Refusal),
) {
	if err != nil || len(c.Batches) == 0 {
		done(err)
		return
	}
	s.writeState(c, func(err *inflight.Refusal) {
		now := s.manager.nowMs()
		s.mu.Lock()
		dead := s.state.Complete(now, c, err == nil)
		if err != nil { // the timer may have fired in the meantime, without regard to these locks
			s.setNextTimer(now)
		}
		s.mu.Unlock()
		done(err)
		s.copyDeadLetters(dead)
		s.wakeWaiter()
	})
}

// copyDeadLetters copies records to the dead-letter topic, and then archives them. Without a
// dead-letter topic it archives them at once.
func (s *sharePartition) copyDeadLetters(list []inflight.Batch) {
	for _, b := range list {
		d := &DeadLetter{
			Group:    s.key.group,
			ID:       s.key.id,
			First:    b.First,
			Last:     b.Last,
			Count:    b.Count,
			Rejected: b.Count < s.manager.Config(s.key.group).MaxDeliveries,
		}
		archive := func() {
			c := new(inflight.Change)
			s.mu.Lock()
			s.state.Archive(b, c)
			e := s.addExpiry(c)
			s.mu.Unlock()
			s.writeExpiry(e, nil)
		}
		if s.manager.cfg.DeadLetters == nil {
			archive()
		} else {
			s.manager.cfg.DeadLetters.Copy(d, archive)
		}
	}
}
