package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Errors of requests that no machine has answered. Errors of the log are passed on unchanged.
var (
	ErrLoading        = errors.New("the coordinator is loading")
	ErrNotCoordinator = errors.New("this is not the coordinator")
	ErrTimeout        = errors.New("the write was not committed in time")
	ErrTooLarge       = errors.New("the records of one operation do not fit in a batch")
	ErrDamaged        = errors.New("the coordinator's log is damaged")
	ErrFailed         = errors.New("the state machine failed")
)

// Operation is one step of a machine. The token t identifies the request that caused it, or is
// zero.
type Operation[M Machine] func(m M, now int64, t Token) Effects

// Done receives the outcome of a request. The runtime calls it once, from any goroutine, possibly
// before the call that it was passed to returns. It must not block.
type Done func(response any, err error)

// Alarm is a timer that AfterFunc has started, like *time.Timer.
type Alarm interface {
	Stop() bool
	Reset(d time.Duration) bool
}

// Config has the settings and dependencies of a Runtime.
type Config[M Machine] struct {
	// New returns an empty machine for a partition that this broker leads in the given epoch. Any
	// goroutine may call it.
	New func(partition, epoch int32) M
	Log Log
	// Changed, if not nil, is the first operation of each machine after its load. It makes up for
	// the calls of Each that the machine missed while it was loading.
	Changed Operation[M]
	// Send sends a request to another broker and calls answered once. It must not block. If it is
	// nil, each Send fails with ErrNotCoordinator.
	Send func(s Send, answered func(answer any, err error))
	// Refuse, if not nil, is asked before the records of a request are written. Its error fails the
	// request, and nothing is written.
	Refuse func(partition int32) error

	Logger    *slog.Logger                          // discards if nil
	Now       func() time.Time                      // time.Now if nil
	AfterFunc func(d time.Duration, f func()) Alarm // time.AfterFunc if nil
	Go        func(f func())                        // starts a goroutine; go f() if nil
	Timeout   time.Duration                         // limit for a commit; 5 s if 0
	Linger    time.Duration                         // how long an append waits for more
	Loads     int                                   // partitions loaded at a time; 4 if 0
}

// Runtime holds the shards of the partitions that this broker leads. Its methods may be called
// concurrently.
type Runtime[M Machine] struct {
	cfg Config[M]
	log *slog.Logger

	mu      sync.RWMutex
	shards  map[int32]*shard[M]
	closed  bool
	loads   []load[M] // queue of loads that no loader has started
	loaders int
	busy    sync.WaitGroup // counts loaders

	yielder yielder
}

// New returns a runtime that leads no partition yet.
func New[M Machine](cfg Config[M]) *Runtime[M] {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.AfterFunc == nil {
		cfg.AfterFunc = func(d time.Duration, f func()) Alarm { return time.AfterFunc(d, f) }
	}
	if cfg.Go == nil {
		cfg.Go = func(f func()) { go f() }
	}
	if cfg.Timeout <= 0 {
		cfg.Timeout = 5 * time.Second
	}
	if cfg.Loads <= 0 {
		cfg.Loads = 4
	}
	return &Runtime[M]{cfg: cfg, log: cfg.Logger, shards: make(map[int32]*shard[M])}
}

func (r *Runtime[M]) shard(partition int32) *shard[M] {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.shards[partition]
}

// Do runs op in a partition. If the shard is idle, op runs before Do returns. Otherwise it is
// queued.
func (r *Runtime[M]) Do(partition int32, op Operation[M], done Done) {
	s := r.shard(partition)
	if s == nil || s.deposed.Load() {
		done(nil, ErrNotCoordinator)
		return
	}
	r.yielder.operations.Add(1)
	s.submit(event[M]{op: op, done: done})
}

// Remaining returns the milliseconds until a timer fires, or false if it is not set.
type Remaining func(TimerKey) (ms int64, ok bool)

// DoWithTimers is Do for an operation that reads the partition's timers while it runs.
func (r *Runtime[M]) DoWithTimers(partition int32, op func(M, int64, Token, Remaining) Effects, done Done) {
	s := r.shard(partition)
	if s == nil || s.deposed.Load() {
		done(nil, ErrNotCoordinator)
		return
	}
	remaining := func(k TimerKey) (int64, bool) {
		if t := s.timers.byKey[k]; t != nil {
			return max(t.at-s.steady, 0), true
		}
		return 0, false
	}
	r.yielder.operations.Add(1)
	s.submit(event[M]{op: func(m M, now int64, t Token) Effects { return op(m, now, t, remaining) }, done: done})
}

// DoAll runs op in each partition that is loaded. No request waits for these operations.
func (r *Runtime[M]) DoAll(op Operation[M]) {
	for _, p := range r.Partitions() {
		if s := r.shard(p); s != nil {
			s.submit(event[M]{op: op})
		}
	}
}

// Partitions returns the partitions that this broker leads, in ascending order.
func (r *Runtime[M]) Partitions() []int32 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []int32
	for p, s := range r.shards {
		if s.elected.Load() && !s.deposed.Load() {
			out = append(out, p)
		}
	}
	slices.Sort(out)
	return out
}

// Elected reports that this broker leads a partition from epoch on. The call has no effect if the
// runtime knows this epoch or a newer one.
func (r *Runtime[M]) Elected(partition, epoch int32) {
	r.mu.Lock()
	s := r.shards[partition]
	if s == nil && !r.closed {
		s = newShard(r, partition)
		r.shards[partition] = s
	}
	r.mu.Unlock()
	if s != nil {
		s.announce(epoch, false)
		s.submit(event[M]{control: func() { s.elect(epoch) }})
	}
}

// Resigned reports that this broker does not lead a partition since epoch. The call has no effect
// if the runtime knows a newer epoch.
func (r *Runtime[M]) Resigned(partition, epoch int32) {
	if s := r.shard(partition); s != nil {
		s.announce(epoch, true)
		s.submit(event[M]{control: func() { s.resign(epoch) }})
	}
}

// Repaired reports that damage in the log of a partition was repaired. If the partition is not loaded
// yet, its load begins again immediately.
func (r *Runtime[M]) Repaired(partition int32) {
	if s := r.shard(partition); s != nil {
		s.submit(event[M]{control: s.restartLoad})
	}
}

// TopicDeleted reports that the topic was deleted. A new topic starts again at epoch 0.
func (r *Runtime[M]) TopicDeleted() {
	for _, s := range r.copyShards() {
		s.mu.Lock()
		s.announced = -1
		s.mu.Unlock()
		s.submit(event[M]{control: func() { s.unload(); s.epoch = -1 }})
	}
}

// copyShards returns a copy of the map of shards.
func (r *Runtime[M]) copyShards() map[int32]*shard[M] {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := make(map[int32]*shard[M], len(r.shards))
	for p, s := range r.shards {
		out[p] = s
	}
	return out
}

// Wait returns when a partition is not loading, or with an error when ctx is done. The partition is
// loaded before all others that wait for a loader.
func (r *Runtime[M]) Wait(ctx context.Context, partition int32) error {
	s := r.shard(partition)
	if s == nil {
		return nil
	}
	ready := make(chan struct{})
	s.submit(event[M]{control: func() { s.closeWhenLoaded(ready) }})
	select {
	case <-ready:
		return nil
	default:
	}
	r.loadFirst(s)
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close resigns all partitions, and returns when the runtime no longer uses the log.
func (r *Runtime[M]) Close() {
	r.mu.Lock()
	r.closed = true
	r.loads = nil
	r.mu.Unlock()
	for _, s := range r.copyShards() {
		gone := make(chan struct{})
		s.submit(event[M]{control: func() {
			s.unload()
			s.closed = true
			close(gone)
		}})
		<-gone
	}
	r.busy.Wait()
}
