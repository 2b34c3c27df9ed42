package proxied

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

// The kinds of authentication.
const (
	none        = "none"
	passthrough = "passthrough"
	own         = "own" // clients authenticate to the proxy, and the proxy to the brokers as another user
)

const (
	maxBrokerID = 4
	blockSize   = maxBrokerID + 2 // the bootstrap port, and the ports of the ids from 0
)

// setup is a configuration of the proxy.
type setup struct{ mode, sasl string }

func (s setup) String() string { return s.mode + "-" + s.sasl }

// service is a balancer with two instances of the proxy behind it.
type service struct {
	setup
	to        clients.Target
	instances [2]*instance
}

type instance struct {
	file string
	port int // the first of its block
	cmd  *exec.Cmd
	isUp atomic.Bool // the balancer sends connections here
}

func startService(t *testing.T, s setup, cluster compat.Cluster) *service {
	t.Helper()
	v, host, keys := &service{setup: s}, "127.0.0.1", "  mode: "+s.mode+"\n"
	if s.mode == "sni" {
		if !namesResolve() {
			// Only the machine's administrator can provide either.
			t.Skip("mode sni needs a resolver for *.localhost, or a mount namespace")
		}
		files := compat.NewCertificates(t, t.TempDir())
		host, v.to.CA = sniHost, files.CA
		keys += fmt.Sprintf("  tls: {cert: %q, key: %[1]q}\n", files.Server)
	}
	switch s.sasl {
	case passthrough:
		v.to.User, v.to.Password = compat.SecuredUser, compat.SecuredPassword
	case own:
		v.to.User, v.to.Password = "alice", "wonderland"
		keys += fmt.Sprintf("  sasl: {mechanisms: [PLAIN], users: [{name: %s, password: %s}]}\n", v.to.User, v.to.Password)
		keys += fmt.Sprintf("  upstream-sasl: {mechanism: PLAIN, user: %s, password: %s}\n", compat.SecuredUser, compat.SecuredPassword)
	}
	var upstream []string
	for _, b := range cluster {
		if s.sasl == none {
			upstream = append(upstream, b.Addr)
		} else {
			upstream = append(upstream, b.Outside)
		}
	}
	port, front := listenOnBlock(t)
	v.to.Bootstrap = fmt.Sprintf("%s:%d", host, port)
	var reserved []net.Listener
	for i := range v.instances {
		dir := t.TempDir()
		port, block := listenOnBlock(t)
		reserved = append(reserved, block...)
		v.instances[i] = &instance{file: filepath.Join(dir, "proxy.yaml"), port: port}
		text := fmt.Sprintf("state: %q\ndrain-time: 2s\nclusters:\n- upstream: [%s]\n  listen: 127.0.0.1:%d\n  advertise: %s\n%s",
			filepath.Join(dir, "state"), strings.Join(upstream, ", "), port, v.to.Bootstrap, keys)
		check(t, os.WriteFile(v.instances[i].file, []byte(text), 0o600))
	}
	closeAll(reserved)
	for _, p := range v.instances {
		p.start(t)
		p.isUp.Store(true)
	}
	for offset, l := range front {
		go v.balance(l, offset)
	}
	return v
}

func (p *instance) start(t *testing.T) { p.cmd, _ = compat.BeginProxy(t, "--config", p.file) }

// restart stops instances with a signal, and starts them again when all are down.
func (v *service) restart(t *testing.T, signal syscall.Signal, instances ...*instance) {
	t.Helper()
	for _, p := range instances {
		p.isUp.Store(false)
		check(t, p.cmd.Process.Signal(signal))
		if err := p.cmd.Wait(); signal != syscall.SIGKILL {
			check(t, err)
		}
	}
	for _, p := range instances {
		p.start(t)
		// Check this before any client arrives: one that bootstraps would open the ports for all others.
		for id := 1; v.mode == "ports" && id <= brokers; id++ {
			conn, err := p.dial(1 + id)
			if err != nil {
				t.Fatalf("the restarted proxy does not serve broker %d: %v", id, err)
			}
			conn.Close()
		}
		p.isUp.Store(true)
	}
}

func (p *instance) dial(offset int) (net.Conn, error) {
	return net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", p.port+offset))
}

// balance passes the connections of one port to the running instances in turn. It does not try the other
// instance if one refuses, which would hide a closed port.
func (v *service) balance(l net.Listener, offset int) {
	for turn := 0; ; turn++ {
		client, err := l.Accept()
		if err != nil {
			return
		}
		p := v.instances[turn%2]
		if !p.isUp.Load() {
			p = v.instances[(turn+1)%2]
		}
		if !p.isUp.Load() {
			client.Close()
			continue
		}
		go func() {
			defer client.Close()
			proxy, err := p.dial(offset)
			if err != nil {
				return
			}
			go func() {
				defer proxy.Close()
				_, _ = io.Copy(proxy, client) // any error ends both connections
			}()
			_, _ = io.Copy(client, proxy) // likewise
		}()
	}
}

// blocksTried keeps a block from being chosen again while its proxy is down.
var blocksTried atomic.Int32

// listenOnBlock listens on consecutive ports until the test ends. They are below those of the brokers
// and of outgoing connections, which could take them while a proxy is down.
func listenOnBlock(t *testing.T) (first int, block []net.Listener) {
	t.Helper()
	for range 1000 {
		first, block = 10000+blockSize*((os.Getpid()*37+int(blocksTried.Add(1)))%1500), nil
		for i := range blockSize {
			if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first+i)); err == nil {
				block = append(block, l)
			}
		}
		if len(block) == blockSize {
			t.Cleanup(func() { closeAll(block) })
			return first, block
		}
		closeAll(block)
	}
	t.Fatalf("there are no %d consecutive free ports", blockSize)
	return 0, nil
}

func closeAll(listeners []net.Listener) {
	for _, l := range listeners {
		l.Close()
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
