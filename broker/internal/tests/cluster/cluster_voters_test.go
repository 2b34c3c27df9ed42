package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/controller"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

func awaitVoters(t testing.TB, b *broker.Broker, ok func(voters []int32) bool) (voters []int32) {
	t.Helper()
	testbed.AwaitQuorum(t, b, "expected voters", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		voters = nil
		for _, v := range p.CurrentVoters {
			voters = append(voters, v.ReplicaID)
		}
		return ok(voters)
	})
	return voters
}

func exactly(want ...int32) func([]int32) bool {
	return func(voters []int32) bool { return slices.Equal(voters, want) }
}

func unregister(t testing.TB, b *broker.Broker, id int32) protocol.Code {
	t.Helper()
	q := kmsg.NewPtrUnregisterBrokerRequest()
	q.BrokerID = id
	return protocol.Code(testbed.AskBroker[*kmsg.UnregisterBrokerResponse](t, b, q).ErrorCode)
}

// Each time, the node that leaves is the running controller, and stops right after the response.
func TestShrinkToOneNode(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	left := []int32{1, 2, 3}
	for len(left) > 1 {
		leaving := testbed.LeaderOf(t, c.Broker(left[0]))
		left = slices.DeleteFunc(left, func(id int32) bool { return id == leaving })
		if code := unregister(t, c.Broker(left[0]), leaving); code != protocol.None {
			t.Fatalf("unregistering %d: %v", leaving, code)
		}
		if err := testbed.Kill(c, leaving); err != nil {
			t.Fatal(err)
		}
		awaitVoters(t, c.Broker(left[0]), func(voters []int32) bool { return len(voters) == 1 && slices.Contains(left, voters[0]) })
	}
}

// Kafka's procedure removes the controller first.
func TestUnregisteringRemovedVoterLeavesOne(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	testbed.Lead(t, c, 1)
	removeVote(t, c.Broker(1), 3)
	if code := unregister(t, c.Broker(1), 3); code != protocol.None {
		t.Fatal(code)
	}
	awaitVoters(t, c.Broker(1), func(voters []int32) bool { return len(voters) == 1 })
	if state := testbed.NodeOf(c.Broker(1)).Vote(3); state != controller.VoteRemoved {
		t.Errorf("the vote of the running node is %q", state)
	}
}

// The nodes without the broker role have racks too.
func TestVotersSpreadOverRacks(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	first, err := testbed.StartNode(t, t.TempDir(), "broker.rack=a")
	if err != nil {
		t.Fatal(err)
	}
	for i, rack := range "aabc" {
		set := []string{"cluster.join=" + first.Addr(), fmt.Sprint("node.id=", i+2), "broker.rack=" + string(rack)}
		if rack != 'a' {
			set = append(set, "process.roles=controller", "listeners=CONTROLLER://127.0.0.1:0", "controller.listener.names=CONTROLLER")
		}
		if err := testbed.StartOne(t, t.TempDir(), set...); err != nil {
			t.Fatal(err)
		}
	}
	awaitVoters(t, first, func(voters []int32) bool { return len(voters) == 3 && voters[1] == 4 })
}

// A removed vote stays removed after a restart of all nodes, also if the controller that took it was
// of a version that recorded nothing.
func TestRemovedVoteStaysRemoved(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	for _, recorded := range []bool{true, false} {
		c, _ := testbed.StartCluster(t, 3)
		ctx := testwait.Context(t)
		testbed.Lead(t, c, 1)
		if recorded {
			removeVote(t, c.Broker(1), 3)
		} else if err := testbed.NodeOf(c.Broker(1)).DemoteAsEarlierVersion(3); err != nil {
			t.Fatal(err)
		}
		for _, id := range []int32{3, 1, 2} {
			if err := errors.Join(c.Stop(id), c.Restart(ctx, id)); err != nil {
				t.Fatal(err)
			}
		}
		testbed.Eventually(t, "the leader knows the node", testbed.NodeOf(c.Broker(3)).Attend)
		testbed.Eventually(t, "the removal is recorded", func() bool { return testbed.NodeOf(c.Broker(1)).Vote(3) == controller.VoteRemoved })
		if err := c.Wait(ctx); err != nil {
			t.Fatal(err)
		}
		awaitVoters(t, c.Broker(1), exactly(1, 2))
		add := kmsg.NewPtrAddRaftVoterRequest()
		add.VoterID = 3
		if r := testbed.AskBroker[*kmsg.AddRaftVoterResponse](t, c.Broker(1), add); r.ErrorCode != 0 {
			t.Fatal(*r.ErrorMessage)
		}
		awaitVoters(t, c.Broker(1), exactly(1, 2, 3))
		testbed.Eventually(t, "the addition is recorded", func() bool { return testbed.NodeOf(c.Broker(1)).Vote(3) == controller.VoteAdded })
	}
}

func TestRemovalKeepsLiveMajority(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	if err := testbed.Kill(c, 3); err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrRemoveRaftVoterRequest()
	q.VoterID = 2
	if r := testbed.AskBroker[*kmsg.RemoveRaftVoterResponse](t, c.Broker(1), q); protocol.Code(r.ErrorCode) != protocol.InvalidRequest {
		t.Errorf("%+v", r)
	}
	awaitVoters(t, c.Broker(1), exactly(1, 2, 3))
}

// staticVoters are three nodes in controller.quorum.voters.
type staticVoters struct {
	t     *testing.T
	dir   string
	set   map[int32][]string
	nodes map[int32]*broker.Broker
}

func startStaticVoters(t *testing.T, more ...string) *staticVoters {
	s := &staticVoters{t: t, dir: t.TempDir(), set: map[int32][]string{}, nodes: map[int32]*broker.Broker{}}
	var voters []string
	for id := int32(1); id <= 3; id++ {
		address := testport.FreeAddress(t)
		voters = append(voters, fmt.Sprint(id, "@", address))
		s.set[id] = []string{fmt.Sprint("node.id=", id), "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://" + address}
	}
	for id := range s.set {
		s.set[id] = append(append(s.set[id], more...), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			"controller.quorum.voters="+strings.Join(voters, ","))
	}
	s.start(1, 2, 3)
	return s
}

func (s *staticVoters) dirOf(id int32) string { return filepath.Join(s.dir, fmt.Sprint(id)) }

func (s *staticVoters) start(ids ...int32) {
	s.t.Helper()
	started := make(chan error)
	nodes := make([]*broker.Broker, len(ids))
	for i, id := range ids {
		go func() {
			var err error
			nodes[i], err = testbed.StartNode(s.t, s.dirOf(id), s.set[id]...)
			started <- err
		}()
	}
	var errs []error
	for range ids {
		errs = append(errs, <-started)
	}
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
	for i, id := range ids {
		s.nodes[id] = nodes[i]
	}
}

func (s *staticVoters) stop(ids ...int32) {
	s.t.Helper()
	for _, id := range ids {
		if err := s.nodes[id].Close(); err != nil {
			s.t.Fatal(err)
		}
	}
}

// Each node returns from another kind of damage. The next one then needs its vote.
func TestStaticVotersRejoin(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	s := startStaticVoters(t)
	for i, damage := range []func(metadata string) error{
		func(metadata string) error {
			return os.Truncate(testbed.LogsNamed(t, filepath.Join(metadata, "log"), "0*")[0], 100)
		},
		func(metadata string) error {
			snapshot := testbed.LogsNamed(t, filepath.Join(metadata, "snapshots"), "*-*")[0]
			return errors.Join(os.Truncate(filepath.Join(snapshot, "state.bin"), 30), os.RemoveAll(filepath.Join(metadata, "log")))
		},
		os.RemoveAll,
	} {
		id := int32(i + 1)
		createTopicOn(t, s.nodes[id], fmt.Sprint("t", id), 3)
		if err := testbed.NodeOf(s.nodes[id]).TakeSnapshot(); i == 1 && err != nil {
			t.Fatal(err)
		}
		s.stop(id)
		metadata := filepath.Join(s.dirOf(id), "__cluster_metadata")
		if i == 0 {
			if err := os.RemoveAll(filepath.Join(metadata, "snapshots")); err != nil {
				t.Fatal(err)
			}
		}
		if err := damage(metadata); err != nil {
			t.Fatal(err)
		}
		s.start(id)
		awaitVoters(t, s.nodes[id], exactly(1, 2, 3))
	}
	s.stop(1)
	if code := unregister(t, s.nodes[2], 1); code != protocol.None {
		t.Fatal(code)
	}
	awaitVoters(t, s.nodes[2], exactly(1, 2, 3))
}

func createTopicOn(t testing.TB, b *broker.Broker, name string, replicas int16) {
	t.Helper()
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Version, q.TimeoutMillis = 7, 30_000
	q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: replicas}}
	if r := testbed.AskBroker[*kmsg.CreateTopicsResponse](t, b, q); r.Topics[0].ErrorCode != 0 {
		t.Fatalf("%+v", r.Topics[0])
	}
}
