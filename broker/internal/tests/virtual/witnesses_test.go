//go:build synctests

package virtual

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	witnessTopic = "witnessed" // on all brokers
	singleTopic  = "single"    // a partition for each broker
	witnessGroup = "witness"
)

// witnesses are an idempotent producer, transactional ones and a group, which run throughout a story, and an ACL
// and a user. Like applications, they replace a client that has failed.
type witnesses struct {
	c         *Cluster
	hasSingle bool
	transfers *transfers
	stop      func()

	mu           sync.Mutex
	acknowledged []string
	committed    int64 // by the group
	kept         []string
	keptCommit   int64
	serial       int
}

func (c *Cluster) startWitnesses(hasSingle bool) *witnesses {
	w := &witnesses{c: c, hasSingle: hasSingle, transfers: c.newTransfers(), stop: func() {}}
	c.closers = append(c.closers, func() { w.stop() })
	w.startOver()
	return w
}

// startOver sets up a new cluster.
func (w *witnesses) startOver() {
	w.stop()
	c := w.c
	w.transfers.stop()
	c.CreateTopic(witnessTopic, c.Brokers())
	reversed := c.Brokers()
	slices.Reverse(reversed)
	c.CreateTopic(transferTopic, c.Brokers(), reversed)
	if w.hasSingle {
		var replicas [][]int32
		for _, id := range c.Brokers() {
			replicas = append(replicas, []int32{id})
		}
		c.CreateTopic(singleTopic, replicas...)
		w.loseUnreplicated(c.Brokers())
	}
	c.withAdmin("the ACL and the user exist", func(ctx context.Context, admin *kadm.Client) error {
		_, aclErr := admin.CreateACLs(ctx, kadm.NewACLs().Deny("User:denied").DenyHosts("*").Topics("secret").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
		_, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "denied", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "p"}})
		return errors.Join(aclErr, err)
	})
	w.forgetRecords()
}

// forgetRecords follows the loss of all replicas.
func (w *witnesses) forgetRecords() {
	w.stop()
	w.acknowledged, w.kept, w.committed, w.keptCommit = nil, nil, 0, 0
	w.transfers.start()
	w.transfers.excuse(time.Time{})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w.stop = func() { cancel(); running.Wait() }
	run := func(round func(context.Context, *kgo.Client) error, options ...kgo.Opt) {
		running.Go(func() {
			for ctx.Err() == nil {
				client := w.c.newClient(append(options, kgo.DefaultProduceTopic(witnessTopic))...)
				release := context.AfterFunc(ctx, client.Close) // only that ends a write that has been sent
				for err := error(nil); err == nil && ctx.Err() == nil; w.c.Sleep(2 * time.Second) {
					err = round(ctx, client)
				}
				if release() {
					client.Close()
				}
			}
		})
	}
	run(func(ctx context.Context, client *kgo.Client) error {
		value := w.next("idempotent")
		return w.note(value, client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
	})
	run(w.transact, kgo.TransactionalID("witness"), kgo.TransactionTimeout(20*time.Second))
	run(func(ctx context.Context, client *kgo.Client) error {
		records := client.PollFetches(ctx).Records()
		if len(records) == 0 {
			return nil
		}
		err := client.CommitRecords(ctx, records...)
		if w.mu.Lock(); err == nil {
			w.committed = records[len(records)-1].Offset + 1
		}
		w.mu.Unlock()
		return err
	}, kgo.ConsumerGroup(witnessGroup), kgo.ConsumeTopics(witnessTopic), kgo.DisableAutoCommit())
	w.awaitProgress()
}

func (w *witnesses) transact(ctx context.Context, client *kgo.Client) error {
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		value := w.next(map[kgo.TransactionEndTry]string{kgo.TryAbort: "aborted", kgo.TryCommit: "committed"}[end])
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
			return err
		}
		w.c.Sleep(2 * time.Second) // most faults find it open
		if err := client.EndTransaction(ctx, end); err != nil || end == kgo.TryCommit {
			return w.note(value, err)
		}
	}
	return nil
}

func (w *witnesses) next(kind string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.serial++
	return fmt.Sprint(kind, " ", w.serial)
}

func (w *witnesses) note(value string, err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.acknowledged = append(w.acknowledged, value)
	}
	return err
}

// mustKeepAll requires what has been acknowledged since the last verify.
func (w *witnesses) mustKeepAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.kept, w.acknowledged, w.keptCommit = append(w.kept, w.acknowledged...), nil, w.committed
}

// loseUnreplicated writes the records of brokers that have lost them for good again.
func (w *witnesses) loseUnreplicated(brokers []int32) {
	for _, id := range brokers {
		if w.hasSingle {
			w.c.Produce(&kgo.Record{Topic: singleTopic, Partition: id - 1, Key: []byte{byte(id)}})
		}
	}
}

// awaitProgress waits until all clients have succeeded, and then counts only what a whole ISR has acknowledged.
func (w *witnesses) awaitProgress() {
	w.mu.Lock()
	w.acknowledged, w.committed = nil, 0
	w.mu.Unlock()
	w.c.Await(InSyncWithin, "the running clients make progress", func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, kind := range []string{"idempotent", "committed"} {
			if !slices.ContainsFunc(w.acknowledged, func(v string) bool { return strings.HasPrefix(v, kind) }) || w.committed == 0 {
				return fmt.Errorf("they have %v, and offset %d", w.acknowledged, w.committed)
			}
		}
		return nil
	})
	w.c.AwaitInSync()
}

// verify checks a cluster that is in sync.
func (w *witnesses) verify() {
	c := w.c
	c.withAdmin("the cluster has the ACL, the user and the commit", func(ctx context.Context, admin *kadm.Client) error {
		acls, aclErr := admin.DescribeACLs(ctx, kadm.NewACLs().Deny().DenyHosts().Topics().ResourcePatternType(kadm.ACLPatternAny).Operations())
		users, userErr := admin.DescribeUserSCRAMs(ctx, "denied")
		offsets, err := admin.FetchOffsets(ctx, witnessGroup)
		if err = errors.Join(aclErr, userErr, users.Error(), err); err != nil {
			return err
		}
		if o, _ := offsets.Lookup(witnessTopic, 0); len(acls[0].Described) != 1 || o.At < w.keptCommit {
			c.Errorf("got the ACLs %v and offset %d, want one ACL and at least %d", acls[0].Described, o.At, w.keptCommit)
		}
		return nil
	})
	w.awaitProgress()
	w.transfers.verify()
	w.mustKeepAll()
	client := c.newClient(kgo.ConsumeTopics(witnessTopic, singleTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	found, single := map[string]int{}, map[int32]bool{}
	c.Await(WritesWithin, "all kept records are readable", func(ctx context.Context) error {
		for r := range client.PollFetches(ctx).RecordsAll() {
			if r.Topic == singleTopic {
				single[r.Partition] = true
			} else if found[string(r.Value)]++; found[string(r.Value)] > 1 || strings.HasPrefix(string(r.Value), "aborted") {
				c.Errorf("offset %d has the duplicate or aborted record %q", r.Offset, r.Value)
			}
		}
		missing := slices.DeleteFunc(slices.Clone(w.kept), func(v string) bool { return found[v] > 0 })
		if len(missing) > 0 || w.hasSingle && len(single) < len(c.Brokers()) {
			return fmt.Errorf("%q are missing, and the unreplicated partitions %v have records", missing, single)
		}
		return nil
	})
}
