package liveness

import (
	"context"
	"io"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/config"
	"weir/internal/net/memnet"
	"weir/membership/stream"
	"weir/protocol"
)

func TestConfirmTimeoutsFollowTheLoad(t *testing.T) {
	var c confirmTimeouts
	now := time.Unix(1e9, 0)
	for _, x := range []struct {
		after    time.Duration
		overload bool
		factor   time.Duration
	}{
		{0, false, 1}, {0, true, 2}, {time.Second, true, 2}, {time.Second, true, 4}, {doublingPause, true, 8},
		{doublingPause, true, 8}, {halvingPause, false, 4}, {time.Hour, false, 1}, {0, true, 2},
	} {
		if now = now.Add(x.after); x.overload {
			c.noteOverload(now)
		}
		if got := c.timeout(now); got != x.factor*confirmTimeout {
			t.Fatalf("%+v: %v", x, got)
		}
	}
}

func TestVerdicts(t *testing.T) {
	settings, _, err := config.Resolve()
	if err != nil {
		t.Fatal(err)
	}
	failDial := func(errno error) func(context.Context) error {
		return func(context.Context) error { return &net.OpError{Op: "dial", Err: errno} }
	}
	hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	for name, x := range map[string]struct {
		dial       func(context.Context) error
		wrongFirst bool // an earlier verdict was wrong
		silent     bool
		took       time.Duration // on the test's clock; checked for a verdict
	}{
		"refused":               {dial: failDial(syscall.ECONNREFUSED), silent: true},
		"refused, overloaded":   {dial: failDial(syscall.ECONNREFUSED), wrongFirst: true, silent: true},
		"lost host":             {dial: hang, silent: true, took: 3 * confirmTimeout},
		"lost host, overloaded": {dial: hang, wrongFirst: true, silent: true, took: 6 * confirmTimeout},
		"closed":                {dial: func(context.Context) error { return io.EOF }, silent: true, took: 3 * confirmTimeout},
		"no descriptors":        {dial: failDial(syscall.EMFILE)},
		"this node is late": {dial: func(ctx context.Context) error {
			<-ctx.Done()
			<-time.After(time.Second)
			return ctx.Err()
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := slog.New(slog.DiscardHandler)
			calls := rpc.New(rpc.Config{Settings: settings, Endpoints: []config.Listener{{}}, Log: log,
				Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return nil, x.dial(ctx) }})
			defer calls.Close()
			w, process := New(t.Context(), Config{Calls: calls, Log: log}), protocol.UUID{1}
			if x.wrongFirst {
				w.setGone(2, process)
				w.setAlive(2, process)
			}
			begin := time.Now()
			if silent := w.isSilent(process, "127.0.0.1:1"); silent != x.silent || silent && time.Since(begin) != x.took {
				t.Errorf("%s: silent %v after %v", name, silent, time.Since(begin))
			}
		})
	}
}

// A dedicated controller has neither credentials for a broker nor a Reverse stream. Its verdicts are as
// right and as quick as those of other nodes.
func TestVerdictsWithoutLogin(t *testing.T) {
	settings, _, err := config.Resolve()
	if err != nil {
		t.Fatal(err)
	}
	for name, x := range map[string]struct {
		serve  func(net.Conn)
		fault  func(*memnet.Process)
		silent bool
		within time.Duration
	}{
		"running": {serve: func(nc net.Conn) {
			if b, err := io.ReadAll(nc); len(b) > 0 || err != nil {
				t.Errorf("the broker has read %q, %v", b, err)
			}
			nc.Close()
		}, within: confirmTimeout},
		"killed":         {fault: (*memnet.Process).Kill, silent: true},
		"lost host":      {fault: (*memnet.Process).PowerOff, silent: true, within: 3 * confirmTimeout},
		"frozen":         {serve: func(net.Conn) {}, silent: true, within: 3 * confirmTimeout},
		"behind a relay": {serve: func(nc net.Conn) { nc.Close() }, silent: true, within: 3 * confirmTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			network, log := memnet.New(1), slog.New(slog.DiscardHandler)
			controller, broker := network.Process("192.0.2.1"), network.Process("192.0.2.2")
			defer controller.Kill()
			defer broker.Kill()
			l, err := broker.Listen("tcp", "192.0.2.2:9092")
			if err != nil {
				t.Fatal(err)
			}
			go func() {
				for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
					x.serve(nc)
				}
			}()
			if x.fault != nil {
				x.fault(broker)
			}
			calls := rpc.New(rpc.Config{Settings: settings, Endpoints: []config.Listener{{}}, Log: log, Connect: controller.Dial,
				Dial: func(context.Context, string, string) (net.Conn, error) { return nil, stream.ErrNoLogin }})
			defer calls.Close()
			begin := time.Now()
			silent := New(t.Context(), Config{Calls: calls, Log: log}).isSilent(protocol.UUID{1}, "192.0.2.2:9092")
			if silent != x.silent || time.Since(begin) > x.within {
				t.Errorf("%s: silent %v after %v", name, silent, time.Since(begin))
			}
		})
	}
}
