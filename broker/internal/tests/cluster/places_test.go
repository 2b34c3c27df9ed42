package cluster_test

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// startThree starts three brokers that get their ids from the cluster, and waits until all vote.
func startThree(t *testing.T) (dirs []string, brokers []*broker.Broker) {
	t.Helper()
	for i := range 3 {
		var set []string
		if i > 0 {
			set = []string{"cluster.join=" + brokers[0].Addr()}
		}
		dirs = append(dirs, t.TempDir())
		b, err := testbed.StartNode(t, dirs[i], set...)
		if err != nil {
			t.Fatal(err)
		}
		brokers = append(brokers, b)
	}
	testbed.AwaitQuorum(t, brokers[0], "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.CurrentVoters) == 3 })
	return dirs, brokers
}

// startAt starts a node at an address that another one has left. Another process may have taken the
// port in the meantime, and then startAt waits until the port is free.
func startAt(t testing.TB, address, dir string, set ...string) (b *broker.Broker, err error) {
	t.Helper()
	for until := time.Now().Add(testbed.Patience); ; <-time.After(100 * time.Millisecond) {
		b, err = testbed.StartNode(t, dir, append(set, "listeners=PLAINTEXT://"+address)...)
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(until) {
			return b, err
		}
	}
}

// Brokers find each other after two of them have exchanged their addresses while they were stopped.
func TestExchangedPlaces(t *testing.T) {
	t.Parallel()
	dirs, brokers := startThree(t)
	places := []string{brokers[0].Addr(), brokers[2].Addr(), brokers[1].Addr()}
	for _, b := range brokers {
		b.Close()
	}
	errs := make(chan error)
	for i, b := range brokers {
		go func() {
			var err error
			brokers[i], err = startAt(t, places[i], dirs[i], "node.id="+strconv.Itoa(int(b.NodeID())), "cluster.join="+places[0]+","+places[1])
			errs <- err
		}()
	}
	for range brokers {
		if err := <-errs; err != nil {
			t.Fatal(err)
		}
	}
	testbed.Eventually(t, "the quorum says where they are", func() bool {
		q := kmsg.NewPtrDescribeQuorumRequest()
		q.SetVersion(2)
		topic := kmsg.NewDescribeQuorumRequestTopic()
		topic.Topic, topic.Partitions = "__cluster_metadata", []kmsg.DescribeQuorumRequestTopicPartition{{}}
		q.Topics = []kmsg.DescribeQuorumRequestTopic{topic}
		found := 0
		for _, n := range testbed.AskBroker[*kmsg.DescribeQuorumResponse](t, brokers[0], q).Nodes {
			for _, l := range n.Listeners {
				if l.Host+":"+strconv.Itoa(int(l.Port)) == places[n.NodeID-1] {
					found++
				}
			}
		}
		return found == 3
	})
}

// A broker without a node.id that has lost its data gets its old id when it restarts at the same
// address.
func TestNewDiskWithoutID(t *testing.T) {
	t.Parallel()
	dirs, brokers := startThree(t)
	id, place := brokers[1].NodeID(), brokers[1].Addr()
	brokers[1].Close()
	if err := os.RemoveAll(dirs[1]); err != nil {
		t.Fatal(err)
	}
	b, err := startAt(t, place, dirs[1], "cluster.join="+brokers[0].Addr())
	if err != nil {
		t.Fatal(err)
	}
	if b.NodeID() != id {
		t.Errorf("broker %d is broker %d now", id, b.NodeID())
	}
	testbed.AwaitQuorum(t, brokers[0], "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.CurrentVoters) == 3 })
}

// A broker that is started with the id and the address of a running node is refused, and the
// running node is not affected.
func TestCopiedSettings(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	for id := int32(1); id <= 3; id++ {
		at := c.Broker(id).Addr()
		err := testbed.StartOne(t, t.TempDir(), "cluster.join="+c.Addrs()[id%3], "node.id="+strconv.Itoa(int(id)), "advertised.listeners=PLAINTEXT://"+at)
		if err == nil || !strings.Contains(err.Error(), "node "+strconv.Itoa(int(id))+" has its address") {
			t.Errorf("it hears %v", err)
		}
		testbed.AwaitQuorum(t, c.Broker(id), "answer", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
			if len(p.CurrentVoters) != 3 {
				t.Errorf("the votes are those of %+v", p.CurrentVoters)
			}
			return true
		})
	}
}
