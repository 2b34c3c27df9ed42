package proxy

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/security"
	"weir/security/securitytest"
)

// quickRefresh makes a proxy refresh its brokers all the time.
var quickRefresh = Config{refreshEvery: 30 * time.Millisecond}

// demandSASL makes the brokers close a connection on which a request precedes SaslHandshake.
func demandSASL(all []*fake) {
	for _, f := range all {
		f.stop(func(nc net.Conn) {
			isAuthenticated := false
			guarded := &fake{answer: func(h protocol.Header, req kmsg.Request) kmsg.Response {
				switch kmsg.Key(h.Key) {
				case kmsg.SASLHandshake, kmsg.SASLAuthenticate:
					isAuthenticated = true
					return req.ResponseKind()
				case kmsg.ApiVersions:
				default:
					if !isAuthenticated {
						nc.Close()
					}
				}
				return f.answer(h, req)
			}}
			guarded.talk(nc)
		})
	}
}

// brokerBehind authenticates, and returns the id of the broker that responds, or "" if the connection ends.
func brokerBehind(c *client) string {
	defer c.Close()
	for _, q := range []kmsg.Request{
		&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00secret")},
	} {
		if _, err := c.try(q); err != nil {
			return ""
		}
	}
	resp, err := c.try(version(kmsg.NewPtrListGroupsRequest(), 4))
	if err != nil {
		return ""
	}
	return strings.TrimPrefix(resp.(*kmsg.ListGroupsResponse).Groups[0].Group, "g")
}

// awaitBroker connects until a broker responds, which must be the right one.
func awaitBroker(t *testing.T, want string, connect func() *client) {
	t.Helper()
	var got string
	testwait.Condition(t, "a broker responds", func() bool { got = brokerBehind(connect()); return got != "" })
	if got != want {
		t.Errorf("broker %s has responded for broker %s", got, want)
	}
}

func TestRestartLoggedPassingSASL(t *testing.T) {
	all := trio(t)
	demandSASL(all)
	var ports atomic.Pointer[[]BrokerPort]
	var brokers atomic.Pointer[[]KnownBroker]
	v := Cluster{Listen: fmt.Sprint("127.0.0.1:", testport.Free(t, 1)[0]), BasePort: -1}
	cfg := Config{
		RememberPorts:   func(all []BrokerPort) error { ports.Store(&all); return nil },
		RememberBrokers: func(all []KnownBroker) error { brokers.Store(&all); return nil },
	}
	p, l := startLogged(t, cfg, v, all[0].addr())
	if code, text := page(p, "/readyz"); code != 200 {
		t.Fatal(code, text)
	}
	awaitBroker(t, "1", func() *client { return dial(t, p.Addr()) })
	testwait.Condition(t, "three brokers are stored", func() bool { return brokers.Load() != nil && len(*brokers.Load()) == 3 })
	third := p.clusters[0].offeredBroker(3).listener.addr()
	if p.Close(); strings.Contains(l.String(), "level=WARN") {
		t.Errorf("a proxy with state has warned:\n%s", l)
	}
	all[0].stop(nil) // the only bootstrap server
	startLogged(t, Config{KnownPorts: *ports.Load(), RememberedBrokers: *brokers.Load()}, v, all[0].addr())
	awaitBroker(t, "3", func() *client { return dial(t, third) })
}

func TestWarningWithoutCredentialsAndState(t *testing.T) {
	all := trio(t)
	demandSASL(all)
	_, l := startLogged(t, quickRefresh, Cluster{}, all[0].addr())
	l.await(t, "set the top-level key state")
}

func TestSecondProxyInModeSNI(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	cert, key := ca.Issue(t, "server", "kafka.test", "*.kafka.test")
	all := trio(t)
	demandSASL(all)
	p, _ := start(t, Cluster{SNI: true, Advertise: "kafka.test", TLS: loadTLS(t, security.TLSFiles{Cert: cert, Key: key})}, all[0].addr())
	at := func(name string) func() *client {
		return func() *client { return secure(t, p.Addr(), name, ca.File, loadTLS(t, security.TLSFiles{})) }
	}
	awaitBroker(t, "2", at("b2.kafka.test"))
	if got := brokerBehind(at("b77.kafka.test")()); got == "" {
		t.Error("no broker can tell a client that its broker is gone")
	}
	if _, metrics := page(p, "/metrics"); strings.Contains(metrics, `broker="77"`) {
		t.Error("a client has created a time series")
	}
}

// changingTrio returns brokers whose Metadata responses pass through the function that is stored last.
func changingTrio(t *testing.T) ([]*fake, *atomic.Pointer[func(*kmsg.MetadataResponse)]) {
	all, change := trio(t), new(atomic.Pointer[func(*kmsg.MetadataResponse)])
	for _, f := range all {
		answer := f.answer
		f.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
			resp := answer(h, req)
			if metadata, ok := resp.(*kmsg.MetadataResponse); ok && change.Load() != nil {
				(*change.Load())(metadata)
			}
			return resp
		}
	}
	return all, change
}

// No Metadata request of a client passes, as if those went through another proxy.
func TestBrokersAreAddedAndMoved(t *testing.T) {
	for _, passesSASL := range []bool{false, true} {
		all, change := changingTrio(t)
		if passesSASL {
			demandSASL(all)
		}
		gone, _ := net.ResolveTCPAddr("tcp", refusing(t))
		change.Store(new(func(r *kmsg.MetadataResponse) { r.Brokers, r.Brokers[1].Port = r.Brokers[:2], int32(gone.Port) }))
		p, _ := startLogged(t, quickRefresh, Cluster{}, all[0].addr())
		offered := func(id int32) (addr string) {
			testwait.Condition(t, "the broker has a port", func() bool {
				if passesSASL {
					brokerBehind(dial(t, p.Addr()))
				}
				return p.clusters[0].offeredBroker(id) != nil
			})
			return p.clusters[0].offeredBroker(id).listener.addr()
		}
		second := offered(2)
		change.Store(nil)
		awaitBroker(t, "2", func() *client { return dial(t, second) })
		third := offered(3)
		awaitBroker(t, "3", func() *client { return dial(t, third) })
	}
}

func TestSingleLearnsFromErrors(t *testing.T) {
	all, change := changingTrio(t)
	answer := all[1].answer
	all[1].answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		if _, ok := req.(*kmsg.ProduceRequest); ok && change.Load() != nil {
			return coded(req, protocol.NotLeaderOrFollower)
		}
		return answer(h, req)
	}
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	for i, want := range []string{"1 1:2", fmt.Sprint("1 1:", int(protocol.NotLeaderOrFollower)), "1 1:3", "1 1:3"} {
		if got := who(c.ask(produceTo(1, 1))); got != want {
			t.Errorf("request %d: got %s, want %s", i, got, want)
		}
		change.Store(new(func(r *kmsg.MetadataResponse) { r.Topics[0].Partitions[1].Leader = 3 }))
	}
	if lookups := len(all[0].requests()); lookups != 2 {
		t.Errorf("the proxy has looked up the leader %d times, want 2", lookups)
	}
}

func TestBootstrapServerThatOnlyAccepts(t *testing.T) {
	tunnel := newFake(t).run(t)
	tunnel.stop(func(net.Conn) {})
	p, _ := start(t, Cluster{}, tunnel.addr())
	if code, text := page(p, "/readyz"); code != 503 || !strings.Contains(text, "upstream-tls") {
		t.Errorf("/readyz: %d %s", code, text)
	}
	p, _ = startLogged(t, quickRefresh, Cluster{}, tunnel.addr(), trio(t)[0].addr())
	testwait.Condition(t, "the tunnel is probed", func() bool { return p.clusters[0].probes.failure(tunnel.addr()) != nil })
	for range 4 {
		dial(t, p.Addr()).ask(ids(1))
	}
}

// Records with acks=0 have no response with an error, and the client may get its metadata from another proxy.
func TestSingleLearnsFromLostRecords(t *testing.T) {
	for name, lose := range map[string]func(*fake){
		"rejected":    func(f *fake) { f.stop(func(nc net.Conn) { _, _ = nc.Read(make([]byte, 1)) }) },
		"unreachable": func(f *fake) { f.stop(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			all, change := changingTrio(t)
			p, _ := start(t, Cluster{Single: true}, all[0].addr())
			dial(t, p.Addr()).ask(produceTo(1, 1))
			change.Store(new(func(r *kmsg.MetadataResponse) { r.Topics[0].Partitions[1].Leader = 3 }))
			lose(all[1])
			c := dial(t, p.Addr())
			if _, err := c.Write(requestFrame(produceTo(0, 1), 1, "test")); err != nil {
				t.Fatal(err)
			}
			if err := c.closed(); err != nil {
				t.Fatal(err)
			}
			if got := who(dial(t, p.Addr()).ask(produceTo(1, 1))); got != "1 1:3" {
				t.Errorf("got %s, want the response of the new leader, broker 3", got)
			}
		})
	}
}
