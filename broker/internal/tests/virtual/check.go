package virtual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/workload"
)

// The limits on progress, in virtual time.
const (
	// WritesWithin is how long a new producer may wait for a healthy partition. A follower leaves the
	// ISR after up to 45 s, and the client waits 10 s for each broker that it cannot reach.
	WritesWithin = 90 * time.Second
	// InSyncWithin is how long a cluster may take to recover after the last fault.
	InSyncWithin = 3 * time.Minute
)

// probeTopic gets the records of ExpectWrites.
const probeTopic = "probe"

// load is a running workload.
type load struct {
	*workload.Workload
	baseline usage
}

// StartWorkload measures the baseline of an idle cluster, and starts clients that run until Check.
func (c *Cluster) StartWorkload(cfg workload.Config) {
	c.Sleep(10 * time.Second)
	baseline := c.usage()
	client := c.newClient()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(c.Context(), int32(2*len(c.Brokers())), 3, nil, probeTopic)
	c.Must(err)
	cfg.Client, cfg.Seed, cfg.Timeout = c.clientOptions, c.options.Seed, 10*time.Minute
	cfg.Partitions, cfg.Pause = cmp.Or(cfg.Partitions, 3), cmp.Or(cfg.Pause, time.Second)
	c.Logf("start the workload")
	c.load = &load{workload.Start(c, cfg), baseline}
	c.closers = append(c.closers, c.load.Close)
	c.Sleep(15 * time.Second) // the groups form, and create the internal topics
	c.AwaitInSync()
}

// Burst returns while the workload has many records in flight.
func (c *Cluster) Burst() {
	c.load.Burst(100 * time.Millisecond)
	c.Sleep(50 * time.Millisecond)
}

// AwaitReady waits until /readyz of some nodes would succeed.
func (c *Cluster) AwaitReady(ids ...int32) {
	c.Await(InSyncWithin, "the nodes are ready", func(context.Context) error { return c.checkReady(ids) })
}

func (c *Cluster) checkReady(ids []int32) error {
	for _, id := range ids {
		b, err := c.Broker(id)
		if err != nil {
			return err
		}
		if err := b.CheckReady(); err != nil {
			return fmt.Errorf("node %d: %w", id, err)
		}
	}
	return nil
}

// AwaitInSync waits until all nodes are ready and agree on the metadata, the quorum has all the
// voters that it can have, and all replicas are in sync.
func (c *Cluster) AwaitInSync() {
	began, client := time.Now(), c.newClient()
	defer client.Close()
	c.Await(InSyncWithin, "the cluster is in sync", func(ctx context.Context) error { return c.checkInSync(ctx, client) })
	c.Logf("in sync after %v", time.Since(began).Round(time.Millisecond))
}

func (c *Cluster) checkInSync(ctx context.Context, client *kgo.Client) error {
	if err := c.checkReady(c.Nodes()); err != nil {
		return err
	}
	ids := c.Brokers()
	voters, err := workload.Voters(ctx, client, c.Nodes())
	if err != nil {
		return err
	}
	if want := min((cmp.Or(c.options.Controllers, len(ids))-1)|1, 5); voters != want {
		return fmt.Errorf("the quorum has %d voters, want %d", voters, want)
	}
	return workload.InSync(ctx, client, ids)
}

// Voters returns the voters of the metadata quorum, as a node reports them.
func (c *Cluster) Voters(id int32) (voters []int32) {
	for _, m := range c.Status(id).Members {
		if m.Voter {
			voters = append(voters, m.ID)
		}
	}
	return voters
}

// ExpectWrites lets time pass after StartWorkload, while partitions with at least a number of their
// three replicas on healthy nodes must keep accepting writes.
func (c *Cluster) ExpectWrites(d time.Duration, replicas int, healthy ...int32) {
	if c.probe(d, replicas, healthy) == 0 {
		c.Fatalf("no partition has %d replicas on %v, so nothing was checked", replicas, healthy)
	}
}

// probe is ExpectWrites if no partition may qualify. It returns the number of writes.
func (c *Cluster) probe(d time.Duration, replicas int, healthy []int32) (writes int) {
	healthy = slices.DeleteFunc(slices.Clone(healthy), isDedicated)
	c.Logf("expect writes for %v to partitions with %d replicas on %v", d, replicas, healthy)
	for end := time.Now().Add(d); time.Now().Before(end); c.Sleep(min(30*time.Second, time.Until(end))) {
		if len(healthy) < replicas {
			continue
		}
		var records []*kgo.Record
		for _, p := range c.Partitions(healthy[0], probeTopic) {
			if len(slices.DeleteFunc(p.Replicas, func(id int32) bool { return !slices.Contains(healthy, id) })) >= replicas {
				records = append(records, &kgo.Record{Topic: probeTopic, Partition: p.Partition})
			}
		}
		c.Produce(records...)
		writes += len(records)
	}
	return writes
}

// Check ends a story whose faults have stopped. It checks that the cluster recovers, has the records of
// Produce, and has equal replicas. After StartWorkload, it also checks the clients' histories and the
// bounds.
func (c *Cluster) Check() {
	c.AwaitInSync()
	if c.load != nil {
		c.load.Finish()
	}
	c.checkWritten()
	client := c.Client()
	c.Await(time.Minute, "the replicas are equal", func(ctx context.Context) error {
		dirs := map[int32][]string{}
		for _, id := range c.Brokers() {
			dirs[id] = c.logDirs(id)
		}
		return errors.Join(workload.CompareFiles(ctx, client, dirs), workload.CompareReplicas(ctx, client))
	})
	c.closeClients()
	if c.load != nil {
		c.awaitBaseline(c.load.baseline)
		c.awaitSessionBaseline()
	}
}

func (c *Cluster) checkWritten() {
	identity := func(r *kgo.Record) string {
		return fmt.Sprint(r.Partition, r.Offset, r.ProducerID, r.Timestamp.UnixMilli(), " ", string(r.Value))
	}
	for topic, records := range c.written {
		stored := map[string]bool{}
		for _, r := range c.Read(topic) {
			stored[identity(r)] = true
		}
		if lost := slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return stored[identity(r)] }); len(lost) > 0 {
			c.Errorf("%d acknowledged records are lost, the first at offset %d of %s-%d", len(lost), lost[0].Offset, topic, lost[0].Partition)
		}
	}
}
