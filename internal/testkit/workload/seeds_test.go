package workload

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testwait"
)

func TestClientFollowsNewSeeds(t *testing.T) {
	ctx, cancel := context.WithCancel(testwait.Context(t))
	defer cancel()
	var seed atomic.Value
	seed.Store("127.0.0.1:1")
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		if seed.Store("127.0.0.1:2"); address == seed.Load() {
			cancel()
		}
		return nil, net.ErrClosed
	}
	w := &Workload{reporter: newReporter(t), alive: ctx, cfg: Config{Client: func() []kgo.Opt {
		return []kgo.Opt{kgo.SeedBrokers(seed.Load().(string)), kgo.Dialer(dial)}
	}}}
	client := w.newClient()
	defer client.Close()
	if err := errors.Join(client.Ping(ctx), client.Ping(ctx)); !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("the client has not dialed the new seed: %v", err)
	}
}
