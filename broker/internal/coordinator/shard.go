package coordinator

import (
	"context"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"weir/internal/sys/steady"
)

// state is the state of a shard.
type state int8

const (
	resigned state = iota // this broker does not lead the partition
	loading               // this broker leads the partition, but has no machine yet
	active
)

// event is an operation, with the callback of its request if there is one, or a function of the
// runtime.
type event[M Machine] struct {
	op      Operation[M]
	done    Done
	control func()
}

// shard runs the machine of one partition. Events run one at a time, in the order in which they
// arrive. An idle shard has no goroutine: the caller that submits an event runs it, so a commit on
// a quiet shard needs no context switch. Events that arrive before the append join it. Later events
// are queued, and a temporary goroutine runs them in turns, with one append a turn.
type shard[M Machine] struct {
	runtime   *Runtime[M]
	partition int32
	elected   atomic.Bool
	deposed   atomic.Bool // see announce

	mu        sync.Mutex
	announced int32 // the newest epoch that announce has seen
	queue     []event[M]
	spare     []event[M]
	running   bool

	// Only the goroutine that runs the shard uses the fields below.

	state   state
	epoch   int32 // newest known epoch, or -1
	closed  bool
	machine M
	clock
	timers  timers
	alarm   Alarm
	alarmAt int64 // when the alarm fires, 0 if it is not set

	token   Token
	waiting map[Token]Done // requests that the machine has not answered

	writes pendingWrites

	generation int   // number of the machine; callbacks for an earlier one are ignored
	tries      int   // failed loads in a row
	loadErr    error // of the last load, if it has failed
	cancel     context.CancelFunc
	waiters    []chan struct{} // closed at the end of the load
}

func newShard[M Machine](r *Runtime[M], partition int32) *shard[M] {
	return &shard[M]{runtime: r, partition: partition, epoch: -1, waiting: make(map[Token]Done)}
}

// announce notes a change of the leader before the shard handles it. The shard may wait for a hung
// disk, and requests must not queue behind it once another broker leads.
func (s *shard[M]) announce(epoch int32, deposed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch >= s.announced {
		s.announced = epoch
		s.deposed.Store(deposed)
	}
}

// submit runs e at once if the shard is idle, and queues it otherwise.
func (s *shard[M]) submit(e event[M]) {
	s.mu.Lock()
	if s.running {
		s.queue = append(s.queue, e)
		s.mu.Unlock()
		return
	}
	s.running = true
	s.mu.Unlock()
	one := [1]event[M]{e}
	s.runEvents(one[:])
	if s.writes.batch.offsets() > 0 && s.writes.lingerMs == 0 {
		s.runtime.yielder.yield()
		s.runQueued()
	}
	s.endTurn()
	s.mu.Lock()
	if len(s.queue) == 0 {
		s.running = false
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	// The caller does not wait for the events of others.
	s.runtime.cfg.Go(s.drainQueue)
}

// runQueued runs the queued events before the append of the current turn.
func (s *shard[M]) runQueued() {
	s.mu.Lock()
	events := s.queue
	if len(events) > 0 {
		s.queue = s.spare[:0]
		s.spare = nil
	}
	s.mu.Unlock()
	if len(events) > 0 {
		s.runEvents(events)
		s.reuseQueue(events)
	}
}

// reuseQueue saves the memory of a queue for the next turn.
func (s *shard[M]) reuseQueue(events []event[M]) {
	clear(events)
	if cap(events) <= maxSpare {
		s.spare = events
	}
}

// drainQueue runs queued events until the queue is empty.
func (s *shard[M]) drainQueue() {
	for {
		s.mu.Lock()
		if len(s.queue) == 0 {
			s.running = false
			s.mu.Unlock()
			return
		}
		events := s.queue
		s.queue = s.spare[:0]
		s.spare = nil
		s.mu.Unlock()
		s.runEvents(events)
		s.endTurn()
		s.reuseQueue(events)
	}
}

// maxSpare is the capacity up to which the slice of a queue is reused.
const maxSpare = 1024

// runEvents runs events and collects their records.
func (s *shard[M]) runEvents(events []event[M]) {
	s.readClock()
	for i := range events {
		e := &events[i]
		if e.control != nil {
			e.control()
			continue
		}
		s.runOperation(e.op, e.done)
	}
}

// endTurn appends the collected records and sends the replies that are committed.
func (s *shard[M]) endTurn() {
	s.appendLingered()
	s.releaseCommitted()
	s.armAlarm()
}

// clock has the time of a shard.
type clock struct {
	now    int64 // for machines, in Unix milliseconds
	unix   int64 // of the system clock
	steady int64 // for time-outs, see package steady
}

// advance sets the time. If the system clock was set back, now goes on from where it was, because
// machines compute with the differences of such times.
func (c *clock) advance(unix, steady int64) {
	c.unix = unix
	if steady = max(steady, c.steady); c.steady > 0 {
		unix = max(unix, c.now+steady-c.steady)
	}
	c.now, c.steady = unix, steady
}

// readClock reads the clock.
func (s *shard[M]) readClock() {
	t := s.runtime.cfg.Now()
	s.advance(t.UnixMilli(), steady.Ms(t))
}

// runOperation runs one operation. If no request waits for it, done is nil.
func (s *shard[M]) runOperation(op Operation[M], done Done) {
	if s.state != active {
		switch {
		case done == nil:
		case s.isDamaged():
			done(nil, ErrDamaged)
		case s.state == loading:
			done(nil, ErrLoading)
		default:
			done(nil, ErrNotCoordinator)
		}
		return
	}
	t := Token(0)
	if done != nil {
		s.token++
		t = s.token
	}
	fx, err := s.callMachine(op, t)
	if err != nil {
		if done != nil {
			done(nil, err)
		}
		s.failAndReload(err)
		return
	}
	s.applyEffects(&fx, t, done)
}

// callMachine runs an operation and turns a panic into an error.
func (s *shard[M]) callMachine(op Operation[M], t Token) (fx Effects, err error) {
	defer s.recoverPanic(&err)
	return op(s.machine, s.now, t), nil
}

// recoverPanic turns a panic of the machine into an error. A bug that one group triggers must not
// end the broker.
func (s *shard[M]) recoverPanic(err *error) {
	if p := recover(); p != nil {
		s.runtime.log.Error("the state machine of the coordinator panicked", "partition",
			s.partition, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
		*err = ErrFailed
	}
}

// applyEffects carries out the effects of an operation. If a request caused it, t and done belong
// to that request.
func (s *shard[M]) applyEffects(fx *Effects, t Token, done Done) {
	if len(fx.Records) > 0 || fx.Marker != nil {
		if refuse := s.runtime.cfg.Refuse; refuse != nil && done != nil {
			if err := refuse(s.partition); err != nil {
				s.refuseEffects(fx, t, done, err)
				return
			}
		}
		gen := s.generation
		err := s.stageRecords(fx)
		// The shard has failed, and with it all waiting requests.
		if s.generation != gen {
			if done != nil {
				done(nil, err)
			}
			return
		}
		if err != nil {
			s.refuseEffects(fx, t, done, err)
			return
		}
	}
	s.setTimers(fx.Timers)
	answered := false
	for i := range fx.Replies {
		r := &fx.Replies[i]
		to := done
		if r.To == t && t != 0 {
			answered = true
		} else if to = s.takeRequest(r.To); to == nil {
			continue // the request has failed, or has its reply
		}
		if fx.Report {
			to(r.Response, nil)
			continue
		}
		s.writes.parkReply(to, r.Response, s.steady+s.runtime.cfg.Timeout.Milliseconds())
	}
	for _, send := range fx.Sends {
		s.writes.parkSend(send, s.steady+s.runtime.cfg.Timeout.Milliseconds())
	}
	if done != nil && !answered {
		s.waiting[t] = done
	}
}

// takeRequest removes a waiting request and returns its callback.
func (s *shard[M]) takeRequest(t Token) Done {
	d := s.waiting[t]
	delete(s.waiting, t)
	return d
}

// setTimers sets timers. A machine computes with the system clock, but timers must not fire early
// or late when that clock is set.
func (s *shard[M]) setTimers(list []Timer) {
	for _, t := range list {
		t.At += s.steady - s.now
		s.timers.set(&t)
	}
}

// refuseEffects fails the requests that an operation would have answered, and those that it would
// have sent. Its records cannot be appended, so the hard state is unchanged.
func (s *shard[M]) refuseEffects(fx *Effects, t Token, done Done, err error) {
	s.setTimers(fx.Timers)
	for _, q := range fx.Sends {
		s.answerFunc(q)(nil, err)
	}
	for i := range fx.Replies {
		if to := s.takeRequest(fx.Replies[i].To); to != nil && fx.Replies[i].To != t {
			to(nil, err)
		}
	}
	if done != nil {
		done(nil, err)
	}
}

// fireTimers fires the timers that are due. Timers that they set again wait for the next turn, or a
// machine could occupy the shard forever.
func (s *shard[M]) fireTimers() {
	for n := len(s.timers.heap); n > 0 && s.state == active; n-- {
		key, ok := s.timers.pop(s.steady)
		if !ok {
			return
		}
		s.runOperation(func(m M, now int64, _ Token) Effects { return m.Expired(now, key) }, nil)
	}
}

// armAlarm sets the alarm for the next timer or time-out. An alarm that fires too early does no
// harm, so armAlarm never moves it to a later time.
func (s *shard[M]) armAlarm() {
	if s.state != active {
		return
	}
	at, ok := s.timers.next()
	if t, set := s.writes.nextDeadline(); set && (!ok || t < at) {
		at = t
		ok = true
	}
	if !ok || s.alarmAt != 0 && s.alarmAt <= at {
		return
	}
	s.alarmAt = max(at, s.steady+1)
	d := msDuration(s.alarmAt - s.steady)
	if s.alarm == nil {
		s.alarm = s.runtime.cfg.AfterFunc(d, func() { s.submit(event[M]{control: s.handleAlarm}) })
	} else {
		s.alarm.Reset(d)
	}
}

// handleAlarm handles the alarm.
func (s *shard[M]) handleAlarm() {
	s.alarmAt = 0
	s.fireTimers()
	s.writes.expireReplies(s.steady)
	s.expireSends()
	s.rereadHighWatermark()
}

// elect starts a load, because this broker now leads the partition.
func (s *shard[M]) elect(epoch int32) {
	if s.closed || epoch < s.epoch || epoch == s.epoch && s.state != resigned {
		return
	}
	s.unload()
	s.epoch = epoch
	s.elected.Store(true)
	s.state = loading
	s.tries = 0
	s.startLoad()
}

// resign drops the machine, because this broker no longer leads the partition.
func (s *shard[M]) resign(epoch int32) {
	if epoch < s.epoch {
		return
	}
	s.unload()
	s.epoch = epoch
}

// unload drops the machine and fails its waiting requests, except those that the machine still
// answers.
func (s *shard[M]) unload() {
	s.elected.Store(false)
	if s.state == active {
		replies, err := s.resignMachine()
		for i := range replies {
			if to := s.takeRequest(replies[i].To); to != nil && err == nil {
				to(replies[i].Response, nil)
			}
		}
	}
	s.dropMachine(ErrNotCoordinator)
	s.state, s.loadErr = resigned, nil
	s.notifyWaiters()
}

func (s *shard[M]) resignMachine() (replies []Reply, err error) {
	defer s.recoverPanic(&err)
	return s.machine.Resigned(s.now), nil
}

// failAndReload drops the machine and loads the shard again.
func (s *shard[M]) failAndReload(err error) {
	if s.state != active {
		return
	}
	s.runtime.log.Warn("the coordinator failed and will be reloaded", "partition", s.partition,
		"epoch", s.epoch, "error", err.Error())
	s.dropMachine(err)
	s.state = loading
	s.retryLoad()
}

// dropMachine removes the machine and fails all waiting requests with err.
func (s *shard[M]) dropMachine(err error) {
	s.generation++
	if s.cancel != nil {
		s.cancel()
		s.cancel = nil
	}
	if s.alarm != nil {
		s.alarm.Stop()
		s.alarm, s.alarmAt = nil, 0
	}
	s.timers.clear()
	var none M
	s.machine = none
	waiting, log := s.waiting, s.writes
	s.waiting = make(map[Token]Done)
	s.writes = pendingWrites{}
	log.failReplies(err)
	// Tokens are in the order of arrival.
	for _, t := range slices.Sorted(maps.Keys(waiting)) {
		waiting[t](nil, err)
	}
}
