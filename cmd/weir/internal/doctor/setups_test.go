package doctor

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
)

// view is what the machine of a client sees of the network: the addresses of names, and the
// addresses of this test behind host:port. No test connects to anything else.
type view struct {
	names map[string]string
	ports map[string]string // "" for an address without a route
}

func (v view) network() Network {
	return Network{
		Lookup: func(_ context.Context, host string) ([]string, error) {
			if ip, ok := v.names[host]; ok {
				return []string{ip}, nil
			}
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			target, ok := v.ports[address]
			switch {
			case !ok:
				return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
			case target == "":
				return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.EHOSTUNREACH)}
			}
			return new(net.Dialer).DialContext(ctx, network, target)
		},
	}
}

// setup is a client that cannot use a cluster, or only a part of it.
type setup struct {
	view
	server     Address // "" and 0 for localhost:9092
	properties string
	topic      string
	release    string
	want       Cause
	change     string // what the advice must contain
}

func (s setup) check(t *testing.T) {
	t.Helper()
	set := map[string]string{}
	for line := range strings.Lines(s.properties) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		set[name] = value
	}
	c, err := NewClient(func(name string) (string, bool) {
		v, ok := set[name]
		return v, ok
	})
	if err != nil {
		t.Fatal(err)
	}
	c.Topic = s.topic
	c.Release = s.release
	if s.server.Host == "" {
		s.server = Address{"localhost", 9092}
	}
	f := Examine(t.Context(), s.network(), c, s.server, 10*time.Second, func(*Contact) {})
	got := Diagnose(&f)
	if len(got) != 1 || got[0].Cause != s.want || !strings.Contains(got[0].Change, s.change) {
		t.Errorf("got %+v\nwant the cause %q and %q in the advice; facts %+v", got, s.want, s.change, f)
	}
	for _, p := range got {
		if strings.Contains(p.What+p.Change, "hush") {
			t.Errorf("a password is shown: %+v", p)
		}
	}
}

// home is a view in which localhost:9092 leads to an address.
func home(address string) view {
	return view{names: map[string]string{"localhost": "127.0.0.1"}, ports: map[string]string{"127.0.0.1:9092": address}}
}

// Brokers in containers advertise an address that is right only inside.
func TestContainers(t *testing.T) {
	local := Address{"localhost", 29092}
	remote := Address{"docker.example", 9092}
	for name, s := range map[string]struct {
		server     Address
		advertised string
		want       Cause
	}{
		"the name of a container":         {local, "kafka:9092", AdvertisedName},
		"localhost of the container":      {remote, "localhost:9092", AdvertisedLocalhost},
		"the port inside":                 {local, "localhost:9092", AdvertisedPort},
		"an address of the inner network": {remote, "172.17.0.2:9092", AdvertisedHost},
		"another broker's address":        {local, "localhost:9092", AdvertisedElsewhere},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := brokertest.Start(t, brokertest.Set("advertised.listeners", "PLAINTEXT://"+s.advertised))
			v := view{
				names: map[string]string{"localhost": "127.0.0.1", "docker.example": "192.0.2.1"},
				ports: map[string]string{"172.17.0.2:9092": "",
					"127.0.0.1:29092": b.Addr(), "192.0.2.1:9092": b.Addr()},
			}
			if s.want == AdvertisedElsewhere {
				v.ports["127.0.0.1:9092"] = brokertest.Start(t).Addr()
			}
			setup{view: v, server: s.server, want: s.want, change: "advertised.listeners=PLAINTEXT://" +
				s.server.String()}.check(t)
		})
	}
}

// Two listeners of one broker have each other's port in advertised.listeners.
func TestMixedUpListeners(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("advertised.listeners", "PLAINTEXT://localhost:9093"))
	v := home(b.Addr())
	v.ports["127.0.0.1:9093"] = secured(t, "SSL").Addr()
	setup{view: v, want: PlainOnTLSPort, change: "advertised.listeners of broker"}.check(t)
}

// What listens at the port of the bootstrap server is missing, or not a Kafka broker.
func TestWrongPorts(t *testing.T) {
	web := listen(t, func(nc net.Conn) {
		_, _ = nc.Read(make([]byte, 100))
		_, _ = io.WriteString(nc, "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n")
		nc.Close()
	})
	b := brokertest.Start(t, brokertest.Set("process.roles", "broker,controller"),
		brokertest.Set("listeners", "CONTROLLER://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("controller.listener.names", "CONTROLLER"))
	for name, s := range map[string]setup{
		"an unknown name": {server: Address{"kafka", 9092}, want: BootstrapName,
			change: "publish the port"},
		"nothing listens": {view: view{names: home("").names}, want: BootstrapPort,
			change: "docker run -p"},
		"no route":     {view: home(""), want: BootstrapPort, change: "routes"},
		"a web server": {view: home(web), want: NotKafka, change: "listeners"},
		"a published port to nowhere": {view: home(listen(t, func(nc net.Conn) { nc.Close() })), want: ClosedAtOnce,
			change: "listeners=PLAINTEXT://0.0.0.0:9092"},
		"a proxy that its brokers reject": {view: home(listen(t, func(nc net.Conn) { nc.Close() })), want: ClosedAtOnce,
			change: "they reject its credentials"},
		"a controller": {view: home(controllerOf(t, b.Addr())), want: ControllerPort, change: "--bootstrap-controller"},
	} {
		t.Run(name, func(t *testing.T) { s.check(t) })
	}
}

// controllerOf returns the address of the controller of a cluster with one node.
func controllerOf(t *testing.T, broker string) string {
	t.Helper()
	q := kmsg.NewPtrDescribeQuorumRequest()
	q.Version = 2
	q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata",
		Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	l := sendRequest(t, broker, q).(*kmsg.DescribeQuorumResponse).Nodes[0].Listeners[0]
	return Address{l.Host, int32(l.Port)}.String()
}

// sendRequest sends one request to a broker.
func sendRequest(t *testing.T, broker string, q kmsg.Request) kmsg.Response {
	t.Helper()
	nc, err := net.Dial("tcp", broker)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	r, err := (&wire{Conn: nc, limit: time.Minute}).sendRequest(q)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// listen accepts connections until the test ends, and returns its address.
func listen(t *testing.T, handle func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go handle(nc)
		}
	}()
	return l.Addr().String()
}

// Some web servers wait for the end of a request that is none.
func TestPatientWebServer(t *testing.T) {
	t.Parallel()
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	f := Examine(t.Context(), home(web.Listener.Addr().String()).network(), Client{}, Address{"localhost", 9092},
		5*time.Second, func(*Contact) {})
	if got := Diagnose(&f); len(got) != 1 || got[0].Cause != NotKafka {
		t.Errorf("got %+v, want the cause %q", got, NotKafka)
	}
}

func TestSilentPort(t *testing.T) {
	t.Parallel()
	v := home(listen(t, func(nc net.Conn) { _, _ = io.Copy(io.Discard, nc) }))
	f := Examine(t.Context(), v.network(), Client{}, Address{"localhost", 9092}, 3*time.Second, func(*Contact) {})
	if got := Diagnose(&f); len(got) != 1 || got[0].Cause != NoAnswer {
		t.Errorf("got %+v, want the cause %q", got, NoAnswer)
	}
}
