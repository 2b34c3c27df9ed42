package server

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/internal/sys/budget"
)

// testPoll is a long poll of 100 kB that no record ends.
type testPoll struct {
	ended chan struct{}
	idle  time.Duration
}

func (p *testPoll) EndWait()               { close(p.ended) }
func (p *testPoll) MaxWait() time.Duration { return time.Hour }
func (p *testPoll) IdleFor() time.Duration { return p.idle }

// idleTimes has the time since the last records for each client id.
var idleTimes = map[string]time.Duration{"active": 0, "recent": time.Second, "idle": time.Hour}

func poll(_ *api.Server, c *api.Call) (api.Response, error) {
	p := &testPoll{ended: make(chan struct{}), idle: idleTimes[string(c.Header.ClientID)]}
	resp := c.Body.ResponseKind()
	return &api.Pending{Held: 100_000, Poll: p, Wait: func(ctx context.Context) (api.Response, error) {
		select {
		case <-p.ended:
			return resp, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}}, c.Room.Reserve(200_000)
}

// waitForever reserves 200 kB for a response that is never ready.
func waitForever(_ *api.Server, c *api.Call) (api.Response, error) {
	return &api.Pending{Wait: func(ctx context.Context) (api.Response, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}}, c.Room.Reserve(200_000)
}

func fetchFrom(clientID string) []byte { return frameFrom(clientID, &kmsg.FetchRequest{Version: 11}) }

// lending gives a server the memory for one response at a time, and so much for connections.
func lending(connections int) func(*Server) {
	return func(s *Server) {
		s.memory.Responses = budget.NewPool("responses", 300_000, "the test")
		s.memory.Connections = budget.NewPool("connections", connections, "the test's limit")
	}
}

func TestWaitingDelaysNobody(t *testing.T) {
	for name, wait := range map[string]api.Handler{
		"long poll": poll,
		"join":      waitForever,
		"unread response": func(_ *api.Server, c *api.Call) (api.Response, error) {
			return &kmsg.SASLAuthenticateResponse{SASLAuthBytes: make([]byte, 200_000)}, c.Room.Reserve(200_000)
		},
		"in the handler": func(_ *api.Server, c *api.Call) (api.Response, error) {
			err := c.Room.Reserve(200_000)
			room := c.Room.(*answerRoom)
			defer room.Park()()
			<-room.ctx.Done()
			return nil, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, nc := servePipe(t, map[int16]api.Handler{1: wait, 36: swallow}, lending(10<<20))
				for range 10 {
					send(t, s.pipe(t), fetchFrom("consumer"))
					synctest.Wait()
				}
				if used := s.memory.Connections.Used(); used < 1_000_000 {
					t.Errorf("%d bytes are counted for ten waiting requests", used)
				}
				if !responds(nc, authenticate(10, 250_000, 2)) || s.memory.Responses.Waits() > 0 {
					t.Error("a request has waited")
				}
				time.Sleep(4 * stallTime) // virtual; a stall would be detected
				if n := s.open.Load(); n != 11 {
					t.Errorf("%d of 11 clients are connected", n)
				}
				s.stop()
				checkReturned(t, s.memory)
			})
		})
	}
}

// Without a loan, a response keeps its lease, and its client stays connected however long others wait.
func TestWaitWithoutLoanIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{1: waitForever, 36: swallow}, lending(100_000))
		send(t, nc, fetchFrom("consumer"))
		synctest.Wait()
		send(t, s.pipe(t), authenticate(10, 250_000, 2))
		time.Sleep(4 * stallTime) // virtual; a stall would be detected
		if s.memory.Responses.Waiting() != 1 || s.open.Load() != 2 {
			t.Errorf("%d requests wait, and %d clients are connected", s.memory.Responses.Waiting(), s.open.Load())
		}
	})
}

func TestLongPollWithoutLoanEndsAndPauses(t *testing.T) {
	for clientID, pause := range map[string]time.Duration{"idle": maxPause, "recent": time.Second / 2, "active": minPause} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			s, nc := servePipe(t, map[int16]api.Handler{1: poll}, lending(100_000), logTo(&log))
			began := time.Now()
			for range 11 {
				send(t, nc, fetchFrom(clientID))
				readFrame(t, nc)
			}
			if d := time.Since(began); d != 10*pause {
				t.Errorf("ten pauses of the %s client took %v of virtual time", clientID, d)
			}
			s.stop()
			if n := strings.Count(log.String(), "the test's limit"); n != 1 {
				t.Errorf("%d warnings name the limit: %s", n, &log)
			}
			checkReturned(t, s.memory)
		})
	}
}

func TestLongPollYieldsItsLoan(t *testing.T) {
	for name, needsMemory := range map[string]func(*testing.T, *served){
		"active consumer": func(t *testing.T, s *served) { send(t, s.pipe(t), fetchFrom("active")) },
		"connections": func(t *testing.T, s *served) {
			for range 8 {
				s.pipe(t)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, nc := servePipe(t, map[int16]api.Handler{1: poll}, lending(300_000))
				if responds(nc, fetchFrom("idle")) {
					t.Fatal("the long poll has ended although nobody needs its memory")
				}
				needsMemory(t, s)
				_ = nc.SetDeadline(time.Now().Add(time.Second)) // fails only if nc is closed
				readFrame(t, nc)
				if n := s.memory.Connections.Denials(); n > 0 {
					t.Errorf("%d connections were rejected", n)
				}
			})
		})
	}
}

// A response that is built after its wait must not wait for the lease of one that is queued behind it.
func TestLateReservationCannotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *conn
		s, nc := servePipe(t, map[int16]api.Handler{
			1: func(_ *api.Server, call *api.Call) (api.Response, error) {
				c = (*conn)(call.Room.(*answerRoom))
				return &api.Pending{Wait: func(context.Context) (api.Response, error) {
					<-time.After(time.Second)
					c.late.ReserveLate(200_000)
					return &kmsg.FetchResponse{}, nil
				}}, nil
			},
			0: waitForever,
		}, lending(100_000))
		send(t, nc, fetchFrom("both"))
		send(t, nc, frame(&kmsg.ProduceRequest{Version: 7}, 2))
		readFrame(t, nc)
		s.stop()
		checkReturned(t, s.memory)
	})
}
