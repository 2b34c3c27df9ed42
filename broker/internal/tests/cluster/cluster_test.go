package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

func TestThreeBrokersOfOneCluster(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	for id := int32(1); id <= 3; id++ {
		q := kmsg.NewPtrMetadataRequest()
		q.SetVersion(12)
		r := testbed.AskBroker[*kmsg.MetadataResponse](t, c.Broker(id), q)
		if len(r.Brokers) != 3 || *r.ClusterID != c.Broker(1).ClusterID() {
			t.Errorf("broker %d says %+v", id, r)
		}
		create := kmsg.NewPtrCreateTopicsRequest()
		create.SetVersion(7)
		create.TimeoutMillis = 30_000
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: fmt.Sprintf("t%d", id), NumPartitions: 6, ReplicationFactor: 3}}
		if r := testbed.AskBroker[*kmsg.CreateTopicsResponse](t, c.Broker(id), create); r.Topics[0].ErrorCode != 0 {
			t.Errorf("create by broker %d: %+v", id, r.Topics[0])
		}
		q.Topics = []kmsg.MetadataRequestTopic{{Topic: &create.Topics[0].Topic}}
		if r := testbed.AskBroker[*kmsg.MetadataResponse](t, c.Broker(id), q); len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 6 {
			t.Errorf("a topic that was made by broker %d is not there: %+v", id, r.Topics)
		}
	}
	for id := int32(1); id <= 3; id++ {
		testbed.Eventually(t, "each broker names the active controller", func() bool {
			q := kmsg.NewPtrMetadataRequest()
			q.SetVersion(12)
			named := testbed.AskBroker[*kmsg.MetadataResponse](t, c.Broker(id), q).ControllerID
			return c.Broker(named) != nil && named == testbed.LeaderOf(t, c.Broker(named))
		})
	}
}

// A broker that restarts on another port is found there, also when all brokers do so at once. The
// same nodes vote.
func TestBrokersComeBackElsewhere(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	within := func() context.Context {
		ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
		t.Cleanup(cancel)
		return ctx
	}
	testbed.AwaitQuorum(t, c.Broker(1), "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.CurrentVoters) == 3 })
	for id := int32(1); id <= 3; id++ {
		if err := c.Stop(id); err != nil {
			t.Error(err)
		}
		if err := c.Restart(within(), id); err != nil {
			t.Fatal(err)
		}
		if err := c.Wait(within()); err != nil {
			t.Fatal(err)
		}
	}
	testbed.AwaitQuorum(t, c.Broker(3), "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		return len(p.CurrentVoters) == 3 && len(p.Observers) == 0
	})
}

// Five of six nodes vote.
func TestFiveVotes(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 6)
	testbed.AwaitQuorum(t, c.Broker(6), "five votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		return len(p.CurrentVoters) == 5 && len(p.Observers) == 1
	})
}

// A leader that loses its vote does not ask for another.
func TestRemovedVoters(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 4)
	testbed.AwaitQuorum(t, c.Broker(1), "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.CurrentVoters) == 3 })
	for left := 2; left > 0; left-- {
		leader := testbed.LeaderOf(t, c.Broker(4))
		removeVote(t, c.Broker(4), leader)
		testbed.AwaitQuorum(t, c.Broker(4), "another leader", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return p.LeaderID != leader })
		testbed.Eventually(t, fmt.Sprintf("node %d, the leader before, knows that it lost its vote", leader), testbed.NodeOf(c.Broker(leader)).Retired)
	}
}

// A node that loses its vote right after it got it does not get another, neither from the same
// leader nor from the next.
func TestVoteRemovedAtOnce(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	voters, leader := map[int32]bool{}, int32(0)
	look := func(p *kmsg.DescribeQuorumResponseTopicPartition) {
		clear(voters)
		for _, v := range p.CurrentVoters {
			voters[v.ReplicaID] = true
		}
		leader = p.LeaderID
	}
	testbed.AwaitQuorum(t, c.Broker(1), "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { look(p); return len(voters) == 3 })
	first, removed := leader, leader%3+1
	removeVote(t, c.Broker(1), removed)
	for _, id := range []int32{first, 6 - first - removed} {
		testbed.Lead(t, c, id)
		testbed.Eventually(t, "the leader knows the node", testbed.NodeOf(c.Broker(removed)).Attend)
		testbed.AwaitQuorum(t, c.Broker(id), "answer", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { look(p); return true })
		if len(voters) != 2 || voters[removed] {
			t.Fatalf("node %d leads, and after the vote of %d was taken these vote: %v", id, removed, voters)
		}
	}
}

// removeVote takes the vote of a node. If the leader changes meanwhile, the outcome is unknown, and
// the request is repeated.
func removeVote(t testing.TB, b *broker.Broker, id int32) {
	t.Helper()
	var code protocol.Code
	testbed.Await(t, fmt.Sprintf("node %d keeps its vote", id), func() string { return code.String() }, func() bool {
		q := kmsg.NewPtrRemoveRaftVoterRequest()
		q.VoterID = id
		repeated := code != protocol.None
		code = protocol.Code(testbed.AskBroker[*kmsg.RemoveRaftVoterResponse](t, b, q).ErrorCode)
		return code == protocol.None || repeated && code == protocol.VoterNotFound
	})
}

// A voter whose disk was replaced gets a vote again, although the log says that it lost its earlier
// one.
func TestEmptiedVoter(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: dir})
	three := func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.CurrentVoters) == 3 }
	testbed.AwaitQuorum(t, c.Broker(1), "three votes", three)
	if err := errors.Join(c.Stop(2), os.RemoveAll(filepath.Join(dir, "2"))); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
	defer cancel()
	if err := c.Restart(ctx, 2); err != nil {
		t.Fatal(err)
	}
	testbed.AwaitQuorum(t, c.Broker(2), "three votes", three)
}

// Nodes that do not belong to the cluster are refused. They and the cluster's log get the reason.
func TestRefusedJoins(t *testing.T) {
	t.Parallel()
	const key = "cluster.key=0123456789abcdef"
	c, log := testbed.StartCluster(t, 2, key)
	other := t.TempDir()
	if err := testbed.StartOne(t, other, "node.id=7"); err != nil {
		// another cluster's data; the broker runs on
		t.Fatal(err)
	}
	foreign, _ := testbed.StartCluster(t, 1)
	if err := foreign.Stop(1); err != nil {
		t.Fatal(err)
	}
	join := "cluster.join=" + c.Addrs()[1]
	for _, test := range []struct {
		name string
		set  []string
		want string
		said string // in the cluster's log
	}{
		{"no key", []string{join}, "has a cluster.key", "has a cluster.key"},
		{"another key", []string{join, "cluster.key=fedcba9876543210"}, "a different cluster.key", "operation=AuthenticateNode result=failed reason=\"the other node did not prove that it has this node's cluster.key"},
		{"another cluster", []string{join, key, "cluster.id=MkU3OEVBNTcwNTJENDM2Qg"}, "this is cluster", "this is cluster"},
		{"the leader's id", []string{join, key, "node.id=1"}, "node id 1 belongs to the node at", "node id 1 belongs to"},
		{"another node's id", []string{join, key, "node.id=2"}, "node id 2 belongs to the node at", "node id 2 belongs to"},
	} {
		dir := t.TempDir()
		err := testbed.StartOne(t, dir, test.set...)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
		testbed.Eventually(t, test.name+": the cluster's log says "+test.said, func() bool {
			// the other end may hear it first
			return strings.Contains(log.String(), test.said)
		})
		if _, err := os.Stat(filepath.Join(dir, "meta.properties")); err == nil {
			t.Errorf("%s: the directory was claimed", test.name)
		}
	}
	if err := testbed.StartOne(t, t.TempDir(), join, key, "cluster.id=MkU3OEVBNTcwNTJENDM2Qg"); err == nil {
		// it tries again
		t.Error("another cluster's node was let in")
	}
	if said := strings.Count(strings.Join(log.Troubles(0), ""), "this is cluster"); said != 1 {
		t.Errorf("the reason is said %d times", said)
	}
}

// Meaningless bytes, on streams and in packets, have no effect and are logged once.
func TestRubbishOnTheClustersPort(t *testing.T) {
	t.Parallel()
	c, log := testbed.StartCluster(t, 3)
	random := rand.New(rand.NewPCG(testseed.Get(t), 4))
	rubbish := func(first ...byte) []byte {
		b := make([]byte, 1+random.IntN(300))
		for i := range b {
			b[i] = byte(random.Uint32())
		}
		copy(b, first)
		return b
	}
	addr := c.Broker(2).Addr()
	packets, err := net.Dial("udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer packets.Close()
	for i := range 400 {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		_ = nc.SetDeadline(time.Now().Add(testbed.Patience))
		if i%2 == 0 {
			_, _ = nc.Write(rubbish(0xC7)) // a stream of another node
		} else {
			_, _ = nc.Write(rubbish())
		}
		_ = nc.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, nc)
		nc.Close()
		_, _ = packets.Write(rubbish(0xC7))
		_, _ = packets.Write(rubbish())
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.SetVersion(7)
	create.TimeoutMillis = 30_000
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 3}}
	if r := testbed.AskBroker[*kmsg.CreateTopicsResponse](t, c.Broker(2), create); r.Topics[0].ErrorCode != 0 {
		t.Errorf("create: %+v", r.Topics[0])
	}
	var text string
	testbed.Eventually(t, "packets are refused", func() bool { // gossip may have begun late
		_, _ = packets.Write(rubbish(0xC7))
		text = strings.Join(log.Troubles(0), "")
		return strings.Contains(text, "dropped a packet")
	})
	streams, lost := strings.Count(text, "rejected a stream from another node"), strings.Count(text, "dropped a packet that does not belong to this cluster")
	clients := strings.Count(text, "connection closed")
	if streams == 0 || streams > 20 || lost != 1 || clients != 1 {
		t.Errorf("%d lines about streams, %d about packets, %d about clients:\n%s", streams, lost, clients, text)
	}
}

// A cluster keeps its records when it is closed and started again.
func TestClusterStartsAgain(t *testing.T) {
	t.Parallel()
	cfg := broker.ClusterConfig{Dir: t.TempDir(), Set: []string{"default.replication.factor=3"}}
	ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
	defer cancel()
	var id string
	for n := range 3 { // files do not make a directory that of a cluster
		dir := filepath.Join(cfg.Dir, strconv.Itoa(n+1))
		if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(filepath.Join(dir, ".gitkeep"), nil, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 3 {
		c, err := broker.StartCluster(ctx, 3+i, cfg) // it may also grow
		if err != nil {
			t.Fatalf("start %d: %v", i, err)
		}
		if id == "" {
			id = c.Broker(1).ClusterID()
		}
		for n := range int32(3 + i) {
			if got := c.Broker(n + 1).ClusterID(); got != id {
				t.Errorf("start %d: broker %d is in cluster %s, want %s", i, n+1, got, id)
			}
		}
		if c.Broker(9) != nil || c.Restart(ctx, 9) == nil {
			t.Error("there is a broker 9")
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// A broker on a copy of a running node's directory would acknowledge records in its place, so it
// ends at once with the reason. A node with a cluster of its own keeps that, and logs why it is not
// in the cluster that its settings name.
func TestStrangersWithData(t *testing.T) {
	t.Parallel()
	dir, log := t.TempDir(), &testbed.Lines{}
	ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
	defer cancel()
	c, err := broker.StartCluster(ctx, 2, broker.ClusterConfig{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	twin := t.TempDir()
	testbed.CopyTree(t, filepath.Join(dir, "2"), twin)
	join := "cluster.join=" + c.Broker(1).Addr()
	if err := testbed.StartOne(t, twin, "node.id=2", join); err == nil || !strings.Contains(err.Error(), "node id 2 belongs to the node at") {
		t.Errorf("a copy of node 2: %v", err)
	}
	own := broker.ClusterConfig{Dir: t.TempDir(), Config: broker.Config{Logger: slog.New(slog.NewTextHandler(log, nil))}}
	for range 2 {
		other, err := broker.StartCluster(ctx, 1, own)
		if err != nil {
			t.Fatal(err)
		}
		if own.Set != nil {
			testbed.Eventually(t, "the reason is said", func() bool {
				return strings.Contains(log.String(), "this node belongs to cluster "+c.Broker(1).ClusterID())
			})
		}
		if err := other.Close(); err != nil {
			t.Error(err)
		}
		own.Set = []string{join}
	}
}
