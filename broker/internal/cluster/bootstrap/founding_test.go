package bootstrap

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/config"
	"weir/controller/raft"
	"weir/protocol"
)

// TestRequireAll starts the first of the empty nodes a, b and c. A node that does not respond may
// have the data of a cluster.
func TestRequireAll(t *testing.T) {
	for _, x := range []struct {
		name       string
		requireAll bool
		b, c       string // the nodes that these names lead to; "" for none
		bootstraps bool
	}{
		{"all respond", true, "b", "c", true},
		{"most respond", true, "b", "", false},
		{"most respond, by default", false, "b", "", true},
		{"two names lead to one node", true, "b", "b", false},
		{"a name leads to the first node", true, "b", "a", false},
		{"all names lead to the first node", true, "a", "a", false},
	} {
		t.Run(x.name, func(t *testing.T) {
			leadsTo := map[string]string{"a.test": "a", "b.test": x.b, "c.test": x.c}
			names(t, func(host string) []string {
				if leadsTo[host] == "a" {
					return []string{"127.0.0.1"}
				}
				return nil
			})
			s, _, err := config.Resolve(config.FromMap("test", map[string]string{
				"process.roles": "controller", "controller.listener.names": "CONTROLLER", "listeners": "CONTROLLER://127.0.0.1:9093",
				"controller.quorum.bootstrap.servers": "a.test:9093,b.test:9093,c.test:9093", requireAll: strconv.FormatBool(x.requireAll),
			}))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			listening := map[string]string{}
			dial := func(ctx context.Context, network, address string) (net.Conn, error) {
				host, _, _ := strings.Cut(address, ":")
				if leadsTo[host] == "" {
					return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
				}
				return new(net.Dialer).DialContext(ctx, network, listening[leadsTo[host]])
			}
			var waited atomic.Bool
			first := Config{
				Settings: s, Incarnation: protocol.UUID{'a'}, Log: slog.New(slog.DiscardHandler),
				Endpoints: []config.Listener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 9093, AdvertisedHost: "127.0.0.1", AdvertisedPort: 9093, Controller: true}},
				NewID:     func() protocol.UUID { return protocol.UUID{1} },
				Now: func() time.Time { // called after a round that has decided nothing
					waited.Store(true)
					cancel()
					return time.Now()
				},
			}
			for _, node := range []string{"c", "b", "a"} {
				first.Calls = rpc.New(rpc.Config{Settings: s, Endpoints: first.Endpoints, Incarnation: protocol.UUID{node[0]}, Dial: dial, Log: first.Log})
				listening[node] = serve(t, first.Calls)
			}
			f, err := Find(ctx, first)
			if got := err == nil && f.How == raft.Alone; got != x.bootstraps || waited.Load() == x.bootstraps {
				t.Errorf("bootstraps: %v, waited: %v, error: %v", got, waited.Load(), err)
			}
		})
	}
}

// serve accepts calls of other nodes until the test ends, and returns the address.
func serve(t *testing.T, calls *rpc.Calls) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				var first [1]byte // which the server of a listener reads
				if _, err := io.ReadFull(nc, first[:]); err == nil {
					_ = calls.Accept(nc, first[:]) // the caller sees a failure
				}
			}()
		}
	}()
	return l.Addr().String()
}
