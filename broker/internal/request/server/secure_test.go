package server

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"testing"
	"time"

	"weir/broker/internal/request/api"
)

// A client that resets its connection during the TLS handshake was not refused, so the broker logs
// no warning. A client that does not speak TLS was refused.
func TestLostHandshake(t *testing.T) {
	for _, c := range []struct {
		name, sent string
		warns      bool
	}{
		{"reset", "\x16\x03\x01", false},
		{"no TLS", "GET / HTTP/1.1\r\n\r\n", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			client, nc := connectPair(t)
			if _, err := client.Write([]byte(c.sent)); err != nil {
				t.Fatal(err)
			}
			if !c.warns {
				goesNow(client)
			}
			var log bytes.Buffer
			s := newServer(Config{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now})
			x := &conn{srv: s, nc: nc, ctx: t.Context(), session: api.Session{ListenerName: "TLS"}, tls: tls.Server(nc, &tls.Config{})}
			x.logRefusal(x.handshakeTLS())
			if warned := log.Len() > 0; warned != c.warns {
				t.Errorf("log: %q", log.String())
			}
		})
	}
}
