package proxy

import (
	"cmp"
	"errors"
	"io"
	"math/rand/v2"
	"time"

	"weir/internal/sys/steady"
)

// errFinished ends a client connection between two requests, because the proxy wants that.
var errFinished = errors.New("the proxy closed the connection")

const (
	// maxLifetimePause is the longest time between two looks at the ages of connections.
	maxLifetimePause = 5 * time.Second
	// partingLimit is how long the proxy waits for a client to close its side.
	partingLimit = 500 * time.Millisecond
	// drainSteps is the number of steps in which Drain ends connections.
	drainSteps = 30
	// usualDrainTime is the default of Cluster.DrainTime.
	usualDrainTime = 10 * time.Second
)

// lifetime is what the proxy remembers of a client connection to find out when it has to end. Only
// the goroutine of endOldConnections changes it.
type lifetime struct {
	began       time.Time
	early       float64   // which part of the last fifth of the longest lifetime is left out
	silentTurn  uint64    // of the connection's gate when the client was last seen to be silent
	silentSince time.Time // when silentTurn was noticed
	ended       time.Time // when hasEnded became true
}

// hasEnded reports whether the connection is too old, or its client was silent for too long.
func (l *lifetime) hasEnded(v *Cluster, turn uint64, now time.Time) bool {
	if turn == 0 || turn != l.silentTurn {
		l.silentTurn = turn
		l.silentSince = now
	}
	longest := time.Duration(float64(v.MaxLifetime) * (1 - l.early/5))
	return v.MaxLifetime > 0 && now.Sub(l.began) >= longest ||
		v.IdleTimeout > 0 && turn != 0 && now.Sub(l.silentSince) >= v.IdleTimeout
}

func newLifetime(now time.Time) lifetime { return lifetime{began: now, early: rand.Float64()} }

// watchLifetimes begins to look after the ages of connections, if a cluster limits them.
func (p *Proxy) watchLifetimes(clusters []Cluster) {
	for i := range clusters {
		if clusters[i].IdleTimeout > 0 || clusters[i].MaxLifetime > 0 {
			p.watching.Do(func() { p.wg.Go(p.endOldConnectionsRegularly) })
		}
	}
}

func (p *Proxy) endOldConnectionsRegularly() {
	for p.ctx.Err() == nil {
		_ = steady.Sleep(p.ctx, p.lifetimePause())
		p.endOldConnections(p.cfg.Now())
	}
}

// lifetimePause returns the time until the next look at the ages of connections: a tenth of the
// shortest limit.
func (p *Proxy) lifetimePause() time.Duration {
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	pause := maxLifetimePause
	for _, c := range p.clusters {
		for _, limit := range []time.Duration{c.config().IdleTimeout, c.config().MaxLifetime} {
			if limit > 0 {
				pause = min(pause, max(limit/10, time.Millisecond))
			}
		}
	}
	return pause
}

// endOldConnections ends the connections that are too old, and those of silent clients.
func (p *Proxy) endOldConnections(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		l, v := &c.lifetime, c.cluster.config()
		if l.ended.IsZero() && l.hasEnded(v, c.gate.waitingSince(), now) {
			l.ended = now
		}
		switch {
		case l.ended.IsZero():
		case now.Sub(l.ended) < cmp.Or(v.DrainTime, usualDrainTime):
			c.leave()
		default:
			c.finish()
		}
	}
}

// Drain ends all client connections between two requests, so that no request fails. It returns when
// the last one has ended, or when limit is over.
//
// During the notice before that, clients are served as usual. But /readyz already fails, so a load
// balancer can send them elsewhere when they connect again. Drain then ends the connections one
// after another, so that they do not all return at the same time. In the last quarter of limit, no
// client can connect. A connection that is in a SASL exchange, or whose share consumer has records
// to acknowledge, gets the time for that until the last eighth. The caller closes the proxy.
func (p *Proxy) Drain(notice, limit time.Duration) {
	p.draining.Store(true)
	_ = steady.Sleep(p.ctx, notice)
	for step := range drainSteps {
		if p.finishSome(drainSteps-step) == 0 {
			break
		}
		_ = steady.Sleep(p.ctx, limit*3/4/drainSteps)
	}
	// Clients that connect now could not be served to the end.
	p.closeListeners()
	for step := range drainSteps {
		if step == drainSteps/2 {
			p.finishAll()
		}
		if p.finishSome(1) == 0 {
			break
		}
		_ = steady.Sleep(p.ctx, limit/4/drainSteps)
	}
}

// closeListeners stops accepting connections. Open connections continue.
func (p *Proxy) closeListeners() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.listeners {
		l.socket.Close()
	}
}

// finishSome ends the connections that are due if all have to end within the given number of steps.
// It returns how many are still open.
func (p *Proxy) finishSome(steps int) (open int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var served []*conn
	for c := range p.conns {
		if c.gate.isLeaving() || c.isInConversation() { // it needs as much time as it can get
			c.leave()
		} else {
			served = append(served, c)
		}
	}
	for _, c := range served[:(len(served)+steps-1)/steps] {
		c.leave()
	}
	return len(p.conns)
}

// finishAll ends all connections, also those that are in a conversation.
func (p *Proxy) finishAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		c.finish()
	}
}

// isInConversation reports whether the client would lose work if its connection ended between two
// requests. Some clients do not retry an interrupted SASL exchange, and a share session ends with
// its connection.
func (c *conn) isInConversation() bool { return c.isAuthenticating.Load() || c.sessions.awaitsAcks() }

// leave is like finish, but lets the client complete its conversation first. Call it regularly until
// the connection has ended.
func (c *conn) leave() {
	if c.gate.leave() {
		c.interruptWait()
	}
}

// finish lets the connection end after the responses to the requests that were read. It waits for
// nothing.
func (c *conn) finish() {
	if c.gate.close() { // otherwise the goroutine that reads requests notices it before the next one
		c.interruptWait()
	}
}

// interruptWait wakes the goroutine that waits for a request at a closed gate.
func (c *conn) interruptWait() {
	if err := c.clientConn.SetReadDeadline(time.Unix(1, 0)); err != nil {
		c.end()
	}
}

// part closes the connection after finish. The client may be sending another request. If the proxy
// closed the connection with unread bytes, the system would reset it, and the client could lose the
// latest response. So the client gets the chance to close first.
func (c *conn) part() {
	half, ok := c.clientConn.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil || c.clientConn.SetReadDeadline(time.Now().Add(partingLimit)) != nil {
		return
	}
	_, _ = io.Copy(io.Discard, c.clientConn) // its end is all that counts
}
