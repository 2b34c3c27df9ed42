package server

import (
	"encoding/binary"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/internal/sys/budget"
)

// pipe adds a connection in memory to a server that has one.
func (s *served) pipe(t *testing.T) net.Conn {
	here, there := net.Pipe()
	s.l.(*oneConn).conns <- there
	t.Cleanup(func() { here.Close() })
	return here
}

// swallow answers a SaslAuthenticate with as many bytes as its first four bytes say.
func swallow(_ *api.Server, c *api.Call) (api.Response, error) {
	r := kmsg.NewPtrSASLAuthenticateResponse()
	r.Version = c.Header.Version
	n := int(binary.BigEndian.Uint32(c.Body.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes))
	if err := c.Room.Reserve(n); err != nil {
		return nil, err
	}
	r.SASLAuthBytes = make([]byte, n)
	return r, nil
}

// authenticate makes a frame of about size bytes that swallow answers with answer bytes.
func authenticate(size, answer int, correlation int32) []byte {
	q := kmsg.NewPtrSASLAuthenticateRequest()
	q.Version = 1
	q.SASLAuthBytes = binary.BigEndian.AppendUint32(make([]byte, 0, size), uint32(answer))[:size]
	return frame(q, correlation)
}

// second waits for a second. It returns false when the test is over.
func second(t *testing.T) bool {
	select {
	case <-time.After(time.Second):
		return true
	case <-t.Context().Done():
		return false
	}
}

// ended reports whether the server has closed a connection in memory.
func ended(nc net.Conn) bool {
	nc.SetReadDeadline(time.Now().Add(time.Millisecond))
	for b := make([]byte, 1<<10); ; {
		if _, err := nc.Read(b); err != nil {
			return !isTimeout(err)
		}
	}
}

// TestStalledFrame checks that a client that holds memory for a request and does not send the rest
// is disconnected when another client waits for that memory, and only then.
func TestStalledFrame(t *testing.T) {
	for _, c := range []struct {
		name   string
		drip   int // bytes that the client sends every second
		others bool
		closed bool
	}{
		{"nobody waits", 0, false, false},
		{"others wait", 0, true, true},
		{"others wait, a byte a second", 1, true, true},
		{"others wait, it goes on", stallBytes, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, nc := servePipe(t, map[int16]api.Handler{36: swallow}, func(s *Server) {
					s.memory.Requests = budget.NewPool("requests", budget.SizeFor(1<<20), "the test")
				})
				large := authenticate(1<<20-1000, 4, 1)
				nc.Write(large[:500_000])
				synctest.Wait()
				go func() {
					for rest := large[500_000:]; c.drip > 0 && second(t); rest = rest[c.drip:] {
						if _, err := nc.Write(rest[:c.drip]); err != nil {
							return
						}
					}
				}()
				other, answered := s.pipe(t), make(chan int32, 1)
				if c.others {
					go func() {
						if _, err := other.Write(authenticate(200_000, 4, 7)); err != nil {
							return
						}
						b := make([]byte, 8)
						if _, err := other.Read(b); err == nil {
							answered <- int32(binary.BigEndian.Uint32(b[4:]))
						}
					}()
				}
				time.Sleep(2*stallTime - time.Second/2) // virtual; a stall is detected
				if got := len(answered) == 1; got != c.closed {
					t.Errorf("the other client: answered %v, want %v", got, c.closed)
				}
				if got := ended(nc); got != c.closed {
					t.Errorf("the client that stalls: closed %v, want %v", got, c.closed)
				}
			})
		})
	}
}

// TestUnreadAnswer checks that a client that does not read its response is disconnected when
// another client waits for that memory, and only then. No memory can be lent.
func TestUnreadAnswer(t *testing.T) {
	for _, c := range []struct {
		name   string
		drip   int // bytes that the client reads every second
		others bool
		closed bool
	}{
		{"nobody waits", 0, false, false},
		{"others wait", 0, true, true},
		{"others wait, a byte a second", 1, true, true},
		{"others wait, it goes on", pieceBytes, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, nc := servePipe(t, map[int16]api.Handler{36: swallow}, func(s *Server) {
					s.memory.Responses = budget.NewPool("responses", 2<<20, "the test")
					s.memory.Connections = budget.NewPool("connections", 100_000, "the test")
				})
				nc.Write(authenticate(10, 3<<19, 1))
				synctest.Wait() // the response holds memory before the other client asks
				go func() {
					for b := make([]byte, c.drip); c.drip > 0 && second(t); {
						if _, err := nc.Read(b); err != nil {
							return
						}
					}
				}()
				other, answered := s.pipe(t), make(chan int, 1)
				if c.others {
					go func() {
						if _, err := other.Write(authenticate(10, 1<<20, 7)); err != nil {
							return
						}
						n, _ := other.Read(make([]byte, 8))
						answered <- n
					}()
				}
				time.Sleep(2*stallTime - time.Second/2) // virtual; a stall is detected
				if got := len(answered) == 1; got != c.closed {
					t.Errorf("the other client: answered %v, want %v", got, c.closed)
				}
				s.mu.Lock()
				left := len(s.conns)
				s.mu.Unlock()
				if got := left == 1; got != c.closed {
					t.Errorf("the client that does not read: closed %v, want %v", got, c.closed)
				}
				nc.Close()
				other.Close()
				synctest.Wait()
				checkReturned(t, s.memory)
			})
		})
	}
}

// inMemory is a response with records in memory.
type inMemory []byte

func (r inMemory) Stream(_ int32, w api.Sink) error { w.Bytes(r); return nil }
func (inMemory) Release()                           {}
func (inMemory) Held() int                          { return 0 }
func (r inMemory) Records() int                     { return len(r) }
func (inMemory) SetThrottle(int32)                  {}

// A client that does not read records in memory is disconnected when a Fetch waits for that memory,
// and only then.
func TestUnreadRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{17: func(*api.Server, *api.Call) (api.Response, error) {
			return inMemory(make([]byte, 1<<20)), nil
		}})
		pool := s.memory.Records
		pool.Hold(pool.Largest())
		send(t, nc, frame(handshake("x"), 1))
		time.Sleep(2 * stallTime) // virtual; a stall is detected
		if s.open.Load() != 1 {
			t.Fatal("the client was disconnected although nobody waits")
		}
		go func() { _, _ = pool.Reserve(t.Context(), pool.Largest()) }()
		time.Sleep(2 * stallTime) // virtual; a stall is detected
		if s.open.Load() != 0 {
			t.Error("the client still holds the memory")
		}
	})
}

// TCP resumes late after a request has waited long for memory. That is no stall.
func TestSenderMayResumeLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{36: swallow}, within(t, smallContainer, nil))
		pool, request := s.memory.Requests, authenticate(5<<20, 4, 1)
		all := pool.Hold(pool.Largest())
		time.AfterFunc(15*time.Second, all.Release)
		send(t, nc, request[:100_000])
		go func() { _, _ = pool.Reserve(t.Context(), pool.Largest()) }()
		time.Sleep(15 * time.Second) // virtual; TCP's back-off
		if !responds(nc, request[100_000:]) {
			t.Error("the client was disconnected")
		}
	})
}
