package bootstrap

import (
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/config"
	"weir/controller/raft"
	"weir/internal/net/resolve"
	"weir/internal/sys/steady"
	"weir/protocol"
)

var ownEndpoints = []config.Listener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 9093, AdvertisedHost: "127.0.0.1", AdvertisedPort: 9093, Controller: true}}

func controllerSettings(t *testing.T, key, value string) *config.Static {
	s, _, err := config.Resolve(config.FromMap("test", map[string]string{
		"node.id": "1", "process.roles": "controller", "controller.listener.names": "CONTROLLER", "listeners": "CONTROLLER://127.0.0.1:9093", key: value,
	}))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestVotersNeedNoLookup(t *testing.T) {
	names(t, func(host string) []string {
		t.Errorf("looked up %s", host)
		return nil
	})
	s := controllerSettings(t, "controller.quorum.voters", "1@a.test:9093,2@b.test:9093")
	if got := SeedsOf(t.Context(), s, ownEndpoints).Others; !slices.Equal(got, []string{"b.test:9093"}) {
		t.Errorf("other nodes: %v", got)
	}
}

// TestSlowDNS starts an empty controller in virtual time. Another empty one runs at 198.51.100.2.
func TestSlowDNS(t *testing.T) {
	const (
		own, other = "127.0.0.1", "198.51.100.2"
		member     = "198.51.100.4" // of a cluster
		slow       = 3 * time.Second
		never      = time.Minute
		three      = "a.test:9093,b.test:9093,c.test:9093"
	)
	type record struct {
		ip    string
		delay time.Duration
	}
	for _, x := range []struct {
		name, servers string
		zone          map[string]record // DNS is silent about other names
		within        time.Duration     // until it bootstraps
	}{
		{"one of three is silent", three, map[string]record{"a.test": {own, 0}, "b.test": {other, 0}}, dnsGrace + time.Second},
		{"two of five are silent", three + ",d.test:9093,e.test:9093",
			map[string]record{"a.test": {own, 0}, "d.test": {other, 0}, "e.test": {"198.51.100.3", 0}}, dnsGrace + time.Second},
		{"its own name is slow", three, map[string]record{"a.test": {own, slow}, "b.test": {other, 0}}, dnsGrace + slow},
		{"one of three is slow", three, map[string]record{"a.test": {own, 0}, "b.test": {other, 0}, "c.test": {"198.51.100.3", slow}}, 2 * slow},
		{"a member's first query is lost", three,
			map[string]record{"a.test": {own, 0}, "b.test": {other, 0}, "c.test": {member, 5 * time.Second}}, never},
		{"the only name is slow", "a.test:9093", map[string]record{"a.test": {own, slow}}, 2 * slow},
		{"the only name is silent", "a.test:9093", nil, never},
		{"the only name is slow, and another node's", "a.test:9093", map[string]record{"a.test": {other, slow}}, never},
		{"the others are silent", three, map[string]record{"a.test": {own, 0}}, never},
		{"a slow second name is no majority", three, map[string]record{"a.test": {own, 0}, "b.test": {own, slow}, "c.test": {"198.51.100.9", 0}}, never},
	} {
		t.Run(x.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := slog.New(slog.DiscardHandler)
				cache := resolve.New(t.Context(), func(ctx context.Context, host string) ([]net.IPAddr, error) {
					r, ok := x.zone[host]
					if !ok {
						r.delay = time.Hour
					}
					return []net.IPAddr{{IP: net.ParseIP(r.ip)}}, steady.Sleep(ctx, r.delay)
				}, log)
				nodes := map[string]*rpc.Calls{}
				dial := cache.Dialer(func(_ context.Context, _, address string) (net.Conn, error) {
					if nodes[address] == nil {
						return nil, io.ErrClosedPipe
					}
					near, far := net.Pipe()
					go func() {
						var first [1]byte // which the server of a listener reads
						if _, err := io.ReadFull(far, first[:]); err == nil {
							_ = nodes[address].Accept(far, first[:]) // the caller sees a failure
						}
					}()
					return near, nil
				})
				s := controllerSettings(t, "controller.quorum.bootstrap.servers", x.servers)
				for i, ip := range []string{own, other, "198.51.100.3", member} {
					calls := rpc.New(rpc.Config{Settings: s, Endpoints: ownEndpoints, Incarnation: protocol.UUID{byte(i + 1)}, Dial: dial, Log: log})
					defer calls.Close()
					nodes[ip+":9093"] = calls
					if ip == member {
						calls.SetCluster("c", 4)
					}
				}
				ctx, cancel := context.WithTimeout(resolve.NewContext(t.Context(), cache), x.within)
				defer cancel()
				f, err := Find(ctx, Config{Settings: s, Endpoints: ownEndpoints, Incarnation: protocol.UUID{1}, Calls: nodes[own+":9093"],
					NewID: func() protocol.UUID { return protocol.UUID{1} }, Log: log, Now: time.Now})
				if got := err == nil && ctx.Err() == nil && f.How == raft.Alone; got != (x.within != never) {
					t.Errorf("bootstraps within %v of virtual time: %v, error: %v", x.within, got, err)
				}
			})
		})
	}
}
