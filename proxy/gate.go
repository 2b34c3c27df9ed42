package proxy

import "sync/atomic"

// gate lets the proxy end a client connection between two requests. It tells the goroutine that
// reads requests from others, without a deadline for each read.
//
// Its number is odd while that goroutine waits for the next request, and even while it reads one.
// It changes only if the goroutine has to wait, so busy connections do not pay for it.
type gate struct {
	turn    atomic.Uint64
	leaving atomic.Bool // see leave
	// isHeld reports whether the connection has to stay open for further requests. Only the reading
	// goroutine makes it true, while it reads a request.
	isHeld func() bool
}

const closedGate = 1 << 63

// enter is called before and after each wait for a request. It returns false if the connection has
// to end now.
func (g *gate) enter() bool {
	now := g.turn.Load()
	return now != closedGate && g.turn.CompareAndSwap(now, now+1)
}

// close lets no other request in. It reports whether the reading goroutine waits for a request.
func (g *gate) close() (waits bool) {
	last := g.turn.Swap(closedGate)
	return last != closedGate && last%2 == 1
}

// leave closes the gate at the first wait for a request at which it is not held. It reports whether
// it has closed the gate now. If a response ends the hold, only another call notices that.
func (g *gate) leave() (closed bool) {
	g.leaving.Store(true)
	turn := g.waitingSince()
	return turn != 0 && !g.isHeld() && g.turn.CompareAndSwap(turn, closedGate)
}

func (g *gate) isLeaving() bool { return g.leaving.Load() }

func (g *gate) isClosed() bool { return g.turn.Load() == closedGate }

// waitingSince returns a number that stays the same as long as the client sends no request. It is 0
// while a request is being read.
func (g *gate) waitingSince() uint64 {
	if now := g.turn.Load(); now != closedGate && now%2 == 1 {
		return now
	}
	return 0
}
