package kubernetes

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sys/unix"
)

// inNamespace opens a socket in a network namespace.
func inNamespace[T any](name string, open func() (T, error)) (socket T, err error) {
	file, err := os.Open("/run/netns/" + name)
	if err != nil {
		return socket, err
	}
	defer file.Close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return socket, err
	}
	defer own.Close()
	if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
		return socket, err
	}
	socket, err = open()
	// The thread must survive, because the pods that it has started would die with it.
	if err := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); err != nil {
		panic(err)
	}
	return socket, err
}

// laptop is a network namespace with only a loopback interface.
type laptop struct {
	t     testing.TB
	netns string
}

func (c *cluster) newLaptop() laptop {
	l := laptop{c.t, c.network.name + "-laptop"}
	c.network.addNamespace(l.netns)
	return l
}

// forward connects an address of the laptop to an address in a pod's network namespace.
func (l laptop) forward(from string, p *pod, to string) {
	listener, err := inNamespace(l.netns, func() (net.Listener, error) { return net.Listen("tcp", from) })
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { listener.Close() })
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the client sees the closed connection
		to.Close()
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return // the test has ended
			}
			broker, err := inNamespace(p.netns, func() (net.Conn, error) { return net.Dial("tcp", to) })
			if err != nil {
				client.Close()
				continue
			}
			go pipe(client, broker)
			go pipe(broker, client)
		}
	}()
}

// dialer puts a client on the laptop, where only localhost resolves. config is nil without TLS.
func (l laptop) dialer(config *tls.Config) kgo.Opt {
	return kgo.Dialer(func(_ context.Context, network, address string) (net.Conn, error) {
		address = strings.Replace(address, "localhost:", "127.0.0.1:", 1)
		if host, _, _ := net.SplitHostPort(address); net.ParseIP(host) == nil {
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		conn, err := inNamespace(l.netns, func() (net.Conn, error) { return net.Dial(network, address) })
		if err != nil || config == nil {
			return conn, err
		}
		return tls.Client(conn, config), nil
	})
}

// roundTrip produces to partitions on all brokers, and consumes the records in a group.
func (c *cluster) roundTrip(opts ...kgo.Opt) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	c.exec(0, "weir", "topics", "create", "orders", "--partitions=6")
	w := startWriter(ctx, c.newClient(c.t, opts...))
	w.awaitRecords(c.t, 30)
	c.checkRecords(ctx, c.t, w.stop(c.t)+1, append(opts, kgo.ConsumerGroup("laptop"))...) // stop omits the last record
}

func TestPortForward(t *testing.T) {
	for _, ordinals := range [][]int{{0}, {0, 1, 2}} {
		t.Run(fmt.Sprint(len(ordinals)), func(t *testing.T) {
			c := newCluster(t, render(t, fmt.Sprint("replicaCount: ", len(ordinals))))
			c.start(ordinals...)
			l := c.newLaptop()
			for n, p := range c.pods {
				l.forward(fmt.Sprint("127.0.0.1:", 9094+n), p, "127.0.0.1:9094")
			}
			c.roundTrip(l.dialer(nil), kgo.SeedBrokers("localhost:9094"))
			if conn, err := net.Dial("tcp", c.pods[0].address.String()+":9094"); err == nil {
				conn.Close()
				t.Error("other pods can reach the listener")
			}
		})
	}
}

func TestExternalListener(t *testing.T) {
	for name, tc := range map[string]struct {
		values    string
		addresses []string
	}{
		"node ports": {"type: NodePort", []string{nodeAddress + ":30092", nodeAddress + ":30093"}},
		"pattern":    {"type: LoadBalancer, hosts: [127.0.%d.5]", []string{"127.0.0.5:9095", "127.0.1.5:9095"}},
		"list":       {"type: LoadBalancer, hosts: [127.0.0.7, '::ffff:7f00:8']", []string{"127.0.0.7:9095", "127.0.0.8:9095"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, render(t, "{replicaCount: 2, config: {offsets.topic.replication.factor: 2}, external: {"+tc.values+"}}"))
			c.start(0, 1)
			l := c.newLaptop()
			for n, p := range c.pods {
				l.forward(tc.addresses[n], p, p.address.String()+":9095")
			}
			c.roundTrip(l.dialer(nil), kgo.SeedBrokers(tc.addresses[0]))
		})
	}
}

// The listeners for outside clients demand everything that the client listener demands.
func TestSecuredAccess(t *testing.T) {
	c := newCluster(t, render(t, secured+"external: {type: NodePort}\nconfig: {listener.name.client.ssl.client.auth: required}"))
	config := c.createSecrets()
	c.start(0)
	l := c.newLaptop()
	password := kgo.SASL(scram.Auth{User: "admin", Pass: awkward}.AsSha512Mechanism())
	anonymous := config.Clone()
	anonymous.Certificates = nil
	for from, to := range map[string]string{"127.0.0.1:9094": "127.0.0.1:9094", nodeAddress + ":30092": c.pods[0].address.String() + ":9095"} {
		l.forward(from, c.pods[0], to)
		ping := func(opts ...kgo.Opt) error {
			return c.newClient(t, append(opts, kgo.SeedBrokers(from))...).Ping(t.Context())
		}
		if err := ping(l.dialer(config), password); err != nil {
			t.Errorf("%s: %v", to, err)
		}
		if ping(l.dialer(config)) == nil || ping(l.dialer(anonymous), password) == nil {
			t.Errorf("%s accepts a client without a password or without a certificate", to)
		}
	}
}

// The bootstrap service leads to any pod, so each must accept schemas, and stay ready without a controller.
func TestBootstrapService(t *testing.T) {
	c := newCluster(t, render(t, "replicaCount: 3"))
	c.start(0, 1, 2)
	awaitStatus := func(p *pod, method, portAndPath, body string, want int) {
		t.Helper()
		await(t, func() error {
			request, err := http.NewRequest(method, "http://"+p.address.String()+portAndPath, strings.NewReader(body))
			if err != nil {
				return err
			}
			request.Header.Set("Content-Type", "application/json")
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != want {
				return fmt.Errorf("%s%s: %s, want %d", p.name, portAndPath, response.Status, want)
			}
			return nil
		})
	}
	for _, p := range c.pods {
		awaitStatus(p, "POST", ":8081/subjects/"+p.name+"/versions", `{"schema": "\"int\""}`, http.StatusOK)
	}
	for _, n := range []int{1, 2} {
		if err := c.pods[n].command.Process.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	awaitStatus(c.pods[0], "GET", ":8092/readyz", "", http.StatusServiceUnavailable)
	c.awaitProbe(c.pods[0], c.set.Spec.Template.Spec.Containers[0].ReadinessProbe)
}
