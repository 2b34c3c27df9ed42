package store

import (
	"context"
	"encoding/binary"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

// joinDropper drops JoinGroup requests.
type joinDropper struct {
	net.Conn
	dropped *atomic.Bool
}

func (c joinDropper) Write(p []byte) (int, error) {
	if len(p) >= 6 && kmsg.Key(binary.BigEndian.Uint16(p[4:])) == kmsg.JoinGroup {
		c.dropped.Store(true)
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// If all nodes stop together, a registry can be in a rebalance that never completes.
func TestLeaveDuringJoin(t *testing.T) {
	t.Parallel()
	var dropped, left atomic.Bool
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return joinDropper{nc, &dropped}, nil
	}
	e, err := joinElection(&Config{Topic: "_schemas", Group: "g", Address: "http://127.0.0.1:1", Client: []kgo.Opt{
		kgo.SeedBrokers(brokertest.Start(t).Addr()), kgo.Dialer(dial), kgo.AllowAutoTopicCreation(), kgo.RebalanceTimeout(time.Hour),
	}})
	if err != nil {
		t.Fatal(err)
	}
	testwait.Condition(t, "the registry is joining", dropped.Load)
	go func() {
		e.leave("g")
		left.Store(true)
	}()
	testwait.Condition(t, "the registry has left", left.Load)
}
