package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"
)

// Pauses after failed loads. Each pause is twice as long as the one before.
const (
	firstPause   = 50 * time.Millisecond
	longestPause = 5 * time.Second
	damagedPause = time.Minute // damage rarely goes away, and each attempt reads the log up to it
)

// load is one attempt to build a machine from the log.
type load[M Machine] struct {
	shard      *shard[M]
	generation int
	epoch      int32
	ctx        context.Context
}

// startLoad queues a load of the shard.
func (s *shard[M]) startLoad() {
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.runtime.enqueueLoad(load[M]{shard: s, generation: s.generation, epoch: s.epoch, ctx: ctx})
}

// restartLoad replaces a load that is running or waits for its retry.
func (s *shard[M]) restartLoad() {
	if s.state != loading {
		return
	}
	if s.cancel != nil {
		s.cancel()
	}
	s.generation++
	s.startLoad()
}

// retryLoad loads the shard after a pause, which grows with each failure.
func (s *shard[M]) retryLoad() {
	pause := min(firstPause<<min(s.tries, 10), longestPause)
	if s.isDamaged() {
		pause = damagedPause
	}
	s.tries++
	gen := s.generation
	s.runtime.cfg.AfterFunc(pause, func() {
		s.submit(event[M]{control: func() {
			if s.generation == gen && s.state == loading {
				s.startLoad()
			}
		}})
	})
}

// enqueueLoad passes a load to a loader. The number of loaders is limited, so that many partitions
// do not use up memory and disk bandwidth at once.
func (r *Runtime[M]) enqueueLoad(l load[M]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.closed:
	case r.loaders < r.cfg.Loads:
		r.loaders++
		r.busy.Add(1)
		r.cfg.Go(func() { r.runLoads(l) })
	default:
		r.loads = append(r.loads, l)
	}
}

// loadFirst moves the load of a shard to the front of the queue.
func (r *Runtime[M]) loadFirst(s *shard[M]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, l := range r.loads {
		if l.shard == s {
			copy(r.loads[1:], r.loads[:i])
			r.loads[0] = l
			return
		}
	}
}

// runLoads runs loads until the queue is empty.
func (r *Runtime[M]) runLoads(l load[M]) {
	defer r.busy.Done()
	for {
		if l.ctx.Err() == nil {
			l.run()
		}
		r.mu.Lock()
		if len(r.loads) == 0 || r.closed {
			r.loaders--
			r.mu.Unlock()
			return
		}
		l = r.loads[0]
		r.loads = dropFirst(r.loads, 1)
		r.mu.Unlock()
	}
}

// run reads the partition into a new machine and passes it to the shard.
func (l load[M]) run() {
	s := l.shard
	x := replayer[M]{shard: s}
	end, err := x.readLog(l)
	x.reportSkipped()
	s.submit(event[M]{control: func() {
		if s.generation == l.generation && s.state == loading {
			s.finishLoad(x.machine, end, err)
		}
	}})
}

// finishLoad activates the shard with the loaded machine, or tries again if the load failed.
func (s *shard[M]) finishLoad(m M, end int64, err error) {
	s.cancel = nil
	if err != nil {
		s.failLoad(err)
		return
	}
	s.loadErr = nil
	s.runtime.log.Debug("loaded the coordinator", "partition", s.partition, "epoch", s.epoch, "end",
		end)
	s.machine, s.state = m, active
	s.writes = pendingWrites{
		nextOffset: end,
		committed:  s.runtime.cfg.Log.Committed(s.partition, s.epoch),
		lingerMs:   max(0, s.runtime.cfg.Linger.Milliseconds()),
	}
	if s.runtime.cfg.Changed != nil {
		s.runOperation(s.runtime.cfg.Changed, nil)
	}
	s.runOperation(func(m M, now int64, _ Token) Effects { return m.Elected(now) }, nil)
	if s.state == active {
		s.tries = 0
		s.notifyWaiters()
	}
}

// failLoad logs the error of a load, unless the last load had the same, and tries again later.
func (s *shard[M]) failLoad(err error) {
	isNew := s.loadErr == nil || s.loadErr.Error() != err.Error()
	s.loadErr = err
	level, message := slog.LevelWarn, "cannot load the coordinator, will retry"
	if s.isDamaged() {
		level, message = slog.LevelError, "cannot load the coordinator, because its state would be "+
			"stale. It loads when its log is repaired"
		s.notifyWaiters()
	}
	if isNew {
		s.runtime.log.Log(context.Background(), level, message, "partition", s.partition,
			"epoch", s.epoch, "error", err.Error())
	}
	s.retryLoad()
}

// isDamaged reports whether the last load has found damage. Requests then fail without waiting.
func (s *shard[M]) isDamaged() bool { return errors.Is(s.loadErr, ErrDamaged) }

// closeWhenLoaded closes ready when the shard is not loading, or its log is damaged.
func (s *shard[M]) closeWhenLoaded(ready chan struct{}) {
	if s.state != loading || s.isDamaged() {
		close(ready)
		return
	}
	s.waiters = append(s.waiters, ready)
}

// notifyWaiters notifies the waiters that the load has ended.
func (s *shard[M]) notifyWaiters() {
	for _, ready := range s.waiters {
		close(ready)
	}
	s.waiters = nil
}

// replayer applies the records of a load to a machine. It skips records that fail, and logs the
// first few of them. A single bad record must not make all groups of the partition unavailable.
type replayer[M Machine] struct {
	shard   *shard[M]
	machine M
	skipped int
}

// maxLogged limits the log lines for skipped records of one load.
const maxLogged = 5

func (x *replayer[M]) readLog(l load[M]) (end int64, err error) {
	defer l.shard.recoverPanic(&err)
	x.machine = l.shard.runtime.cfg.New(l.shard.partition, l.epoch)
	return l.shard.runtime.cfg.Log.Load(l.ctx, l.shard.partition, l.epoch, x)
}

// Record implements Replayer.
func (x *replayer[M]) Record(at Position, r Record) {
	defer x.skipPanic(at.Offset)
	if err := x.machine.Replay(at, r); err != nil {
		x.Skipped(at.Offset, err)
	}
}

// Marker implements Replayer.
func (x *replayer[M]) Marker(at Position, commit bool) {
	defer x.skipPanic(at.Offset)
	x.machine.ReplayMarker(at, commit)
}

// Skipped implements Replayer.
func (x *replayer[M]) Skipped(offset int64, err error) {
	x.skipped++
	if x.skipped <= maxLogged {
		x.shard.runtime.log.Error("skipped a record of the coordinator", "partition",
			x.shard.partition, "offset", offset, "error", err.Error())
	}
}

func (x *replayer[M]) skipPanic(offset int64) {
	if p := recover(); p != nil {
		x.Skipped(offset, fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
	}
}

func (x *replayer[M]) reportSkipped() {
	if x.skipped > maxLogged {
		x.shard.runtime.log.Error("skipped records of the coordinator", "partition",
			x.shard.partition, "records", x.skipped)
	}
}
