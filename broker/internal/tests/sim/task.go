package sim

import "iter"

// task is a client that works step by step. It is a coroutine: it runs between events, and never at
// the same time as another task.
type task struct {
	w             *World
	self          int32                    // node id; no link to it is ever cut
	mayArriveLate bool                     // its requests may arrive after it has given up on them
	isImpatient   bool                     // it soon gives up on its next request
	epochs        map[topicPartition]int32 // newest leader epochs that it has seen
	ackedIn       map[int32]int32          // by partition, the leader epoch of its last acknowledged batch
	next          func() (struct{}, bool)
	yield         func(struct{}) bool
}

// tasks holds every task that was begun.
type tasks struct {
	stops   []func()
	running int
	started int32
}

// taskEnded is the panic value that ends a task at the end of the run.
type taskEnded struct{}

// startTask runs do as a task. If the run ends first, do ends where it waits.
func (w *World) startTask(do func(t *task)) {
	w.tasks.started++
	w.tasks.running++
	t := &task{
		w:             w,
		self:          100 + w.tasks.started,
		mayArriveLate: w.Version >= 2,
		epochs:        map[topicPartition]int32{},
		ackedIn:       map[int32]int32{},
	}
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			w.tasks.running--
			if p := recover(); p != nil && p != any(taskEnded{}) {
				panic(p)
			}
		}()
		t.yield = yield
		do(t)
	})
	t.next = next
	w.tasks.stops = append(w.tasks.stops, stop)
	w.schedule(0, t.resume)
}

func (t *task) resume() { t.next() }

func (x *tasks) stop() {
	for _, end := range x.stops {
		end()
	}
}

func (x *tasks) unfinished() string {
	if x.running > 0 {
		return "clients have not finished"
	}
	return ""
}

// pause suspends the task. start must arrange for one call of resume, which continues it.
func (t *task) pause(start func(resume func())) {
	start(func() { t.w.schedule(0, t.resume) })
	if !t.yield(struct{}{}) {
		panic(taskEnded{})
	}
}

// wait suspends the task for ms milliseconds.
func (t *task) wait(ms int64) { t.pause(func(resume func()) { t.w.schedule(ms, resume) }) }

// call sends a request to a broker and returns the answer, or nil if no answer arrives in time.
func (t *task) call(to int32, do func(b *broker, reply func(any))) (answer any) {
	q := request{mayArriveLate: func() bool { return t.mayArriveLate }, handle: do}
	if t.isImpatient {
		q.timeoutMs = t.w.randomBetween(1, maxAnswerMs/6)
		t.isImpatient = false
	}
	t.pause(func(resume func()) {
		t.w.sendRequest(t.self, to, q, func(a any) {
			answer = a
			resume()
		})
	})
	return answer
}

// maxAnswerMs is the longest time that a sender waits for an answer.
const maxAnswerMs = 600

// request is a request of a client or a broker to a broker.
type request struct {
	timeoutMs     int64       // limit for the answer; 0: a random time up to maxAnswerMs
	delayMs       int64       // how long the request is delayed on its way
	mayArriveLate func() bool // whether the request may arrive after its sender has given up
	handle        func(b *broker, reply func(any))
}

// sendRequest sends q and passes the answer to answered, which is called once. The answer is nil if
// none arrives in time.
func (w *World) sendRequest(from, to int32, q request, answered func(any)) {
	over := false
	finish := func(a any) {
		if !over {
			over = true
			answered(a)
		}
	}
	b := w.broker(to)
	arrive := func() {
		if over && !q.mayArriveLate() {
			return // the sender has closed the connection
		}
		if !b.up || b.coordinators == nil {
			w.sendMessage(to, from, func() { finish(nil) })
			return
		}
		life := b.incarnation
		q.handle(b, func(a any) {
			if b.up && b.incarnation == life {
				w.sendMessage(to, from, func() { finish(a) })
			}
		})
	}
	w.sendMessage(from, to, func() {
		if q.delayMs > 0 {
			w.schedule(q.delayMs, arrive)
		} else {
			arrive()
		}
	})
	if q.timeoutMs == 0 {
		q.timeoutMs = w.randomBetween(maxAnswerMs/6, maxAnswerMs)
	}
	w.schedule(q.timeoutMs, func() { finish(nil) })
}
