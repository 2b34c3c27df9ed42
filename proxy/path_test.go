package proxy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/proxy/filter"
)

// echo answers Produce with the size of its records as base offset, InitProducerId with its timeout
// as producer id, and other requests with an empty response.
func echo(h protocol.Header, req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	switch r := req.(type) {
	case *kmsg.ProduceRequest:
		if r.Acks == 0 {
			return nil
		}
		t := kmsg.NewProduceResponseTopic()
		t.Topic = r.Topics[0].Topic
		p := kmsg.NewProduceResponseTopicPartition()
		p.BaseOffset = int64(len(r.Topics[0].Partitions[0].Records))
		t.Partitions = append(t.Partitions, p)
		resp.(*kmsg.ProduceResponse).Topics = append(resp.(*kmsg.ProduceResponse).Topics, t)
	case *kmsg.InitProducerIDRequest:
		resp.(*kmsg.InitProducerIDResponse).ProducerID = int64(r.TransactionTimeoutMillis)
	}
	return resp
}

func produce(acks int16, records int) *kmsg.ProduceRequest {
	r := version(kmsg.NewPtrProduceRequest(), 12)
	r.Acks = acks
	t := kmsg.NewProduceRequestTopic()
	t.Topic = "t"
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = bytes.Repeat([]byte{'r'}, records)
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	return r
}

// Pipelined requests of any size are answered in order, even if some of them have no response.
func TestPipelined(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	f.run(t)
	p, _ := start(t, Cluster{}, f.addr())
	c := dial(t, p.Addr())
	seed := testseed.Get(t)
	g := rand.New(rand.NewPCG(seed, 5))
	type sent struct {
		req kmsg.Request
		n   int
	}
	var all []sent
	var frames [][]byte
	for i := range 600 {
		var s sent
		switch g.IntN(4) {
		case 0:
			s = sent{produce(0, g.IntN(100)), -1}
		case 1:
			s.n = g.IntN(200)
			if g.IntN(10) == 0 {
				s.n = g.IntN(1 << 20)
			}
			s.req = produce(1, s.n)
		default:
			s.n = g.IntN(1 << 20)
			r := version(kmsg.NewPtrInitProducerIDRequest(), 4)
			r.TransactionTimeoutMillis = int32(s.n)
			s.req = r
		}
		all = append(all, s)
		frames = append(frames, requestFrame(s.req, int32(i), "test"))
	}
	go func() {
		stream := bytes.Join(frames, nil)
		for len(stream) > 0 { // split the stream at random positions
			n := min(len(stream), 1+g.IntN(40000))
			if _, err := c.Write(stream[:n]); err != nil {
				return
			}
			stream = stream[n:]
		}
	}()
	for i, s := range all {
		if s.n < 0 {
			continue
		}
		resp, err := c.answer(s.req, int32(i))
		if err != nil {
			t.Fatal(i, err)
		}
		got := 0
		switch r := resp.(type) {
		case *kmsg.ProduceResponse:
			got = int(r.Topics[0].Partitions[0].BaseOffset)
		case *kmsg.InitProducerIDResponse:
			got = int(r.ProducerID)
		}
		if got != s.n {
			t.Fatalf("response %d: %d, want %d", i, got, s.n)
		}
	}
}

// Requests that a client sent before it closed its sending side are answered.
func TestHalfClosed(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	f.run(t)
	p, _ := start(t, Cluster{}, f.addr())
	c := dial(t, p.Addr())
	req := version(kmsg.NewPtrInitProducerIDRequest(), 4)
	for i := range 10 {
		if _, err := c.Write(requestFrame(req, int32(i), "")); err != nil {
			t.Fatal(err)
		}
	}
	c.Conn.(*net.TCPConn).CloseWrite()
	for i := range 10 {
		if _, err := c.answer(req, int32(i)); err != nil {
			t.Fatal(i, err)
		}
	}
	if err := c.closed(); err != nil {
		t.Error(err)
	}
}

// Invalid input from a client closes its connection and is logged. Other clients are not affected.
func TestHostileClients(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	f.run(t)
	p, l := start(t, Cluster{}, f.addr())
	good := dial(t, p.Addr())
	good.ask(version(kmsg.NewPtrInitProducerIDRequest(), 4))
	future := requestFrame(version(kmsg.NewPtrMetadataRequest(), 13), 1, "")
	binary.BigEndian.PutUint16(future[6:], 99)
	unknown := bytes.Clone(future)
	binary.BigEndian.PutUint16(unknown[4:], 999)
	controller := bytes.Clone(future)
	binary.BigEndian.PutUint16(controller[4:], 52)
	longID := framed([]byte{0, 3, 0, 1, 0, 0, 0, 1, 0x7f, 0xff, 'x', 'y'})
	for name, test := range map[string]struct {
		sent []byte
		says string
	}{
		"HTTP":               {[]byte("GET / HTTP/1.1\r\n\r\n"), "looks like HTTP"},
		"TLS":                {[]byte{22, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3}, "looks like TLS"},
		"negative length":    {[]byte{0xff, 0xff, 0xff, 0xff}, "frame of -1 bytes"},
		"no header":          {framed([]byte{0, 3, 0}), "request of 3 bytes"},
		"unknown key":        {unknown, "version 99 of API key 999"},
		"version to come":    {future, "version 99 of API key 3"},
		"key of controllers": {controller, "Vote is served by controllers"},
		"client id":          {longID, "client id of 32767 bytes"},
		"no acks":            {framed([]byte{0, 0, 0, 3, 0, 0, 0, 1, 0xff, 0xff, 0}), "ends before its first topic"},
	} {
		c := dial(t, p.Addr())
		if _, err := c.Write(test.sent); err != nil {
			t.Fatal(name, err)
		}
		if err := c.closed(); err != nil {
			t.Error(name, err)
		}
		if !strings.Contains(l.String(), test.says) {
			t.Errorf("%s: no log line contains %q:\n%s", name, test.says, l)
		}
	}
	good.ask(version(kmsg.NewPtrInitProducerIDRequest(), 4))
}

// Invalid input from an upstream broker closes the connection and is logged.
func TestHostileUpstream(t *testing.T) {
	for name, test := range map[string]struct {
		sent []byte
		says string
	}{
		"another correlation id": {framed([]byte{0, 0, 0, 9, 0, 0, 0, 0, 0}), "has correlation id 9"},
		"negative length":        {[]byte{0x80, 0, 0, 0}, "frame of -2147483648 bytes"},
		"no correlation id":      {framed([]byte{0}), "response of 1 bytes"},
		"cut":                    {[]byte{0, 0, 0, 100, 0, 0, 0, 1, 0}, "requests in flight"},
		"nothing":                {nil, "requests in flight"},
		"brokers without end":    {framed([]byte{0, 0, 0, 1, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 7, 0, 0}), "an invalid length"},
		"two answers":            {append(framed([]byte{0, 0, 0, 1, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0}), 0, 0, 0, 4, 0, 0, 0, 2), "without a request"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			serve := func(nc net.Conn) {
				if _, err := readFrame(nc); err == nil {
					nc.Write(test.sent)
				}
			}
			f.serve.Store(&serve)
			f.run(t)
			p, l := start(t, Cluster{}, f.addr())
			c := dial(t, p.Addr())
			if _, err := c.Write(requestFrame(version(kmsg.NewPtrMetadataRequest(), 12), 1, "")); err != nil {
				t.Fatal(err)
			}
			for c.closed() != nil { // the first of the two responses may arrive
			}
			p.Close()
			if !strings.Contains(l.String(), test.says) {
				t.Errorf("no log line contains %q:\n%s", test.says, l)
			}
		})
	}
}

// If no upstream address can be reached, the client's connection is reset and the log names the
// address. If there is another address, the proxy uses that.
func TestUpstreamDown(t *testing.T) {
	down := refusing(t)
	p, l := start(t, Cluster{}, down)
	c := dial(t, p.Addr())
	if resp, err := c.try(kmsg.NewPtrApiVersionsRequest()); !errors.Is(err, syscall.ECONNRESET) {
		t.Error(resp, err)
	}
	if !strings.Contains(l.String(), down) || !strings.Contains(l.String(), "unreachable") {
		t.Error(l)
	}
	f := newFake(t)
	f.answer = echo
	f.run(t)
	p, _ = start(t, Cluster{}, down, f.addr())
	dial(t, p.Addr()).ask(version(kmsg.NewPtrInitProducerIDRequest(), 4))
}

// If the upstream connection is lost, the client's connection ends in the same way, with a reset or
// in order. Clients assume after an orderly end that the listener requires another protocol.
func TestUpstreamLost(t *testing.T) {
	for name, test := range map[string]struct {
		linger int
		want   error
	}{"reset": {0, syscall.ECONNRESET}, "closed": {-1, io.EOF}} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			serve := func(nc net.Conn) {
				if _, err := readFrame(nc); err == nil {
					nc.(*net.TCPConn).SetLinger(test.linger)
				}
			}
			f.serve.Store(&serve)
			f.run(t)
			p, _ := start(t, Cluster{}, f.addr())
			if resp, err := dial(t, p.Addr()).try(kmsg.NewPtrApiVersionsRequest()); !errors.Is(err, test.want) {
				t.Error(resp, err)
			}
		})
	}
}

// A proxy whose upstream address is its own refuses to connect, and logs the reason.
func TestItself(t *testing.T) {
	p, said := start(t, Cluster{}, refusing(t))
	redirect(t, p, Cluster{}, p.Addr())
	if resp, err := dial(t, p.Addr()).try(kmsg.NewPtrApiVersionsRequest()); err == nil {
		t.Error(resp)
	}
	if !strings.Contains(said.String(), "belongs to this proxy") {
		t.Error(said)
	}
}

// redirect gives a running proxy another upstream, so that proxies can be each other's upstream.
func redirect(t *testing.T, p *Proxy, v Cluster, upstream string) {
	t.Helper()
	v.Listen, v.Upstream = "127.0.0.1:0", []string{upstream}
	before := p.Addr()
	if err := p.Reload([]Cluster{v}); err != nil {
		t.Fatal(err)
	}
	if p.Addr() != before {
		t.Fatalf("the proxy moved from %s to %s", before, p.Addr())
	}
}

// Proxies that are each other's upstream detect the loop at the first request, in every mode.
func TestLoop(t *testing.T) {
	for _, single := range []bool{false, true} {
		p, _ := start(t, Cluster{Single: single}, refusing(t))
		q, _ := start(t, Cluster{}, p.Addr())
		r, said := start(t, Cluster{}, q.Addr())
		redirect(t, p, Cluster{Single: single}, r.Addr())
		if resp, err := dial(t, r.Addr()).try(version(kmsg.NewPtrApiVersionsRequest(), 4)); !errors.Is(err, syscall.ECONNRESET) {
			t.Error(resp, err)
		}
		if !strings.Contains(said.String(), "leads back to this proxy") {
			t.Error(said)
		}
	}
}

// After many connections to brokers that answer, send garbage or are down, and through a filter
// that panics, the proxy holds no goroutines, file descriptors or memory.
func TestNothingLeaks(t *testing.T) {
	f := newFake(t)
	f.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		if h.CorrelationID == 13 {
			return nil // no response at all
		}
		return echo(h, req)
	}
	f.run(t)
	var asked atomic.Int32
	liar := newFake(t)
	lie := func(nc net.Conn) {
		if _, err := readFrame(nc); err == nil {
			nc.Write([][]byte{{0xff, 0xff, 0xff, 0xff}, {0, 1, 0xff, 0xff, 0, 0, 0, 1, 2}, {0, 0, 0, 5, 9, 9, 9, 9, 9}, {0, 0}}[asked.Add(1)%4])
		}
	}
	liar.serve.Store(&lie)
	liar.run(t)
	panics := hooks{{Key: 0, Before: func(*filter.Exchange) error { panic("on purpose") }}}
	var all []*Proxy
	for _, one := range []struct {
		cluster  Cluster
		upstream string
	}{
		{Cluster{}, f.addr()}, {Cluster{Single: true}, f.addr()}, {Cluster{}, refusing(t)}, {Cluster{}, liar.addr()},
		{Cluster{Single: true}, liar.addr()}, {Cluster{Filters: []filter.Filter{panics}}, f.addr()},
	} {
		p, _ := start(t, one.cluster, one.upstream)
		all = append(all, p)
	}
	round := func() {
		var wg sync.WaitGroup
		for i := range 90 {
			wg.Add(1)
			go func() {
				defer wg.Done()
				nc, err := net.Dial("tcp", all[i/3%len(all)].Addr())
				if err != nil {
					return
				}
				defer nc.Close()
				nc.SetDeadline(time.Now().Add(time.Minute))
				b := requestFrame(produce(1, 100_000), int32(i%20), "x")
				switch i % 3 {
				case 0: // the client leaves in the middle of a frame
					nc.Write(b[:len(b)/2])
				case 1: // the client leaves without reading
					nc.Write(b)
				case 2:
					nc.Write(append(b, "GET / HTTP/1.1\r\n"...))
					if i%20 != 13 {
						readFrame(nc)
					}
				}
			}()
		}
		wg.Wait()
	}
	round()
	settled := func() (goroutines, files int) {
		for range 1000 {
			n := 0
			for _, p := range all {
				p.mu.Lock()
				n += len(p.conns)
				p.mu.Unlock()
			}
			if n == 0 {
				break
			}
			wait(t)
		}
		runtime.GC() // a pool keeps the pipes that splice uses
		runtime.GC()
		dir, err := os.Open("/dev/fd")
		if err != nil {
			t.Skip("this system does not list descriptors:", err)
		}
		defer dir.Close()
		d, err := dir.Readdirnames(-1) // macOS cannot stat all of them, as ReadDir may
		if err != nil {
			t.Fatal(err)
		}
		return runtime.NumGoroutine(), len(d)
	}
	g0, f0 := settled()
	for range testenv.Rounds(2, 5) {
		round()
	}
	var g1, f1 int
	for range 2000 {
		if g1, f1 = settled(); g1 <= g0+4 && f1 <= f0+4 {
			break
		}
		wait(t)
	}
	if g1 > g0+4 || f1 > f0+4 {
		t.Errorf("goroutines %d, then %d; files %d, then %d", g0, g1, f0, f1)
	}
	for _, p := range all {
		for _, b := range []*memoryBudgets{&p.requestMemory, &p.responseMemory} {
			if n := b.usedBytes(); n != 0 {
				t.Errorf("%d bytes are still reserved", n)
			}
		}
	}
}

// wait gives other goroutines time to run.
func wait(t *testing.T) {
	timer := time.NewTimer(5 * time.Millisecond)
	select {
	case <-timer.C:
	case <-t.Context().Done():
	}
}
