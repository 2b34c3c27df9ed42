package server

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
)

// parked is a handler whose responses each wait for a token, one after the other.
type parked struct{ taken, waiting, tokens, gone chan struct{} }

func newParked() *parked {
	return &parked{
		taken: make(chan struct{}, 10*maxQueued), waiting: make(chan struct{}, 10*maxQueued), tokens: make(chan struct{}), gone: make(chan struct{}, 10*maxQueued),
	}
}

func (p *parked) handle(_ *api.Server, c *api.Call) (api.Response, error) {
	r := c.Body.ResponseKind()
	p.taken <- struct{}{}
	return &api.Pending{Wait: func(ctx context.Context) (api.Response, error) {
		p.waiting <- struct{}{}
		select {
		case <-p.tokens:
			return r, nil
		case <-ctx.Done():
			p.gone <- struct{}{}
			return nil, ctx.Err()
		}
	}}, nil
}

// fill sends more requests than the server reads, and returns when it has read all that it will.
func (p *parked) fill(nc net.Conn) {
	go func() { // a write to a pipe returns when it was read
		for i := range int32(maxQueued + 100) {
			if _, err := nc.Write(frame(kmsg.NewPtrProduceRequest(), i)); err != nil {
				return
			}
		}
	}()
	for range maxQueued {
		<-p.taken
	}
}

// produceFrames returns n Produce requests, whose correlation ids count from 0.
func produceFrames(n int32) (frames []byte) {
	for id := range n {
		frames = append(frames, frame(kmsg.NewPtrProduceRequest(), id)...)
	}
	return frames
}

// goesNow resets a client's connection, so that the server sees that the client is gone.
func goesNow(nc net.Conn) {
	nc.(*net.TCPConn).SetLinger(0)
	nc.Close()
}

// TestHalfClosed checks that a client that stops sending, or sends an invalid request, still gets
// the responses to its earlier requests before the connection ends. Kafka 4.4.0 does the same for a
// long poll and for a Produce behind one.
func TestHalfClosed(t *testing.T) {
	for name, tail := range map[string][]byte{"nothing": nil, "half a frame": {0, 0, 1, 0, 7}, "nonsense": {0xff, 0xff, 0xff, 0xff}, "an unknown key": frame(kmsg.NewPtrMetadataRequest(), 9)} {
		run := func(t *testing.T, s *served, nc net.Conn, p *parked, end func()) {
			go func() {
				_, _ = nc.Write(append(produceFrames(2), tail...)) // the server may close before the tail
				end()
			}()
			<-p.taken
			<-p.taken
			for i := range int32(2) {
				select {
				case p.tokens <- struct{}{}:
				case <-p.gone:
					t.Fatal("the requests are given up")
				}
				if id, _ := readFrame(t, nc); id != i {
					t.Fatalf("answer %d came in place of %d", id, i)
				}
			}
			if n, err := nc.Read(make([]byte, 1)); n > 0 || isTimeout(err) {
				t.Fatalf("the connection does not end: %d, %v", n, err)
			}
		}
		t.Run("tcp, then "+name, func(t *testing.T) {
			p := newParked()
			s := serveRows(t, map[int16]api.Handler{0: p.handle})
			nc := s.dial(t)
			nc.SetDeadline(time.Now().Add(time.Minute))
			run(t, s, nc, p, func() { nc.(*net.TCPConn).CloseWrite() })
		})
		if name == "nothing" || name == "half a frame" {
			continue // a pipe cannot be closed in one direction
		}
		t.Run("in memory, then "+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newParked()
				s, nc := servePipe(t, map[int16]api.Handler{0: p.handle})
				run(t, s, nc, p, func() {})
			})
		})
	}
}

// A client whose login has expired still gets the responses to its earlier requests. Otherwise a
// producer would write their records again.
func TestExpiredWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParked()
		s, nc := servePipe(t, map[int16]api.Handler{0: p.handle, 18: echo})
		synctest.Wait()
		s.mu.Lock()
		for c := range s.conns {
			c.login = &saslLogin{conn: c, state: loggedIn, expires: time.Now().Add(time.Second)}
		}
		s.mu.Unlock()
		if _, err := nc.Write(produceFrames(1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		nc.Write(frame(kmsg.NewPtrApiVersionsRequest(), 1))
		synctest.Wait()
		select {
		case p.tokens <- struct{}{}:
		case <-p.gone:
			t.Fatal("the request is given up")
		}
		if id, _ := readFrame(t, nc); id != 0 {
			t.Fatalf("got the response to request %d, want 0", id)
		}
		if n, err := nc.Read(make([]byte, 1)); n > 0 || err == nil {
			t.Fatalf("the connection does not end: %d, %v", n, err)
		}
	})
}

// left returns the number of connections.
func (s *served) left() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// TestGoneWhileFull checks that a client that disconnects is noticed at once, even while the server
// reads no further requests because the queue is full.
func TestGoneWhileFull(t *testing.T) {
	t.Run("tcp", func(t *testing.T) {
		p := newParked()
		s := serveRows(t, map[int16]api.Handler{0: p.handle})
		nc := s.dial(t)
		p.fill(nc)
		<-p.waiting // otherwise no request could be given up
		goesNow(nc)
		select {
		case <-p.gone:
		case <-time.After(time.Minute):
			t.Fatal("a client that is gone was not noticed")
		}
	})
	t.Run("in memory", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p := newParked()
			s, nc := servePipe(t, map[int16]api.Handler{0: p.handle})
			p.fill(nc)
			synctest.Wait()
			if s.left() != 1 {
				t.Fatal("a client that is there was not waited for")
			}
			nc.Close()
			synctest.Wait()
			if s.left() != 1 {
				t.Fatal("a client that may still read was not waited for")
			}
			p.tokens <- struct{}{} // it is written to
			synctest.Wait()        // no time passes
			if s.left() != 0 {
				t.Fatal("a client that is gone was not noticed")
			}
			if left := s.memory.queued.Load(); left != maxAllQueuedBytes {
				t.Fatalf("%d bytes were not given back", maxAllQueuedBytes-left)
			}
			if taken := maxQueued + len(p.taken); len(p.waiting) != taken {
				t.Fatalf("%d of %d requests know that the client is gone", len(p.waiting), taken)
			}
		})
	})
}

// TestRoomWhileFull checks that the reader, which watches for the client's end while the queue is
// full, goes on when there is room, and that no request is lost.
func TestRoomWhileFull(t *testing.T) {
	run := func(t *testing.T, p *parked, nc net.Conn) {
		p.fill(nc)
		for i := range int32(maxQueued + 100) {
			p.tokens <- struct{}{}
			if id, _ := readFrame(t, nc); id != i {
				t.Fatalf("answer %d came in place of %d", id, i)
			}
		}
	}
	t.Run("tcp", func(t *testing.T) {
		p := newParked()
		run(t, p, serveRows(t, map[int16]api.Handler{0: p.handle}).dial(t))
	})
	t.Run("in memory", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p := newParked()
			_, nc := servePipe(t, map[int16]api.Handler{0: p.handle})
			run(t, p, nc)
		})
	})
	tooMuch := func(t *testing.T, take func(m *memory)) {
		synctest.Test(t, func(t *testing.T) {
			p := newParked()
			s, nc := servePipe(t, map[int16]api.Handler{0: p.handle})
			take(s.memory)
			go func() { _, _ = nc.Write(produceFrames(2)) }() // the responses show that it was read
			for i := range int32(2) {
				synctest.Wait()
				if len(p.taken) != 1 {
					t.Fatalf("%d requests are in the works", len(p.taken))
				}
				<-p.taken
				p.tokens <- struct{}{}
				if id, _ := readFrame(t, nc); id != i {
					t.Fatalf("answer %d came in place of %d", id, i)
				}
			}
		})
	}
	t.Run("all connections have queued too much", func(t *testing.T) { tooMuch(t, func(m *memory) { m.queued.Store(0) }) })
	t.Run("all connections have too large answers", func(t *testing.T) { tooMuch(t, func(m *memory) { m.Responses.Hold(m.Responses.Size()) }) })
}
