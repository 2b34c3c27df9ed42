package share

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	coordinator "weir/broker/internal/coordinator/share"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share/inflight"
	"weir/protocol"
	"weir/protocol/record"
)

// partID is the partition of the tests.
var partID = partition.ID{Topic: protocol.UUID{1}}

// log is a partition in memory, with batches of ten records.
type log struct {
	mu       sync.Mutex
	batches  []record.Batch
	watchers []partition.Waiter
	value    []byte // of each record

	// The records below olderTo lie elsewhere. A read there fails with olderCode, and calls onOlder
	// before it ends.
	olderTo   int64
	olderCode protocol.Code
	onOlder   func()
	isLocal   map[partition.ID]bool // partitions to which olderTo does not apply
}

// produce appends batches.
func (l *log) produce(n int) {
	l.mu.Lock()
	for range n {
		b := record.Builder{BaseOffset: int64(10 * len(l.batches))}
		for range 10 {
			b.Add(0, nil, l.value)
		}
		l.batches = append(l.batches, b.Bytes())
	}
	watchers := slices.Clone(l.watchers)
	l.mu.Unlock()
	for _, w := range watchers {
		w.Wake()
	}
}

func (l *log) end() int64 { return int64(10 * len(l.batches)) }

// Read implements Replicas.
func (l *log) Read(id partition.ID, q *partition.ReadRequest, r *partition.ReadResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q.Offset < 0 || q.Offset > l.end() {
		r.Code = protocol.OffsetOutOfRange
		return
	}
	if q.Offset < l.olderTo && !l.isLocal[id] {
		r.OlderTo = l.olderTo
		return
	}
	for _, b := range l.batches[q.Offset/10:] {
		if r.Records.Size > 0 && r.Records.Size+len(b) > int(q.MaxBytes) {
			break
		}
		r.Records.Pieces = append(r.Records.Pieces, record.Piece{Bytes: b, N: len(b)})
		r.Records.Size += len(b)
	}
}

// ReadOlder implements Replicas.
func (l *log) ReadOlder(ctx context.Context, reads []partition.OlderRead, _ func() int32) {
	for _, x := range reads {
		if l.onOlder != nil {
			l.onOlder()
		}
		if ctx.Err() != nil {
			return
		}
		l.mu.Lock()
		local := log{batches: l.batches[:l.olderTo/10]}
		x.Result.OlderTo = 0
		x.Result.Code = l.olderCode
		l.mu.Unlock()
		if x.Result.Code == protocol.None {
			local.Read(x.ID, x.Request, x.Result)
		}
	}
}

// ListOlder implements Replicas.
func (l *log) ListOlder(context.Context, partition.ID, int64, partition.Isolation, int32, bool) partition.OffsetResult {
	return partition.OffsetResult{Offset: 10}
}

// Available implements Replicas.
func (l *log) Available(_ partition.ID, offset int64, _ partition.Isolation, _ int32, _ bool) (size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset > l.end() {
		return -1
	}
	for _, b := range l.batches[offset/10:] {
		size += int64(len(b))
	}
	return size
}

// Watch implements Replicas.
func (l *log) Watch(_ partition.ID, offset int64, _ partition.Isolation, w partition.Waiter) {
	l.mu.Lock()
	l.watchers = append(l.watchers, w)
	late := offset < l.end()
	l.mu.Unlock()
	if late {
		w.Wake()
	}
}

// Unwatch implements Replicas.
func (l *log) Unwatch(_ partition.ID, w partition.Waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watchers = slices.DeleteFunc(l.watchers, func(x partition.Waiter) bool { return x == w })
}

// ListOffset implements Replicas.
func (l *log) ListOffset(_ partition.ID, ms int64, _ partition.Isolation, _ int32, _ bool) partition.OffsetResult {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ms == earliest {
		return partition.OffsetResult{}
	}
	if ms >= 0 && l.olderTo > 0 {
		return partition.OffsetResult{InOlder: true}
	}
	return partition.OffsetResult{Offset: l.end()}
}

// store is a share coordinator that keeps all batches that were written. It can refuse writes.
type store struct {
	mu      sync.Mutex
	state   coordinator.State
	unread  protocol.Code // the error of reads
	refuse  protocol.Code
	writes  int
	readers []int32 // leader epochs
}

// Read implements Store.
func (s *store) Read(_ *coordinator.Key, epoch int32, done func(*coordinator.State)) {
	s.mu.Lock()
	s.readers = append(s.readers, epoch)
	r := s.state
	r.Batches = slices.Clone(r.Batches)
	if s.unread != protocol.None {
		r = coordinator.State{Result: coordinator.Result{Code: s.unread}}
	}
	s.mu.Unlock()
	done(&r)
}

// put adds a batch, which replaces what is known of its records.
func put(list []coordinator.Batch, b coordinator.Batch) (out []coordinator.Batch) {
	for _, x := range list {
		before, after := x, x
		before.Last, after.First = min(x.Last, b.First-1), max(x.First, b.Last+1)
		for _, part := range []coordinator.Batch{before, after} {
			if part.First <= part.Last {
				out = append(out, part)
			}
		}
	}
	out = append(out, b)
	slices.SortFunc(out, func(a, b coordinator.Batch) int { return int(a.First - b.First) })
	return out
}

// Write implements Store.
func (s *store) Write(_ *coordinator.Key, w *coordinator.Write, done func(*coordinator.Result)) {
	s.mu.Lock()
	code := s.refuse
	if code == protocol.None {
		s.writes++
		s.state.Start = w.Start
		for _, b := range w.Batches {
			s.state.Batches = put(s.state.Batches, b)
		}
	}
	s.mu.Unlock()
	done(&coordinator.Result{Code: code})
}

// world has a Manager with one partition and one group.
type world struct {
	*Manager
	t     *testing.T
	log   *log
	store *store
	epoch int32 // the leader's; -1 if another broker leads
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, log: &log{}, store: &store{state: coordinator.State{Start: -1}}, epoch: 5}
	group := &GroupConfig{Config: inflight.Config{MaxInFlight: 100, MaxDeliveries: 5, LockMs: 30_000, Renew: true}, ResetMs: earliest}
	w.Manager = New(Config{
		Replicas: w.log, Store: w.store, Group: func(string) *GroupConfig { return group }, MaxSessions: 3,
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)), Now: time.Now,
		LeaderEpoch: func(partition.ID) (int32, protocol.Code) {
			if w.epoch < 0 {
				return -1, protocol.NotLeaderOrFollower
			}
			return w.epoch, protocol.None
		},
	})
	t.Cleanup(w.Close)
	return w
}

// join opens a session for a member. The connection has the member's name.
func (w *world) join(member string) {
	w.t.Helper()
	if _, code := w.OpenSession(member, "g", member, 0, []partition.ID{partID}, nil, false); code != protocol.None {
		w.t.Fatalf("%s: %v", member, code)
	}
}

// fetch returns a request for records of the partition.
func (w *world) fetch(member string, most int64) *Fetch {
	return &Fetch{Manager: w.Manager, Group: "g", Member: member, MaxRecords: most, BatchSize: 500, MaxBytes: 1 << 20, Parts: []Part{{ID: partID}}}
}

// take acquires records, and expects one range.
func (w *world) take(member string, most, first, last int64, count int16) {
	w.t.Helper()
	f := w.fetch(member, most)
	f.Read()
	w.got(f, first, last, count)
}

func (w *world) got(f *Fetch, first, last int64, count int16) {
	w.t.Helper()
	want := []inflight.AcquiredRange{{Range: inflight.Range{First: first, Last: last}, Count: count}}
	if p := &f.Parts[0]; !slices.Equal(p.Acquired, want) || p.Code != protocol.None {
		w.t.Fatalf("%s acquired %v (%v), want %v", f.Member, p.Acquired, p.Code, want)
	}
}

// acknowledge acknowledges records, and returns the error code.
func (w *world) acknowledge(member string, first, last int64, kind int8) (code protocol.Code) {
	w.t.Helper()
	calls := 0
	list := []inflight.Acknowledgement{{Range: inflight.Range{First: first, Last: last}, Types: []int8{kind}}}
	w.Acknowledge("g", member, partID, list, func(err *inflight.Refusal) {
		if calls++; err != nil {
			code = err.Code
		}
	})
	if calls != 1 {
		w.t.Fatalf("%d answers to one acknowledgement", calls)
	}
	return code
}
