package server

import (
	"context"
	"net"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"weir/broker/internal/request/api"
)

// TestCrowd sends requests on many connections that count as a crowd: alone, two at once, and in
// two parts. Each gets its response, although other goroutines than the waiting ones handle most of
// them. Those goroutines end with the server.
func TestCrowd(t *testing.T) {
	s := serveRows(t, map[int16]api.Handler{17: echo}, func(s *Server) { s.crowdSize = 0 })
	var all sync.WaitGroup
	for i := range 100 {
		nc := s.dial(t)
		nc.SetDeadline(time.Now().Add(time.Minute))
		all.Go(func() { converse(t, nc, i) })
	}
	all.Wait()
	for s.open.Load() > 0 { // a waiting connection notices that its client has left
		runtime.Gosched()
	}
	if s.spareCount.Load() == 0 {
		t.Error("no goroutine waits for connections")
	}
	s.l.Close()
	s.Close()
	for s.spareCount.Load() > 0 {
		runtime.Gosched()
	}
}

// TestCrowdWithPendingResponses is like TestCrowd, but each request waits for the previous one,
// with and without reading ahead.
func TestCrowdWithPendingResponses(t *testing.T) {
	later := func(a *api.Server, c *api.Call) (api.Response, error) {
		resp, err := echo(a, c)
		return &api.Pending{Wait: func(context.Context) (api.Response, error) {
			runtime.Gosched()
			return resp, err
		}}, nil
	}
	for _, blocked := range []int32{0, maxBlocked + 1} {
		s := serveRows(t, map[int16]api.Handler{17: later}, func(s *Server) {
			s.crowdSize = 0
			s.memory.blocked.Store(blocked)
		})
		var all sync.WaitGroup
		for i := range 20 {
			nc := s.dial(t)
			if err := nc.SetDeadline(time.Now().Add(time.Minute)); err != nil {
				t.Fatal(err)
			}
			all.Go(func() { converse(t, nc, i) })
		}
		all.Wait()
	}
}

// converse sends requests on a connection, checks the responses and closes the connection.
func converse(t *testing.T, nc net.Conn, i int) {
	defer nc.Close()
	for n := int32(0); n < 45; n += 3 {
		name := strconv.Itoa(i) + "-" + strconv.Itoa(int(n))
		one := frame(handshake(name), n)
		two := append(frame(handshake(name), n+1), frame(handshake(name), n+2)...)
		for _, part := range [][]byte{one, two[:10], two[10:]} {
			if _, err := nc.Write(part); err != nil {
				t.Error(err)
				return
			}
			runtime.Gosched()
		}
		for want := n; want < n+3; want++ {
			id, b := readFrame(t, nc)
			if id != want || string(b[8:8+len(name)]) != name {
				t.Errorf("response %d is %q, want %d with %s", id, b, want, name)
				return
			}
		}
	}
}
