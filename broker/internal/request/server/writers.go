package server

import "time"

// A connection has a writer goroutine only while it has queued responses. A consumer at the end of a log
// needs one for each Fetch, and starting it and growing its stack would take a sixteenth of the broker's
// CPU time. So a writer that has been busy only briefly waits for the next connection that needs one.

// spareWriterWait is how long a writer waits for more work, and the longest work after which it does.
const spareWriterWait = 100 * time.Millisecond

// startWriter runs c.writeQueue in another goroutine.
func (s *Server) startWriter(c *conn) {
	select {
	case s.queuedConns <- c:
	default:
		s.wg.Go(func() { s.runWriter(c) })
	}
}

func (s *Server) runWriter(c *conn) {
	var timer *time.Timer
	for c != nil {
		began := time.Now()
		c.writeQueue()
		if c = nil; time.Since(began) > spareWriterWait {
			return
		}
		if s.spareWriters.Add(1) <= maxSpares {
			if timer == nil {
				timer = time.NewTimer(spareWriterWait)
			} else {
				timer.Reset(spareWriterWait)
			}
			select {
			case c = <-s.queuedConns:
			case <-timer.C:
			case <-s.ctx.Done():
			}
		}
		s.spareWriters.Add(-1)
	}
}
