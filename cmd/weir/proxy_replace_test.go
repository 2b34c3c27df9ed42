package main

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/sys/steady"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testseed"
)

// replaceable is the configuration of a proxy that runs in processes of its own.
type replaceable struct {
	t                      *testing.T
	directory, file        string
	upstream, addr, status string
}

func newReplaceable(t *testing.T, upstream string) *replaceable {
	t.Helper()
	directory, err := os.MkdirTemp("", "replace") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(directory) })
	port := testport.FreeBase(t, 1, 2, 3) // of the clients, the status pages and two brokers
	address := func(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
	r := &replaceable{
		t: t, directory: directory, file: filepath.Join(directory, "proxy.yaml"),
		upstream: upstream, addr: address(port + 1), status: address(port),
	}
	r.save("")
	return r
}

// save writes the configuration file.
func (r *replaceable) save(more string) {
	r.t.Helper()
	text := fmt.Sprintf("state: %s\nstatus: %s\ndrain-time: 1s\nclusters:\n- {name: shop, listen: '%s', upstream: ['%s']}\n%s",
		r.directory, r.status, r.addr, r.upstream, more)
	if err := os.WriteFile(r.file, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// start starts a process that replaces the one before it, and waits until it is ready.
func (r *replaceable) start(environ ...string) *exec.Cmd {
	r.t.Helper()
	c := command(r.t, "proxy", r.file, "--replace")
	c.Env = append(c.Env, environ...)
	c.Stderr = r.t.Output()
	out, err := c.StdoutPipe()
	if err != nil {
		r.t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		r.t.Fatal(err)
	}
	if ready, err := bufio.NewReader(out).ReadString('\n'); err != nil || !strings.HasPrefix(ready, "ready: proxy shop on "+r.addr) {
		r.t.Fatalf("%q, error %v", ready, err)
	}
	return c
}

// Clients notice nothing while the proxy is replaced under load: no request fails, and each
// acknowledged record is there once, also those of a producer that could not repeat a request
// without doubling its records. The status pages answer all the time.
func TestProxyReplaced(t *testing.T) {
	t.Parallel()
	times := testenv.Rounds(3, 10)
	seed := testseed.Get(t)
	b := brokertest.Start(t)
	prepare(t, b, "orders")
	r := newReplaceable(t, b.Addr())
	old := r.start()
	x := startTraffic(t, r.addr, "orders", seed)
	x.addProducer(rand.New(rand.NewPCG(seed, 9)), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	x.running.Go(func() {
		probe := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		for x.ctx.Err() == nil {
			resp, err := probe.Get("http://" + r.status + "/healthz")
			if err != nil {
				t.Error("the status pages:", err)
				return
			}
			resp.Body.Close()
			_ = steady.Sleep(x.ctx, 5*time.Millisecond)
		}
	})
	for range times {
		x.await(200)
		next := r.start()
		if err := old.Wait(); err != nil {
			t.Error("the replaced proxy ends with", err)
		}
		old = next
	}
	x.await(200)
	x.check(b)
}

// If the new process cannot start, the old one goes on, and its clients stay connected. The next
// attempt can succeed. The service manager then learns which process it has to watch.
func TestReplacementFails(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	r := newReplaceable(t, b.Addr())
	old := r.start()
	idle, err := net.Dial("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	for want, more := range map[string]string{
		"address already in use":          "- {name: second, mode: single, listen: '" + busy.Addr().String() + "', upstream: ['" + b.Addr() + "']}\n",
		"--replace requires a fixed port": "- {name: second, mode: single, listen: '127.0.0.1:0', upstream: ['" + b.Addr() + "']}\n",
		"unknown key \"clusterz\"":        "clusterz: []\n",
	} {
		r.save(more)
		c := command(t, "proxy", r.file, "--replace")
		if out, err := c.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("error %v, want %q:\n%s", err, want, out)
		}
	}
	r.save("")
	if err := idle.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := idle.Read(make([]byte, 1)); !os.IsTimeout(err) {
		t.Error("the connection of a client has ended:", err)
	}
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(r.directory, "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	next := r.start("NOTIFY_SOCKET=" + manager.LocalAddr().String())
	message := make([]byte, 100)
	n, err := manager.Read(message)
	if want := fmt.Sprintf("READY=1\nMAINPID=%d", next.Process.Pid); err != nil || string(message[:n]) != want {
		t.Errorf("the service manager gets %q, want %q, error %v", message[:n], want, err)
	}
	if err := old.Wait(); err != nil {
		t.Error("the replaced proxy ends with", err)
	}
	if err := next.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := next.Wait(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(r.directory, "control")); !os.IsNotExist(err) {
		t.Error("the socket for commands stays:", err)
	}
}

func TestReplaceNeedsState(t *testing.T) {
	config := filepath.Join(t.TempDir(), "p.yaml")
	if err := os.WriteFile(config, []byte("clusters: []\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"requires a YAML file":           {"proxy", "--replace", "--upstream", "127.0.0.1:1"},
		"has no key state: without this": {"proxy", "--replace", config},
	} {
		if code, _, errs := output(nil, args...); code != 1 || !strings.Contains(errs, want) {
			t.Errorf("%v: exit code %d, %s", args, code, errs)
		}
	}
}
