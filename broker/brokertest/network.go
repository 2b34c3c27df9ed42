package brokertest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/control"
	"weir/config"
	"weir/internal/net/memnet"
)

// drainTime is the virtual time in which the goroutines of closed brokers and clients end. Raft and
// Serf leave some that wait for a timer, and a bubble's clock stops when its test has ended.
const drainTime = time.Minute

// Network is an in-memory network with one host, 127.0.0.1, and no latency. It lets brokers and their
// clients run in the virtual time of [testing/synctest.Test]:
//
//	network := brokertest.NewNetwork(t)
//	b := brokertest.Start(t, brokertest.WithNetwork(network))
//	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.Dialer(network.Dial))
//
// It also works in real time. docs/stack/go.md has a complete example, and
// docs/reference/brokertest.md the limits.
type Network struct {
	process networkProcess
	virtual bool        // created in a bubble
	crossed atomic.Bool // a caller got errCrossed
}

// networkProcess hides memnet.Process, whose generic types each importer would compile again.
type networkProcess interface {
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	Listen(network, address string) (net.Listener, error)
	ListenPacket(network, address string) (net.PacketConn, error)
	Kill()
}

// NewNetwork returns a network that is closed when the test ends. Call it inside the bubble that
// uses it. Several brokers and clusters can share it.
func NewNetwork(t testing.TB) *Network {
	n := &Network{process: memnet.New(0).Process("127.0.0.1"), virtual: inBubble()}
	t.Cleanup(func() {
		if n.crossed.Load() {
			t.Logf("%v", errCrossed) // clients retry a dial, and report only their timeout
		}
		n.process.Kill()
		if n.virtual {
			time.Sleep(drainTime)
		}
	})
	return n
}

var errCrossed = errors.New("brokertest: a Network cannot be used both inside and outside synctest.Test: " +
	"create it, its brokers and their clients inside the same one")

// checkCaller rejects the use of a network both in a bubble and in real time, for which the runtime
// would end the process. It cannot tell two bubbles apart.
func (n *Network) checkCaller() error {
	switch {
	case n == nil || n.process == nil:
		return errors.New("brokertest: a Network must come from NewNetwork")
	case n.virtual != inBubble():
		n.crossed.Store(true)
		return errCrossed
	}
	return nil
}

// Dial connects to an address on the network. It has the signature of [net.Dialer.DialContext].
func (n *Network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if err := n.checkCaller(); err != nil {
		return nil, err
	}
	return n.process.Dial(ctx, network, address)
}

// Listen opens a port on the network, for a proxy or another server of the test. It has the signature
// of [net.Listen].
func (n *Network) Listen(network, address string) (net.Listener, error) {
	if err := n.checkCaller(); err != nil {
		return nil, err
	}
	return n.process.Listen(network, address)
}

// WithNetwork runs brokers on n instead of real sockets. Clients must connect with [Network.Dial].
func WithNetwork(n *Network) Option { return func(o *options) { o.network = n } }

var processStart = time.Now()

// inBubble reports whether the clock is that of a synctest bubble, which starts in the year 2000. The
// real clock has a monotonic reading, which Round strips, and so is never before the process's start.
func inBubble() bool {
	now := time.Now()
	return now.Before(processStart) || now.String() == now.Round(0).String()
}

// brokerConfig returns the dependencies of brokers on n. A nil n stands for the real network.
func (n *Network) brokerConfig(t testing.TB, logger *slog.Logger, settings *config.Static) broker.Config {
	t.Helper()
	if n == nil {
		if inBubble() {
			t.Fatalf("brokertest: real sockets stop the clock of synctest.Test: create a network with " +
				"brokertest.NewNetwork, pass brokertest.WithNetwork, and connect clients with its Dial")
		}
		return broker.Config{Logger: logger}
	}
	if err := n.checkCaller(); err != nil {
		t.Fatalf("%v", err)
	}
	// A broker resolves host names with the real resolver, whose state cannot be shared by bubbles.
	listeners, _ := settings.Listeners() // the start reports the error
	for _, l := range listeners {
		if !net.ParseIP(l.AdvertisedHost).IsLoopback() {
			t.Fatalf("brokertest: listener %s has the host %q, but an in-memory network needs 127.0.0.1",
				l.Name, l.AdvertisedHost)
		}
	}
	p := n.process
	return broker.Config{Logger: logger, Dial: p.Dial, Listen: p.Listen, ListenPacket: p.ListenPacket}
}

// networks maps the *control.Control of running brokers to their *Network, if they have one.
var networks sync.Map

// register lets listenBeside find n until the test ends. n and api can be nil.
func (n *Network) register(t testing.TB, api *control.Control) {
	if n != nil && api != nil {
		networks.Store(api, n)
		t.Cleanup(func() { networks.Delete(api) })
	}
}

// listenBeside listens on a free port of the network on which api's brokers run.
func listenBeside(api *control.Control) (net.Listener, error) {
	listen := net.Listen
	if n, ok := networks.Load(api); ok {
		listen = n.(*Network).Listen
	}
	return listen("tcp", "127.0.0.1:0")
}
