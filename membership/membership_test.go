package membership

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/net/resolve"
)

// plain implements Streams without a handshake.
type plain struct {
	l     net.Listener
	out   chan net.Conn
	cut   atomic.Bool // no data is sent or received
	dials atomic.Int32
}

func (p *plain) Streams() <-chan net.Conn { return p.out }

func (p *plain) Dial(to string, timeout time.Duration) (net.Conn, error) {
	p.dials.Add(1)
	if p.cut.Load() {
		return nil, net.ErrClosed
	}
	return net.DialTimeout("tcp", to, timeout)
}

// lossy is a packet socket that loses packets while the streams are cut.
type lossy struct {
	net.PacketConn
	cut *atomic.Bool
}

func (l lossy) WriteTo(b []byte, to net.Addr) (int, error) {
	if l.cut.Load() {
		return len(b), nil
	}
	return l.PacketConn.WriteTo(b, to)
}

func (l lossy) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := l.PacketConn.ReadFrom(b)
		if err != nil || !l.cut.Load() {
			return n, from, err
		}
	}
}

// host is a process in a test.
type host struct {
	*Membership
	streams *plain
	packets net.PacketConn
	failed  chan Member
	joined  chan Member
}

// newHost starts membership on a free port, with other hosts as seeds.
func newHost(t testing.TB, node int32, cluster, key string, seeds ...*host) *host {
	t.Helper()
	return newHostWith(t, func(*Config) {}, node, cluster, key, seeds...)
}

func newHostWith(t testing.TB, configure func(*Config), node int32, cluster, key string, seeds ...*host) *host {
	t.Helper()
	h := &host{failed: make(chan Member, 100), joined: make(chan Member, 100)}
	for range 20 { // the port must be free for TCP and UDP
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		p, err := net.ListenPacket("udp", l.Addr().String())
		if err != nil {
			l.Close()
			continue
		}
		h.streams = &plain{l: l, out: make(chan net.Conn)}
		h.packets = lossy{p, &h.streams.cut}
		break
	}
	go func() {
		for {
			nc, err := h.streams.l.Accept()
			if err != nil {
				return
			}
			if h.streams.cut.Load() {
				nc.Close()
				continue
			}
			h.streams.out <- nc
		}
	}()
	addr := h.streams.l.Addr().(*net.TCPAddr)
	c := Config{
		Self:    Member{Node: node, Incarnation: fmt.Sprintf("i%d-%d", node, addr.Port), Address: addr.String(), Rack: "r", Version: "1"},
		Cluster: cluster, Key: []byte(key), Streams: h.streams, Packets: []net.PacketConn{h.packets}, IP: addr.IP, Port: addr.Port,
		Seeds: func() (out []string) {
			for _, s := range seeds {
				out = append(out, net.JoinHostPort("localhost", strconv.Itoa(s.streams.l.Addr().(*net.TCPAddr).Port)))
			}
			return out
		},
		Failed: func(m Member) { h.failed <- m }, Joined: func(m Member) { h.joined <- m }, Logger: slog.New(slog.DiscardHandler),
	}
	configure(&c)
	m, err := Start(c)
	if err != nil {
		t.Fatal(err)
	}
	h.Membership = m
	var once sync.Once
	t.Cleanup(func() { once.Do(func() { h.streams.l.Close(); m.Close() }) })
	return h
}

// Serf takes a process for dead that gets no processor for a second. So the tests accept that other
// hosts fail for a moment.

// sees waits until a host considers a node alive, or not alive.
func (h *host) sees(t testing.TB, node int32, want bool) {
	t.Helper()
	h.await(t, fmt.Sprintf("node %d: alive should be %t", node, want), func() bool {
		_, ok := h.Address(node)
		return ok == want
	})
}

// finds waits until a host knows the address of a node.
func (h *host) finds(t testing.TB, node int32, at *host) {
	t.Helper()
	want := at.streams.l.Addr().String()
	h.await(t, fmt.Sprintf("node %d should be at %s", node, want), func() bool {
		got, _ := h.Address(node)
		return got == want
	})
}

func (h *host) await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for limit := time.Now().Add(2 * time.Minute); !holds(); <-tick.C {
		if time.Now().After(limit) {
			t.Fatalf("%s; %+v", what, h.Members())
		}
	}
}

// A DNS server that does not respond does not delay Close.
func TestLookupEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 10)
	r := &net.Resolver{PreferGo: true, Dial: func(asking context.Context, _, _ string) (net.Conn, error) {
		cancel()
		<-asking.Done()
		ended <- asking.Err()
		return nil, asking.Err()
	}}
	m := &Membership{cfg: Config{Resolver: r}}
	if got := m.resolveSeeds(ctx, []string{"a.name.test:9092"}); len(got) != 0 {
		t.Errorf("%v", got)
	}
	if err := <-ended; err != context.Canceled { // not the timeout of the resolver
		t.Error(err)
	}
	if got := m.resolveSeeds(t.Context(), []string{"127.0.0.1:1", "[::1]:2", "nonsense", "127.0.0.1:1"}); fmt.Sprint(got) != "[127.0.0.1:1 [::1]:2]" {
		t.Errorf("%v", got)
	}
}

func TestSilentSeedDoesNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Membership{dns: resolve.New(t.Context(), func(ctx context.Context, host string) ([]net.IPAddr, error) {
			if host != "c.test" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return []net.IPAddr{{IP: net.IPv4(192, 0, 2, 3)}}, nil
		}, slog.New(slog.DiscardHandler))}
		began := time.Now()
		for range 2 {
			if got := m.resolveSeeds(t.Context(), []string{"a.test:1", "b.test:1", "c.test:1"}); fmt.Sprint(got) != "[192.0.2.3:1]" {
				t.Errorf("%v", got)
			}
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("two rounds took %v of virtual time, want one short wait", took)
		}
	})
}

func TestMembersFindEachOtherAndNoticeALoss(t *testing.T) {
	a := newHost(t, 1, "c", "0123456789abcdef")
	b := newHost(t, 2, "c", "0123456789abcdef", a)
	c := newHost(t, 3, "c", "0123456789abcdef", b)
	for _, h := range []*host{a, b, c} {
		for node := int32(1); node <= 3; node++ {
			h.sees(t, node, true)
		}
	}
	a.finds(t, 3, c)
	c.streams.l.Close() // as if the host had died, without leaving the cluster
	c.packets.Close()
	m := <-a.failed
	for m.Node != 3 {
		m = <-a.failed
	}
	if m.Status != Failed || m.Incarnation == "" {
		t.Errorf("failed: %+v", m)
	}
	a.sees(t, 3, false)
	// A new process of the same node is a new member.
	again := newHost(t, 3, "c", "0123456789abcdef", a)
	a.finds(t, 3, again)
}

// A process that was unreachable for a while is reported as joined again.
func TestMemberComesBack(t *testing.T) {
	a := newHost(t, 1, "c", "")
	b := newHost(t, 2, "c", "", a)
	a.sees(t, 2, true)
	b.streams.cut.Store(true)
	failed := <-a.failed
	if failed.Node != 2 {
		t.Errorf("failed: %+v", failed)
	}
	a.sees(t, 2, false)
	for len(a.joined) > 0 {
		<-a.joined
	}
	b.streams.cut.Store(false)
	back := <-a.joined
	if back.Node != 2 || back.Incarnation != failed.Incarnation {
		t.Errorf("%+v is back, %+v had failed", back, failed)
	}
	a.await(t, "node 2 should be alive", func() bool { return a.Alive(2, back.Incarnation) })
}

func TestWhoSaysGoodbyeHasNotFailed(t *testing.T) {
	for tries := 1; ; tries++ {
		a := newHost(t, 1, "c", "")
		b := newHost(t, 2, "c", "", a)
		a.sees(t, 2, true)
		b.Close()
		a.sees(t, 2, false)
		if len(a.failed) == 0 {
			return
		}
		if tries == 10 { // on a busy machine, the goodbye can be late
			t.Fatalf("failed: %+v", <-a.failed)
		}
	}
}

// Nodes with another cluster id or another key do not join, whichever side connects.
func TestStrangersStayApart(t *testing.T) {
	for _, other := range []struct{ cluster, key string }{{"d", "0123456789abcdef"}, {"c", "fedcba9876543210"}, {"c", ""}} {
		a := newHost(t, 1, "c", "0123456789abcdef")
		stranger := newHost(t, 2, other.cluster, other.key, a)
		// Once it has joined, the foreign node could have joined too.
		friend := newHost(t, 3, "c", "0123456789abcdef", a)
		if _, err := stranger.serf.Join([]string{a.streams.l.Addr().String()}, true); err == nil {
			t.Errorf("%+v has joined", other)
		}
		a.sees(t, 3, true)
		friend.sees(t, 1, true)
		a.sees(t, 2, false)
		stranger.sees(t, 1, false)
	}
}
