package server

// Handling a request makes the stack of a goroutine grow, and only the garbage collector shrinks
// it. Ten thousand waiting clients would need tens of megabytes for such stacks. So in a crowd, a
// new goroutine with a small stack waits for each client (waitForRequest). Growing that stack for
// each request would take a fifth of the broker's processor time. So when a request arrives, the
// new goroutine hands the connection to a spare one, whose stack has grown already (serveConns).

// crowdSize is the number of connections above which no goroutine with a large stack waits for its
// client.
const crowdSize = 1000

// maxSpares is the number of goroutines that wait for connections of a crowd. Few handlers run at a
// time, but in a burst, a goroutine waits for the processor before and after its handler.
const maxSpares = 64

// serveConns serves a connection until it ends, and then removes it from the server. It calls begin
// first. In a crowd, it serves one request of the connection, and then requests of others.
func (s *Server) serveConns(c *conn, begin func() bool) {
	for c != nil {
		if c.serve(begin) {
			c.reader.keepOnlyKey()
			go s.waitForRequest(c)
		} else {
			s.removeConn(c)
		}
		c = s.nextReadyConn()
		begin = alreadyPrepared
	}
}

func alreadyPrepared() bool { return true }

func alreadyEnded() bool { return false }

// nextReadyConn waits for the connection of a client that has sent a request. It returns nil if
// there is no crowd, if enough other goroutines wait already, or if the server is closed.
func (s *Server) nextReadyConn() *conn {
	if s.open.Load() <= s.crowdSize {
		return nil
	}
	defer s.spareCount.Add(-1)
	if s.spareCount.Add(1) > maxSpares {
		return nil
	}
	select {
	case c := <-s.readyConns:
		return c
	case <-s.ctx.Done():
		return nil
	}
}

// waitForRequest waits for the next request of a connection. If the connection has to wait for
// something else before it can read the request, or if no other goroutine is free, waitForRequest
// serves it.
func (s *Server) waitForRequest(c *conn) {
	c.reader.waitUntilReadable()
	if c.isNextBlocked() { // waiting in serve would double the stack
		c.session.InterruptFor(c.reader.bufferedKey())
		s.memory.blocked.Add(1)
		ok := c.waitForPending()
		s.memory.blocked.Add(-1)
		if !ok {
			s.serveConns(c, alreadyEnded)
			return
		}
	}
	if !c.mustWait() {
		select {
		case s.readyConns <- c:
			return
		default:
		}
	}
	s.serveConns(c, alreadyPrepared)
}

// mustWait reports whether the next request must wait, because the connection is muted or because
// earlier responses are pending or not written.
func (c *conn) mustWait() bool {
	if c.muting.leftMs() > 0 || c.isNextBlocked() {
		return true
	}
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	return c.queue.mustWait()
}
