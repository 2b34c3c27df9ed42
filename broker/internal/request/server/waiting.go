package server

import (
	"context"
	"time"

	"weir/broker/internal/request/api"
	"weir/internal/sys/budget"
)

// A client or a peer chooses how long a response waits: for records, for a group, for replicas, or to
// be read. So a response holds its lease only while it is built. Afterwards, it borrows its real size
// from the free part of the pool Connections, for which nobody waits. If that pool cannot lend:
//
//   - A long poll ends immediately. Its connection is muted instead, so that the client's next request
//     waits unread, and needs no memory. A long poll also ends when its loan is recalled.
//   - Any other response keeps its lease, which limits the memory of all that wait. It is disconnected
//     only if it is ready and its client does not read it (progress.go).

const (
	// The pause after a long poll that could not wait is half of the time since the consumer's last
	// records, within these bounds. So it grows exponentially, and records reset it.
	minPause = 50 * time.Millisecond
	maxPause = 2 * time.Second
	// activeFor is how long after its last records a consumer ranks above idle ones.
	activeFor = 30 * time.Second
)

// responseMemory is the memory of a response. At most one of lease, loan and poll holds it.
type responseMemory struct {
	lease   budget.Lease
	loan    budget.Loan
	poll    *budget.RecallableLoan
	forNode bool
}

func (m *memory) emptyResponse() responseMemory {
	return responseMemory{lease: m.Responses.Empty(), loan: m.Connections.EmptyLoan()}
}

// count changes the memory to n bytes, without waiting.
func (m *responseMemory) count(n int) {
	if n <= uncountedBytes {
		n = 0
	}
	if m.loan.TryResize(n) {
		m.lease.Release()
		return
	}
	m.lease.Resize(n)
	m.loan.Return()
}

func (m *responseMemory) held() int { return m.lease.Held() + m.loan.Held() }

// pool returns the pool of the lease or the fixed loan, or nil if they hold nothing.
func (m *responseMemory) pool() *budget.Pool {
	if m.loan.Held() > 0 {
		return m.loan.Pool()
	}
	return poolOf(&m.lease)
}

func (m *responseMemory) release() {
	m.poll.Return()
	m.poll = nil
	m.count(0)
}

// parkResponse replaces the lease of a pending response.
func (c *conn) parkResponse(m *responseMemory, p *api.Pending) {
	switch {
	case p.Poll == nil:
		m.count(m.held())
		return
	case m.forNode || p.Held <= uncountedBytes: // a follower that paused would delay acks=all
		m.count(p.Held)
		return
	}
	rank, idle := budget.Idle, p.Poll.IdleFor()
	if idle < activeFor {
		rank = budget.Active
	}
	pool := c.srv.memory.Connections
	if m.poll = pool.Lend(p.Held, rank, p.Poll.EndWait); m.poll != nil {
		m.count(0)
		return
	}
	m.count(m.held())
	p.Poll.EndWait()
	c.muting.mayMute = true
	c.muting.mute(min(max(idle/2, minPause), maxPause, p.Poll.MaxWait()).Milliseconds())
	if c.srv.refusals.IsNew(c.srv.now(), "", "long polls") {
		c.srv.log.Warn("long polls end early because memory is short, so consumers may get records up to "+
			maxPause.String()+" late: raise the limit, or use fewer consumers or partitions", "limit", pool.Source())
	}
}

// Park is for a handler that waits in the connection's own goroutine.
func (a *answerRoom) Park() (resume func()) {
	pool := a.srv.memory.Connections
	frame, decoded := pool.Replace(&a.reader.lease), pool.Replace(&a.request.decoded)
	response := pool.Replace(&a.request.response)
	return func() {
		frame()
		decoded()
		response()
	}
}

// lateRoom implements api.LateRoom for the response that a connection's writer waits for.
type lateRoom struct {
	ctx    context.Context // for api.Pending.Wait
	memory responseMemory
	// mayWait ends when a response with a lease is queued behind another. The writer must not wait for
	// the pool until the queue is empty, because only it can release that lease.
	mayWait     context.Context
	stopWaiting context.CancelFunc
}

// prepareLateRoom must be called before q is queued. The caller holds the queue's lock.
func (c *conn) prepareLateRoom(q *queuedResponse) {
	if c.late == nil {
		c.late = new(lateRoom)
		c.late.ctx = api.WithLateRoom(c.ctx, c.late)
	}
	if !c.queue.writing && (c.late.mayWait == nil || c.late.mayWait.Err() != nil) {
		c.late.mayWait, c.late.stopWaiting = context.WithCancel(c.ctx)
	}
	if q.memory.lease.Held() > 0 && c.queue.pending.Load() > 0 {
		c.late.stopWaiting()
	}
}

// wait waits for a pending response, whose memory is m.
func (r *lateRoom) wait(p *api.Pending, m *responseMemory) (api.Response, error) {
	r.memory = *m
	defer func() {
		*m, r.memory = r.memory, responseMemory{}
		m.poll.Return() // before the response is released, and its operation reused
	}()
	return p.Wait(r.ctx)
}

// ReserveLate implements api.LateRoom.
func (r *lateRoom) ReserveLate(n int) {
	m := &r.memory
	if n <= max(uncountedBytes, m.held()) {
		return
	}
	m.lease.Release()
	if !m.forNode && !m.loan.TryResize(n) {
		m.lease, _ = m.lease.Pool().ReserveAny(r.mayWait, n) // after an error, it is counted without waiting
	}
	m.poll.Return()
	m.count(n)
}
