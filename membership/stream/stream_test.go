package stream

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
)

const patience = time.Minute

// end is a node in a test.
type end struct {
	hub    *Hub
	addr   string
	errs   chan error // errors of accepted streams
	opened chan Identity
}

// newEnd starts a node that echoes one byte on every stream.
func newEnd(t testing.TB, key string, who Identity, joining <-chan struct{}) *end {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	e := &end{addr: l.Addr().String(), errs: make(chan error, 100), opened: make(chan Identity, 100)}
	echo := func(nc net.Conn, who Identity) {
		e.opened <- who
		io.CopyN(nc, nc, 1)
	}
	var d net.Dialer
	e.hub = New(Config{
		Key: []byte(key), Identity: func() Identity { return who }, Dial: d.DialContext, Address: e.addr, Joining: joining,
		Handle: map[Kind]func(net.Conn, Identity){Raft: echo, Call: echo, Watch: echo},
	})
	e.hub.limit = patience
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				var first [1]byte
				io.ReadFull(nc, first[:])
				e.errs <- e.hub.Accept(nc, first[:])
			}()
		}
	}()
	t.Cleanup(func() { l.Close(); e.hub.Close() })
	return e
}

func TestHandshake(t *testing.T) {
	const a, b = "AAAAAAAAAAAAAAAAAAAAAA", "BBBBBBBBBBBBBBBBBBBBBB"
	tests := []struct {
		name       string
		kind       Kind
		key, its   string
		who, other Identity
		// The errors of the opening and the accepting node; empty if the stream opens.
		opener, says string
	}{
		{"one cluster", Raft, "", "", Identity{Cluster: a, Node: 1}, Identity{Cluster: a, Node: 2}, "", ""},
		{"one cluster, one key", Raft, "0123456789abcdef", "0123456789abcdef", Identity{Cluster: a}, Identity{Cluster: a}, "", ""},
		{"two clusters", Raft, "", "", Identity{Cluster: a}, Identity{Cluster: b}, "belongs to cluster " + b + ", not " + a, "belongs to cluster " + b},
		{"two clusters, even to ask", Call, "", "", Identity{Cluster: a}, Identity{Cluster: b}, "belongs to cluster", "belongs to cluster"},
		{"who joins may ask", Call, "", "", Identity{Node: -1}, Identity{Cluster: b}, "", ""},
		{"who joins may do no more", Raft, "", "", Identity{Node: -1}, Identity{Cluster: b}, "no cluster yet, and waits for", "no cluster yet, and waits for"},
		{"voters of one list", Raft, "", "", Identity{Quorum: "q"}, Identity{Quorum: "q"}, "", ""},
		{"a voter that has lost its data", Raft, "", "", Identity{Quorum: "q"}, Identity{Quorum: "q", Cluster: a}, "", ""},
		{"voters of two lists", Raft, "", "", Identity{Quorum: "q"}, Identity{Quorum: "r"}, "their controller.quorum.voters differ", "their controller.quorum.voters differ"},
		{"only the opener has a key", Raft, "0123456789abcdef", "", Identity{Cluster: a}, Identity{Cluster: a}, "has no cluster.key", "has no cluster.key"},
		{"only the accepter has a key", Raft, "", "0123456789abcdef", Identity{Cluster: a}, Identity{Cluster: a}, "has a cluster.key", "has a cluster.key"},
		{"two keys", Raft, "0123456789abcdef", "fedcba9876543210", Identity{Cluster: a}, Identity{Cluster: a}, "different cluster.key", "cluster.key"},
		{"a kind that is not served", Gossip, "", "", Identity{Cluster: a}, Identity{Cluster: a}, "does not accept streams", "does not accept streams"},
	}
	for _, test := range tests {
		opener, accepter := newEnd(t, test.key, test.who, nil), newEnd(t, test.its, test.other, nil)
		nc, who, err := opener.hub.Open(t.Context(), test.kind, accepter.addr)
		if test.opener == "" {
			if err != nil || who != test.other || <-accepter.opened != test.who {
				t.Errorf("%s: %v, %+v", test.name, err, who)
				continue
			}
			nc.Write([]byte{7})
			if b, err := io.ReadAll(nc); err != nil || len(b) != 1 || b[0] != 7 {
				t.Errorf("%s: %v %v", test.name, b, err)
			}
			nc.Close()
			continue
		}
		var refused *Refused
		if !errors.As(err, &refused) || !strings.Contains(err.Error(), test.opener) {
			t.Errorf("%s: the opening node gets %v, want %q", test.name, err, test.opener)
		}
		if err := <-accepter.errs; err == nil || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: the accepting node returns %v, want %q", test.name, err, test.says)
		}
	}
}

// A stream to a node that was admitted but does not know it yet waits until the node does.
func TestStreamsWaitForWhoJoins(t *testing.T) {
	const a = "AAAAAAAAAAAAAAAAAAAAAA"
	joining := make(chan struct{})
	who := Identity{Node: -1}
	accepter := newEnd(t, "", who, joining)
	known := make(chan Identity, 100)
	accepter.hub.cfg.Identity = func() Identity {
		select {
		case <-joining:
			return Identity{Cluster: a, Node: 2}
		default:
			known <- who
			return who
		}
	}
	opener := newEnd(t, "", Identity{Cluster: a, Node: 1}, nil)
	done := make(chan error, 1)
	go func() {
		nc, _, err := opener.hub.Open(context.Background(), Raft, accepter.addr)
		if err == nil {
			nc.Close()
		}
		done <- err
	}()
	<-known // the node has checked its identity
	select {
	case err := <-done:
		t.Fatalf("the stream did not wait: %v", err)
	default:
	}
	close(joining)
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// Data that is not a valid hello ends the stream with an error.
func TestRubbish(t *testing.T) {
	e := newEnd(t, "", Identity{Cluster: "AAAAAAAAAAAAAAAAAAAAAA"}, nil)
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	for range 200 {
		b := make([]byte, random.IntN(100))
		for i := range b {
			b[i] = byte(random.Uint32())
		}
		if random.IntN(2) == 0 && len(b) > 0 {
			// Continue with a valid start.
			b = append([]byte{magic[0], magic[1], version}, b...)
		}
		nc, err := net.Dial("tcp", e.addr)
		if err != nil {
			t.Fatal(err)
		}
		nc.SetDeadline(time.Now().Add(patience))
		nc.Write(append([]byte{Prefix}, b...))
		nc.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, nc)
		nc.Close()
		if err := <-e.errs; err == nil {
			t.Fatalf("%x is accepted as a hello", b)
		}
	}
}

func FuzzHello(f *testing.F) {
	f.Add(newHello(Raft, []byte("0123456789abcdef"), Identity{Cluster: "AAAAAAAAAAAAAAAAAAAAAA", Quorum: "q", Node: 3}).encode(Prefix)[headSize:])
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := parseHello(b)
		if err == nil && string(h.encode(Prefix)[headSize:]) != string(b) {
			t.Errorf("%x is decoded as %x", b, h.encode(Prefix)[headSize:])
		}
	})
}

// A node that cannot connect to another one opens streams to it on the Reverse streams of the
// other node.
func TestReverse(t *testing.T) {
	const a = "AAAAAAAAAAAAAAAAAAAAAA"
	controller := newEnd(t, "0123456789abcdef", Identity{Cluster: a, Node: 100, CannotDial: true}, nil)
	broker := newEnd(t, "0123456789abcdef", Identity{Cluster: a, Node: 1}, nil)
	errNoLogin := errors.New("no login")
	controller.hub.cfg.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errNoLogin }
	if _, _, err := controller.hub.Open(t.Context(), Raft, broker.addr); !errors.Is(err, errNoLogin) {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	invited := make(chan error, 2)
	for range 2 {
		go func() { invited <- broker.hub.Invite(ctx, controller.addr) }()
	}
	var nc net.Conn
	for nc == nil {
		var who Identity
		var err error
		if nc, who, err = controller.hub.Open(t.Context(), Raft, broker.addr); err == nil && who.Node != 1 || err != nil && !errors.Is(err, errNoLogin) {
			t.Fatal(who, err)
		}
	}
	if err := <-invited; err != nil {
		t.Fatal(err)
	}
	if who := <-broker.opened; who.Node != 100 || !who.CannotDial {
		t.Errorf("%+v", who)
	}
	nc.Write([]byte{7})
	if b, err := io.ReadAll(nc); err != nil || len(b) != 1 || b[0] != 7 {
		t.Error(b, err)
	}
	nc.Close()

	// A Reverse stream that has ended is not used.
	for controller.hub.reverse.count(broker.addr) == 0 {
		runtime.Gosched()
	}
	cancel()
	if err := <-invited; err == nil {
		t.Error("the second Reverse stream was used")
	}
	if _, _, err := controller.hub.Open(t.Context(), Raft, broker.addr); !errors.Is(err, errNoLogin) {
		t.Error(err)
	}
}

// A node without credentials waits until it is invited, or has learned how to connect.
func TestOpenWaitsWithoutLogin(t *testing.T) {
	for _, isInvited := range []bool{true, false} {
		const cluster = "AAAAAAAAAAAAAAAAAAAAAA"
		controller, broker := newEnd(t, "", Identity{Cluster: cluster, Node: 100}, nil), newEnd(t, "", Identity{Cluster: cluster, Node: 1}, nil)
		dial := controller.hub.cfg.Dial
		var isKnown atomic.Bool
		controller.hub.cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if !isKnown.Load() {
				return nil, ErrNoLogin
			}
			return dial(ctx, network, address)
		}
		controller.hub.cfg.Connect = func(ctx context.Context, _, _ string) (net.Conn, error) { // a firewall drops it
			if isKnown.Store(!isInvited); isInvited {
				go func() { _ = broker.hub.Invite(t.Context(), controller.addr) }()
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
		nc, who, err := controller.hub.Open(t.Context(), Raft, broker.addr)
		if err != nil || who.Node != 1 {
			t.Fatalf("invited %v: node %d, %v", isInvited, who.Node, err)
		}
		nc.Close()
	}
}

// An invitation does not use up the other node's, which would make that node invite again.
func TestMutualInvitations(t *testing.T) {
	const cluster = "AAAAAAAAAAAAAAAAAAAAAA"
	a, b := newEnd(t, "", Identity{Cluster: cluster, Node: 1}, nil), newEnd(t, "", Identity{Cluster: cluster, Node: 2}, nil)
	go func() { _ = a.hub.Invite(t.Context(), b.addr) }()
	testwait.Condition(t, "b is invited", func() bool { return b.hub.reverse.count(a.addr) == 1 })
	go func() { _ = b.hub.Invite(t.Context(), a.addr) }()
	testwait.Condition(t, "a is invited", func() bool { return a.hub.reverse.count(b.addr) == 1 })
	if n := b.hub.reverse.count(a.addr); n != 1 {
		t.Errorf("b has %d Reverse streams, want 1", n)
	}
}

func (r *reverse) count(address string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.ready[address])
}
