package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"math/rand"
	"net"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/broker/metrics"
	"weir/config"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

// served is a server with handlers that the test brings.
type served struct {
	*Server
	l    net.Listener
	stop func()
}

// serveRows serves rows on a loopback port until the test ends.
func serveRows(t *testing.T, rows map[int16]api.Handler, set ...func(*Server)) *served {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveOn(t, l, rows, set...)
}

// servePipe serves rows on a connection in memory.
func servePipe(t *testing.T, rows map[int16]api.Handler, set ...func(*Server)) (*served, net.Conn) {
	t.Helper()
	here, there := net.Pipe()
	l := &oneConn{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
	l.conns <- there
	t.Cleanup(func() { here.Close() })
	return serveOn(t, l, rows, set...), here
}

// connectPair returns both ends of a new connection on a loopback port.
func connectPair(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return connectTo(t, l)
}

// connectTo returns both ends of a new connection to a listener. They are closed with the test.
func connectTo(t *testing.T, l net.Listener) (client, server net.Conn) {
	t.Helper()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	server, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

// oneConn is a listener for connections that the test creates.
type oneConn struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *oneConn) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *oneConn) Close() error {
	close(l.closed)
	return nil
}

func (l *oneConn) Addr() net.Addr { return &net.TCPAddr{} }

// serveOn starts a server. The functions in set change the server before the first connection.
func serveOn(t *testing.T, l net.Listener, rows map[int16]api.Handler, set ...func(*Server)) *served {
	t.Helper()
	s := newServer(Config{Log: slog.New(slog.DiscardHandler), Now: time.Now})
	s.memory, s.maxFrame = testMemory(), 8<<20
	s.entries = make([]*api.Entry, 100)
	for key, h := range rows {
		a, _ := protocol.Lookup(key)
		s.entries[key] = &api.Entry{Row: api.Row{Key: key, Handle: h}, API: a}
	}
	s.api = &api.Server{}
	s.streams.Keyed = true // there is no authorizer to ask who is a node
	close(s.ready)
	for _, f := range set {
		f(s)
	}
	s.watchPools()
	s.wg.Add(1)
	go s.acceptFrom(&Listener{l, config.Listener{Name: "PLAINTEXT"}})
	stop := sync.OnceFunc(func() { _ = l.Close(); s.Close() })
	t.Cleanup(stop)
	return &served{s, l, stop}
}

func (s *served) dial(t *testing.T) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", s.l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc
}

// frame makes a request frame.
func frame(q kmsg.Request, correlation int32) []byte {
	return kmsg.NewRequestFormatter().AppendRequest(nil, q, correlation)
}

// readFrame reads a response frame and returns its correlation id and the rest.
func readFrame(t *testing.T, r io.Reader) (int32, []byte) {
	t.Helper()
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(r, b); err != nil {
		t.Fatal(err)
	}
	return int32(binary.BigEndian.Uint32(b)), b[4:]
}

// echo answers a SaslHandshake with its mechanism, so that a test can match responses with
// requests.
func echo(s *api.Server, c *api.Call) (api.Response, error) {
	q := c.Body.(*kmsg.SASLHandshakeRequest)
	r := kmsg.NewPtrSASLHandshakeResponse()
	r.Version = q.Version
	r.SupportedMechanisms = []string{q.Mechanism}
	return r, nil
}

func handshake(mechanism string) *kmsg.SASLHandshakeRequest {
	q := kmsg.NewPtrSASLHandshakeRequest()
	q.Version, q.Mechanism = 1, mechanism
	return q
}

func TestFramesOfAllSizes(t *testing.T) {
	s := serveRows(t, map[int16]api.Handler{36: func(_ *api.Server, c *api.Call) (api.Response, error) {
		r := kmsg.NewPtrSASLAuthenticateResponse()
		r.Version = c.Header.Version
		r.SASLAuthBytes = append([]byte(nil), c.Body.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes...)
		return r, nil
	}})
	rng := rand.New(rand.NewSource(int64(testseed.Get(t))))
	for _, split := range []bool{false, true} {
		nc := s.dial(t)
		sizes := []int{0, 1, 1000, 1024, uncountedBytes - 20, uncountedBytes, uncountedBytes + 1, 100_000, 1_000_000, 5, 1_048_600, 4_200_000, 7}
		var all []byte
		var bodies [][]byte
		for i, n := range sizes {
			q := kmsg.NewPtrSASLAuthenticateRequest()
			q.Version = 1
			q.SASLAuthBytes = make([]byte, n)
			rng.Read(q.SASLAuthBytes)
			bodies = append(bodies, q.SASLAuthBytes)
			all = append(all, frame(q, int32(i))...)
		}
		go func() {
			for len(all) > 0 {
				n := len(all)
				if split {
					n = 1 + rng.Intn(min(n, 50_000))
				}
				if _, err := nc.Write(all[:n]); err != nil {
					return
				}
				all = all[n:]
			}
		}()
		for i := range sizes {
			id, b := readFrame(t, nc)
			r := kmsg.NewPtrSASLAuthenticateResponse()
			r.Version = 1
			if err := r.ReadFrom(b); err != nil || id != int32(i) || !bytes.Equal(r.SASLAuthBytes, bodies[i]) {
				t.Fatalf("split %v: answer %d of %d bytes is not its request", split, i, sizes[i])
			}
		}
	}
	s.stop()
	checkReturned(t, s.memory)
}

// TestSmallAfterLarge sends a part of a large frame, so that the connection waits for a good part
// of the rest, and then a small frame. The small one must wake the connection.
func TestSmallAfterLarge(t *testing.T) {
	s := serveRows(t, map[int16]api.Handler{36: swallow})
	nc := s.dial(t)
	nc.SetDeadline(time.Now().Add(time.Minute))
	var in *frameReader
	for i, n := range []int{1 << 20, 10, 1 << 20, 100_000, 10} {
		b, here := authenticate(n, 10, int32(i)), int64(0)
		if n > 10 {
			here = int64(n / 3)
			before := int64(0)
			if in != nil {
				before = in.progress.passedBytes.Load()
			}
			nc.Write(b[:here])
			b = b[here:]
			for in == nil || in.progress.passedBytes.Load()-before+int64(in.unreadBytes()) < here-uncountedBytes {
				// the kernel may keep some back
				s.mu.Lock()
				for c := range s.conns {
					in = &c.reader
				}
				s.mu.Unlock()
				runtime.Gosched()
			}
		}
		nc.Write(b)
		if id, _ := readFrame(t, nc); id != int32(i) {
			t.Fatalf("answer %d to request %d", id, i)
		}
	}
}

func TestOrderIsKeptWhileOneWaits(t *testing.T) {
	release := make(chan struct{})
	s := serveRows(t, map[int16]api.Handler{17: func(s *api.Server, c *api.Call) (api.Response, error) {
		r, _ := echo(s, c)
		if c.Body.(*kmsg.SASLHandshakeRequest).Mechanism != "wait" {
			return r, nil
		}
		return &api.Pending{Wait: func(ctx context.Context) (api.Response, error) {
			select {
			case <-release:
				return r, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}}, nil
	}})
	nc := s.dial(t)
	for i, m := range []string{"a", "wait", "b", "wait", "c"} {
		nc.Write(frame(handshake(m), int32(i)))
	}
	if id, _ := readFrame(t, nc); id != 0 {
		t.Fatalf("answer %d came first", id)
	}
	nc.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if n, err := nc.Read(make([]byte, 1)); err == nil {
		t.Fatalf("%d bytes overtook a response that waits", n)
	}
	nc.SetReadDeadline(time.Time{})
	close(release)
	for want := int32(1); want < 5; want++ {
		if id, _ := readFrame(t, nc); id != want {
			t.Fatalf("answer %d came in place of %d", id, want)
		}
	}
}

// A Produce with acks=0 gets no response. If it had to wait, it still ends: its memory is given
// back, and watchers see it.
func TestNoResponseAfterWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{0: func(_ *api.Server, c *api.Call) (api.Response, error) {
			if err := c.Room.Reserve(1 << 20); err != nil {
				return nil, err
			}
			return &api.Pending{Wait: func(context.Context) (api.Response, error) { return nil, nil }}, nil
		}})
		exchanges, _ := s.Tap.Watch(t.Context(), "")
		seen := make(chan string, 1)
		go func() {
			for x := range exchanges {
				seen <- x.API
			}
		}()
		nc.Write(produce(10))
		synctest.Wait()
		if len(seen) == 0 {
			t.Error("watchers do not see the request")
		}
		if all := s.requests.Traffic(&metrics.Totals{}).Produce; !counted(&all) {
			t.Error("the request is not counted")
		}
		if n := s.memory.Responses.Used(); n != 0 {
			t.Errorf("%d bytes were not given back", n)
		}
	})
}

func counted(all *metrics.Times) bool {
	_, ok := all.Quantile(1)
	return ok
}

func TestQueueIsBounded(t *testing.T) {
	var mu sync.Mutex
	calls := 0
	s := serveRows(t, map[int16]api.Handler{0: func(*api.Server, *api.Call) (api.Response, error) {
		mu.Lock()
		calls++
		mu.Unlock()
		return &api.Pending{Wait: func(ctx context.Context) (api.Response, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}, nil
	}})
	nc := s.dial(t)
	go func() {
		for i := range int32(10 * maxQueued) {
			if _, err := nc.Write(frame(kmsg.NewPtrProduceRequest(), i)); err != nil {
				return
			}
		}
	}()
	// The reader stops at the bound. Wait until it is reached, then check that few more requests
	// are read.
	deadline := time.Now().Add(time.Minute)
	for {
		mu.Lock()
		n := calls
		mu.Unlock()
		if n > maxQueued {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("only %d calls", n)
		}
	}
	<-time.After(50 * time.Millisecond)
	mu.Lock()
	defer mu.Unlock()
	if calls > maxQueued+2 {
		t.Fatalf("%d requests were taken, allowed are %d", calls, maxQueued+2)
	}
}

func TestPanicClosesOneConnection(t *testing.T) {
	s := serveRows(t, map[int16]api.Handler{17: func(s *api.Server, c *api.Call) (api.Response, error) {
		switch c.Body.(*kmsg.SASLHandshakeRequest).Mechanism {
		case "panic":
			panic("test")
		case "later":
			return &api.Pending{Wait: func(context.Context) (api.Response, error) { panic("test") }}, nil
		}
		return echo(s, c)
	}})
	other := s.dial(t)
	for _, m := range []string{"panic", "later"} {
		nc := s.dial(t)
		nc.Write(frame(handshake(m), 1))
		if _, err := nc.Read(make([]byte, 1)); err == nil {
			t.Fatal("the connection lives on after a panic")
		}
	}
	other.Write(frame(handshake("x"), 9))
	if id, _ := readFrame(t, other); id != 9 {
		t.Fatal("another connection noticed")
	}
}

func TestBadFramesClose(t *testing.T) {
	s := serveRows(t, map[int16]api.Handler{17: echo})
	for name, b := range map[string][]byte{
		"negative size":   {0xff, 0xff, 0xff, 0xff},
		"2 GiB":           {0x7f, 0xff, 0xff, 0xff},
		"no header":       {0, 0, 0, 0},
		"unknown key":     append([]byte{0, 0, 0, 10}, 0x03, 0xe8, 0, 0, 0, 0, 0, 1, 0, 0),
		"not served":      frame(kmsg.NewPtrMetadataRequest(), 1),
		"unknown version": append([]byte{0, 0, 0, 10}, 0, 17, 0, 99, 0, 0, 0, 1, 0, 0),
	} {
		nc := s.dial(t)
		nc.Write(b)
		nc.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := nc.Read(make([]byte, 1)); err == nil || isTimeout(err) {
			t.Errorf("%s: the connection was not closed: %v", name, err)
		}
	}
}

func isTimeout(err error) bool {
	ne, ok := err.(net.Error)
	return ok && ne.Timeout()
}

// Lengths alone take little memory.
func TestAnnouncedBytesAreBounded(t *testing.T) {
	const newcomerBytes = 4 << 20
	m := testMemory()
	if !m.reserveAhead(newcomerBytes, false) || m.reserveAhead(1, false) {
		t.Fatal("what newcomers get ahead is not bounded")
	}
	if !m.reserveAhead(maxAheadBytes-newcomerBytes, true) || m.reserveAhead(1, true) {
		t.Fatal("ahead is not bounded")
	}
}

// TestDecodedIsBounded checks that a request waits for memory to decode it, and that this memory is
// given back before the response is written.
func TestDecodedIsBounded(t *testing.T) {
	s := serveRows(t, map[int16]api.Handler{17: echo, 3: func(_ *api.Server, c *api.Call) (api.Response, error) {
		r := kmsg.NewPtrMetadataResponse()
		r.Version = c.Header.Version
		return r, nil
	}})
	all := s.memory.Decoded.Empty()
	all.Resize(s.memory.Decoded.Size())
	lane := s.memory.Decoded.Hold(s.memory.Decoded.Size() / 8)
	nc, q := s.dial(t), kmsg.NewPtrMetadataRequest()
	q.Version = 4
	q.Topics = make([]kmsg.MetadataRequestTopic, 1000)
	for i := range q.Topics {
		q.Topics[i].Topic = kmsg.StringPtr("a name")
	}
	nc.Write(frame(q, 1))
	other := s.dial(t)
	other.Write(frame(handshake("x"), 2)) // small ones need not wait
	if id, _ := readFrame(t, other); id != 2 {
		t.Fatal("another connection noticed")
	}
	for s.memory.Decoded.Waiting() == 0 { // the first one does
		runtime.Gosched()
	}
	all.Release()
	lane.Release()
	if id, _ := readFrame(t, nc); id != 1 {
		t.Fatal("it was not answered")
	}
	if n := s.memory.Decoded.Used(); n != 0 {
		t.Fatalf("%d bytes were not given back", n)
	}
}

// TestSlowFramesAreSmall checks that a connection that waits for the rest of a frame holds only
// what memory promised it, or little more than has arrived, however large its earlier frames were.
func TestSlowFramesAreSmall(t *testing.T) {
	for _, have := range []int{0, 1, 3, 4, 100, 1023, 1024, 1025, 4096, 5000, 10_000, 20_000, 60_000, 300_000} {
		for _, size := range []int{2000, 16 << 10, 32 << 10, 1 << 20} {
			m := testMemory()
			m.maxAhead = 0
			all := append(binary.BigEndian.AppendUint32(nil, uint32(size-4)), make([]byte, size-4)...)
			if have >= size {
				continue
			}
			small := frame(handshake("x"), 1)
			f := &frameReader{transport: bytes.NewReader(append(small, all[:have]...)), max: 8 << 20, memory: m, lastSize: uncountedBytes,
				usesReserve: func(protocol.Header) bool { return false }}
			if _, err := f.nextFrame(); err != nil {
				t.Fatal(err)
			}
			f.releaseFrame()
			if _, err := f.nextFrame(); err == nil {
				t.Fatal("half a frame was taken")
			}
			held, most := 0, max(2*firstReadBytes, have*3/2)
			if f.buf != nil {
				held = len(f.buf.B)
			}
			if have >= 4*uncountedBytes {
				most = have * 5 / 2
			}
			if held > most {
				t.Errorf("%d of %d bytes have arrived, %d are held", have, size, held)
			}
			f.releaseAll()
			checkReturned(t, m)
		}
	}
}
