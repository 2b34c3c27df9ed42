package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/proxy/filter"
	"weir/security"
)

func users(t *testing.T, session time.Duration, mechanisms ...string) *SASL {
	t.Helper()
	u, err := security.NewUsers([]security.User{{Name: "alice", Password: "a,b=c"}, {Name: "bob", Password: "secret"}}, mechanisms...)
	if err != nil {
		t.Fatal(err)
	}
	return &SASL{Users: u, Session: session}
}

// login authenticates a test client with the code that the proxy uses to authenticate to brokers.
func (c *client) login(mechanism, user, password string) error {
	l := &upstreamConn{Conn: c.Conn}
	return l.authenticate(context.Background(), &security.Credentials{Mechanism: mechanism, User: user, Password: password}, time.Now, l.roundTrip)
}

// each runs a test twice: with a port for each broker, and with one address for all.
func each(t *testing.T, f func(t *testing.T, v Cluster)) {
	t.Run("ports", func(t *testing.T) { f(t, Cluster{}) })
	t.Run("single", func(t *testing.T) { f(t, Cluster{Single: true}) })
}

// The proxy authenticates clients itself, in front of brokers without SASL.
func TestSASLEnds(t *testing.T) {
	each(t, func(t *testing.T, v Cluster) {
		f := trio(t)[0]
		seen := make(chan filter.Client, 100)
		v.SASL = users(t, time.Hour)
		v.Filters = []filter.Filter{hooks{{Key: filter.EveryKey, After: func(x *filter.Exchange) { seen <- x.Client }}}}
		p, _ := start(t, v, f.addr())
		for _, m := range security.Mechanisms {
			c := dial(t, p.Addr())
			if err := c.login(m, "alice", "a,b=c"); err != nil {
				t.Error(m, err)
			}
			if r := c.ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse); len(r.Brokers) != 3 {
				t.Errorf("%+v", r)
			}
			c.ask(version(kmsg.NewPtrListGroupsRequest(), 4))
			var last filter.Client
			for len(seen) > 0 {
				last = <-seen
			}
			if last.Principal != "User:alice" {
				t.Errorf("%+v", last)
			}
			// Re-authentication on the same connection.
			if err := c.login(m, "alice", "a,b=c"); err != nil {
				t.Error(m, err)
			}
			if err := c.login(m, "bob", "secret"); err == nil {
				t.Error("alice could re-authenticate as bob")
			}
		}
		for _, h := range f.requests() {
			if h.Key == int16(kmsg.SASLHandshake) || h.Key == int16(kmsg.SASLAuthenticate) {
				t.Error("a SASL request was forwarded upstream")
			}
		}
	})
}

// After a failed login the client gets the same delayed error for every cause, and the connection
// is closed.
func TestSASLRefuses(t *testing.T) {
	each(t, func(t *testing.T, v Cluster) {
		f := trio(t)[0]
		v.SASL = users(t, 0, "PLAIN", "SCRAM-SHA-256")
		p, l := start(t, v, f.addr())
		texts := map[string]bool{}
		for _, m := range []string{"PLAIN", "SCRAM-SHA-256"} {
			for _, who := range [][2]string{{"alice", "wrong"}, {"nobody", "wrong"}, {"nobody", "a,b=c"}} {
				c := dial(t, p.Addr())
				began := time.Now()
				err := c.login(m, who[0], who[1])
				if !errors.Is(err, protocol.SaslAuthenticationFailed) || time.Since(began) < failedLoginDelay {
					t.Errorf("%s %v: %v after %s", m, who, err, time.Since(began))
				}
				texts[fmt.Sprint(err)] = true
				if err := c.closed(); err != nil {
					t.Error(err)
				}
			}
		}
		if len(texts) != 1 {
			t.Errorf("the responses reveal what was wrong: %v", texts)
		}
		if strings.Contains(l.String(), "a,b=c") {
			t.Error("the log contains a password")
		}
		c := dial(t, p.Addr())
		if err := c.login("SCRAM-SHA-512", "alice", "a,b=c"); !errors.Is(err, protocol.UnsupportedSaslMechanism) {
			t.Error(err)
		}
		for name, test := range map[string]struct {
			sent kmsg.Request
			says string
		}{
			"early":     {version(kmsg.NewPtrMetadataRequest(), 12), "Metadata from a client that is not authenticated"},
			"too large": {&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: make([]byte, maxLoginBytes)}, "SaslAuthenticate of"},
		} {
			c := dial(t, p.Addr())
			if resp, err := c.try(test.sent); err == nil {
				t.Errorf("%s: %+v", name, resp)
			}
			l.await(t, test.says)
		}
		c = dial(t, p.Addr())
		if r := c.ask(&kmsg.SASLHandshakeRequest{Version: 0, Mechanism: "PLAIN"}).(*kmsg.SASLHandshakeResponse); r.ErrorCode != int16(protocol.UnsupportedVersion) {
			t.Errorf("%+v", r)
		}
		c = dial(t, p.Addr())
		if r := c.ask(version(kmsg.NewPtrSASLAuthenticateRequest(), 2)).(*kmsg.SASLAuthenticateResponse); r.ErrorCode != int16(protocol.IllegalSaslState) {
			t.Errorf("%+v", r)
		}
		versions := c.ask(version(kmsg.NewPtrApiVersionsRequest(), 3)).(*kmsg.ApiVersionsResponse)
		if k := versions.ApiKeys; len(k) != 2 || k[0].MinVersion != 0 || k[0].MaxVersion != 1 || k[1].ApiKey != 36 {
			t.Errorf("%+v", k)
		}
	})
}

// The proxy authenticates to brokers for clients without SASL or with other user names, and
// authenticates again before the session expires. The broker in this test is another proxy.
func TestSASLUpstream(t *testing.T) {
	for _, m := range security.Mechanisms {
		each(t, func(t *testing.T, v Cluster) {
			var ahead atomic.Int64
			now := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			f := newFake(t)
			f.answer = echo
			f.run(t)
			seen := make(chan string, 1000)
			watch := hooks{{Key: filter.EveryKey, After: func(x *filter.Exchange) { seen <- x.Client.Principal }}}
			inner, err := Start(Config{Now: now, Clusters: []Cluster{{Upstream: []string{f.addr()}, Listen: "127.0.0.1:0", SASL: users(t, 10*time.Minute), Filters: []filter.Filter{watch}}}})
			if err != nil {
				t.Fatal(err)
			}
			defer inner.Close()
			v.Upstream, v.Listen = []string{inner.Addr()}, "127.0.0.1:0"
			v.UpstreamSASL = &security.Credentials{Mechanism: m, User: "bob", Password: "secret"}
			outer, err := Start(Config{Now: now, Clusters: []Cluster{v}})
			if err != nil {
				t.Fatal(err)
			}
			defer outer.Close()
			c := dial(t, outer.Addr())
			for range 5 {
				for i := range int32(20) {
					if r := c.ask(ids(i)).(*initResponse); r.ProducerID != int64(i) {
						t.Fatalf("%+v", r)
					}
				}
				ahead.Add(int64(9*time.Minute + 30*time.Second))
			}
			for len(seen) > 1 {
				<-seen
			}
			if got := <-seen; got != "User:bob" {
				t.Error(got)
			}
			// A client that tries SASL on a listener without it gets the same error as
			// from Kafka.
			if err := c.login("PLAIN", "alice", "x"); !errors.Is(err, protocol.IllegalSaslState) {
				t.Error(err)
			}
			swapped := v
			swapped.SASL = users(t, 0)
			if err := outer.Reload([]Cluster{swapped}); err != nil {
				t.Fatal(err)
			}
			c = dial(t, outer.Addr())
			if err := c.login(m, "alice", "a,b=c"); err != nil {
				t.Error(err)
			}
			c.ask(ids(1))
			wrong := v
			wrong.UpstreamSASL = &security.Credentials{Mechanism: m, User: "bob", Password: "wrong"}
			if err := outer.Reload([]Cluster{wrong}); err != nil {
				t.Fatal(err)
			}
			if r, err := dial(t, outer.Addr()).try(ids(1)); err == nil && r.(*initResponse).ErrorCode == 0 {
				t.Errorf("%+v", r)
			}
		})
	}
}

// The SASL token of a later login stays valid after its frame is released and reused.
func TestOwnAnswersOutliveTheirFrames(t *testing.T) {
	said := kmsg.NewPtrSASLAuthenticateResponse()
	said.SASLAuthBytes = []byte("r=nonce,s=salt,i=4096")
	a := &brokerCall{key: said.Key(), pooled: buffer.Get(1 << 10), memory: &memoryBudgets{}}
	a.frame = said.AppendTo(append(a.pooled.B[:0], 0, 0, 0, 0))
	frame := a.frame
	resp, err := a.takeResponse()
	clear(frame)
	if err != nil || string(resp.(*kmsg.SASLAuthenticateResponse).SASLAuthBytes) != string(said.SASLAuthBytes) {
		t.Errorf("%+v, %v", resp, err)
	}
}

// A client that does not authenticate again loses its connection when the session expires.
func TestSASLSessionEnds(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	f.run(t)
	var ahead atomic.Int64
	p, err := Start(Config{
		Now:      func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) },
		Clusters: []Cluster{{Upstream: []string{f.addr()}, Listen: "127.0.0.1:0", SASL: users(t, time.Minute)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	c := dial(t, p.Addr())
	if err := c.login("PLAIN", "bob", "secret"); err != nil {
		t.Fatal(err)
	}
	c.ask(ids(1))
	ahead.Store(int64(time.Minute))
	if r, err := c.try(ids(1)); err == nil {
		t.Errorf("%+v", r)
	}
}

// Brokers are reached through SOCKS5 and HTTP proxies.
func TestVia(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	f.run(t)
	for _, scheme := range []string{"socks5", "http"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go forwardTo(l, scheme, "me", "pass", f.addr())
		for _, test := range []struct {
			user string
			ok   bool
		}{{"me:pass@", true}, {"me:no@", false}, {"", false}} {
			p, said := start(t, Cluster{Via: mustURL(t, scheme+"://"+test.user+l.Addr().String())}, "kafka.test:9092")
			r, err := dial(t, p.Addr()).try(ids(7))
			if test.ok && (err != nil || r.(*initResponse).ProducerID != 7) || !test.ok && err == nil {
				t.Errorf("%s %q: %v, %v\n%s", scheme, test.user, r, err, said)
			}
			if !test.ok && !strings.Contains(said.String(), "through proxy "+l.Addr().String()) {
				t.Error(said)
			}
		}
	}
}
