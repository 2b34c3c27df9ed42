package tiered

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// patience limits every wait. It is long because other tests may use the same processors.
const patience = 2 * time.Minute

// user writes numbered records to a topic, and reads them.
type user struct {
	t      testing.TB
	client *kgo.Client
	admin  *kadm.Client
	sent   int
}

const topic = "orders"

func newUser(t testing.TB, addr string, replicas int16, settings map[string]string) *user {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(addr, ",")...), kgo.DefaultProduceTopic(topic),
		kgo.AlwaysRetryEOF(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	u := &user{t: t, client: client, admin: kadm.NewClient(client)}
	all := map[string]*string{}
	for k, v := range map[string]string{"remote.storage.enable": "true", "segment.bytes": "1048576", "local.retention.bytes": "1"} {
		all[k] = &v
	}
	for k, v := range settings {
		all[k] = &v
	}
	if _, err := u.admin.CreateTopic(context.Background(), 1, replicas, all, topic); err != nil {
		t.Fatal(err)
	}
	compat.AwaitTopics(t, u.client, topic)
	return u
}

// newRestoredUser continues a restored topic, which must have the records before the offset
// uploaded. It can have more, because the lost broker went on uploading until it was killed.
func newRestoredUser(t testing.TB, client *kgo.Client, uploaded int64) *user {
	t.Helper()
	u := &user{t: t, client: client, admin: kadm.NewClient(client)}
	await(t, "the restored topic has the uploaded records", func() bool {
		u.sent = int(u.offset(latest))
		return u.sent >= int(uploaded)
	})
	return u
}

// write writes n records of 1 KiB.
func (u *user) write(n int) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var records []*kgo.Record
	for range n {
		records = append(records, &kgo.Record{Value: fmt.Appendf(nil, "%01024d", u.sent)})
		u.sent++
	}
	if err := u.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		u.t.Fatal(err)
	}
}

// offset returns the offset for one of Kafka's special timestamps.
func (u *user) offset(special int64) int64 {
	u.t.Helper()
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	request.TimeoutMillis = 10_000
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = special
	p.CurrentLeaderEpoch = -1
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	for _, shard := range u.client.RequestSharded(context.Background(), request) {
		if shard.Err == nil {
			for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
				if t.Partitions[0].ErrorCode == 0 {
					return t.Partitions[0].Offset
				}
			}
		}
	}
	return -2
}

const (
	latest        = -1
	earliest      = -2
	earliestLocal = -4
	latestTiered  = -5
)

// await waits until a condition is met.
func await(t testing.TB, what string, met func() bool) {
	t.Helper()
	for began := time.Now(); !met(); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("still waiting: %s", what)
		}
	}
}

// awaitUpload waits until most records are in the store, and no longer on the local disk.
func (u *user) awaitUpload() {
	u.t.Helper()
	await(u.t, "records are uploaded and deleted locally", func() bool {
		return u.offset(latestTiered) > int64(u.sent-2500) && u.offset(earliestLocal) > int64(u.sent-2500)
	})
}

// settledStart returns where the log begins when retention has deleted all that it may delete now.
func (u *user) settledStart() int64 {
	u.t.Helper()
	local, same := int64(-1), 0
	await(u.t, "retention is done", func() bool {
		now := u.offset(earliestLocal)
		if same++; now != local {
			same = 0
		}
		local = now
		return same > 20 // a second, in which retention runs five times
	})
	return local
}

// read reads all records from an offset to the end, and checks them.
func (u *user) read(addr string, from int64) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(addr, ",")...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(from)}}))
	if err != nil {
		u.t.Fatal(err)
	}
	defer client.Close()
	for next := from; next < int64(u.sent); {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			u.t.Fatalf("only the records from %d to %d could be read: %v", from, next, fetches.Errors())
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if want := fmt.Sprintf("%01024d", next); r.Offset != next || string(r.Value) != want {
				u.t.Fatalf("offset %d has %q instead of offset %d", r.Offset, r.Value, next)
			}
			next++
		})
	}
}

// Records stay readable after kill -9, and while the store is down clients go on with local
// records.
func TestOneBroker(t *testing.T) {
	s := compat.StartStore(t, "127.0.0.1")
	b := compat.Start(t, s.Settings()...)
	u := newUser(t, b.Addr, 1, nil)
	u.write(10_000)
	u.awaitUpload()
	u.read(b.Addr, 0)

	b.Kill(t)
	b.Restart(t)
	u.read(b.Addr, 0)
	u.write(5_000)
	u.awaitUpload()

	s.Stop()
	u.write(5_000)
	local := u.settledStart()
	u.read(b.Addr, local)
	if now := u.offset(earliestLocal); now != local {
		t.Errorf("the log began at %d, and now at %d, although nothing was uploaded", local, now)
	}
	b.Kill(t)
	b.Restart(t) // without the store
	u.read(b.Addr, local)
	s.Start()
	u.awaitUpload()
	u.read(b.Addr, 0)

	if _, err := u.admin.DeleteTopics(context.Background(), topic); err != nil {
		t.Fatal(err)
	}
	await(t, "the objects of the topic are deleted", func() bool { return len(s.Objects("/weir/")) == 0 })
}

func TestRetention(t *testing.T) {
	s := compat.StartStore(t, "127.0.0.1")
	b := compat.Start(t, s.Settings()...)
	u := newUser(t, b.Addr, 1, map[string]string{"retention.bytes": "5000000"})
	u.write(20_000)
	await(t, "old records are deleted from the store", func() bool { return u.offset(earliest) > 10_000 })
	u.awaitUpload()
	await(t, "their objects are deleted", func() bool { return len(s.Objects("/0/0")) < 8 })
	u.read(b.Addr, u.offset(earliest))
	if _, err := u.admin.DeleteRecords(context.Background(), kadm.Offsets{topic: {0: {Topic: topic, At: 18_000}}}); err != nil {
		t.Fatal(err)
	}
	if got := u.offset(earliest); got != 18_000 {
		t.Errorf("the first offset is %d", got)
	}
	u.read(b.Addr, 18_000)
}

// Each new leader goes on where the last one stopped.
func TestLeaders(t *testing.T) {
	s := compat.StartStore(t, "127.0.0.1")
	c := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3, Settings: s.Settings()})
	u := newUser(t, c.Seeds(), 3, nil)
	for i := range 4 {
		u.write(5_000)
		u.awaitUpload()
		leader := u.leader()
		b := c[leader-1]
		b.Kill(t)
		u.write(1000)
		u.read(c[leader%3].Addr, 0)
		b.Restart(t)
		t.Logf("round %d: leader %d was killed", i, leader)
	}
	u.awaitUpload()
	u.read(c.Seeds(), 0)
}

func (u *user) leader() int32 {
	u.t.Helper()
	topics, err := u.admin.ListTopics(context.Background(), topic)
	if err != nil {
		u.t.Fatal(err)
	}
	return topics[topic].Partitions[0].Leader
}

// A new cluster shows the topics of a lost one, and leaves its objects as they are. When it is
// lost, too, the next cluster shows the records of both, and may delete them.
func TestLostCluster(t *testing.T) {
	s := compat.StartStore(t, "127.0.0.1")
	lost := compat.Start(t, s.Settings()...)
	u := newUser(t, lost.Addr, 1, map[string]string{"max.message.bytes": "2000000"})
	u.write(10_000)
	u.awaitUpload()
	cluster, err := u.admin.BrokerMetadata(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	end := u.offset(latestTiered) + 1
	lost.Kill(t)
	objects := len(s.Objects(cluster.Cluster))

	b := compat.Start(t, append(s.Settings(), "remote.restore.cluster="+cluster.Cluster)...)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	u = newRestoredUser(t, client, end)
	u.read(b.Addr, 0)
	u.write(5_000)
	u.awaitUpload()
	b.Kill(t)
	b.Restart(t)
	u.read(b.Addr, 0)
	configs, err := u.admin.DescribeTopicConfigs(context.Background(), topic)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range configs[0].Configs {
		if c.Key == "max.message.bytes" && c.MaybeValue() != "2000000" {
			t.Errorf("%s is %s", c.Key, c.MaybeValue())
		}
	}
	if now := len(s.Objects(cluster.Cluster)); now != objects {
		t.Errorf("the lost cluster had %d objects, and now %d", objects, now)
	}

	if cluster, err = u.admin.BrokerMetadata(context.Background()); err != nil {
		t.Fatal(err)
	}
	end = u.offset(latestTiered) + 1
	b.Kill(t)
	b = compat.Start(t, append(s.Settings(), "remote.restore.cluster="+cluster.Cluster, "remote.restore.take.over=true")...)
	if client, err = kgo.NewClient(kgo.SeedBrokers(b.Addr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	u = newRestoredUser(t, client, end)
	u.read(b.Addr, 0)
	if _, err := u.admin.DeleteTopics(context.Background(), topic); err != nil {
		t.Fatal(err)
	}
	await(t, "the objects of all clusters are deleted", func() bool { return len(s.Objects("/weir/")) == 0 })
}

// A new replica has only the newest records. It still knows which transactions were aborted, even
// if a transaction began among the records in the store.
func TestNewReplica(t *testing.T) {
	s := compat.StartStore(t, "127.0.0.1")
	c := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3, Settings: s.Settings()})
	u := newUser(t, c.Seeds(), 1, nil)
	u.write(3000)
	txn, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.Seeds(), ",")...), kgo.DefaultProduceTopic(topic),
		kgo.AlwaysRetryEOF(),
		kgo.TransactionalID("aborted"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer txn.Close()
	if err := txn.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for range 3500 { // several segments
		txn.Produce(ctx, &kgo.Record{Value: make([]byte, 1024)}, nil)
	}
	if err := txn.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	if err := txn.EndTransaction(ctx, kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	u.settledStart()
	first := u.leader()
	other := first%3 + 1
	for _, replicas := range [][]int32{{first, other}, {other}} {
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign(topic, 0, replicas)
		if _, err := u.admin.AlterPartitionAssignments(ctx, move); err != nil {
			t.Fatal(err)
		}
		await(t, "the replicas change", func() bool {
			topics, err := u.admin.ListTopics(ctx, topic)
			return err == nil && len(topics[topic].Partitions[0].Replicas) == len(replicas) &&
				len(topics[topic].Partitions[0].ISR) == len(replicas)
		})
	}
	if now := u.leader(); now != other {
		t.Fatalf("broker %d leads instead of %d", now, other)
	}
	u.client.Produce(ctx, &kgo.Record{Value: []byte("last")}, nil)
	reader, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.Seeds(), ",")...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	for n := 0; ; {
		fetches := reader.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d records could be read: %v", n, fetches.Errors())
		}
		for _, r := range fetches.Records() {
			if string(r.Value) == "last" {
				if n != u.sent {
					t.Errorf("%d records instead of %d", n, u.sent)
				}
				return
			}
			n++
		}
	}
}
