package bootstrap

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/config"
	"weir/controller/raft"
	"weir/protocol"
)

// TestSeedsOf checks which addresses in the settings belong to other nodes. No name is looked up.
func TestSeedsOf(t *testing.T) {
	endpoints := []config.Listener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 9093, AdvertisedHost: "127.0.0.1", AdvertisedPort: 9093, Controller: true}}
	const client, controller = "PLAINTEXT://127.0.0.1:9092", "CONTROLLER://127.0.0.1:9093"
	for _, x := range []struct {
		name, voters, roles, listeners string
		want                           []string
	}{
		{"the address of a load balancer", "1@198.51.100.1:9093", "broker,controller", client + "," + controller, nil},
		{"three controllers", "1@198.51.100.1:9093,2@198.51.100.2:9093,3@198.51.100.3:9093", "controller", controller, []string{"198.51.100.2:9093", "198.51.100.3:9093"}},
		{"another controller", "2@198.51.100.2:9093", "broker", client, []string{"198.51.100.2:9093"}},
	} {
		s, _, err := config.Resolve(config.FromMap("test", map[string]string{
			"node.id": "1", "process.roles": x.roles, "controller.quorum.voters": x.voters, "controller.listener.names": "CONTROLLER", "listeners": x.listeners,
		}))
		if err != nil {
			t.Fatal(x.name, err)
		}
		if got := SeedsOf(t.Context(), s, endpoints).Others; !slices.Equal(got, x.want) {
			t.Errorf("%s: other nodes %v, want %v", x.name, got, x.want)
		}
	}
}

// names replaces DNS for a test. A name without addresses does not exist.
func names(t *testing.T, of func(host string) []string) {
	old := lookupIP
	t.Cleanup(func() { lookupIP = old })
	lookupIP = func(_ context.Context, _, host string) (ips []net.IP, err error) {
		for _, ip := range of(host) {
			ips = append(ips, net.ParseIP(ip))
		}
		if len(ips) == 0 {
			err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		return ips, err
	}
}

// TestSharedName checks that the name of several nodes belongs to none of them. Otherwise each node
// would found a cluster of its own.
func TestSharedName(t *testing.T) {
	names(t, func(string) []string { return []string{"127.0.0.1", "198.51.100.2"} })
	s, _, err := config.Resolve(config.FromMap("test", map[string]string{
		"node.id": "1", "process.roles": "controller", "controller.quorum.bootstrap.servers": "controllers.test:9093",
		"controller.listener.names": "CONTROLLER", "listeners": "CONTROLLER://127.0.0.1:9093",
	}))
	if err != nil {
		t.Fatal(err)
	}
	endpoints := []config.Listener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 9093, AdvertisedHost: "127.0.0.1", AdvertisedPort: 9093, Controller: true}}
	if got := SeedsOf(t.Context(), s, endpoints).Others; len(got) != 1 {
		t.Errorf("other nodes: %v, want the shared name", got)
	}
}

// TestLateName starts the first of two controllers before DNS has its name.
func TestLateName(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := int32(l.Addr().(*net.TCPAddr).Port)
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, l.Addr().String())
	}
	var asked atomic.Int32 // how often the other node was asked
	names(t, func(host string) []string {
		if host == "a.test" && asked.Load() > 0 {
			return []string{"127.0.0.1"}
		}
		return map[string][]string{"b.test": {"198.51.100.2"}}[host]
	})
	log := slog.New(slog.DiscardHandler)
	node := func(id string) Config {
		s, _, err := config.Resolve(config.FromMap("test", map[string]string{
			"node.id": id, "process.roles": "controller", "controller.quorum.bootstrap.servers": fmt.Sprintf("a.test:%d,b.test:%d", port, port),
			"controller.listener.names": "CONTROLLER", "listeners": fmt.Sprintf("CONTROLLER://127.0.0.1:%d", port),
		}))
		if err != nil {
			t.Fatal(err)
		}
		endpoints := []config.Listener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: port, AdvertisedHost: "127.0.0.1", AdvertisedPort: port, Controller: true}}
		c := rpc.New(rpc.Config{Settings: s, Endpoints: endpoints, NodeID: s.NodeID(), Dial: dial, Log: log})
		return Config{Settings: s, Endpoints: endpoints, Calls: c, NewID: func() protocol.UUID { return protocol.UUID{1} }, Log: log, Now: time.Now}
	}
	b := node("2")
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			asked.Add(1)
			go func() {
				var first [1]byte // which the server of a listener reads
				if _, err := io.ReadFull(nc, first[:]); err == nil {
					b.Calls.Accept(nc, first[:])
				}
			}()
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if f, err := Find(ctx, node("1")); err != nil || f.How != raft.Alone {
		t.Errorf("the first controller becomes %+v, %v; want the founder", f, err)
	}
}

// Several nodes of one host can use the same port on different loopback addresses.
func TestOtherLoopbackAddress(t *testing.T) {
	for _, x := range []struct {
		bound, address string
		own            bool
	}{
		{"127.0.0.2", "127.0.0.1:9092", false}, {"127.0.0.2", "localhost:9092", false}, {"localhost", "127.0.0.2:9092", false},
		{"127.0.0.1", "localhost:9092", true}, {"localhost", "127.0.0.1:9092", true}, {"", "127.0.0.2:9092", true},
	} {
		l := config.Listener{Host: x.bound, Port: 9092, AdvertisedHost: x.bound, AdvertisedPort: 9092}
		if own := isOwnAddress(t.Context(), x.address, []config.Listener{l}); own != x.own {
			t.Errorf("%+v: %v", x, own)
		}
	}
}
