package cluster_test

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// When replicas leave one after another, one that stopped cleanly or was killed can lead without
// loss. One that lost power waits for it (KIP-966).
func TestEligibleReplicaLeads(t *testing.T) {
	t.Parallel()
	// The cluster continues without brokers 2 and 3.
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: t.TempDir(), SetOf: testbed.BrokersOfFirst})
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "t", 2, 3) // min.insync.replicas is 2
	describe := func() kmsg.DescribeTopicPartitionsResponseTopicPartition {
		q := kmsg.NewPtrDescribeTopicPartitionsRequest()
		q.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "t"}}
		q.ResponsePartitionLimit = 10
		return testbed.AskBroker[*kmsg.DescribeTopicPartitionsResponse](t, c.Broker(1), q).Topics[0].Partitions[0]
	}
	reach := func(what string, leader int32, isr, elr []int32) {
		t.Helper()
		var p kmsg.DescribeTopicPartitionsResponseTopicPartition
		defer func() {
			if t.Failed() {
				t.Logf("%s: %+v", what, p)
			}
		}()
		testbed.Eventually(t, what, func() bool {
			p = describe()
			return p.LeaderID == leader && testbed.SameSet(p.ISR, isr) && testbed.SameSet(p.EligibleLeaderReplicas, elr)
		})
	}
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	restart := func(id int32) {
		t.Helper()
		ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
		defer cancel()
		do(c.Restart(ctx, id))
		delete(x.Conns, id)
	}
	testbed.Eventually(t, "a record is taken", func() bool { return x.Produce(2, "t", "kept") == nil })

	do(c.Stop(3))
	reach("one is eligible", 2, []int32{2}, []int32{3})
	do(c.Stop(2))
	reach("nobody is in sync", -1, nil, []int32{2, 3})
	restart(3)
	reach("an eligible one leads", 3, []int32{3}, []int32{2})
	restart(2)
	reach("both are in sync", 3, []int32{2, 3}, nil)
	_, id := x.Partition("t", 0)
	testbed.Eventually(t, "the record is there", func() bool {
		values, _ := x.Read(t, 3, "t", id)
		return slices.Equal(values, []string{"kept"})
	})

	// The kernel still has the records of a process that was killed.
	do(testbed.Kill(c, 2))
	do(testbed.Kill(c, 3))
	reach("nobody is in sync after two kills", -1, nil, []int32{2, 3})
	restart(2)
	reach("one that was killed leads", 2, []int32{2}, []int32{3})
	restart(3)
	reach("both are in sync again", 2, []int32{2, 3}, nil)
	do(c.Stop(2))
	restart(2)
	reach("the other leads", 3, []int32{2, 3}, nil)

	do(testbed.LosePower(c, 2))
	reach("one is eligible until it is back", 3, []int32{3}, []int32{2})
	do(c.Stop(3))
	reach("nobody is in sync again", -1, nil, []int32{2, 3})
	restart(2)
	reach("one that lost power does not lead", -1, nil, []int32{3})
	restart(3)
	reach("the other does", 3, []int32{2, 3}, nil)
}
