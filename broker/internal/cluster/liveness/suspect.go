package liveness

import (
	"errors"
	"net"
	"sync"
	"time"

	"weir/internal/net/handshake"
	"weir/internal/sys/syserr"
	"weir/membership/stream"
	"weir/protocol"
)

// A verdict by silence can be wrong, and a wrong one is expensive: leaders move, and clients and
// followers reconnect. On a cluster that lacks CPU, that silences more nodes. So:
//
//  1. Only voters check a suspect, since only they can fence it, and each checks it once at a time.
//  2. Each sign of overload doubles the time that a suspect gets (see confirmTimeouts).
//  3. A check that this node was too slow or too exhausted to make does not count.
//  4. A process that responds is running, even if no stream to it can be opened.
//
// A killed process is not affected: its port refuses connections, which needs no timeout.

const (
	confirmAttempts = 3 // unanswered connections in a row after which a suspect counts as ended
	// With this many doublings, the attempts still end before a broker's session does.
	maxDoublings  = 3
	doublingPause = 2 * time.Second // signs within this time have one cause
	halvingPause  = time.Minute
)

// confirmTimeouts adapts the timeout of an attempt to the load.
type confirmTimeouts struct {
	mu        sync.Mutex
	doublings int // at the time of last
	last      time.Time
}

func (c *confirmTimeouts) doublingsAt(now time.Time) int {
	return max(0, c.doublings-int(min(now.Sub(c.last)/halvingPause, maxDoublings)))
}

func (c *confirmTimeouts) timeout(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return confirmTimeout << c.doublingsAt(now)
}

// noteOverload is called if a running process was suspected, or if this one was late.
func (c *confirmTimeouts) noteOverload(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.last) >= doublingPause {
		c.doublings, c.last = min(c.doublingsAt(now)+1, maxDoublings), now
	}
}

// Suspect checks a process that does not answer Serf. If it does not accept connections at its
// address either, and has not answered Serf in the meantime, it counts as ended.
func (w *Watcher) Suspect(id int32, incarnation protocol.UUID, address string) {
	if _, checking := w.suspects.LoadOrStore(incarnation, true); checking {
		return
	}
	defer w.suspects.Delete(incarnation)
	if w.IsGone(id, incarnation) || !w.isSilent(incarnation, address) || w.ctx.Err() != nil {
		return
	}
	if w.Hears(id, incarnation) {
		w.timeouts.noteOverload(time.Now())
		return
	}
	w.handleGone(id, incarnation)
	if w.Hears(id, incarnation) { // memberAlive may have run before the verdict
		w.setAlive(id, incarnation)
	}
}

// isSilent reports whether a process does not answer at its address. It is false if this node
// cannot tell; the broker's session then decides.
func (w *Watcher) isSilent(incarnation protocol.UUID, address string) bool {
	silent := 0
	for range 2 * confirmAttempts {
		timeout := w.timeouts.timeout(time.Now())
		// The last attempt gets most of the time. Behind a relay, its first response takes two round trips.
		ctx, cancel := handshake.WithTimeout(w.ctx, timeout*[confirmAttempts]time.Duration{1, 1, 7}[silent]/3)
		nc, who, err := w.cfg.Calls.Watch(ctx, address)
		if err != nil && !errors.Is(err, stream.ErrNoReverse) && isTransient(err) {
			<-ctx.Done()
		}
		deadline, _ := handshake.Deadline(ctx)
		cancel()
		switch late := time.Since(deadline); {
		case err == nil:
			nc.Close()
			if protocol.UUID(who.Incarnation) != incarnation {
				return true
			}
			w.timeouts.noteOverload(time.Now())
			return false
		case errors.Is(err, stream.ErrNoReverse):
			w.timeouts.noteOverload(time.Now())
			return false
		case ProvesLife(err):
			if w.rejections.IsNew(time.Now(), address, "authentication") {
				w.cfg.Log.Warn("a node is running, but new connections to it fail", "address", address, "error", err)
			}
			return false
		case late < 0:
			return true // nothing listens there, or nothing leads there
		case late > timeout/3 || syserr.IsExhausted(err):
			w.timeouts.noteOverload(time.Now())
		default:
			if silent++; silent == confirmAttempts {
				return true
			}
		}
	}
	return false
}

// isTransient reports whether overload at either end can cause an error, such as a connection that
// is accepted and then closed.
func isTransient(err error) bool {
	op, isOp := errors.AsType[*net.OpError](err)
	timeout, isNet := errors.AsType[net.Error](err)
	return !ProvesLife(err) && (!isOp || op.Op != "dial" || isNet && timeout.Timeout() || syserr.IsExhausted(err))
}
