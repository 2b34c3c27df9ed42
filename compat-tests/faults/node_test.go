package faults

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	compat "weir/compat-tests"
)

const (
	brokers     = 3
	startWithin = time.Minute
)

// node is a broker of the cluster.
type node struct {
	t       testing.TB
	id      int
	addr    string // address for clients
	dir     string // if the test runs as root, a small file system of its own
	image   string // the file with that file system, or "" if power cannot be cut
	mounted bool   // dir is a file system that the test has mounted
	network *network
	args    []string
	cmd     *exec.Cmd
	ready   chan struct{} // closed when the broker prints that it is ready
	exited  chan struct{}
	ending  bool        // the test ends the broker on purpose
	isAlone atomic.Bool // it is disconnected from all other brokers
}

// layout is how the nodes form their quorum.
type layout string

const (
	// As in docs/operate/failover.md, one broker after the other joins the cluster of the first, and gets its id from it.
	joined layout = "joined"
	// The brokers have Kafka's usual settings for a quorum, and start at the same time.
	static layout = "static"
	// Three more nodes are only controllers. They authenticate with PLAIN, and brokers with SCRAM, both over TLS.
	dedicated layout = "dedicated"
)

// startCluster starts three brokers, which any dedicated controllers follow in the result.
// Without tiered, the result has no store.
func startCluster(t testing.TB, dir, binary string, quorum layout, tiered bool) (*network, *compat.Store, []*node) {
	t.Helper()
	count := brokers
	var files *compat.Certificates
	if quorum == dedicated {
		count, files = 2*brokers, compat.NewCertificates(t, dir)
	}
	n := newNetwork(t, count)
	port := func(kind, id int) int {
		if n.real {
			return 9092 + kind
		}
		return 19000 + os.Getpid()%1000*10 + kind*brokers + id
	}
	var voters []string
	for id := count - brokers + 1; id <= count; id++ {
		voters = append(voters, fmt.Sprintf("%d@%s:%d", id, n.addrs[id], port(1, id)))
	}
	var store *compat.Store
	all := settings
	if tiered { // The store is in the clients' network, so faults also separate it from brokers.
		store = compat.StartStore(t, n.addrs[0])
		all = append(store.Settings(), settings...)
	}
	var nodes []*node
	for id := 1; id <= count; id++ {
		b := &node{t: t, id: id, addr: fmt.Sprintf("%s:%d", n.addrs[id], port(0, id)), dir: filepath.Join(dir, strconv.Itoa(id)), network: n, args: []string{binary, "broker"}}
		own := []string{"log.dirs=" + filepath.Join(b.dir, "data")}
		switch quorum {
		case joined:
			own = append(own, "listeners=PLAINTEXT://"+b.addr)
			if id > 1 {
				own = append(own, "cluster.join="+nodes[0].addr)
			}
		case dedicated:
			own = append(own, dedicatedSettings(b, fmt.Sprintf("%s:%d", n.addrs[id], port(1, id)), voters, files)...)
		case static:
			own = append(own, "node.id="+strconv.Itoa(id), "process.roles=broker,controller", "controller.quorum.voters="+strings.Join(voters, ","),
				fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s:%d", b.addr, n.addrs[id], port(1, id)),
				"advertised.listeners=PLAINTEXT://"+b.addr, "controller.listener.names=CONTROLLER")
		}
		for _, s := range append(own, all...) {
			b.args = append(b.args, "--set", s)
		}
		b.mount()
		nodes = append(nodes, b)
	}
	t.Cleanup(func() {
		for _, b := range nodes {
			b.kill()
		}
	})
	for _, b := range nodes {
		b.begin()
		if quorum == joined {
			b.awaitReady()
		}
	}
	for _, b := range nodes {
		b.awaitReady()
	}
	return n, store, nodes
}

// dedicatedSettings returns the configs of a node whose listener for other nodes has an address. Clients use plaintext.
func dedicatedSettings(b *node, address string, voters []string, files *compat.Certificates) []string {
	const module = "sasl.jaas.config=org.apache.kafka.common.security."
	all := []string{
		fmt.Sprint("node.id=", b.id), "controller.quorum.voters=" + strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=CONTROLLER:SASL_SSL,BROKERS:SASL_SSL,PLAINTEXT:PLAINTEXT", "ssl.endpoint.identification.algorithm=",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + files.Server, "ssl.truststore.type=PEM", "ssl.truststore.location=" + files.CA,
		"sasl.mechanism.controller.protocol=PLAIN", "listener.name.controller.sasl.enabled.mechanisms=PLAIN",
		"listener.name.controller.plain." + module + `plain.PlainLoginModule required username="controller" password="one" user_controller="one";`,
	}
	if b.id > brokers {
		return append(all, "process.roles=controller", "listeners=CONTROLLER://"+address)
	}
	return append(all, "process.roles=broker", "listeners=PLAINTEXT://"+b.addr+",BROKERS://"+address, "inter.broker.listener.name=BROKERS",
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
		"listener.name.brokers.scram-sha-256."+module+`scram.ScramLoginModule required username="broker" password="two";`)
}

var settings = []string{
	"default.replication.factor=3", "min.insync.replicas=2", "auto.create.topics.enable=false",
	"offsets.topic.replication.factor=3", "offsets.topic.num.partitions=6",
	"transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2", "transaction.state.log.num.partitions=6",
	"leader.imbalance.check.interval.seconds=5",
	// The internal topics are compacted, and the scrub finds damage that nobody reads.
	"offsets.topic.segment.bytes=1048576", "transaction.state.log.segment.bytes=1048576",
	"log.scrub.interval.ms=10000", "log.scrub.bytes.per.second=268435456",
	"group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=1000",
	"group.consumer.heartbeat.interval.ms=1000", "group.consumer.min.heartbeat.interval.ms=1000",
	"group.consumer.session.timeout.ms=6000", "group.consumer.min.session.timeout.ms=6000",
}

func (b *node) logFile() string { return b.dir + ".log" }

// begin starts the process.
func (b *node) begin() {
	b.t.Helper()
	log, err := os.OpenFile(b.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		b.t.Fatal(err)
	}
	defer log.Close()
	fmt.Fprintln(log, "--- start")
	b.cmd = b.network.command(b.id, b.args[0], b.args[1:]...)
	b.cmd.Stderr, b.cmd.SysProcAttr = log, compat.DieWithParent()
	out, err := b.cmd.StdoutPipe()
	if err != nil {
		b.t.Fatal(err)
	}
	if err := b.cmd.Start(); err != nil {
		b.t.Fatal(err)
	}
	cmd, ready, exited := b.cmd, make(chan struct{}), make(chan struct{})
	b.ready, b.exited, b.ending = ready, exited, false
	go func() {
		defer close(exited)
		r := bufio.NewReader(out)
		if line, _ := r.ReadString('\n'); strings.HasPrefix(line, "ready: ") {
			close(ready)
		}
		_, _ = io.Copy(io.Discard, r)
		_ = cmd.Wait() // ProcessState has the exit code
	}()
}

func (b *node) awaitReady() {
	b.t.Helper()
	select {
	case <-b.ready:
	case <-b.exited:
		b.t.Fatalf("broker %d exited before it was ready: %v", b.id, b.cmd.ProcessState)
	case <-time.After(startWithin):
		b.t.Fatalf("broker %d is not ready after %v", b.id, startWithin)
	}
}

func (b *node) readLog() string {
	b.t.Helper()
	log, err := os.ReadFile(b.logFile())
	if err != nil {
		b.t.Fatal(err)
	}
	return string(log)
}

// readErrors returns the last errors in the broker's log.
func (b *node) readErrors() string {
	var lines []string
	for line := range strings.Lines(b.readLog()) {
		if strings.Contains(line, "level=ERROR") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-10):], "")
}

// gone reports whether the process has ended unexpectedly.
func (b *node) gone() bool {
	select {
	case <-b.exited:
		return !b.ending
	default:
		return false
	}
}

func (b *node) signal(s syscall.Signal) {
	b.t.Helper()
	if err := b.cmd.Process.Signal(s); err != nil {
		b.t.Errorf("send signal %q to broker %d: %v", s, b.id, err)
	}
}

// kill sends SIGKILL and waits until the process has ended.
func (b *node) kill() {
	if b.cmd == nil {
		return
	}
	b.ending = true
	_ = b.cmd.Process.Kill() // fails only if the process has already ended
	<-b.exited
}

// stop ends the broker with SIGTERM, as an operator would.
func (b *node) stop() {
	b.t.Helper()
	b.ending = true
	b.signal(syscall.SIGTERM)
	select {
	case <-b.exited:
		if code := b.cmd.ProcessState.ExitCode(); code != 0 {
			b.t.Errorf("broker %d exited with code %d after SIGTERM, want 0", b.id, code)
		}
	case <-time.After(startWithin):
		b.t.Fatalf("broker %d is still running %v after SIGTERM", b.id, startWithin)
	}
}
