package share

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinator "weir/broker/internal/coordinator/share"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share/inflight"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/protocol/record"
)

// Members share the records of a partition. What a member does not acknowledge in time goes to
// another one, and so does what it held when its session ended.
func TestMembersShareRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.join("b")
		w.log.produce(4)
		w.take("a", 10, 0, 9, 1)
		w.take("b", 10, 10, 19, 1)
		if code := w.acknowledge("b", 0, 9, inflight.Accept); code != protocol.InvalidRecordState {
			t.Errorf("a record of another member: %v", code)
		}
		if code := w.acknowledge("a", 0, 4, inflight.Accept); code != protocol.None {
			t.Errorf("acknowledge: %v", code)
		}
		time.Sleep(30 * time.Second)
		synctest.Wait()
		if code := w.acknowledge("a", 5, 9, inflight.Accept); code != protocol.InvalidRecordState {
			t.Errorf("an acknowledgement that is late: %v", code)
		}
		w.take("b", 5, 5, 9, 2)
		w.Disconnected("b")
		w.take("a", 5, 5, 9, 3)
	})
}

// Records that a member has acquired together are acquired together again, even if the next member
// asks for fewer. Only a strict request gets no more than it asks for.
func TestRecordsStayTogether(t *testing.T) {
	w := newWorld(t)
	w.log.produce(3)
	for _, member := range []string{"a", "b", "c"} {
		w.join(member)
	}
	w.take("a", 30, 0, 29, 1)
	w.Disconnected("a")
	w.take("b", 2, 0, 29, 2)
	w.Disconnected("b")
	f := w.fetch("c", 2)
	f.Strict = true
	f.Read()
	w.got(f, 0, 1, 3)
}

// A request that found nothing is answered when there are records: new ones, or records that
// another member gives back.
func TestWaitingForRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.join("b")
		wait := func(do func()) *Fetch {
			t.Helper()
			f := w.fetch("a", 10)
			if f.Read() {
				t.Fatalf("there is an answer at once: %v", f.Parts[0].Acquired)
			}
			start := time.Now()
			go func() {
				time.Sleep(time.Second)
				do()
			}()
			f.Wait(t.Context(), time.Minute)
			if took := time.Since(start); took != time.Second {
				t.Errorf("the answer came after %v", took)
			}
			synctest.Wait()
			return f
		}
		w.got(wait(func() { w.log.produce(1) }), 0, 9, 1)
		w.acknowledge("a", 0, 9, inflight.Accept)
		w.log.produce(1)
		w.take("b", 10, 10, 19, 1)
		w.got(wait(func() { w.acknowledge("b", 10, 19, inflight.Release) }), 10, 19, 2)
		if f := w.fetch("b", 10); f.Read() {
			t.Errorf("b acquired %v", f.Parts[0].Acquired)
		}
		if w.log.mu.Lock(); len(w.log.watchers) > 0 {
			t.Errorf("%d watchers are left", len(w.log.watchers))
		}
		w.log.mu.Unlock()
	})
}

// queued returns a request that waits for records.
func (w *world) queued(member string) *Fetch {
	w.t.Helper()
	f := w.fetch(member, 10)
	if f.MayWait = true; f.Read() {
		w.t.Fatalf("%s does not wait: %v", member, f.Parts[0].Acquired)
	}
	f.wake = make(chan struct{}, 1)
	f.enqueue()
	return f
}

// Records go to the request that has waited longest, even if another request comes before it has
// read them. It also gets what was released in the meantime, and no other request is woken for
// that.
func TestWaitingRequestsComeFirst(t *testing.T) {
	w := newWorld(t)
	for _, member := range []string{"a", "b", "c"} {
		w.join(member)
	}
	w.log.produce(1)
	w.take("c", 10, 0, 9, 1)
	first, second := w.queued("a"), w.queued("b")
	w.acknowledge("c", 0, 3, inflight.Release)
	w.acknowledge("c", 4, 9, inflight.Release)
	if len(first.wake) != 1 || len(second.wake) != 0 {
		t.Errorf("%d and %d requests were woken, want the first", len(first.wake), len(second.wake))
	}
	late := w.fetch("c", 10)
	if late.MayWait = true; late.Read() {
		t.Errorf("a request that came later acquired %v", late.Parts[0].Acquired)
	}
	first.Read()
	w.got(first, 0, 9, 2)
	w.acknowledge("a", 0, 9, inflight.Release)
	if first.dequeue(); len(second.wake) != 1 {
		t.Error("the second request was not woken after the first")
	}
}

// A request that waits for more bytes than there are does not keep records from the next one.
func TestWaitingForMoreBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.join("b")
		var done sync.WaitGroup
		for _, x := range []struct {
			member   string
			minBytes int64
			after    time.Duration
		}{{"a", 1 << 20, time.Minute}, {"b", 1, time.Second}} {
			f := w.fetch(x.member, 10)
			if f.MinBytes, f.MayWait = x.minBytes, true; f.Read() {
				t.Fatalf("%s does not wait", x.member)
			}
			start := time.Now()
			done.Go(func() {
				f.Wait(t.Context(), time.Minute)
				if took := time.Since(start); took != x.after {
					t.Errorf("%s waited %v, want %v", x.member, took, x.after)
				}
			})
			synctest.Wait()
		}
		time.Sleep(time.Second) // in virtual time: both requests wait
		w.log.produce(1)
		done.Wait()
	})
}

// Records that were released far apart are delivered together, and with new ones. The response has
// only the batches that contain them, and of large batches only these records.
func TestReleasedRecordsFarApart(t *testing.T) {
	w := newWorld(t)
	w.join("a")
	w.join("b")
	w.log.value = make([]byte, maxGapBytes/8)
	w.log.produce(6)
	w.take("a", 10, 0, 9, 1) // now the size of records is known
	w.take("a", 50, 10, 59, 1)
	for _, offset := range []int64{5, 25, 45} {
		if code := w.acknowledge("a", offset, offset, inflight.Release); code != protocol.None {
			t.Fatalf("release %d: %v", offset, code)
		}
	}
	w.log.produce(1)
	f := w.fetch("b", 10)
	f.Read()
	p := &f.Parts[0]
	want := []inflight.AcquiredRange{{Range: inflight.Range{First: 5, Last: 5}, Count: 2}, {Range: inflight.Range{First: 25, Last: 25}, Count: 2},
		{Range: inflight.Range{First: 45, Last: 45}, Count: 2}, {Range: inflight.Range{First: 60, Last: 69}, Count: 1}}
	if !slices.Equal(p.Acquired, want) {
		t.Errorf("acquired %v, want %v", p.Acquired, want)
	}
	if got, want := offsetsIn(t, &p.Records), []int64{5, 25, 45, 60, 61, 62, 63, 64, 65, 66, 67, 68, 69}; !slices.Equal(got, want) {
		t.Errorf("the response has the records %v, want %v", got, want)
	}
}

// offsetsIn returns the offsets of the records that a response has.
func offsetsIn(t *testing.T, d *record.Data) (out []int64) {
	t.Helper()
	all := make([]byte, d.Size)
	if err := readAt(d, all, 0); err != nil && d.Size > 0 {
		t.Fatal(err)
	}
	for len(all) > 0 {
		b, rest, err := record.Next(all)
		if err == nil && !b.CheckCRC() {
			t.Fatalf("the batch at offset %d has a wrong CRC", b.BaseOffset())
		}
		if err == nil {
			err = record.Records(b, func(r *record.Record) bool {
				out = append(out, r.Offset)
				return true
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		all = rest
	}
	return out
}

// An acknowledgement counts only if the share coordinator has stored it.
func TestAcknowledgementNotStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.log.produce(1)
		w.take("a", 10, 0, 9, 1)
		w.store.refuse = protocol.CoordinatorNotAvailable
		if code := w.acknowledge("a", 0, 9, inflight.Accept); code != protocol.CoordinatorNotAvailable {
			t.Errorf("a write that failed: %v", code)
		}
		w.store.refuse = protocol.None
		if code := w.acknowledge("a", 0, 9, inflight.Accept); code != protocol.None {
			t.Errorf("the second try: %v", code)
		}
	})
}

// A state that cannot be read is an error of the partition, and not read again for the same
// request. Kafka's response omits a partition that has none and is not loaded yet.
func TestStateNotRead(t *testing.T) {
	w := newWorld(t)
	w.join("a")
	w.store.unread = protocol.InvalidRequest
	f := w.fetch("a", 10)
	if !f.Read() || f.Parts[0].Code != protocol.UnknownServerError || len(w.store.readers) != 1 {
		t.Errorf("%v after reading the state %d times", f.Parts[0].Code, len(w.store.readers))
	}
	w.store.unread = protocol.None
	if f = w.fetch("a", 10); f.Read() || f.Parts[0].Omit {
		t.Errorf("a partition without records: %+v", f.Parts[0])
	}
	if f = w.fetch("a", 0); !f.Read() || !f.Parts[0].Omit {
		t.Errorf("a request for no records: %+v", f.Parts[0])
	}
}

// The next leader goes on with the state that was stored. The old one refuses acknowledgements.
func TestLeaderChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.log.produce(2)
		w.take("a", 20, 0, 19, 1)
		w.acknowledge("a", 0, 3, inflight.Accept)
		w.epoch++ // the partition has lost a follower
		w.LeadersChanged()
		if code := w.acknowledge("a", 4, 9, inflight.Release); code != protocol.None {
			t.Errorf("an acknowledgement to the same leader in its next epoch: %v", code)
		}
		w.epoch = -1
		w.LeadersChanged()
		if code := w.acknowledge("a", 10, 19, inflight.Accept); code != protocol.UnknownTopicOrPartition {
			t.Errorf("an acknowledgement to the old leader: %v", code)
		}
		f := w.fetch("a", 10)
		if !f.Read() || f.Parts[0].Code != protocol.NotLeaderOrFollower {
			t.Errorf("a fetch from the old leader: %v", f.Parts[0].Code)
		}
		w.epoch = 7
		w.take("a", 6, 4, 9, 2)
		if !slices.Equal(w.store.readers, []int32{5, 7}) {
			t.Errorf("the state was read in the epochs %v", w.store.readers)
		}
	})
}

// Each step is a request with a session epoch, and the error code that Kafka answers.
func TestSessionEpochs(t *testing.T) {
	w := newWorld(t)
	other := partition.ID{Topic: protocol.UUID{2}}
	for i, x := range []struct {
		epoch        int32
		want, forget []partition.ID
		acks         bool
		parts        []partition.ID
		code         protocol.Code
	}{
		{epoch: 1, code: protocol.ShareSessionNotFound},
		{epoch: -1, code: protocol.ShareSessionNotFound},
		{epoch: 0, want: []partition.ID{partID}, acks: true, code: protocol.InvalidRequest},
		{epoch: 0, want: []partition.ID{partID}, parts: []partition.ID{partID}},
		{epoch: 2, code: protocol.InvalidShareSessionEpoch},
		{epoch: 1, want: []partition.ID{other, partID}, parts: []partition.ID{partID, other}},
		{epoch: 1, code: protocol.InvalidShareSessionEpoch},
		{epoch: 2, forget: []partition.ID{partID}, parts: []partition.ID{other}},
		{epoch: -5, code: protocol.InvalidShareSessionEpoch},
		{epoch: 0, want: []partition.ID{partID}, parts: []partition.ID{partID}},
		{epoch: 1, parts: []partition.ID{partID}},
	} {
		session, code := w.OpenSession("c", "g", "a", x.epoch, x.want, x.forget, x.acks)
		parts := w.fetch("a", 1).Begin(session, Scope{}, false)
		if code != x.code || !slices.Equal(parts, x.parts) {
			t.Fatalf("step %d, epoch %d: got %v, %v, want %v, %v", i, x.epoch, parts, code, x.parts, x.code)
		}
	}
	for _, x := range []struct {
		epoch int32
		code  protocol.Code
	}{{0, protocol.InvalidShareSessionEpoch}, {7, protocol.InvalidShareSessionEpoch}, {2, protocol.None}, {-1, protocol.None}} {
		if code := w.ContinueSession("g", "a", x.epoch); code != x.code {
			t.Errorf("ShareAcknowledge with epoch %d: %v, want %v", x.epoch, code, x.code)
		}
	}
}

// A broker has no more than MaxSessions sessions, and a connection that ends frees its own.
func TestSessionLimit(t *testing.T) {
	w := newWorld(t)
	open := func(member string) protocol.Code {
		_, code := w.OpenSession(member, "g", member, 0, nil, nil, false)
		return code
	}
	for _, member := range []string{"a", "b", "c", "a"} {
		if code := open(member); code != protocol.None {
			t.Errorf("%s: %v", member, code)
		}
	}
	if code := open("d"); code != protocol.ShareSessionLimitReached {
		t.Errorf("a session above the limit: %v", code)
	}
	w.Disconnected("b")
	if code := open("d"); code != protocol.None {
		t.Errorf("after another has ended: %v", code)
	}
}

// The partitions that all sessions remember together are limited, too. The count follows what
// members add and forget.
func TestRememberedPartitions(t *testing.T) {
	w := newWorld(t)
	w.rememberedLimit = 200
	many := make([]partition.ID, 100)
	for i := range many {
		many[i].Partition = int32(i)
	}
	for i, x := range []struct {
		member       string
		epoch        int32
		want, forget []partition.ID
		code         protocol.Code
	}{
		{member: "a", want: many},
		{member: "b", want: many},
		{member: "c", want: many[:1], code: protocol.ShareSessionLimitReached},
		{member: "a", epoch: 1, forget: many[:10]},
		{member: "c", want: many[:10]},
		{member: "b", epoch: 1, want: many[:1], code: protocol.ShareSessionLimitReached},
	} {
		if _, code := w.OpenSession(x.member, "g", x.member, x.epoch, x.want, x.forget, false); code != x.code {
			t.Errorf("step %d: got %v, want %v", i, code, x.code)
		}
	}
	for _, member := range []string{"a", "b", "c"} {
		w.EndSession("g", member)
	}
	if w.remembered != 0 {
		t.Errorf("%d partitions are remembered without a session", w.remembered)
	}
}

// hookedStore calls a function before the next write.
type hookedStore struct {
	*store
	before func()
	called atomic.Bool
}

func (s *hookedStore) Write(k *coordinator.Key, w *coordinator.Write, done func(*coordinator.Result)) {
	if !s.called.Swap(true) {
		s.before()
	}
	s.store.Write(k, w, done)
}

// A member that joins while the last session of its group ends keeps the records that it acquires.
func TestJoinWhileTheLastMemberLeaves(t *testing.T) {
	w := newWorld(t)
	w.log.produce(2)
	w.join("a")
	w.take("a", 10, 0, 9, 1)
	w.cfg.Store = &hookedStore{store: w.store, before: func() { // while records are given back
		w.join("b")
		w.take("b", 10, 10, 19, 1)
	}}
	w.Disconnected("a")
	if code := w.acknowledge("b", 10, 19, inflight.Accept); code != protocol.None {
		t.Errorf("acknowledge: %v", code)
	}
}

// New records still wake a request that began to wait while an earlier wait for records was ended.
func TestWatchesOverlap(t *testing.T) {
	w := newWorld(t)
	l := &hookedLog{log: w.log}
	w.cfg.Replicas = l
	for _, member := range []string{"a", "b"} {
		w.join(member)
	}
	first := w.queued("a")
	l.beforeUnwatch = func() {
		w.take("b", 10, 0, 9, 1)
		first.enqueue()
	}
	w.log.produce(1)
	if len(first.wake) != 0 {
		t.Fatal("the request was woken, although another member has the records")
	}
	if w.log.produce(1); len(first.wake) != 1 {
		t.Error("new records did not wake the request")
	}
}

// A request is not woken again and again if the offset of its group is beyond the end of the log.
func TestOffsetBeyondTheLog(t *testing.T) {
	w := newWorld(t)
	w.store.state.Start = 100
	w.join("a")
	w.log.produce(1)
	if f := w.queued("a"); len(f.wake) != 0 {
		t.Error("the request was woken, although there are no records")
	}
}

// A full pool admits no new session, but members can still name the partitions that they have.
func TestSessionsWithinMemory(t *testing.T) {
	pool := budget.NewPool("sessions", 2*(sessionBytes+partitionBytes), "the test")
	m, one := New(Config{MaxSessions: 10, Memory: pool}), []partition.ID{{}}
	_, first := m.OpenSession(1, "g", "a", 0, one, nil, false)
	_, second := m.OpenSession(2, "g", "b", 0, one, nil, false)
	_, again := m.OpenSession(1, "g", "a", 1, one, nil, true)
	m.Disconnected(1)
	if first != protocol.None || second != protocol.ShareSessionLimitReached || again != protocol.None || pool.Used() != 0 {
		t.Errorf("got %v, %v and %v; %d bytes are still reserved", first, second, again, pool.Used())
	}
}
