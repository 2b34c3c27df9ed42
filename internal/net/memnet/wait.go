package memnet

import (
	"net"
	"os"
	"sync"
	"time"
)

// alarm is a reusable timer that calls ring with the mutex held. It may ring early, so ring must
// check the time. In return, a deadline that keeps moving forward costs no timer operations.
type alarm struct {
	mu    *sync.Mutex
	ring  func()
	timer *time.Timer
	at    time.Time // zero unless the timer is running
}

// ringBy makes the alarm ring no later than at.
func (a *alarm) ringBy(at time.Time) {
	if !a.at.IsZero() && !a.at.After(at) {
		return
	}
	a.at = at
	if a.timer != nil {
		a.timer.Reset(time.Until(at))
		return
	}
	a.timer = time.AfterFunc(time.Until(at), func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.at = time.Time{}
		a.ring()
	})
}

func (a *alarm) stop() {
	if a.timer != nil {
		a.timer.Stop()
		a.at = time.Time{}
	}
}

// gate is where the readers or the writers of a socket wait.
type gate struct {
	changed  sync.Cond
	alarm    alarm
	deadline time.Time
	closed   bool
}

func (g *gate) init(mu *sync.Mutex) {
	g.changed.L = mu
	g.alarm = alarm{mu: mu, ring: g.changed.Broadcast}
}

// err returns why calls must fail, or nil.
func (g *gate) err() error {
	if g.closed {
		return net.ErrClosed
	}
	if !g.deadline.IsZero() && time.Until(g.deadline) <= 0 {
		return os.ErrDeadlineExceeded
	}
	return nil
}

// wait releases the mutex until something may have changed.
func (g *gate) wait() {
	if !g.deadline.IsZero() {
		g.alarm.ringBy(g.deadline)
	}
	g.changed.Wait()
}

func (g *gate) close() {
	g.closed = true
	g.alarm.stop()
	g.changed.Broadcast()
}

// endpoint is what connections and packet sockets have in common.
type endpoint struct {
	process          *Process
	local            net.Addr
	readers, writers gate
}

func (e *endpoint) open(p *Process, s socket, local net.Addr) {
	e.process, e.local = p, local
	e.readers.init(&p.net.mu)
	e.writers.init(&p.net.mu)
	p.sockets[s] = struct{}{}
}

func (e *endpoint) close(s socket) {
	e.readers.close()
	e.writers.close()
	delete(e.process.sockets, s)
}

func (e *endpoint) LocalAddr() net.Addr { return e.local }

func (e *endpoint) SetDeadline(t time.Time) error      { return e.setDeadline(t, &e.readers, &e.writers) }
func (e *endpoint) SetReadDeadline(t time.Time) error  { return e.setDeadline(t, &e.readers) }
func (e *endpoint) SetWriteDeadline(t time.Time) error { return e.setDeadline(t, &e.writers) }

func (e *endpoint) setDeadline(t time.Time, gates ...*gate) error {
	e.process.net.mu.Lock()
	defer e.process.net.mu.Unlock()
	for _, g := range gates {
		if g.closed {
			return opError("set", e.local, net.ErrClosed)
		}
		g.deadline = t
		g.changed.Broadcast()
	}
	return nil
}
