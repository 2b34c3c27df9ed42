package storage_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
)

// vandal deletes, hides and renames objects of a bucket, and the bucket itself.
type vandal struct {
	*bucketServer
	rnd    *rand.Rand
	hidden map[string]string
	away   map[string]string // all objects, while the brokers use the name of another bucket
	gone   []string          // keys of objects that nobody restores
}

// act does one of these things.
func (v *vandal) act() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.away != nil {
		v.gone = slices.AppendSeq(v.gone, maps.Keys(v.objects))
		v.objects = v.away
		v.away = nil
		return "the right bucket"
	}
	n := v.rnd.IntN(10)
	if n == 0 {
		v.away = v.objects
		v.objects = map[string]string{}
		return "another bucket"
	}
	if n < 3 {
		maps.Copy(v.objects, v.hidden)
		clear(v.hidden)
		return "all is restored"
	}
	keys := slices.Sorted(maps.Keys(v.objects))
	if len(keys) == 0 {
		return "nothing"
	}
	key := keys[v.rnd.IntN(len(keys))]
	object := v.objects[key]
	delete(v.objects, key)
	if n == 3 {
		v.gone = append(v.gone, key)
		return "deleted " + key
	}
	v.hidden[key] = object
	if n < 6 {
		v.objects[key+".old"] = object
		return "renamed " + key
	}
	return "hid " + key
}

// restore brings back all objects that are not gone.
func (v *vandal) restore() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.away != nil {
		v.gone = slices.AppendSeq(v.gone, maps.Keys(v.objects))
		v.objects = v.away
		v.away = nil
	}
	maps.Copy(v.objects, v.hidden)
}

// isGone reports whether a record was in an object that nobody restores.
func (v *vandal) isGone(offset int64) bool {
	return slices.ContainsFunc(v.gone, func(key string) bool {
		var from, to int64
		_, err := fmt.Sscanf(key[strings.LastIndexByte(key, '/')+1:], "%d-%d-", &from, &to)
		return err == nil && offset >= from && offset < to
	})
}

// fetchAt asks the leader for records. next is the offset after them.
func fetchAt(t *testing.T, x *testbed.ClusterClient, topic string, offset int64) (next, hw int64, code protocol.Code) {
	t.Helper()
	p, id := x.Partition(topic, 0)
	q := kmsg.NewPtrFetchRequest()
	q.SetVersion(16)
	q.SessionEpoch = -1
	q.MaxWaitMillis = 10
	q.MaxBytes = 10 << 20
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{{
		CurrentLeaderEpoch: -1, FetchOffset: offset, LastFetchedEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: 10 << 20}}}}
	r, err := x.Ask(p.Leader, q)
	if err != nil {
		return offset, 0, protocol.NotLeaderOrFollower
	}
	f := r.(*kmsg.FetchResponse)
	if len(f.Topics) == 0 {
		return offset, 0, protocol.Code(f.ErrorCode)
	}
	got := f.Topics[0].Partitions[0]
	next = offset
	for rest := got.RecordBatches; len(rest) > 0; {
		b, more, err := record.Next(rest)
		if err != nil {
			t.Fatal(err)
		}
		if b.BaseOffset() > next {
			t.Fatalf("a fetch at %d skips offsets %d to %d", offset, next, b.BaseOffset()-1)
		}
		next, rest = b.NextOffset(), more
	}
	return next, got.HighWatermark, protocol.Code(got.ErrorCode)
}

// readOrFail reads a partition from its first record on. It returns the offsets for which the
// client gets an error, and fails the test if the broker leaves out others.
func readOrFail(t *testing.T, x *testbed.ClusterClient, topic string) (refused []int64) {
	t.Helper()
	for offset := int64(0); ; {
		next, hw, code := offset, int64(0), protocol.None
		testbed.Eventually(t, fmt.Sprintf("a fetch at %d has a result", offset), func() bool {
			next, hw, code = fetchAt(t, x, topic, offset)
			return next > offset || code == protocol.KafkaStorageError || code == protocol.OffsetOutOfRange ||
				code == protocol.None && hw == offset
		})
		switch {
		case code == protocol.OffsetOutOfRange:
			t.Fatalf("consumers at offset %d are sent elsewhere", offset)
		case code == protocol.KafkaStorageError:
			refused = append(refused, offset)
			next++
		case next == offset:
			return refused
		}
		offset = next
	}
}

// Whatever happens to the objects in a bucket, and whichever broker restarts, a client reads each
// record or gets an error, and the log says why.
func TestVanishedObjects(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 0))
	v := &vandal{bucketServer: startBucket(t, map[string]string{}), rnd: rnd, hidden: map[string]string{}}
	c, log := testbed.StartCluster(t, 3, append(v.settings(), "broker.session.timeout.ms=1000", "broker.heartbeat.interval.ms=100",
		"remote.log.manager.task.retry.backoff.ms=10")...)
	x := testbed.NewClusterClient(t, c)
	createTiered(t, x, "t")
	steps := testenv.Rounds(10, 40)
	refusals := 0
	for range steps {
		for range rnd.IntN(8) {
			testbed.Eventually(t, "a record is acknowledged", func() bool {
				p, _ := x.Partition("t", 0)
				return x.Produce(p.Leader, "t", "value") == nil
			})
		}
		did := v.act()
		if id := rnd.Int32N(6); id >= 1 && id <= 3 {
			did += fmt.Sprintf(", restarted broker %d", id)
			restartBroker(t, c, id, rnd.IntN(2) == 0)
		}
		refused := readOrFail(t, x, "t")
		t.Logf("%s: %d records are refused", did, len(refused))
		refusals += len(refused)
	}
	if refusals > 0 && !slices.ContainsFunc(log.Troubles(0), func(line string) bool { return strings.Contains(line, " missing") }) {
		t.Error("the log does not say why records are refused")
	}
	v.restore()
	testbed.Eventually(t, "all objects that were restored are read", func() bool {
		return !slices.ContainsFunc(readOrFail(t, x, "t"), func(offset int64) bool { return !v.isGone(offset) })
	})
}

// createTiered creates a topic that keeps nearly all of its records in tiered storage only. Its
// partition is on the given replicas, or on three.
func createTiered(t *testing.T, x *testbed.ClusterClient, topic string, replicas ...int32) {
	t.Helper()
	q := kmsg.NewPtrCreateTopicsRequest()
	q.SetVersion(7)
	q.TimeoutMillis = 30_000
	add := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: 1, ReplicationFactor: 3}
	if len(replicas) > 0 {
		add.NumPartitions, add.ReplicationFactor = -1, -1
		add.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	}
	for name, value := range tieredTopic {
		add.Configs = append(add.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	q.Topics = append(q.Topics, add)
	r, err := x.Ask(1, q)
	if err != nil {
		t.Fatal(err)
	}
	if code := protocol.Code(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); code != protocol.None {
		t.Fatal(code)
	}
	testwait.For(t, x.Cluster.AwaitMetadata)
}

func restartBroker(t *testing.T, c *broker.Cluster, id int32, isKilled bool) {
	t.Helper()
	end := c.Stop
	if isKilled {
		end = func(id int32) error { return testbed.Kill(c, id) }
	}
	if err := end(id); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	if err := c.Restart(ctx, id); err != nil {
		t.Fatal(err)
	}
}
