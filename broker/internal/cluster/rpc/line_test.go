package rpc

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"

	"weir/config"
	"weir/membership/stream"
)

func TestLineKeepsItsStream(t *testing.T) {
	static, _, err := config.Resolve()
	if err != nil {
		t.Fatal(err)
	}
	endpoints := []config.Listener{{Name: "PLAINTEXT", AdvertisedHost: "127.0.0.1", AdvertisedPort: 1, InterBroker: true}}
	c := Config{Settings: static, Endpoints: endpoints, Log: slog.New(slog.DiscardHandler)}
	server := New(c)
	defer server.Close()
	server.SetHandlers(map[Kind]Handler{
		Status: func(dst, question []byte, _ stream.Identity) ([]byte, error) { return append(dst, question...), nil },
	})
	var accepted []net.Conn
	c.Dial = func(context.Context, string, string) (net.Conn, error) {
		mine, theirs := net.Pipe()
		accepted = append(accepted, theirs)
		go func() {
			var first [1]byte
			if _, err := io.ReadFull(theirs, first[:]); err == nil {
				_ = server.Accept(theirs, first[:]) // the caller gets the error
			}
		}()
		return mine, nil
	}
	client := New(c)
	defer client.Close()
	line := client.NewLine(t.Context())
	call := func(step, address string, wantStreams int) {
		t.Helper()
		var echo string
		if err := line.Call(t.Context(), address, Status, step, &echo); err != nil || echo != step || len(accepted) != wantStreams {
			t.Fatalf("%s: response %q, %v, after %d streams; want %d", step, echo, err, len(accepted), wantStreams)
		}
	}
	call("first call", "a:1", 1)
	call("second call", "a:1", 1)
	accepted[0].Close()
	call("restarted node", "a:1", 2)
	call("other node", "b:1", 3)
	client.SetGeneration(stream.Generation(0).Next(1))
	call("recovered cluster", "b:1", 4)
}
