package rest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/brokertest"
	"weir/security/web"
	"weir/services/rest/schemas"
	v3 "weir/services/rest/v3"
)

// oneUser admits everybody as the same caller, until it is revoked.
type oneUser struct {
	caller  web.Caller
	revoked atomic.Bool
}

func (*oneUser) Methods() web.Methods { return web.Methods{Password: true} }

func (u *oneUser) Authenticate(context.Context, web.Credentials) (*web.Caller, error) {
	if u.revoked.Load() {
		return nil, u.Methods().Reject("revoked")
	}
	return new(u.caller), nil
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestStreamEndsWhenItsUserIsRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := brokertest.NewNetwork(t)
		b := brokertest.Start(t, brokertest.WithNetwork(network))
		user := &oneUser{caller: web.Caller{Principal: "User:a", User: "a", ID: "a", Bootstrap: b.Addr(), Dial: network.Dial}}
		proxy := New(Config{Gate: web.NewGate(web.GateConfig{Authenticator: user}), V3: &v3.Config{Log: slog.New(slog.DiscardHandler)},
			Schemas: func(*web.Place) *schemas.Client { return nil }})
		defer proxy.Close()
		server, listener := &http.Server{Handler: proxy}, must(network.Listen("tcp", "127.0.0.1:0"))
		go func() { _ = server.Serve(listener) }() // fails at Close
		defer server.Close()

		nc := must(network.Dial(t.Context(), "tcp", listener.Addr().String()))
		defer nc.Close()
		fmt.Fprintf(nc, "POST /v3/clusters/%s/topics/t/records HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic YTpi\r\n"+
			"Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n", b.ClusterID())
		sendRecord(nc)
		resp := must(http.ReadResponse(bufio.NewReader(nc), nil))
		defer resp.Body.Close()
		time.Sleep(5 * time.Minute) // a valid user's stream survives many checks
		sendRecord(nc)
		time.Sleep(time.Second) // the record is produced, and the check that is due now has ended

		user.revoked.Store(true)
		_ = nc.SetReadDeadline(time.Now().Add(time.Minute))
		answers, err := io.ReadAll(resp.Body)
		if _, last, _ := strings.Cut(string(answers), `"offset":1`); !errors.Is(err, io.ErrUnexpectedEOF) || !strings.Contains(last, "Unauthorized") {
			t.Errorf("want two offsets, a rejection and a closed connection; got %v:\n%s", err, answers)
		}
	})
}

func sendRecord(nc net.Conn) {
	const record = `{"value":{"type":"JSON","data":1}}`
	fmt.Fprintf(nc, "%x\r\n%s\r\n", len(record), record)
}
