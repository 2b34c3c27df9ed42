package quorum

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/config"
	"weir/internal/net/resolve"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// A recovery excludes a node to which it cannot connect, so it must wait for a slow DNS server.
func TestAskRemainsWaitsForDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, dialed := slog.New(slog.DiscardHandler), make(chan string, 1)
		names := resolve.New(t.Context(), func(ctx context.Context, _ string) ([]net.IPAddr, error) {
			return []net.IPAddr{{IP: net.IPv4(192, 0, 2, 1)}}, steady.Sleep(ctx, 3*time.Second)
		}, log)
		s, _, _ := config.Resolve()
		calls := rpc.New(rpc.Config{Settings: s, Endpoints: []config.Listener{{}}, Log: log,
			Dial: names.Dialer(func(_ context.Context, _, address string) (net.Conn, error) {
				dialed <- address
				return nil, &net.OpError{Op: "dial", Err: net.ErrClosed}
			})})
		defer calls.Close()
		if _, err := AskRemains(t.Context(), calls, protocol.UUID{}, "survivor.test:9093", false); err != nil || len(dialed) == 0 {
			t.Errorf("%d attempts to connect, error %v", len(dialed), err)
		}
	})
}
