package rpc

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/membership/stream"
	"weir/protocol"
)

func TestCopiesAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		static, _, err := config.Resolve()
		if err != nil {
			t.Fatal(err)
		}
		var hosts sync.Map
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			host, ok := hosts.Load(address)
			if !ok {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			mine, theirs := net.Pipe()
			go func() {
				var first [1]byte
				if _, err := io.ReadFull(theirs, first[:]); err == nil {
					_ = host.(*Calls).Accept(theirs, first[:]) // the caller gets the error
				}
			}()
			return mine, nil
		}
		start := func(node int32, address string) *Calls {
			x := New(Config{
				Settings: static, Endpoints: []config.Listener{{}}, Incarnation: protocol.UUID{address[0]}, Dial: dial,
				Log: slog.New(slog.DiscardHandler),
			})
			t.Cleanup(x.Close)
			x.SetCluster("cluster", node)
			hosts.Store(address, x)
			return x
		}
		server, original, twin := start(1, "a"), start(2, "b"), start(2, "c")
		echo := func(dst, question []byte, _ stream.Identity) ([]byte, error) { return append(dst, question...), nil }
		server.SetHandlers(map[Kind]Handler{Request: echo, Presence: echo})
		server.RejectCopies(func(node int32) string { return map[int32]string{1: "a", 2: "b"}[node] })
		want := func(what string, from *Calls, kind Kind, isAdmitted bool) {
			t.Helper()
			if err := from.Call(t.Context(), "a", kind, 0, new(int)); (err == nil) != isAdmitted {
				t.Errorf("%s: %v", what, err)
			}
		}
		want("a copy", twin, Request, false)
		want("its original", original, Request, true)
		want("a copy of the server", start(1, "d"), Request, false)
		want("a new node", start(3, "e"), Request, true)
		want("a copy that asks for admission", twin, Presence, true)
		recovered := start(2, "f")
		recovered.SetGeneration(stream.Generation(0).Next(1))
		want("a recovered copy", recovered, Presence, false)

		hosts.Delete("b")
		want("a node that has moved", start(2, "g"), Request, true)
		for _, isGone := range []bool{false, true} {
			time.Sleep(originalAbsence / 2) // virtual time: the verdict ages
			server.MayBeCopy(2, twin.incarnation)
			time.Sleep(recheckAfter / 2) // the check in the background ends
			want("a copy whose original is silent", twin, Request, isGone)
		}
	})
}
