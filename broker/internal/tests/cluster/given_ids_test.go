package cluster_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// Brokers whose node ids were given by the cluster add returning replicas to the ISR as leaders:
// each tells the controller its right id.
func TestGivenIDs(t *testing.T) {
	t.Parallel()
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	brokers := make([]*broker.Broker, len(dirs))
	begin := func(i int) {
		t.Helper()
		var set []string
		for _, b := range brokers {
			if b != nil && b != brokers[i] {
				set = []string{"cluster.join=" + b.Addr()}
			}
		}
		var err error
		if brokers[i], err = testbed.StartNode(t, dirs[i], set...); err != nil {
			t.Fatal(err)
		}
	}
	for i := range dirs {
		begin(i)
	}
	testbed.AwaitQuorum(t, brokers[0], "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { return len(p.CurrentVoters) == 3 })
	create := kmsg.NewPtrCreateTopicsRequest()
	create.SetVersion(7)
	create.TimeoutMillis = 30_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "t", -1, -1
	for n := range int32(3) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
			Partition: n, Replicas: []int32{brokers[n].NodeID(), brokers[(n+1)%3].NodeID(), brokers[(n+2)%3].NodeID()}})
	}
	create.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	if r := testbed.AskBroker[*kmsg.CreateTopicsResponse](t, brokers[0], create); r.Topics[0].ErrorCode != 0 {
		t.Fatalf("%+v", r.Topics[0])
	}
	for i := range dirs {
		inSync := func(n int) func() bool {
			return func() bool {
				q := kmsg.NewPtrMetadataRequest()
				q.SetVersion(12)
				name := "t"
				q.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
				r := testbed.AskBroker[*kmsg.MetadataResponse](t, brokers[(i+1)%3], q)
				return len(r.Topics[0].Partitions) == 3 && !slices.ContainsFunc(r.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) != n })
			}
		}
		if err := brokers[i].Close(); err != nil {
			t.Error(err)
		}
		testbed.Eventually(t, "the others lead on", inSync(2))
		begin(i)
		testbed.Eventually(t, "all replicas are in sync", inSync(3))
	}
}
