package cluster_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/controller"
	"weir/protocol"
)

// A node that cannot serve the features of the cluster is refused before the quorum names it. The
// cluster logs that once.
func TestOlderNodeIsNotLetIn(t *testing.T) {
	c, log := testbed.StartCluster(t, 1)
	serves, _ := controller.SupportedFeature(controller.MetadataVersion)
	if err := testbed.NodeOf(c.Broker(1)).Finalize(t.Context(), serves.Name, serves.Max+1); err != nil {
		t.Fatal(err)
	}
	const why = "the cluster has metadata.version at level"
	for range 2 {
		err := testbed.StartOne(t, t.TempDir(), "cluster.join="+c.Broker(1).Addr())
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("it hears %v", err)
		}
	}
	if said := strings.Count(strings.Join(log.Troubles(0), ""), why); said != 1 {
		t.Errorf("the cluster says it %d times", said)
	}
	testbed.AwaitQuorum(t, c.Broker(1), "quorum", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		if len(p.Observers) > 0 {
			t.Errorf("they follow the metadata: %+v", p.Observers)
		}
		return true
	})
}

// UnregisterBroker, sent to any broker, removes a node that joined but never registered.
func TestUnregisterFollower(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 2)
	id := testbed.NodeOf(c.Broker(1)).AdmitSilent("127.0.0.1:1")
	followers := func(what string, n int) {
		testbed.AwaitQuorum(t, c.Broker(2), what, func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.Observers) == n })
	}
	followers("two without a vote", 2)
	for _, want := range []protocol.Code{protocol.None, protocol.BrokerIDNotRegistered} {
		q := kmsg.NewPtrUnregisterBrokerRequest()
		q.BrokerID = id
		r := testbed.AskBroker[*kmsg.UnregisterBrokerResponse](t, c.Broker(2), q)
		if protocol.Code(r.ErrorCode) != want || (r.ErrorMessage == nil) != (want == protocol.None) {
			t.Errorf("%+v, want %v", r, want)
		}
		followers("one without a vote", 1)
	}
}

// UnregisterController, sent to any broker, removes a node that is no broker. A broker goes on
// following the metadata, and the active controller refuses to remove itself.
func TestUnregisterController(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 2)
	gone := testbed.NodeOf(c.Broker(1)).AdmitSilent("127.0.0.1:1")
	for _, x := range []struct {
		id   int32
		want protocol.Code
		left int // nodes without a vote
	}{
		{1, protocol.InvalidRequest, 2}, {2, protocol.None, 2}, {gone, protocol.None, 1}, {gone, protocol.ControllerIDNotRegistered, 1},
	} {
		q := kmsg.NewPtrUnregisterControllerRequest()
		q.ControllerID = x.id
		r := testbed.AskBroker[*kmsg.UnregisterControllerResponse](t, c.Broker(2), q)
		if protocol.Code(r.ErrorCode) != x.want || (r.ErrorMessage == nil) != (x.want == protocol.None) {
			t.Errorf("node %d: %+v, want %v", x.id, r, x.want)
		}
		testbed.AwaitQuorum(t, c.Broker(2), "the nodes without a vote", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.Observers) == x.left })
	}
}

// A broker that is unregistered while it runs stays out of the cluster until it is restarted.
func TestUnregisterLiveBroker(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 2)
	q := kmsg.NewPtrUnregisterBrokerRequest()
	q.BrokerID = 2
	if r := testbed.AskBroker[*kmsg.UnregisterBrokerResponse](t, c.Broker(1), q); r.ErrorCode != 0 {
		t.Fatalf("UnregisterBroker: %v", protocol.Code(r.ErrorCode))
	}
	quorum := kmsg.NewPtrDescribeQuorumRequest()
	quorum.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	followers := testbed.AskBroker[*kmsg.DescribeQuorumResponse](t, c.Broker(1), quorum).Topics[0].Partitions[0].Observers
	if len(followers) != 1 || followers[0].ReplicaID != 2 {
		t.Errorf("nodes that follow the metadata: %+v, want node 2, whose requests wait for changes to arrive", followers)
	}
	registered := func() []int32 {
		var ids []int32
		fenced := kmsg.NewPtrDescribeClusterRequest()
		fenced.Version, fenced.EndpointType, fenced.IncludeFencedBrokers = 2, 1, true
		for _, b := range testbed.AskBroker[*kmsg.DescribeClusterResponse](t, c.Broker(1), fenced).Brokers {
			ids = append(ids, b.NodeID)
		}
		return ids
	}
	for range 2 {
		if testbed.NodeOf(c.Broker(2)).Heartbeat() {
			t.Error("the heartbeat of the unregistered broker succeeds")
		}
		if got := registered(); !slices.Equal(got, []int32{1}) {
			t.Errorf("registered brokers: %v, want only 1", got)
		}
	}
	if err := c.Stop(2); err != nil {
		t.Fatal(err)
	}
	if err := c.Restart(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	if got := registered(); !slices.Equal(got, []int32{1, 2}) {
		t.Errorf("registered brokers after the restart: %v, want 1 and 2", got)
	}
}

// serveStreams runs a fake node until the test ends. It calls answer for each stream.
func serveStreams(t testing.TB, answer func(nc net.Conn)) string {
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
			go func() {
				defer nc.Close()
				answer(nc)
			}()
		}
	}()
	return l.Addr().String()
}

// otherVersion reads a hello and answers like a node of a later version.
func otherVersion(nc net.Conn) {
	var head [6]byte
	if _, err := io.ReadFull(nc, head[:]); err != nil {
		return
	}
	io.CopyN(io.Discard, nc, int64(binary.BigEndian.Uint16(head[4:])))
	nc.Write([]byte{1, head[1], head[2], head[3] + 1, 0, 0})
}

// A node that wants to join fails at once when all others speak another version. It waits as long
// as one of them may speak its own.
func TestJoinOfAnotherVersion(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 1)
	other := serveStreams(t, otherVersion)
	err := testbed.StartOne(t, t.TempDir(), "cluster.join="+other)
	if err == nil || !strings.Contains(err.Error(), "cannot join the cluster of "+other) || !strings.Contains(err.Error(), "uses stream version 2, this node uses version 1") {
		t.Errorf("it hears %v", err)
	}
	if testbed.NodeOf(c.Broker(1)).MayFound(t.Context(), other) {
		t.Error("a node would found a cluster beside it")
	}
	// it holds one value: the first stream ends without an answer, as when a node is starting
	streams := make(chan struct{}, 1)
	streams <- struct{}{}
	late := serveStreams(t, func(nc net.Conn) {
		select {
		case <-streams:
			return
		default:
		}
		to, err := net.Dial("tcp", c.Broker(1).Addr())
		if err != nil {
			return
		}
		defer to.Close()
		go func() {
			io.Copy(to, nc)
			to.Close()
		}()
		io.Copy(nc, to)
	})
	if err := testbed.StartOne(t, t.TempDir(), "cluster.join="+other+","+late); err != nil {
		t.Errorf("beside one of its own version: %v", err)
	}
}

// UnregisterBroker also takes the vote of a node whose process has ended. Another node gets it.
func TestUnregisteredVoter(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	c, _ := testbed.StartCluster(t, 4)
	var gone, next int32
	testbed.AwaitQuorum(t, c.Broker(1), "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		if len(p.CurrentVoters) != 3 || len(p.Observers) != 1 {
			return false
		}
		gone, next = voterExcept(p, 1, p.LeaderID), p.Observers[0].ReplicaID
		return true
	})
	if err := testbed.Kill(c, gone); err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrUnregisterBrokerRequest()
	q.BrokerID = gone
	if r := testbed.AskBroker[*kmsg.UnregisterBrokerResponse](t, c.Broker(1), q); r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	testbed.AwaitQuorum(t, c.Broker(1), fmt.Sprintf("vote of node %d instead of node %d", next, gone), func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		voters := p.CurrentVoters
		is := func(id int32) bool {
			return slices.ContainsFunc(voters, func(v kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool { return v.ReplicaID == id })
		}
		return len(voters) == 3 && is(next) && !is(gone)
	})
}

// voterExcept returns a voter that is none of ids, or -1.
func voterExcept(p *kmsg.DescribeQuorumResponseTopicPartition, ids ...int32) int32 {
	for _, v := range p.CurrentVoters {
		if !slices.Contains(ids, v.ReplicaID) {
			return v.ReplicaID
		}
	}
	return -1
}

// A node that lost its vote while its process did not run gets a vote again.
func TestUnregisteredVoterReturns(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	var gone int32
	votes := func(what string, n int) {
		testbed.AwaitQuorum(t, c.Broker(1), what, func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
			gone = voterExcept(p, 1, p.LeaderID)
			return len(p.CurrentVoters) == n
		})
	}
	votes("three votes", 3)
	back := gone
	if err := testbed.Kill(c, back); err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrUnregisterBrokerRequest()
	q.BrokerID = back
	if r := testbed.AskBroker[*kmsg.UnregisterBrokerResponse](t, c.Broker(1), q); r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	votes("one vote", 1)
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	if err := c.Restart(ctx, back); err != nil {
		t.Fatal(err)
	}
	votes("three votes again", 3)
}
