package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/status"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/internal/testkit/workload"
)

// patience is how long the tests wait for something that happens within a second on an idle
// machine.
const patience = 2 * time.Minute

// node is a broker or controller in a process of its own.
type node struct {
	t       testing.TB
	args    []string
	cmd     *exec.Cmd
	addr    string // the address for clients
	id      string
	cluster string
	log     *shared
	said    chan string // receives the first line of standard output
}

// shared is a buffer that several goroutines can write to.
type shared struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *shared) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *shared) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

var readyNode = regexp.MustCompile(`^ready: (?:broker|controller) (\d+) on [A-Z]+://([^,]+), cluster (\S{22}), data`)

// newNode returns a node without starting it.
func newNode(t testing.TB, args ...string) *node {
	n := &node{t: t, args: args, log: &shared{}}
	t.Cleanup(func() {
		if n.cmd != nil {
			n.cmd.Process.Kill()
			n.cmd.Wait()
		}
		if t.Failed() {
			t.Logf("node %s:\n%s", n.id, n.log)
		}
	})
	return n
}

// startNode starts weir broker with args and waits until it is ready.
func startNode(t testing.TB, args ...string) *node {
	t.Helper()
	n := newNode(t, args...)
	n.begin()
	n.awaitReady()
	return n
}

// begin starts the process without waiting for it.
func (n *node) begin() {
	n.t.Helper()
	n.cmd = exec.Command(os.Args[0])
	n.cmd.Env = append(n.cmd.Environ(), "WEIR_TEST_ARGS="+strings.Join(append([]string{"broker"}, n.args...), "\n"))
	n.cmd.Stderr = n.log
	out, err := n.cmd.StdoutPipe()
	if err != nil {
		n.t.Fatal(err)
	}
	if err := n.cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	n.lines(out)
}

// lines sends the first line to n.said and discards the others.
func (n *node) lines(out io.Reader) {
	said := make(chan string, 1)
	n.said = said
	go func() {
		r := bufio.NewReader(out)
		line, _ := r.ReadString('\n')
		said <- line
		io.Copy(io.Discard, r)
	}()
}

func (n *node) awaitReady() {
	n.t.Helper()
	select {
	case line := <-n.said:
		m := readyNode.FindStringSubmatch(line)
		if m == nil {
			n.t.Fatalf("not ready: %q\n%s", line, n.log)
		}
		n.id = m[1]
		n.addr = m[2]
		n.cluster = m[3]
	case <-time.After(patience):
		n.t.Fatalf("not ready after %v\n%s", patience, n.log)
	}
}

// signal sends a signal that ends the process, and waits for its end.
func (n *node) signal(s syscall.Signal) {
	n.t.Helper()
	if err := n.cmd.Process.Signal(s); err != nil {
		n.t.Fatal(err)
	}
	n.cmd.Wait()
	n.cmd = nil
}

// again starts the process again and waits until it is ready.
func (n *node) again() {
	n.t.Helper()
	n.begin()
	n.awaitReady()
}

// sendRequest sends a request on a new connection and returns the response.
func sendRequest[R kmsg.Response](n *node, q kmsg.Request) (R, error) {
	var none R
	nc, err := net.Dial("tcp", n.addr)
	if err != nil {
		return none, err
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(patience))
	if _, err := nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1)); err != nil {
		return none, err
	}
	var size [4]byte
	if _, err := io.ReadFull(nc, size[:]); err != nil {
		return none, err
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(nc, b); err != nil {
		return none, err
	}
	b = b[4:]
	if q.IsFlexible() && q.Key() != 18 {
		b = b[1:]
	}
	r := q.ResponseKind()
	r.SetVersion(q.GetVersion())
	return r.(R), r.ReadFrom(b)
}

// brokers returns the ids of the brokers and the controller in a Metadata response.
func (n *node) brokers() (ids []int32, controller int32) {
	q := kmsg.NewPtrMetadataRequest()
	q.SetVersion(12)
	q.Topics = []kmsg.MetadataRequestTopic{}
	r, err := sendRequest[*kmsg.MetadataResponse](n, q)
	if err != nil {
		return nil, -1
	}
	for _, b := range r.Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids, r.ControllerID
}

// awaitBrokers waits until the node's Metadata response has want brokers.
func (n *node) awaitBrokers(want int) time.Duration {
	n.t.Helper()
	began := time.Now()
	until(n.t, fmt.Sprintf("%d brokers seen by node %s", want, n.id), func() bool {
		ids, _ := n.brokers()
		return len(ids) == want
	})
	return time.Since(began)
}

// until waits until the condition is true.
func until(t testing.TB, what string, true func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for limit := time.Now().Add(patience); !true(); <-tick.C {
		if time.Now().After(limit) {
			t.Fatalf("not yet: %s", what)
		}
	}
}

// awaitMetadata waits until every live broker has published the metadata that the controller has now.
func (n *node) awaitMetadata() {
	n.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.addr))
	if err != nil {
		n.t.Fatal(err)
	}
	defer client.Close()
	testwait.For(n.t, func(ctx context.Context) error { return workload.AwaitMetadata(ctx, client) })
}

// create creates a topic with three partitions, and waits until all live brokers know it.
func (n *node) create(name string, replicas int16) error {
	n.t.Helper()
	err := n.requestTopic(name, replicas)
	if err == nil {
		n.awaitMetadata()
	}
	return err
}

func (n *node) requestTopic(name string, replicas int16) error {
	q := kmsg.NewPtrCreateTopicsRequest()
	q.SetVersion(7)
	q.TimeoutMillis = 30_000
	q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 3, ReplicationFactor: replicas}}
	r, err := sendRequest[*kmsg.CreateTopicsResponse](n, q)
	if err == nil && r.Topics[0].ErrorCode != 0 {
		err = fmt.Errorf("code %d", r.Topics[0].ErrorCode)
	}
	return err
}

func set(pairs ...string) []string {
	var args []string
	for _, p := range pairs {
		args = append(args, "--set", p)
	}
	return args
}

// joined starts three nodes. The second and the third join the first, without a configured id.
func joined(t testing.TB) []*node {
	dir := t.TempDir()
	nodes := []*node{startNode(t, set("listeners=PLAINTEXT://127.0.0.1:0", "log.dirs="+filepath.Join(dir, "1"))...)}
	for i := 2; i <= 3; i++ {
		args := append(set("listeners=PLAINTEXT://127.0.0.1:0", "log.dirs="+filepath.Join(dir, strconv.Itoa(i))),
			"--join", nodes[0].addr)
		nodes = append(nodes, startNode(t, args...))
	}
	nodes[0].awaitMetadata()
	return nodes
}

func TestJoin(t *testing.T) {
	nodes := joined(t)
	if nodes[1].id != "2" || nodes[2].id != "3" {
		t.Errorf("ids %s, %s", nodes[1].id, nodes[2].id)
	}
	for i, n := range nodes {
		if err := n.create(fmt.Sprintf("t%d", i), 3); err != nil {
			t.Errorf("node %s: %v", n.id, err)
		}
	}
	nodes[2].signal(syscall.SIGKILL)
	t.Logf("node 3 killed: gone after %v", nodes[0].awaitBrokers(2))
	nodes[2].again()
	nodes[0].awaitBrokers(3)

	nodes[1].signal(syscall.SIGTERM)
	t.Logf("node 2 stopped: gone after %v", nodes[0].awaitBrokers(2))
	nodes[1].again()
	nodes[0].awaitBrokers(3)
}

// When the controller of three voters is killed, another node takes over. Requests to other brokers
// succeed after a delay.
func TestControllerKilled(t *testing.T) {
	nodes := joined(t)
	awaitVoters(t, nodes[1], 3)
	nodes[0].signal(syscall.SIGKILL)
	began := time.Now()
	if err := nodes[1].requestTopic("during", 2); err != nil {
		t.Error(err)
	}
	t.Logf("a topic was made %v after the controller was killed", time.Since(began))
	nodes[1].awaitBrokers(2)
	t.Logf("the broker was fenced %v after", time.Since(began))
	nodes[0].again()
	for _, n := range nodes {
		n.awaitBrokers(3)
	}
}

// awaitVoters waits until the quorum has want voters and all of them have caught up.
func awaitVoters(t testing.TB, n *node, want int) {
	t.Helper()
	until(t, fmt.Sprintf("%d voters", want), func() bool {
		q := kmsg.NewPtrDescribeQuorumRequest()
		q.SetVersion(2)
		q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata",
			Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
		r, err := sendRequest[*kmsg.DescribeQuorumResponse](n, q)
		if err != nil || r.ErrorCode != 0 || len(r.Topics) != 1 {
			return false
		}
		p := &r.Topics[0].Partitions[0]
		// A voter that does not know of another one would not vote for it. The leader lists a new voter
		// before that entry is committed, so the high watermark does not tell who knows.
		for _, v := range p.CurrentVoters {
			if v.LogEndOffset != p.CurrentVoters[0].LogEndOffset {
				return false
			}
		}
		return len(p.CurrentVoters) == want
	})
}

// The settings of three Kafka brokers form a cluster: all voters found it together, with or without
// a configured cluster id.
func TestKafkaQuorum(t *testing.T) {
	t.Run("an id of its own", func(t *testing.T) { kafkaQuorum(t) })
	t.Run("a given id", func(t *testing.T) { kafkaQuorum(t, "cluster.id=4L6g3nShT-eMCtK--X86sw") })
}

func kafkaQuorum(t *testing.T, more ...string) {
	dir := t.TempDir()
	ports := testport.Free(t, 3)
	voters := fmt.Sprintf("controller.quorum.voters=1@127.0.0.1:%d,2@127.0.0.1:%d,3@127.0.0.1:%d",
		ports[0], ports[1], ports[2])
	var nodes []*node
	began := time.Now()
	for i := range 3 {
		n := newNode(t, set(append(more, voters, "process.roles=broker,controller",
			fmt.Sprintf("node.id=%d", i+1), "controller.listener.names=CONTROLLER",
			fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:%d", ports[i]),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
			"log.dirs="+filepath.Join(dir, strconv.Itoa(i+1)))...)...)
		n.begin()
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		n.awaitReady()
	}
	for _, n := range nodes {
		n.awaitBrokers(3)
	}
	t.Logf("three nodes started together: a cluster after %v", time.Since(began))
	for i, n := range nodes {
		if err := n.create(fmt.Sprintf("t%d", i), 3); err != nil {
			t.Error(err)
		}
	}
	for _, n := range nodes { // restart all nodes at once
		n.cmd.Process.Kill()
		n.cmd.Wait()
	}
	for _, n := range nodes {
		n.begin()
	}
	for _, n := range nodes {
		n.awaitReady()
		n.awaitBrokers(3)
	}
}

// Nodes can be only controllers or only brokers. Brokers do not vote. They find the controllers by
// either of Kafka's settings.
func TestRoles(t *testing.T) {
	dir := t.TempDir()
	ports := testport.Free(t, 1)
	controller := fmt.Sprintf("127.0.0.1:%d", ports[0])
	startNode(t, set("process.roles=controller", "node.id=100", "controller.listener.names=CONTROLLER",
		"listeners=CONTROLLER://"+controller,
		"controller.quorum.voters=100@"+controller, "log.dirs="+filepath.Join(dir, "100"))...)
	broker := func(id int, how string) *node {
		return startNode(t, set("process.roles=broker",
			fmt.Sprintf("node.id=%d", id), "controller.listener.names=CONTROLLER",
			"listeners=PLAINTEXT://127.0.0.1:0", how, "log.dirs="+filepath.Join(dir, strconv.Itoa(id)))...)
	}
	nodes := []*node{broker(1, "controller.quorum.voters=100@"+controller),
		broker(2, "controller.quorum.bootstrap.servers="+controller)}
	for i, n := range nodes {
		n.awaitBrokers(2)
		if err := n.create(fmt.Sprintf("t%d", i), 2); err != nil {
			t.Error(err)
		}
	}
	awaitVoters(t, nodes[1], 1)
	nodes[1].signal(syscall.SIGKILL)
	nodes[0].awaitBrokers(1)
	nodes[1].again()
	nodes[0].awaitBrokers(2)
}

// Three nodes have all three addresses in controller.quorum.bootstrap.servers, each in another
// order. The node with the first address in alphabetical order founds the cluster.
func TestBootstrapServers(t *testing.T) {
	dir := t.TempDir()
	ports := testport.Free(t, 3)
	slices.SortFunc(ports, func(a, b int) int { return strings.Compare(strconv.Itoa(a), strconv.Itoa(b)) })
	var nodes []*node
	for i := range 3 {
		servers := fmt.Sprintf("controller.quorum.bootstrap.servers=127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d",
			ports[i], ports[(i+1)%3], ports[(i+2)%3])
		nodes = append(nodes, newNode(t, set(servers, "process.roles=broker,controller",
			fmt.Sprintf("node.id=%d", i+1), "controller.listener.names=CONTROLLER",
			fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:%d", ports[i]),
			"log.dirs="+filepath.Join(dir, strconv.Itoa(i+1)))...))
	}
	for _, i := range []int{2, 1, 0} {
		nodes[i].begin()
	}
	for _, n := range nodes {
		n.awaitReady()
	}
	for _, n := range nodes {
		n.awaitBrokers(3)
	}
	awaitVoters(t, nodes[0], 3)
	cluster := nodes[0].cluster

	// The founder loses its data and restarts first. It waits for the others and does not found a
	// second cluster.
	for _, n := range nodes {
		n.signal(syscall.SIGKILL)
	}
	if err := os.RemoveAll(filepath.Join(dir, "1")); err != nil {
		t.Fatal(err)
	}
	before := len(nodes[0].log.String())
	nodes[0].begin()
	for !strings.Contains(nodes[0].log.String()[before:], "waiting for most of the initial nodes") {
		select {
		case line := <-nodes[0].said:
			t.Fatalf("it says %q", line)
		case <-time.After(5 * time.Millisecond):
		}
	}
	nodes[1].begin()
	nodes[2].begin()
	for _, n := range nodes {
		n.awaitReady()
		if n.cluster != cluster {
			t.Errorf("node %s is in cluster %s, not %s", n.id, n.cluster, cluster)
		}
		n.awaitBrokers(3)
	}
}

func TestClusterStatus(t *testing.T) {
	nodes := joined(t)
	awaitVoters(t, nodes[0], 3)
	if err := nodes[0].create("t", 3); err != nil {
		t.Fatal(err)
	}
	nodes[2].signal(syscall.SIGKILL)
	nodes[1].awaitBrokers(2)
	code, out, errs := output(nil, "cluster", "status", "--bootstrap-server", nodes[1].addr)
	// On a busy machine, the second node can become the controller.
	leader := 1
	if strings.Contains(out, "controller 2,") {
		leader = 2
	}
	voter := 3 - leader
	for _, want := range []string{
		fmt.Sprintf(`^cluster \S{22}: controller %d, term \d+, \d+ entries, 3 partitions, 3 under-replicated\n`,
			leader),
		`\nNODE +ADDRESS +RACK +BROKER +QUORUM +LAG +LEADS\n`,
		fmt.Sprintf(`\n%d +%s +- +alive +leader +0 +\d\n`, leader, nodes[leader-1].addr),
		fmt.Sprintf(`\n%d +%s +- +alive +voter +\d+ +\d\n`, voter, nodes[voter-1].addr),
		`\n3 +\S+ +- +fenced +voter +\? +0\n`,
		`\nt +0 +[12] +[123],[123],[123] +[12],[12]\n`,
	} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("no %s in\n%s", want, out)
		}
	}
	if code != 0 || errs != "" {
		t.Errorf("exit %d: %s", code, errs)
	}
	code, out, _ = output(nil, "cluster", "status", "--json", "--bootstrap-server", nodes[1].addr)
	var s status.Cluster
	err := json.Unmarshal([]byte(out), &s)
	if err != nil || code != 0 || s.Leader != 1 && s.Leader != 2 || len(s.Members) != 3 || len(s.Troubled) != 3 {
		t.Errorf("exit %d, %v: %s", code, err, out)
	}
	code, _, errs = output(nil, "cluster", "status", "--bootstrap-server", "127.0.0.1:1")
	if code != 1 || strings.Count(errs, "\n") != 1 {
		t.Errorf("exit %d: %s", code, errs)
	}
}

// After an upgrade, the status has the command that raises the features.
func TestStatusOfOldFeatures(t *testing.T) {
	var out strings.Builder
	s := &status.Cluster{Unused: []string{"share.version", "streams.version"}}
	if err := printStatus(&out, s, "kafka:9093"); err != nil {
		t.Fatal(err)
	}
	const want = "command once to use share.version, streams.version:\n  weir kafka-features --bootstrap-server kafka:9093 upgrade --release-version 4.4\n"
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %s, want %s at the end", out.String(), want)
	}
}

// A broker that was killed can restart before its session times out.
func TestQuickRestart(t *testing.T) {
	nodes := joined(t)
	awaitVoters(t, nodes[0], 3)
	for _, i := range []int{2, 1, 0} {
		began := time.Now()
		nodes[i].signal(syscall.SIGKILL)
		nodes[i].again()
		t.Logf("node %s serves again after %v", nodes[i].id, time.Since(began))
		for _, n := range nodes {
			n.awaitBrokers(3)
		}
	}
}
