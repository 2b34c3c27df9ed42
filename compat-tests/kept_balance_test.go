package compat

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The topic "drained" has more partitions than two brokers copy concurrently, and one record in each.
const drainedPartitions = 8

var drainedValue = bytes.Repeat([]byte("weir"), 100_000)

// A cluster of an earlier commit was stopped while it drained broker 3. The controller finishes the
// drain without a command, and still knows which partitions a client has placed.
func TestKeptBalancing(t *testing.T) {
	forKeptStateSince(t, "f1b4504", makeKeptBalancing, func(t *testing.T, commit string) {
		c := newKeptCluster(t, t.TempDir(), keptFile(commit, "-balance.tar.gz"))
		m := &maker{t, WaitContext(t), c[0].Addr}
		m.must(c.run())
		client := m.client(kgo.ConsumeTopics("drained"))
		defer client.Close()
		brokersOf := func(topic string) []int32 {
			var brokers []int32
			// The request bypasses the client's metadata cache.
			request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
			response, err := request.RequestWith(m.ctx, client)
			m.must(err)
			for _, p := range response.Topics[0].Partitions {
				brokers = append(brokers, p.Replicas...)
			}
			slices.Sort(brokers)
			return slices.Compact(brokers)
		}
		m.await("broker 3 is drained", func() bool { return slices.Equal(brokersOf("drained"), []int32{1, 2}) })
		for read := map[int32]bool{}; len(read) < drainedPartitions; {
			fetches := client.PollFetches(m.ctx)
			m.must(fetches.Err())
			for _, r := range fetches.Records() {
				if read[r.Partition] = true; r.Offset != 0 || !bytes.Equal(r.Value, drainedValue) {
					t.Errorf("partition %d has an unknown record at offset %d", r.Partition, r.Offset)
				}
			}
		}

		m.weir(0, "cluster", "balance", "--bootstrap-server", m.addr)
		if got := brokersOf("placed"); !slices.Equal(got, []int32{1}) {
			t.Errorf("the partitions that were placed on broker 1 have moved to %v", got)
		}
		m.weir(0, "cluster", "balance", "--include-placed", "--bootstrap-server", m.addr)
		m.await("they avoid broker 3", func() bool { return slices.Equal(brokersOf("placed"), []int32{1, 2}) })
	})
}

func makeKeptBalancing(t *testing.T, commit string) {
	dir := t.TempDir()
	c := newKeptCluster(t, dir, "", "cluster.balance.rate=1024")
	m := &maker{t, WaitContext(t), c[0].Addr}
	m.must(c.run())
	client := m.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	m.place(client, "placed", drainedPartitions, 1)
	m.place(client, "drained", drainedPartitions, 3)
	for p := range int32(drainedPartitions) {
		m.must(client.ProduceSync(m.ctx, &kgo.Record{Topic: "drained", Partition: p, Value: drainedValue}).FirstErr())
	}

	remove := weirCommand(t, "brokers", "remove", "3", "--bootstrap-server", m.addr)
	m.must(remove.Start())
	m.await("the drain has begun", func() bool {
		moves, err := kadm.NewClient(client).ListPartitionReassignments(m.ctx, kadm.TopicsSet{"drained": {0: {}, 1: {}, 2: {}, 3: {}}})
		m.must(err)
		return len(moves.Sorted()) > 0
	})
	m.must(remove.Process.Kill())
	if remove.Wait() == nil {
		t.Fatal("the drain has already finished")
	}
	for _, b := range c {
		b.Stop(t)
	}
	pack(t, keptFile(commit, "-balance.tar.gz"), dir, "1/data", "2/data", "3/data")
}

// place creates a topic whose partitions are all assigned to the same replicas.
func (m *maker) place(client *kgo.Client, topic string, partitions int32, replicas ...int32) {
	create := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		create.ReplicaAssignment = append(create.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, create)
	m.must(second(request.RequestWith(m.ctx, client)))
	AwaitTopics(m.t, client, topic)
}

// newKeptCluster returns three stopped brokers, with the data in an archive unless its name is empty.
func newKeptCluster(t *testing.T, dir, archive string, settings ...string) Cluster {
	t.Helper()
	c, err := newCluster(dir, ClusterConfig{Brokers: 3, Settings: append(settings, "log.retention.ms=-1", "cluster.balance.max.disk.percent=100")})
	if err != nil {
		t.Fatal(err)
	}
	if archive != "" {
		unpack(t, archive, dir)
	}
	for _, b := range c {
		b.stopAtEndOf(t)
	}
	return c
}
