package broker_test

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/config"
)

// A broker joins its cluster and stops, although the lookup of its first seed never ends.
func TestSilentDNS(t *testing.T) {
	first, _ := testbed.StartBroker(t, nil)
	s, _, err := config.Resolve(config.FromMap("test", map[string]string{
		"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0", "cluster.join": "silent.test:9092," + first.Addr(),
	}))
	if err != nil {
		t.Fatal(err)
	}
	c := broker.WithLookup(broker.Config{
		Settings: s, Logger: slog.New(slog.DiscardHandler),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if !strings.HasPrefix(address, "127.0.0.1:") {
				t.Errorf("the dialer would wait for DNS about %s", address)
				return nil, net.ErrClosed
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}, func(ctx context.Context, _ string) ([]net.IPAddr, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	b, err := broker.Start(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Close(); err != nil {
		t.Error(err)
	}
}
