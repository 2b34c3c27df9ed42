package server

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/request/api"
)

// A client that sends nothing, or a byte now and then, is disconnected after loginTimeout. So
// clients that never log in cannot use up the connections.
func TestLoginsHaveATimeLimit(t *testing.T) {
	for name, open := range map[string]func(c *conn){
		"TLS":  func(c *conn) { c.tls = tls.Server(c.nc, &tls.Config{}) },
		"SASL": func(c *conn) { c.login = &saslLogin{conn: c} },
	} {
		for _, drips := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				client, nc := net.Pipe()
				defer client.Close()
				var log bytes.Buffer
				s := newServer(Config{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now})
				s.memory = testMemory()
				c := &conn{srv: s, nc: nc, ctx: t.Context(), session: api.Session{ListenerName: name}}
				c.reader = frameReader{transport: nc, max: 1000, limit: requestLimit, memory: s.memory, ctx: t.Context()}
				open(c)
				if drips {
					go func() {
						// These bytes begin a TLS record, and a long frame.
						for _, b := range []byte{0x16, 3, 1} {
							time.Sleep(loginTimeout / 4)
							client.Write([]byte{b})
						}
					}()
				}
				start := time.Now()
				if c.authenticate() {
					t.Errorf("%s: the client is logged in", name)
				}
				nc.Close()
				if took := time.Since(start); took != loginTimeout {
					t.Errorf("%s, drips = %v: disconnected after %v, want %v", name, drips, took, loginTimeout)
				}
				if !strings.Contains(log.String(), "the client did not authenticate within 30s") {
					t.Errorf("%s, drips = %v: log %q", name, drips, log.String())
				}
			})
		}
	}
}

// A client that speaks TLS on a listener without it is disconnected at once, also while the broker
// starts and other clients wait. It may be another node, which then tries without TLS.
func TestTLSOnPlaintextListener(t *testing.T) {
	client, nc := net.Pipe()
	defer client.Close()
	s := newServer(Config{
		Log: slog.New(slog.DiscardHandler), Now: time.Now,
		Streams: Streams{Prefix: 0xC7, Accept: func(net.Conn, []byte) error { return nil }},
	})
	s.memory = testMemory()
	c := &conn{srv: s, nc: nc, ctx: t.Context()}
	c.reader = frameReader{transport: nc, max: 1000, limit: requestLimit, memory: s.memory, ctx: t.Context()}
	go client.Write([]byte{0x16, 3, 1, 1, 0})
	if !c.prepare() {
		t.Fatal("the connection has ended without a reason")
	}
	if _, err := c.reader.nextFrame(); err == nil || !strings.Contains(err.Error(), "uses TLS") {
		t.Error(err)
	}
}
