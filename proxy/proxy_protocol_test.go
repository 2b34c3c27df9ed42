package proxy

import (
	"bytes"
	"crypto/tls"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/proxy/filter"
	"weir/security"
	"weir/security/securitytest"
)

// fromBalancer is a PROXY protocol version 2 header for a connection from 203.0.113.9:4660 to
// 198.51.100.1:9092.
var fromBalancer = []byte(proxySignature + "\x21\x11\x00\x0f" + "\xcb\x00\x71\x09" + "\xc6\x33\x64\x01" + "\x12\x34" + "\x23\x84" + "\x04\x00\x00")

// A load balancer sends the client's address, and the address that the client connected to, ahead
// of the TLS handshake.
func TestProxyProtocol(t *testing.T) {
	all := trio(t)
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "server", "kafka.test")
	server := loadTLS(t, security.TLSFiles{Cert: cert, Key: key})
	seen := make(chan string, 100)
	watch := hooks{{Key: filter.EveryKey, After: func(x *filter.Exchange) { seen <- x.Client.Remote }}}
	for _, with := range []*security.TLS{nil, server} {
		named := func(address string) string { // with TLS, the client says which name it uses
			if with != nil {
				return "kafka.test"
			}
			return address
		}
		p, l := start(t, Cluster{ProxyProtocol: true, TLS: with, Filters: []filter.Filter{watch}}, all[0].addr())
		begin := func(header []byte) *client {
			c := dial(t, p.Addr())
			if _, err := c.Write(header); err != nil {
				t.Fatal(err)
			}
			if with != nil {
				c.Conn = tls.Client(c.Conn, loadTLS(t, security.TLSFiles{CA: ca.File}).Client("kafka.test"))
			}
			return c
		}
		meta := version(kmsg.NewPtrMetadataRequest(), 12)
		if r := begin(fromBalancer).ask(meta).(*kmsg.MetadataResponse); len(r.Brokers) != 3 || r.Brokers[0].Host != named("198.51.100.1") {
			t.Errorf("%+v", r.Brokers)
		}
		if got := <-seen; got != "203.0.113.9:4660" {
			t.Error(got)
		}
		local := []byte(proxySignature + "\x20\x00\x00\x00")
		if r := begin(local).ask(meta).(*kmsg.MetadataResponse); len(r.Brokers) != 3 || r.Brokers[0].Host != named("127.0.0.1") {
			t.Errorf("%+v", r.Brokers)
		}
		<-seen
		for _, bad := range []string{"PROXY TCP4 1.2.3.4 5.6.7.8 1 2\r\n", proxySignature + "\x21\x11\x00\x01x", proxySignature + "\x21\x11\xff\xff", proxySignature + "\x23\x11\x00\x0c"} {
			if r, err := begin([]byte(bad)).try(meta); err == nil {
				t.Errorf("%q: %+v", bad, r)
			}
		}
		l.await(t, "want a PROXY protocol version 2 header")
	}
}

func FuzzProxyHeader(f *testing.F) {
	f.Add(fromBalancer)
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		from, _, err := readProxyHeader(r)
		if err == nil && from.IsValid() && len(b)-r.Len() < 28 {
			t.Error("addresses from a header that is too short for them")
		}
	})
}
