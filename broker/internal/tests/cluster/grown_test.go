package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// replicated waits until a partition has three replicas in sync.
func replicated(t testing.TB, x *testbed.ClusterClient, topic string, n int32) {
	t.Helper()
	testbed.Eventually(t, topic+" has three replicas in sync", func() bool {
		p, _ := x.Partition(topic, n)
		return len(p.Replicas) == 3 && len(p.ISR) == 3
	})
}

// TestGrowOldData starts a broker on the directory of an older version that knew no clusters. That
// broker was killed with a transaction open. Two more brokers join it, and have all data after the
// first one is gone. testdata/alone holds topic t with twenty records and three transactions,
// offset 17 of group g, and the transactional id payments.
func TestGrowOldData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "1"), os.DirFS("testdata/alone")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
	defer cancel()
	c, err := broker.StartCluster(ctx, 3, broker.ClusterConfig{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	x := testbed.NewClusterClient(t, c)
	_, id := x.Partition("t", 0)
	values, before := x.Read(t, 1, "t", id)
	var want []string
	for i := range 20 {
		want = append(want, strconv.Itoa(i))
	}
	if want = append(want, "paid"); len(values) < len(want) || !slices.Equal(values[:len(want)], want) || !slices.Contains(values, "left open") {
		t.Errorf("the old data has %q", values)
	}
	for n := range int32(3) {
		replicated(t, x, "__consumer_offsets", n)
		replicated(t, x, "__transaction_state", n)
	}
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.TimeoutMillis = 30_000
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{2, 3, 1}}}}}
	if r := testbed.AskBroker[*kmsg.AlterPartitionAssignmentsResponse](t, c.Broker(3), q); r.ErrorCode != 0 || r.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	replicated(t, x, "t", 0)
	testbed.AwaitQuorum(t, c.Broker(1), "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.CurrentVoters) == 3 })
	if err := c.Stop(1); err != nil {
		t.Fatal(err)
	}
	for id2 := int32(2); id2 <= 3; id2++ {
		// A replica learns late which records the others have.
		testbed.Eventually(t, fmt.Sprintf("broker %d has the same records", id2), func() bool {
			_, after := x.Read(t, id2, "t", id)
			return bytes.HasPrefix(after, before)
		})
	}
	testbed.Eventually(t, "the group's offset is known", func() bool { return x.Committed(x.Coordinator(2, "g"), "g") == 17 })
	testbed.Eventually(t, "the transactional id has its producer", func() bool {
		f := kmsg.NewPtrFindCoordinatorRequest()
		f.Version, f.CoordinatorType, f.CoordinatorKey = 3, 1, "payments"
		r, err := x.Ask(2, f)
		if err != nil || r.(*kmsg.FindCoordinatorResponse).ErrorCode != 0 {
			return false
		}
		q := kmsg.NewPtrInitProducerIDRequest()
		q.Version, q.TransactionalID, q.TransactionTimeoutMillis = 4, &f.CoordinatorKey, 60_000
		if r, err = x.Ask(r.(*kmsg.FindCoordinatorResponse).NodeID, q); err != nil {
			return false
		}
		p := r.(*kmsg.InitProducerIDResponse)
		if code := protocol.Code(p.ErrorCode); code == protocol.None && (p.ProducerID != 0 || p.ProducerEpoch < 3) {
			t.Errorf("producer %d, epoch %d", p.ProducerID, p.ProducerEpoch)
		}
		return p.ErrorCode == 0
	})
}
