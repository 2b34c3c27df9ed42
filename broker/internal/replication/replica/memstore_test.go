package replica

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"weir/broker/internal/replication/partition/memlog"
	"weir/protocol/record"
	"weir/wal"
)

// memStore is a log directory in memory. Like a directory, it outlives the Manager that uses it.
type memStore struct {
	mu      sync.Mutex
	now     func() time.Time
	logs    map[string]*memLog
	opened  atomic.Int32 // number of calls of Log for a new name
	removed []string
	strays  []wal.Stray
	options wal.Options
	openErr error
	// If syncGate is not nil, every Sync receives its result from it.
	syncGate chan error
	keep     bool // Remove does nothing
	stuck    bool // Rename fails
	faulty   bool // the first Load after a Rename fails
	renamed  bool
}

func newMemStore() *memStore { return &memStore{logs: map[string]*memLog{}, now: time.Now} }

func (s *memStore) Log(name string) (Log, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opened.Add(1)
	l := s.logs[name]
	if l == nil {
		l = &memLog{s: s, hints: map[string]int64{}}
		s.logs[name] = l
	}
	return l, nil
}

func (s *memStore) Names() ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for n, l := range s.logs {
		if l.Start() != l.End() || l.reset {
			names = append(names, n)
		}
	}
	return names, nil
}

func (s *memStore) Size(name string) (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.logs[name]; l != nil {
		return l.Size(), nil
	}
	return 0, nil
}

func (s *memStore) Rename(from, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, taken := s.logs[from], s.logs[to]
	if s.stuck || l == nil || taken != nil && taken.Start() != taken.End() {
		return fmt.Errorf("cannot rename %s to %s", from, to)
	}
	delete(s.logs, from)
	s.logs[to], s.renamed = l, true
	return l.change(l.l.Sync)
}

func (s *memStore) Remove(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keep {
		return errors.New("it stays")
	}
	if _, ok := s.logs[name]; ok {
		s.removed = append(s.removed, name)
		delete(s.logs, name)
	}
	return nil
}

func (s *memStore) SetAside(name string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.strays = append(s.strays, wal.Stray{Path: name, Size: s.logs[name].Size()})
	delete(s.logs, name)
	return name, nil
}

func (s *memStore) Strays() ([]wal.Stray, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.strays, nil
}

func (s *memStore) Room() (total, usable int64, err error) { return 100, 50, nil }
func (s *memStore) Checkpoint() error                      { return nil }
func (s *memStore) Close() error                           { return nil }

// memLog is a memlog.Log that is safe for concurrent use.
type memLog struct {
	s     *memStore
	mu    sync.RWMutex
	l     memlog.Log
	hints map[string]int64

	// The result of Dirty, and the compactions that were requested.
	dirty    wal.Dirty
	oldestMs int64

	reset    bool   // the log has a directory, even if it is empty
	onLookup func() // called once, at the next lookup of a timestamp
	cleaned  []wal.Cleaning
	mapKeys  int64 // how many offsets a round compacts; 0 means all
	onClean  func(o wal.Cleaning) error

	afterSync func()       // called once, before the next Sync returns
	sealsIn   atomic.Int32 // the log syncs itself after so many calls of Synced
}

func (l *memLog) SetPolicy(p wal.Policy) {}

func (l *memLog) Load() error {
	l.s.mu.Lock()
	defer l.s.mu.Unlock()
	if l.s.faulty && l.s.renamed {
		l.s.faulty = false
		return syscall.EMFILE
	}
	return nil
}

func (l *memLog) SetHint(key string, v int64) { l.mu.Lock(); l.hints[key] = v; l.mu.Unlock() }

func (l *memLog) Hint(key string) (int64, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	v, ok := l.hints[key]
	return v, ok
}

func locked[T any](l *memLog, f func() T) T {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return f()
}

func (l *memLog) Start() int64 { return locked(l, l.l.Start) }
func (l *memLog) End() int64   { return locked(l, l.l.End) }
func (l *memLog) Size() int64  { return locked(l, l.l.Size) }

func (l *memLog) Synced() int64 {
	synced := locked(l, l.l.Synced)
	if l.sealsIn.Add(-1) == 0 {
		_ = l.change(l.l.Sync) // it cannot fail
	}
	return synced
}

func (l *memLog) change(f func() error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return f()
}

func (l *memLog) Append(recs []byte, set record.Set) error {
	return l.change(func() error { return l.l.Append(recs, set) })
}
func (l *memLog) TruncateTo(o int64) error {
	return l.change(func() error { return l.l.TruncateTo(o) })
}
func (l *memLog) Reset(o int64) error {
	return l.change(func() error { l.reset = true; return l.l.Reset(o) })
}
func (l *memLog) BeginAt(o int64) error {
	return l.change(func() error { return l.l.Reset(o) })
}
func (l *memLog) SetStart(o int64) error { return l.change(func() error { return l.l.SetStart(o) }) }
func (l *memLog) SaveSnapshot(at int64, state []byte) error {
	return l.change(func() error { return l.l.SaveSnapshot(at, state) })
}

func (l *memLog) Sync(upTo int64) error {
	if g := l.s.syncGate; g != nil {
		if err := <-g; err != nil {
			return err
		}
	}
	if f := l.afterSync; f != nil {
		l.afterSync = nil
		defer f()
	}
	return l.change(l.l.Sync)
}

func (l *memLog) Scan(from int64, fn func(h record.Batch) bool) error {
	l.mu.RLock()
	c := l.l.Clone()
	l.mu.RUnlock()
	return c.Scan(from, fn)
}

func (l *memLog) Snapshot(max int64) (int64, []byte, bool, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.l.Snapshot(max)
}

func (l *memLog) Read(dst *record.Data, from, limit int64, maxBytes int, atLeastOne bool) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	err := l.l.Read(dst, from, limit, maxBytes, atLeastOne)
	if errors.Is(err, memlog.ErrOutOfRange) {
		return fmt.Errorf("%w: %d", wal.ErrOffsetOutOfRange, from)
	}
	return err
}

func (l *memLog) ReadRecords(dst *record.Data, from, limit int64, maxBytes int, atLeastOne bool) (int, error) {
	return 0, l.Read(dst, from, limit, maxBytes, atLeastOne) // a memLog is never compacted
}

func (l *memLog) Damage() []wal.Damage           { return nil }
func (l *memLog) AddAborted(t record.AbortedTxn) { l.mu.Lock(); l.l.AddAborted(t); l.mu.Unlock() }
func (l *memLog) AbortedThrough() int64          { return locked(l, l.l.AbortedThrough) }

func (l *memLog) Aborted(dst []record.AbortedTxn, from, limit int64, bytes int) ([]record.AbortedTxn, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.l.Aborted(dst, from, limit, bytes)
}

func (l *memLog) Bytes(from, limit int64) int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.l.Bytes(from, limit)
}

func (l *memLog) looksUp() {
	if f := l.onLookup; f != nil {
		l.onLookup = nil
		f()
	}
}

func (l *memLog) SeekTimestamp(ms, limit int64) (int64, bool, error) {
	l.looksUp()
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.l.SeekTimestamp(ms, limit)
}

func (l *memLog) MaxTimestamp() (int64, int64) {
	l.looksUp()
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.l.MaxTimestamp()
}

func (l *memLog) Dirty(b wal.CleanBounds) (wal.Dirty, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	d := l.dirty
	d.Overdue = l.oldestMs > 0 && l.oldestMs < l.s.now().UnixMilli()-b.MaxLagMs
	return d, nil
}

func (l *memLog) Clean(c *wal.Cleaner, o wal.Cleaning) (wal.CleanStats, error) {
	l.mu.Lock()
	l.cleaned = append(l.cleaned, o)
	d, f := l.dirty, l.onClean
	l.dirty = wal.Dirty{}
	to := d.Upto
	if l.mapKeys > 0 && d.First+l.mapKeys < to {
		to = d.First + l.mapKeys
		l.dirty = wal.Dirty{First: to, Upto: d.Upto, CleanBytes: to, DirtyBytes: d.Upto - to}
	}
	l.mu.Unlock()
	if f != nil {
		if err := f(o); err != nil {
			return wal.CleanStats{}, err
		}
	}
	return wal.CleanStats{From: d.First, To: to, Left: d.Upto - to}, nil
}

func (l *memLog) Retain(r wal.Retention) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	older := int64(-1)
	if r.Ms >= 0 {
		older = l.s.now().UnixMilli() - r.Ms
	}
	return l.l.Retain(r.Bytes, older, r.Upto), nil
}
