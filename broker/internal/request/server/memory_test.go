package server

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/config"
	"weir/internal/sys/budget"
)

var smallContainer = budget.Limits{Memory: 128 << 20, Source: "the test", Files: 1024}

func testMemory() *memory { return newMemory(budget.New(budget.Limits{}), nil) }

// within gives a server these limits and configs. Other nodes can connect.
func within(t *testing.T, l budget.Limits, configs map[string]string) func(*Server) {
	t.Helper()
	settings, _, err := config.Resolve(config.FromMap("the test", configs))
	if err != nil {
		t.Fatal(err)
	}
	return func(s *Server) {
		s.memory, s.maxFrame = newMemory(budget.New(l), settings), settings.Int(requestLimit)
		s.connQuotas.setLimits(connLimitsOf(&config.Layers{Static: settings}, nil))
		s.streams = Streams{Keyed: true, Prefix: 0xf7, Accept: func(nc net.Conn, _ []byte) error {
			_, err := io.Copy(nc, nc)
			return err
		}}
	}
}

func logTo(w io.Writer) func(*Server) {
	return func(s *Server) { s.log = slog.New(slog.NewTextHandler(w, nil)) }
}

func send(t *testing.T, nc net.Conn, b []byte) {
	t.Helper()
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
}

func frameFrom(clientID string, q kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, q, 1)
}

// responds reports whether a request gets a response within a second. It needs a synctest bubble.
func responds(nc net.Conn, request []byte) bool {
	_ = nc.SetDeadline(time.Now().Add(time.Second)) // fails only if nc is closed
	_, err := nc.Write(request)
	if err == nil {
		_, err = nc.Read(make([]byte, 1<<10))
	}
	return err == nil
}

func checkReturned(t *testing.T, m *memory) {
	t.Helper()
	for _, p := range append(m.Memory(), m.Descriptors()...) {
		if p.Used() != 0 {
			t.Errorf("%d of the %s budget were not returned", p.Used(), p.Name())
		}
	}
	if n := m.ahead.Load(); n != 0 {
		t.Errorf("%d announced bytes were not returned", n)
	}
}

func TestRequestBeyondTheBudget(t *testing.T) {
	request := authenticate(30<<20, 4, 1)
	for _, key := range []string{"", requestLimit, "queued.max.request.bytes"} {
		synctest.Test(t, func(t *testing.T) {
			configs := map[string]string{key: "104857600"}
			delete(configs, "")
			var log bytes.Buffer
			s, nc := servePipe(t, map[int16]api.Handler{36: swallow}, within(t, smallContainer, configs), logTo(&log))
			if got := responds(nc, request); got != (key != "") {
				t.Errorf("with %v: accepted: %t", configs, got)
			}
			s.stop()
			if named := strings.Contains(log.String(), "128 MiB (the test)"); named != (key == "") {
				t.Errorf("with %v, the log is %q", configs, &log)
			}
			checkReturned(t, s.memory)
		})
	}
}

func TestAnnouncedRequestsBlockNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{36: swallow}, within(t, smallContainer, nil))
		request := authenticate(20<<20, 4, 1)
		for range 50 {
			send(t, s.pipe(t), request[:20_000])
		}
		if !responds(nc, request) {
			t.Error("a whole request waits for those that were only announced")
		}
	})
}

func largeFetch() kmsg.Request {
	q := kmsg.NewPtrFetchRequest()
	q.Version = 11
	q.Topics = []kmsg.FetchRequestTopic{{Partitions: make([]kmsg.FetchRequestTopicPartition, 2000)}}
	return q
}

func TestExhaustedMemoryLeavesAReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{36: swallow, 1: func(_ *api.Server, c *api.Call) (api.Response, error) {
			return c.Body.ResponseKind(), nil
		}}, within(t, smallContainer, nil))
		for _, p := range []*budget.Pool{s.memory.Requests, s.memory.Decoded, s.memory.Responses} {
			p.Hold(p.Largest())
			for range 8 {
				p.Hold((p.Size() - p.Largest()) / 8)
			}
		}
		if !responds(nc, authenticate(1000, 100, 1)) {
			t.Error("a small request waits")
		}
		if responds(s.pipe(t), frameFrom("consumer", largeFetch())) {
			t.Error("a client's large request does not wait")
		}
		if !responds(s.pipe(t), frameFrom("broker-2-fetcher", largeFetch())) {
			t.Error("a follower's request waits")
		}
	})
}

func TestRetainedFrameStaysReserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var release func()
		s, nc := servePipe(t, map[int16]api.Handler{36: func(a *api.Server, c *api.Call) (api.Response, error) {
			release = c.Room.(*answerRoom).RetainFrame()
			return swallow(a, c)
		}})
		if !responds(nc, authenticate(1<<20, 4, 1)) {
			t.Fatal("no response")
		}
		s.stop()
		if n := s.memory.Requests.Used(); n < 1<<20 {
			t.Errorf("%d bytes are reserved", n)
		}
		release()
		checkReturned(t, s.memory)
	})
}
