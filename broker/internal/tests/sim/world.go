package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"

	"weir/broker/internal/replication/partition"
	"weir/internal/report/balance"
)

// Options define a run: its seed, its size and its faults.
type Options struct {
	Seed       uint64
	Brokers    int
	Partitions int   // partitions of the topic that clients write to
	ChaosMs    int64 // how long faults are injected
	PauseMs    int64 // longest pause between two faults
	PowerLoss  bool  // a crash loses unsynced data, and topics have flush.messages=1
	// ELR turns on eligible leader replicas (KIP-966). A crash without PowerLoss then erases all
	// logs of the broker, but no other broker crashes until this one has registered again.
	ELR bool
	// Corruption shortens or damages logs of brokers that stop. Half of the crashes that would keep
	// synced records are then kills, which keep all records and count as a clean shutdown. It
	// also destroys committed batches in the middle of logs, but never their last copy.
	Corruption bool
	SickDisks  bool // disks hang and fill up for a while
	// Compaction lets replicas compact the topic that clients write to, adds clients that write and
	// delete keys, and keeps some brokers down for many compactions.
	Compaction bool
	// Balance is cluster.balance. If it is empty, no broker is removed either.
	Balance balance.Mode
	Racks   int // 0 for brokers without racks
	// Version is the transaction version. With 2, a request may arrive after its sender has given
	// up on it. With 1, only the closed connection keeps such a request out, so it is lost.
	Version int16
	Trace   bool // record the events of the run
}

// World is the state of one run.
type World struct {
	Options
	rng        *rand.Rand
	now        int64 // milliseconds
	events     eventQueue
	seq        int64
	noFaults   bool
	ending     bool             // clients finish their work and begin nothing new
	cuts       map[[2]int32]int // number of cuts by directed link {from, to}; node 0 is the quorum
	quorum     *quorum
	brokers    []*broker
	partitions []partition.ID // of all topics, beginning with the topic that clients write to
	target     partition.ID   // partition that most faults aim at
	tasks      tasks
	checker    checker
	balancing  balancing
	trace      []string
	failure    error
}

// event is a call planned for a time. Events of the same time happen in the order in which they
// were planned.
type event struct {
	at, seq int64
	run     func()
}

// eventQueue is a heap of events, the next one first.
type eventQueue []event

func (e *event) isBefore(f *event) bool { return e.at < f.at || e.at == f.at && e.seq < f.seq }

func (q *eventQueue) push(e event) {
	h := append(*q, e)
	i := len(h) - 1
	for i > 0 && e.isBefore(&h[(i-1)/2]) {
		h[i] = h[(i-1)/2]
		i = (i - 1) / 2
	}
	h[i] = e
	*q = h
}

func (q *eventQueue) pop() event {
	h := *q
	first := h[0]
	last := h[len(h)-1]
	h[len(h)-1] = event{}
	h = h[:len(h)-1]
	*q = h
	for i := 0; len(h) > 0; {
		next := 2*i + 1
		if next+1 < len(h) && h[next+1].isBefore(&h[next]) {
			next++
		}
		if next >= len(h) || last.isBefore(&h[next]) {
			h[i] = last
			break
		}
		h[i] = h[next]
		i = next
	}
	return first
}

const startMs = 1_700_000_000_000

// recoveryMs is how long the cluster may take to recover after the last fault, in milliseconds.
const recoveryMs = 15_000

// runWorld runs a seed to its end. The error names the first broken invariant. With Options.Trace,
// the trace of the world holds the events that led to it.
func runWorld(o Options) (*World, error) {
	w := &World{
		Options: o,
		rng:     rand.New(rand.NewPCG(o.Seed, 7)),
		now:     startMs,
		cuts:    map[[2]int32]int{},
	}
	defer w.tasks.stop()
	w.checker.init(w)
	if o.Balance != "" {
		w.initBalancing()
	}
	w.quorum = newQuorum(w)
	for id := range int32(o.Brokers) {
		w.brokers = append(w.brokers, newBroker(w, id+1))
	}
	for _, b := range w.brokers {
		b.start()
	}
	w.runUntil(3000, w.quorum.missingBrokers)
	w.quorum.createTopics()
	w.startClients()
	w.runFor(200)
	w.checker.compareRegularly()
	w.injectFault(w.now + o.ChaosMs)
	if o.Corruption {
		w.injectRot(w.now + o.ChaosMs)
	}
	if o.SickDisks {
		w.injectDiskFault(w.now + o.ChaosMs)
	}
	if o.Balance != "" {
		w.injectMoves(w.now + o.ChaosMs)
	}
	w.runFor(o.ChaosMs)
	w.endFaults()
	w.runFor(500)
	w.ending = true
	w.runUntil(recoveryMs, w.tasks.unfinished)
	w.runUntil(recoveryMs, func() string { return cmp.Or(w.checker.findUnsettled(), w.findUnbalanced()) })
	w.startTask(w.checker.fetchOffsets)
	w.runUntil(recoveryMs, w.tasks.unfinished)
	// A coordinator may have recorded the end of the last transaction in the meantime.
	w.runUntil(recoveryMs, w.checker.findUnsettled)
	w.checker.checkResult()
	if w.failure != nil {
		return w, fmt.Errorf("seed %d: %w", o.Seed, w.failure)
	}
	return w, nil
}

// fail ends the run. Only the first failure is kept.
func (w *World) fail(format string, a ...any) {
	if w.failure == nil {
		w.failure = fmt.Errorf(format, a...)
	}
}

// note adds a line to the trace.
func (w *World) note(format string, a ...any) {
	if !w.Trace {
		return
	}
	w.trace = append(w.trace, fmt.Sprintf("%8d ", w.now-startMs)+fmt.Sprintf(format, a...))
}

// schedule plans a call of do in ms milliseconds.
func (w *World) schedule(ms int64, do func()) {
	w.seq++
	w.events.push(event{w.now + ms, w.seq, do})
}

// runFor runs the events of the next ms milliseconds.
func (w *World) runFor(ms int64) {
	for end := w.now + ms; w.failure == nil; {
		if len(w.events) == 0 || w.events[0].at > end {
			w.now = end
			return
		}
		e := w.events.pop()
		w.now = e.at
		e.run()
	}
}

// runUntil runs events until missing returns "". It fails the run if that takes longer than ms
// milliseconds.
func (w *World) runUntil(ms int64, missing func() string) {
	end := w.now + ms
	for w.failure == nil {
		what := missing()
		if what == "" {
			return
		}
		if w.now >= end {
			w.fail("not settled after %d ms: %s", ms, what)
		}
		w.runFor(20)
	}
}

// chance returns true with a probability of perMille in 1000.
func (w *World) chance(perMille int) bool { return w.rng.IntN(1000) < perMille }

// randomBetween returns a random number from low to high, both included.
func (w *World) randomBetween(low, high int64) int64 { return low + w.rng.Int64N(high-low+1) }

// sendMessage delivers a message from one node to another. The message may be lost, late, or
// overtake others. It is lost if the link is cut when the message leaves or when it arrives.
func (w *World) sendMessage(from, to int32, receive func()) {
	if w.cuts[[2]int32{from, to}] > 0 || !w.noFaults && w.chance(10) {
		return
	}
	delay := w.randomBetween(0, 3)
	if !w.noFaults && w.chance(25) {
		delay = w.randomBetween(3, 300)
		if w.chance(300) {
			delay *= 5
		}
	}
	w.schedule(delay, func() {
		if w.cuts[[2]int32{from, to}] == 0 {
			receive()
		}
	})
}

func (w *World) broker(id int32) *broker { return w.brokers[id-1] }

// anyBroker returns a random broker.
func (w *World) anyBroker() *broker { return w.brokers[w.rng.IntN(len(w.brokers))] }
