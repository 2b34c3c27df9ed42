package server

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/request/api"
	"weir/internal/sys/budget"
)

func TestNodesConnectWhenClientsCannot(t *testing.T) {
	for limit, limits := range map[string]budget.Limits{
		"(ulimit -n) of 256": {Files: 256},
		"40 MiB (the test)":  {Memory: 40 << 20, Source: "the test"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			s, first := servePipe(t, map[int16]api.Handler{17: echo}, within(t, limits, nil), logTo(&log))
			client, node := frameFrom("app", handshake("x")), frameFrom("broker-2-fetcher", handshake("x"))
			for range 500 {
				s.pipe(t) // leaked, and silent
			}
			if !responds(first, client) {
				t.Error("a connected client is not served")
			}
			if responds(s.pipe(t), client) {
				t.Error("a client beyond the limit is served")
			}
			follower, stream := s.pipe(t), s.pipe(t)
			send(t, stream, []byte{s.streams.Prefix})
			for range 2 {
				if !responds(follower, node) || !responds(stream, []byte("x")) {
					t.Error("a node is not served")
				}
				time.Sleep(2 * candidateTimeout) // virtual; a candidate would be evicted
			}
			if n := s.memory.NodeSockets.Used(); n != 2 {
				t.Errorf("%d connections use the nodes' descriptors, want 2", n)
			}
			first.Close()
			stream.Close()
			synctest.Wait()
			if !responds(s.pipe(t), client) {
				t.Error("a client is rejected after another has left")
			}
			s.stop()
			checkReturned(t, s.memory)
			if n := strings.Count(log.String(), limit); n != 1 {
				t.Errorf("the log names the limit %d times: %s", n, &log)
			}
		})
	}
}

func TestMaxConnectionsOverridesTheMemoryBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := servePipe(t, map[int16]api.Handler{17: echo},
			within(t, budget.Limits{Memory: 40 << 20}, map[string]string{"max.connections": "600"}))
		for i := range 500 {
			if !responds(s.pipe(t), frame(handshake("x"), 1)) {
				t.Fatalf("client %d is rejected", i)
			}
		}
	})
}

// A restarted cluster needs its quorum before it can serve the clients that wait.
func TestNodesConnectBeforeTheBrokerIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := servePipe(t, nil, within(t, budget.Limits{Files: 256}, nil),
			func(s *Server) { s.ready = make(chan struct{}) })
		for range 200 {
			_, _ = s.pipe(t).Write([]byte{0}) // fails if the client is rejected
			synctest.Wait()
		}
		if !responds(s.pipe(t), []byte{s.streams.Prefix, 'x'}) {
			t.Error("a node is not served")
		}
	})
}
