package tests_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/config"
	"weir/internal/testkit/testwait"
)

const patience = 2 * time.Minute

// client returns a client of a cluster.
func client(t testing.TB, addrs []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(20 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(1000), // a broker of a cluster can learn of a new topic late
		kgo.AlwaysRetryEOF(),          // a broker that stops can close a connection before responding
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// eventually fails the test if check does not return nil in time.
func eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	end := time.After(patience)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		err := check()
		if err == nil {
			return
		}
		select {
		case <-tick.C:
		case <-end:
			t.Fatalf("%s: %v", what, err)
		}
	}
}

// setState sets branch.state of a topic, as weir branch detach does. "" removes it.
func setState(ctx context.Context, c *kgo.Client, topic, state string) error {
	change := kadm.AlterConfig{Op: kadm.SetConfig, Name: config.FollowState, Value: &state}
	if state == "" {
		change = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: config.FollowState}
	}
	r, err := kadm.NewClient(c).AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, topic)
	if err != nil {
		return err
	}
	return r[0].Err
}

// state returns branch.state of a topic.
func state(ctx context.Context, c *kgo.Client, topic string) (string, error) {
	all, err := kadm.NewClient(c).DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return "", err
	}
	if all[0].Err != nil {
		return "", all[0].Err
	}
	for _, s := range all[0].Configs {
		if s.Key == config.FollowState {
			return s.MaybeValue(), nil
		}
	}
	return "", nil
}

// follow lets a cluster follow another one, while it runs.
func follow(ctx context.Context, c *kgo.Client, sources string) error {
	r, err := kadm.NewClient(c).AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: config.Follow, Value: &sources}})
	if err != nil {
		return err
	}
	return r[0].Err
}

// detach waits until a topic is detached.
func detach(t testing.TB, c *kgo.Client, topics ...string) {
	t.Helper()
	for _, topic := range topics {
		eventually(t, "detach "+topic, func() error { return setState(t.Context(), c, topic, config.Detaching) })
	}
	for _, topic := range topics {
		eventually(t, "the state of "+topic, func() error {
			s, err := state(t.Context(), c, topic)
			if err == nil && s != "" {
				err = fmt.Errorf("it is %s", s)
			}
			return err
		})
	}
}

// readAll returns the values of a partition up to its end, by offset.
func readAll(t testing.TB, addrs []string, topic string, partition int32, end int64, opts ...kgo.Opt) map[int64]string {
	t.Helper()
	c := client(t, addrs, append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		topic: {partition: kgo.NewOffset().AtStart()},
	}))...)
	found := map[int64]string{}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for next := int64(0); next < end; {
		f := c.PollFetches(ctx)
		if err := ctx.Err(); err != nil {
			t.Fatalf("%s-%d was read up to %d, want %d: %v", topic, partition, next, end, err)
		}
		f.EachRecord(func(r *kgo.Record) {
			found[r.Offset] = string(r.Value)
			next = r.Offset + 1
		})
	}
	return found
}

// acked are the records that a cluster has acknowledged.
type acked struct {
	mu      sync.Mutex
	records map[int32]map[int64]string // by partition and offset
}

// produce writes to all partitions until stop is closed, and then waits for the acknowledgements.
// It also returns when the test ends, and reports no error after it has returned.
func (a *acked) produce(t *testing.T, c *kgo.Client, topic string, partitions int32, stop <-chan struct{}) {
	var failure error // the first one; guarded by a.mu
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if failure != nil && t.Context().Err() == nil {
			t.Error(failure)
		}
	}()
	for n := 0; ; n++ {
		select {
		case <-t.Context().Done():
			return
		case <-stop:
			if err := c.Flush(testwait.Context(t)); err != nil {
				t.Error(err)
			}
			return
		case <-time.After(200 * time.Microsecond):
		}
		r := &kgo.Record{Topic: topic, Partition: int32(n) % partitions, Value: fmt.Append(nil, "value ", n)}
		c.Produce(t.Context(), r, func(r *kgo.Record, err error) {
			a.mu.Lock()
			defer a.mu.Unlock()
			if err != nil {
				failure = cmp.Or(failure, err)
				return
			}
			if a.records[r.Partition] == nil {
				a.records[r.Partition] = map[int64]string{}
			}
			a.records[r.Partition][r.Offset] = string(r.Value)
		})
	}
}

// restart stops a broker of a cluster, and starts it again.
func restart(t *testing.T, c *broker.Cluster, id int32) {
	t.Helper()
	if err := c.Stop(id); err != nil {
		t.Error(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := c.Restart(ctx, id); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(ctx); err != nil {
		t.Fatal(err)
	}
}

// A cluster of three follows another one while producers write there, and while brokers of both are
// restarted. After detach, each acknowledged record is there once, at the same offset, and a group
// goes on where it was.
func TestMoveUnderLoad(t *testing.T) {
	t.Parallel()
	const topic, partitions = "orders", 3
	old := brokertest.StartCluster(t, 3, brokertest.Set("default.replication.factor", "3"),
		brokertest.Set("min.insync.replicas", "2"))
	producer := client(t, old.Addrs())
	if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), partitions, 3, nil, topic); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, old.Wait)
	moved := brokertest.StartCluster(t, 3, brokertest.Set("default.replication.factor", "3"),
		brokertest.Set("min.insync.replicas", "2"))
	here := client(t, moved.Addrs())
	if err := follow(t.Context(), here, strings.Join(old.Addrs(), ",")); err != nil {
		t.Fatal(err)
	}

	a := &acked{records: map[int32]map[int64]string{}}
	stop := make(chan struct{})
	var load sync.WaitGroup
	t.Cleanup(load.Wait)
	load.Go(func() { a.produce(t, producer, topic, partitions, stop) })
	group := client(t, old.Addrs(), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	eventually(t, "the topic follows", func() error {
		s, err := state(t.Context(), here, topic)
		if err == nil && s != config.Following {
			err = fmt.Errorf("the state is %q", s)
		}
		return err
	})
	refused := here.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("too early")}).FirstErr()
	if refused == nil || !strings.Contains(refused.Error(), kerr.PolicyViolation.Message) {
		t.Errorf("a producer gets %v while the topic follows, want POLICY_VIOLATION", refused)
	}
	for id := int32(1); id <= 3; id++ {
		restart(t, old, id)
		restart(t, moved, id)
	}
	var committed map[string]map[int32]kgo.EpochOffset
	eventually(t, "the group reads all partitions", func() error { // it can rebalance meanwhile
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		group.PollFetches(ctx)
		if err := group.CommitUncommittedOffsets(t.Context()); err != nil {
			return err
		}
		committed = group.CommittedOffsets()
		if n := len(committed[topic]); n < partitions {
			return fmt.Errorf("it has read %d", n)
		}
		return nil
	})
	group.Close()
	close(stop)
	load.Wait()
	if t.Failed() {
		return
	}
	detach(t, here, topic)

	for p := range int32(partitions) {
		want := a.records[p]
		end := int64(0)
		for offset := range want {
			end = max(end, offset+1)
		}
		got := readAll(t, moved.Addrs(), topic, p, end)
		if len(got) != len(want) {
			t.Errorf("partition %d has %d records, want %d", p, len(got), len(want))
		}
		for offset, value := range want {
			if got[offset] != value {
				t.Fatalf("partition %d has %q at offset %d, want %q", p, got[offset], offset, value)
			}
		}
		var r *kgo.Record
		// The leader can learn late that the topic is detached.
		eventually(t, "write a new record", func() error {
			r = &kgo.Record{Topic: topic, Partition: p, Value: []byte("new")}
			return here.ProduceSync(t.Context(), r).FirstErr()
		})
		if r.Offset != end {
			t.Errorf("a new record of partition %d gets offset %d, want %d", p, r.Offset, end)
		}
	}
	offsets, err := kadm.NewClient(here).FetchOffsets(t.Context(), "billing")
	if err != nil {
		t.Fatal(err)
	}
	for p, o := range committed[topic] {
		if got, _ := offsets.Lookup(topic, p); got.At != o.Offset {
			t.Errorf("the group is at %d in partition %d, want %d", got.At, p, o.Offset)
		}
	}
	resumed := client(t, moved.Addrs(), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	first := map[int32]int64{}
	for len(first) < partitions {
		f := resumed.PollFetches(testwait.Context(t))
		if err := f.Err(); err != nil {
			t.Fatal(err)
		}
		f.EachRecord(func(r *kgo.Record) {
			if _, ok := first[r.Partition]; !ok {
				first[r.Partition] = r.Offset
			}
		})
	}
	for p, o := range committed[topic] {
		if first[p] != o.Offset {
			t.Errorf("the group goes on at %d in partition %d, want %d", first[p], p, o.Offset)
		}
	}
}

// New topics, partitions and settings of the source follow. Records that the source had deleted
// before do not change offsets. A transaction that never ended does not block consumers.
func TestChangesFollow(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	there := client(t, []string{old.Addr()})
	admin := kadm.NewClient(there)
	ctx := t.Context()
	if _, err := admin.CreateTopic(ctx, 1, 1, nil, "bills"); err != nil {
		t.Fatal(err)
	}
	write := func(c *kgo.Client, partition int32, value string) {
		t.Helper()
		eventually(t, "write "+value, func() error { // until the client knows a new partition
			c.ForceMetadataRefresh()
			return c.ProduceSync(ctx, &kgo.Record{Topic: "bills", Partition: partition, Value: []byte(value)}).FirstErr()
		})
	}
	for i := range 5 {
		write(there, 0, fmt.Sprint("old ", i))
	}
	deleted := kadm.Offsets{}
	deleted.AddOffset("bills", 0, 5, -1)
	if _, err := admin.DeleteRecords(ctx, deleted); err != nil {
		t.Fatal(err)
	}

	moved := brokertest.Start(t, brokertest.Set(config.Follow, old.Addr()))
	here := client(t, []string{moved.Addr()})
	// A client that comes too early must not create an empty topic, which would not follow.
	early := kmsg.NewPtrMetadataRequest()
	early.AllowAutoTopicCreation = true
	early.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("later")}}
	if r, err := early.RequestWith(ctx, here); err != nil || r.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Fatalf("%+v, %v", r, err)
	}
	if _, err := admin.CreateTopic(ctx, 1, 1, map[string]*string{"retention.ms": kadm.StringPtr("86400000")}, "later"); err != nil {
		t.Fatal(err)
	}
	write(there, 0, "first")
	if _, err := admin.UpdatePartitions(ctx, 3, "bills"); err != nil {
		t.Fatal(err)
	}
	write(there, 2, "in a new partition")
	open := client(t, []string{old.Addr()}, kgo.TransactionalID("t"), kgo.TransactionTimeout(10*time.Minute))
	if err := open.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	write(open, 1, "open")

	addrs := []string{moved.Addr()}
	if got := readAll(t, addrs, "bills", 0, 6); len(got) != 1 || got[5] != "first" {
		t.Errorf("bills-0 has %v, want only the record at offset 5", got)
	}
	if got := readAll(t, addrs, "bills", 2, 1); got[0] != "in a new partition" {
		t.Errorf("bills-2 has %v", got)
	}
	readAll(t, addrs, "bills", 1, 1)
	eventually(t, "the settings of later", func() error {
		all, err := kadm.NewClient(here).DescribeTopicConfigs(ctx, "later")
		if err == nil {
			err = all[0].Err
		}
		if err != nil {
			return err
		}
		i := slices.IndexFunc(all[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" })
		if got := all[0].Configs[i].MaybeValue(); got != "86400000" {
			return fmt.Errorf("retention.ms is %s", got)
		}
		return nil
	})
	// The open transaction keeps the topic from being detached, so this does not wait for its end.
	if err := setState(ctx, here, "bills", ""); err != nil {
		t.Fatal(err)
	}
	write(here, 1, "new")
	committed := readAll(t, addrs, "bills", 1, 3, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if len(committed) != 1 || committed[2] != "new" {
		t.Errorf("a consumer with read_committed gets %v, want only the new record at offset 2", committed)
	}
	// A client cannot make a topic follow.
	if err := setState(ctx, here, "bills", config.Following); err == nil {
		t.Error("a client could make a topic follow")
	}
}
