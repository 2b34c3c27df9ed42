package proxy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/security"
	"weir/security/securitytest"
)

func loadTLS(t *testing.T, f security.TLSFiles) *security.TLS {
	t.Helper()
	x, err := security.LoadTLS(f)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// secure returns a client connection with TLS to the server name.
func secure(t *testing.T, addr, name string, ca string, with *security.TLS) *client {
	t.Helper()
	c := dial(t, addr)
	cfg := with.Client(name)
	if ca != "" {
		pem, err := os.ReadFile(ca)
		if err != nil {
			t.Fatal(err)
		}
		cfg.RootCAs = x509.NewCertPool()
		cfg.RootCAs.AppendCertsFromPEM(pem)
	}
	c.Conn = tls.Client(c.Conn, cfg)
	return c
}

// Both sides use TLS with client certificates. Records pass unchanged, and clients without a
// certificate are refused.
func TestTLSBothSides(t *testing.T) {
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "server", "127.0.0.1", "proxy.test")
	clientCert, clientKey := ca.Issue(t, "alice")
	proxyCert, proxyKey := ca.Issue(t, "proxy")
	server := loadTLS(t, security.TLSFiles{Cert: cert, Key: key, CA: ca.File})
	cfg, err := server.Server()
	if err != nil {
		t.Fatal(err)
	}
	f := newFake(t)
	plain := f.l
	f.l = tls.NewListener(plain, cfg)
	f.answer = echo
	f.run(t)
	_, port, _ := net.SplitHostPort(plain.Addr().String())
	seen := make(chan filter.Exchange, 100)
	watch := hooks{{Key: filter.EveryKey, After: func(x *filter.Exchange) { seen <- *x }}}
	// The certificate is only valid for proxy.test, so connecting by address fails.
	p, l := start(t, Cluster{TLS: server, UpstreamTLS: loadTLS(t, security.TLSFiles{Cert: proxyCert, Key: proxyKey, CA: ca.File}), Filters: []filter.Filter{watch}}, "127.0.0.1:"+port)
	good := secure(t, p.Addr(), "proxy.test", ca.File, loadTLS(t, security.TLSFiles{Cert: clientCert, Key: clientKey}))
	_, err = good.try(ids(3))
	if !errors.Is(err, syscall.ECONNRESET) { // the client sees a broker that is down
		t.Errorf("the proxy accepted an upstream certificate for another name: %v", err)
	}
	l.await(t, "TLS with 127.0.0.1:")
	p.cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+port)
	}
	if err := p.Reload([]Cluster{{Upstream: []string{"proxy.test:9"}, Listen: "127.0.0.1:0", BasePort: -1, TLS: server, UpstreamTLS: loadTLS(t, security.TLSFiles{Cert: proxyCert, Key: proxyKey, CA: ca.File}), Filters: []filter.Filter{watch}}}); err != nil {
		t.Fatal(err)
	}
	good = secure(t, p.Addr(), "proxy.test", ca.File, loadTLS(t, security.TLSFiles{Cert: clientCert, Key: clientKey}))
	for _, n := range []int{0, 10, 1000, 100_000, 3_000_000} {
		if r := good.ask(produce(1, n)).(*kmsg.ProduceResponse); r.Topics[0].Partitions[0].BaseOffset != int64(n) {
			t.Errorf("%+v", r)
		}
	}
	if x := <-seen; x.Client.Principal != "User:CN=alice" {
		t.Errorf("%+v", x.Client)
	}
	if r, err := secure(t, p.Addr(), "proxy.test", ca.File, loadTLS(t, security.TLSFiles{})).try(ids(1)); err == nil {
		t.Errorf("without a certificate: %+v", r)
	}
	if r, err := dial(t, p.Addr()).try(ids(1)); err == nil {
		t.Errorf("without TLS: %+v", r)
	}
}

// All brokers share one port, and the server name in the TLS hello selects the broker.
func TestSNI(t *testing.T) {
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "server", "kafka.test", "*.kafka.test")
	server := loadTLS(t, security.TLSFiles{Cert: cert, Key: key})
	all := trio(t)
	p, l := start(t, Cluster{SNI: true, Advertise: "kafka.test", TLS: server}, all[0].addr())
	none := loadTLS(t, security.TLSFiles{})
	m := secure(t, p.Addr(), "kafka.test", ca.File, none).ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse)
	if len(m.Brokers) != 3 {
		t.Fatalf("%+v", m.Brokers)
	}
	_, port, _ := net.SplitHostPort(p.Addr())
	for i, b := range m.Brokers {
		if b.Host != fmt.Sprintf("b%d.kafka.test", i+1) || fmt.Sprint(b.Port) != port {
			t.Errorf("%+v", b)
		}
		g := secure(t, p.Addr(), b.Host, ca.File, none).ask(version(kmsg.NewPtrListGroupsRequest(), 4)).(*kmsg.ListGroupsResponse)
		if len(g.Groups) != 1 || g.Groups[0].Group != fmt.Sprint("g", i+1) {
			t.Errorf("%+v", g)
		}
	}
	for _, name := range []string{"bx.kafka.test", "b.kafka.test", "x1.kafka.test"} {
		if r, err := secure(t, p.Addr(), name, ca.File, none).try(version(kmsg.NewPtrListGroupsRequest(), 4)); err == nil {
			t.Errorf("%s: %+v", name, r)
		}
		l.await(t, name)
	}
}

// The names of brokers can be chosen. Clients that know only the usual ones are served, too.
func TestSNIWithOtherNames(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	cert, key := ca.Issue(t, "server", "kafka.test", "*.kafka.test")
	server := loadTLS(t, security.TLSFiles{Cert: cert, Key: key})
	all := trio(t)
	p, _ := start(t, Cluster{SNI: true, Advertise: "kafka.test", AdvertiseBrokers: "broker-$id.kafka.test:443", TLS: server}, all[0].addr())
	none := loadTLS(t, security.TLSFiles{})
	m := secure(t, p.Addr(), "kafka.test", ca.File, none).ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse)
	for i, b := range m.Brokers {
		if b.Host != fmt.Sprintf("broker-%d.kafka.test", i+1) || b.Port != 443 {
			t.Errorf("%+v", b)
		}
		for _, name := range []string{b.Host, strings.ToUpper(b.Host), fmt.Sprintf("b%d.kafka.test", i+1)} {
			g := secure(t, p.Addr(), name, ca.File, none).ask(version(kmsg.NewPtrListGroupsRequest(), 4)).(*kmsg.ListGroupsResponse)
			if len(g.Groups) != 1 || g.Groups[0].Group != fmt.Sprint("g", i+1) {
				t.Errorf("%s: %+v", name, g)
			}
		}
	}
}

// If certificates are only requested, a client without one is served, and its name is unknown. A
// client with a certificate that is revoked is refused. An outdated list is logged once.
func TestRequestedCertificates(t *testing.T) {
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "server", "proxy.test")
	bad, badKey := ca.Issue(t, "mallory")
	good, goodKey := ca.Issue(t, "alice")
	f := newFake(t)
	f.answer = echo
	f.run(t)
	lists := filepath.Join(dir, "revoked.crl")
	for _, until := range []time.Duration{time.Hour, -time.Hour} {
		if err := os.WriteFile(lists, ca.Revoke(t, time.Now().Add(until), bad), 0o600); err != nil {
			t.Fatal(err)
		}
		seen := make(chan string, 100)
		watch := hooks{{Key: filter.EveryKey, After: func(x *filter.Exchange) { seen <- x.Client.Principal }}}
		server := loadTLS(t, security.TLSFiles{Cert: cert, Key: key, CA: ca.File, CertificateOptional: true, RevocationLists: []string{lists}})
		p, l := start(t, Cluster{TLS: server, Filters: []filter.Filter{watch}}, f.addr())
		try := func(cert, key string) error {
			_, err := secure(t, p.Addr(), "proxy.test", ca.File, loadTLS(t, security.TLSFiles{Cert: cert, Key: key})).try(ids(1))
			return err
		}
		if err := try("", ""); err != nil {
			t.Error("without a certificate:", err)
		} else if got := <-seen; got != "" {
			t.Errorf("the client without a certificate is %q", got)
		}
		if err := try(bad, badKey); err == nil {
			t.Error("a revoked certificate is accepted")
		}
		for range 3 {
			err := try(good, goodKey)
			if until < 0 && err == nil {
				t.Error("a certificate is accepted, although the list of its authority is outdated")
			} else if until > 0 && err != nil {
				t.Error(err)
			} else if until > 0 && <-seen != "User:CN=alice" {
				t.Error("the name of the client is lost")
			}
		}
		l.await(t, "CN=mallory is revoked")
		want := 0
		if until < 0 {
			want = 1
			l.await(t, "is valid until")
		}
		p.Close()
		if n := strings.Count(l.String(), "is valid until"); n != want {
			t.Errorf("the outdated list is logged %d times, want %d:\n%s", n, want, l)
		}
	}
}

// Connections survive a reload. Their next request passes the new filters, and new connections use
// the new upstream.
func TestReload(t *testing.T) {
	a, b := newFake(t), newFake(t)
	for i, f := range []*fake{a, b} {
		f.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
			return &initResponse{Version: 4, ProducerID: int64(i + 1)}
		}
		f.run(t)
	}
	p, _ := start(t, Cluster{Name: "one"}, a.addr())
	c := dial(t, p.Addr())
	answered := func(c *client) int64 { t.Helper(); return c.ask(ids(1)).(*initResponse).ProducerID }
	if got := answered(c); got != 1 {
		t.Error(got)
	}
	addr := p.Addr()
	tenfold := hooks{filter.OnResponse(func(_ *filter.Exchange, r *initResponse) error { r.ProducerID *= 10; return nil })}
	one := Cluster{Name: "one", Listen: "127.0.0.1:0", Upstream: []string{a.addr(), b.addr()}, Filters: []filter.Filter{tenfold}}
	two := Cluster{Name: "two", Listen: "127.0.0.1:0", Upstream: []string{b.addr()}}
	if err := p.Reload([]Cluster{one, two}); err != nil {
		t.Fatal(err)
	}
	if p.Addr() != addr {
		t.Error("the listener address changed")
	}
	if got := answered(c); got != 10 {
		t.Error(got)
	}
	one.Upstream = []string{b.addr()}
	if err := p.Reload([]Cluster{one, two}); err != nil {
		t.Fatal(err)
	}
	if got := answered(c); got != 10 {
		t.Error(got)
	}
	if got := answered(dial(t, p.Addr())); got != 20 {
		t.Error(got)
	}
	if err := p.Reload([]Cluster{one, {Name: "bad"}}); err == nil {
		t.Error("a cluster without an upstream address was accepted")
	}
	if got := answered(dial(t, p.Addr())); got != 20 {
		t.Error(got)
	}
	// Cluster one is removed: its connections stay, but new ones are refused.
	if err := p.Reload([]Cluster{two}); err != nil {
		t.Fatal(err)
	}
	if got := answered(c); got != 10 {
		t.Error(got)
	}
	if nc, err := net.Dial("tcp", addr); err == nil {
		nc.Close()
		t.Error("a removed cluster still accepts connections")
	}
}

// TestReloadElsewhere checks that connections end if their cluster moves to another address.
func TestReloadElsewhere(t *testing.T) {
	f := newFake(t)
	f.answer = echo
	f.run(t)
	v := Cluster{Name: "one", Listen: "127.0.0.1:0"}
	p, _ := start(t, v, f.addr())
	c := dial(t, p.Addr())
	c.ask(ids(1))
	v.Upstream, v.Listen = []string{f.addr()}, "localhost:0"
	if err := p.Reload([]Cluster{v}); err != nil {
		t.Fatal(err)
	}
	if err := c.closed(); err != nil {
		t.Error("the old connection:", err)
	}
	dial(t, p.Addr()).ask(ids(1))
}

// If the upstream becomes another cluster, the clients' connections to the old one end. Clients
// that return to the port of a broker reach the new cluster.
func TestReloadForAnotherCluster(t *testing.T) {
	old, next := trio(t), trio(t)
	v := Cluster{Name: "one", Listen: "127.0.0.1:0"}
	p, _ := start(t, v, old[0].addr())
	c := dial(t, p.Addr())
	meta := version(kmsg.NewPtrMetadataRequest(), 12)
	second := c.ask(meta).(*kmsg.MetadataResponse).Brokers[1]
	at := net.JoinHostPort(second.Host, strconv.Itoa(int(second.Port)))
	v.Upstream = []string{next[0].addr()}
	if err := p.Reload([]Cluster{v}); err != nil {
		t.Fatal(err)
	}
	if err := c.closed(); err != nil {
		t.Error("the old connection:", err)
	}
	for _, f := range old {
		f.stop(nil)
	}
	var conns []*client
	for range 2 { // before and after the proxy has learned the new address
		c := dial(t, at)
		if r := c.ask(meta).(*kmsg.MetadataResponse); len(r.Brokers) != 3 {
			t.Errorf("%+v", r)
		}
		conns = append(conns, c)
	}
	// The first connection leads to the bootstrap broker, which does not lead the client's
	// partitions. It ends, so that the client connects to the right broker.
	if r, err := conns[0].try(meta); err == nil {
		t.Errorf("the connection to the wrong broker goes on: %+v", r)
	}
	conns[1].ask(meta)
	next[1].mu.Lock()
	defer next[1].mu.Unlock()
	if n := len(next[1].seen); n != 2 {
		t.Errorf("the second broker got %d requests, want 2", n)
	}
}

// Invalid configurations are refused before any listener is opened.
func TestConfigs(t *testing.T) {
	ok := Cluster{Name: "a", Upstream: []string{"h:1"}, Listen: "127.0.0.1:0"}
	with := func(f func(*Cluster)) []Cluster { c := ok; f(&c); return []Cluster{c} }
	for want, clusters := range map[string][]Cluster{
		"no cluster":                     nil,
		"both listen on 127.0.0.1:29092": append(with(func(c *Cluster) { c.Listen = "127.0.0.1:29092" }), with(func(c *Cluster) { c.Name, c.Listen = "b", "127.0.0.1:29092" })...),
		"two clusters have the name":     {ok, ok},
		"no upstream address":            with(func(c *Cluster) { c.Upstream = nil }),
		`upstream "h"`:                   with(func(c *Cluster) { c.Upstream = []string{"h"} }),
		`upstream ":1"`:                  with(func(c *Cluster) { c.Upstream = []string{":1"} }),
		`upstream "h:0"`:                 with(func(c *Cluster) { c.Upstream = []string{"h:0"} }),
		`listen address "x"`:             with(func(c *Cluster) { c.Listen = "x" }),
		"base port 70000":                with(func(c *Cluster) { c.BasePort = 70000 }),
		"cannot be combined":             with(func(c *Cluster) { c.Single, c.SNI = true, true }),
		"sni needs tls":                  with(func(c *Cluster) { c.SNI = true }),
	} {
		if _, err := Start(Config{Clusters: clusters}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
