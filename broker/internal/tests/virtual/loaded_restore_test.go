//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"weir/internal/testkit/testseed"
	"weir/internal/testkit/workload"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/state"
	"weir/services/registry/store"
)

// TestRandomRestoresUnderLoad restores backups that were taken at different times under the full workload, and checks:
//
//  1. No group skips a record that is written after the recovery, and all other guarantees of the workload hold for those.
//  2. No schema id is reused.
//  3. No transaction hangs, no aborted record becomes visible, and later commits are visible whole.
func TestRandomRestoresUnderLoad(t *testing.T) { runSeeds(t, runLoadedRestores) }

func TestOneRandomRestoreUnderLoad(t *testing.T) { runLoadedRestores(t, testseed.Get(t)) }

func runLoadedRestores(t *testing.T, seed uint64) time.Duration {
	r := rand.New(rand.NewPCG(seed, 0))
	half := func() bool { return r.IntN(2) == 0 }
	o := Options{Seed: seed, Nodes: []int{1, 2, 3, 3, 4, 5}[r.IntN(6)], Secure: r.IntN(5) == 0, TwoDirs: half(), Tiered: half()}
	o.Controllers = controllersFor(seed)
	// With a replica on each node, all partitions would continue from the same backup.
	replicas := func() int { return 1 + r.IntN(min(max(o.Nodes-1, 1), 3)) }
	o.Set = []string{
		"cluster.balance=off", "min.insync.replicas=1", "transaction.state.log.min.isr=1", "share.coordinator.state.topic.min.isr=1",
		fmt.Sprint("offsets.topic.replication.factor=", replicas()), fmt.Sprint("transaction.state.log.replication.factor=", replicas()),
		fmt.Sprint("share.coordinator.state.topic.replication.factor=", replicas()),
	}
	load := workload.Config{
		Seed: seed, Replicas: int16(replicas()), Pause: 2 * time.Second, Roll: 10 * time.Second, Timeout: 10 * time.Minute,
		Groups: true, Transactions: true, Shares: true, Compacted: true, Tiered: o.Tiered,
	}
	return Run(t, o, func(c *Cluster) {
		x := &timeTravel{episode: episode{c, r}, backups: map[int32][]func(){}}
		load.Client = c.clientOptions
		schemas, transfers := map[string]int{}, c.newTransfers()
		c.CreateTopic(transferTopic, c.Brokers()[:load.Replicas], c.Brokers()[o.Nodes-int(load.Replicas):])
		for round := 0; !c.Failed(); round++ {
			c.Logf("ROUND %d", round)
			load.Resume = round > 0
			w := workload.Start(c, load)
			c.closers = append(c.closers, w.Close)
			transfers.start()
			x.registerSchema(schemas, int(load.Replicas))
			transfers.verify()
			if round == 2 {
				transfers.stop()
				w.Finish()
				x.Check()
				return
			}
			for _, at := range x.Perm(len(c.nodes)) {
				x.Sleep(x.upTo(10 * time.Second))
				w.Burst(50 * time.Millisecond)
				x.Sleep(x.upTo(50 * time.Millisecond))
				id := x.Nodes()[at]
				x.backups[id] = append(x.backups[id], pick(x.episode, x.Backup, x.Backup, x.coldBackup)(id))
			}
			x.registerSchema(schemas, int(load.Replicas))
			transfers.verify()
			transfers.stop()
			w.Finish()
			x.Check()
			transfers.excuse(time.Time{})
			x.putBackSome()
			x.recoverAll()
			x.AwaitInSync()
		}
	})
}

// registerSchema starts a registry, and registers a new schema in one of two contexts. ids has all schemas so far.
func (x *timeTravel) registerSchema(ids map[string]int, replicas int) {
	x.serial++
	where := pick(x.episode, "", ":.other:")
	v := state.Version{Subject: fmt.Sprint(where, "subject", x.serial), Text: fmt.Sprintf(`{"type":"fixed","name":"f","size":%d}`, x.serial)}
	var s *store.Store
	x.Await(InSyncWithin, "the registry starts", func(ctx context.Context) (err error) {
		s, err = store.Open(ctx, store.Config{
			Client: x.clientOptions(), Topic: "_schemas", Group: "schema-registry", Address: "http://registry:8081", Replicas: replicas,
			Formats: map[schema.Type]schema.Format{schema.Avro: avro.Format{}}, Log: slog.New(slog.DiscardHandler),
		})
		return err
	})
	defer s.Close()
	var registered *state.Registration
	x.Await(InSyncWithin, "the schema is registered", func(ctx context.Context) error {
		return s.Change(ctx, func(all *state.State) (records []state.Record, err error) {
			registered, records, err = all.Register(v, false)
			return records, err
		})
	})
	id := fmt.Sprint(where, registered.ID)
	x.Logf("schema %d has id %s", x.serial, id)
	if earlier, ok := ids[id]; ok {
		x.Errorf("schemas %d and %d both have id %s", earlier, x.serial, id)
	}
	ids[id] = x.serial
}
