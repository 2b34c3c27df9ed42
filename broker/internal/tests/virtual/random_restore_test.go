//go:build synctests

package virtual

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/internal/testkit/testseed"
)

// TestRandomRestores puts back any subset of the nodes' backups, also from histories that were abandoned, and checks:
//
//  1. Every record in the files that were put back or kept is served or set aside.
//  2. Records that are acknowledged afterwards are served, and committed transactions become visible.
//  3. A record always has the same offset and predecessor, so histories never mix.
func TestRandomRestores(t *testing.T) { runSeeds(t, runRestores) }

func TestOneRandomRestore(t *testing.T) { runRestores(t, testseed.Get(t)) }

// This schedule returns to a history that another recovery had abandoned. Both have a tiered object that ends at the same offset.
func TestReturnToAnAbandonedHistory(t *testing.T) { runRestores(t, 6226) }

// timeTravel is the state of a schedule of restores.
type timeTravel struct {
	episode
	backups map[int32][]func()
	serial  int
	places  map[string]string // of each record that was ever served
	// unnoticed counts the restores that needed no command. Like a power failure of all replicas, they can leave a
	// transaction coordinator behind its partitions, so the transactional id then changes.
	unnoticed int
}

// The topics of a timeTravel have two partitions, and as many replicas as their position says.
var travelTopics = []string{"one", "two", "three"}

func runRestores(t *testing.T, seed uint64) time.Duration {
	r := rand.New(rand.NewPCG(seed, 0))
	o := Options{Seed: seed, Nodes: []int{1, 2, 3, 3, 3, 4, 5}[r.IntN(7)], TwoDirs: r.IntN(2) == 0, Tiered: r.IntN(2) == 0,
		Set: []string{"remote.log.manager.task.interval.ms=2000", "log.retention.check.interval.ms=5000"}}
	if o.Controllers = controllersFor(seed); o.Controllers > 0 { // as in Kafka, brokers then do not lower these by themselves
		o.Set = append(o.Set, fmt.Sprint("transaction.state.log.replication.factor=", min(o.Nodes, 3)),
			fmt.Sprint("transaction.state.log.min.isr=", min(o.Nodes, 2)))
	}
	return Run(t, o, func(c *Cluster) {
		x := &timeTravel{episode: episode{c, r}, backups: map[int32][]func(){}, places: map[string]string{}}
		x.createTopics()
		for round := 0; round < 3 && !c.Failed(); round++ {
			for range 3 + x.IntN(12) {
				pick(x.episode, x.write, x.write, x.transact, x.move, x.backUp, x.backUp, x.backUp)()
				x.Sleep(x.upTo(20 * time.Second))
			}
			x.served()
			x.goBack()
		}
	})
}

// controllersFor gives a quarter of all seeds dedicated controllers. It draws no number, so other seeds keep their schedules.
func controllersFor(seed uint64) int { return [8]int{3: 1, 7: 3}[seed%8] }

func (x *timeTravel) createTopics() {
	for i, topic := range travelTopics {
		configs := map[string]*string{"min.insync.replicas": new(fmt.Sprint(max(1, min(i, len(x.Brokers())))))}
		if x.options.Tiered && x.IntN(3) > 0 {
			configs["remote.storage.enable"], configs["local.retention.ms"], configs["segment.ms"] = new("true"), new("5000"), new("3000")
		}
		_, err := kadm.NewClient(x.Client()).CreateTopic(x.Context(), 2, int16(min(i+1, len(x.Brokers()))), configs, topic)
		x.Must(err)
	}
	x.AwaitInSync()
}

func (x *timeTravel) newRecords() (records []*kgo.Record) {
	for _, topic := range travelTopics {
		for p := range int32(2) {
			x.serial++
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: fmt.Appendf(nil, "record-%05d", x.serial)})
		}
	}
	x.Logf("write up to record-%05d", x.serial)
	return records
}

func (x *timeTravel) write() { x.Produce(x.newRecords()...) }

func (x *timeTravel) transact() { x.runTransaction(x.IntN(3) > 0, x.IntN(2) == 0) }

func (x *timeTravel) runTransaction(commit, backUp bool) {
	client := x.newClient(kgo.TransactionalID(fmt.Sprint("transactions-", x.unnoticed)))
	defer client.Close()
	defer time.AfterFunc(WritesWithin, client.Close).Stop()
	records := x.newRecords()
	x.Must(client.BeginTransaction())
	x.Must(client.ProduceSync(x.Context(), records...).FirstErr())
	if id := pick(x.episode, x.Nodes()...); backUp {
		x.backups[id] = append(x.backups[id], x.Backup(id))
	}
	x.Must(client.EndTransaction(x.Context(), kgo.TransactionEndTry(commit)))
	for _, r := range records {
		x.written[r.Topic] = append(x.written[r.Topic], r)
	}
}

func (x *timeTravel) move() {
	i, ids := x.IntN(len(travelTopics)), x.Brokers()
	x.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	x.movePartition(travelTopics[i], x.Int32N(2), ids[:min(i+1, len(ids))]...)
}

func (x *timeTravel) backUp() {
	id := pick(x.episode, x.Nodes()...)
	x.backups[id] = append(x.backups[id], pick(x.episode, x.Backup, x.coldBackup)(id))
}

// served returns the records that consumers get, and checks their places.
func (x *timeTravel) served() map[string]bool {
	all := map[string]bool{}
	for _, topic := range travelTopics {
		before := map[int32]string{}
		for _, r := range x.Read(topic) {
			value, place := string(r.Value), fmt.Sprintf("%s-%d offset %d after %q", topic, r.Partition, r.Offset, before[r.Partition])
			if was, ok := x.places[value]; ok && was != place {
				x.Fatalf("histories are mixed: %s was at %s, and is at %s", value, was, place)
			}
			all[value], x.places[value], before[r.Partition] = true, place, value
		}
	}
	return all
}

var recordValue = regexp.MustCompile(`record-\d{5}`)

// stored returns a file for each record on the nodes and in the bucket, among the paths that match a pattern.
func (x *timeTravel) stored(pattern string) map[string]string {
	found, roots := map[string]string{}, []string{filepath.Join(x.dir, "store")}
	for _, id := range x.Nodes() {
		roots = append(roots, x.logDirs(id)...)
	}
	matches := regexp.MustCompile(pattern).MatchString
	for _, root := range roots {
		x.Must(filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
			if matches(path) {
				b, _ := os.ReadFile(path) // a directory has no records
				for _, value := range recordValue.FindAll(b, -1) {
					found[string(value)] = path
				}
			}
			return nil
		}))
	}
	return found
}

// putBackSome stops all nodes, and gives most of them one of their backups.
func (x *timeTravel) putBackSome() {
	if x.IntN(2) == 0 {
		x.Crash(Kill, x.Nodes()...)
	}
	x.putBack()
	for _, id := range x.Nodes() {
		if len(x.backups[id]) > 0 && x.IntN(4) > 0 {
			pick(x.episode, x.backups[id]...)()
		}
	}
}

func (x *timeTravel) goBack() {
	x.putBackSome()
	survivors := x.stored("")
	recovers := x.IntN(2) == 0 || x.asksForRecovery()
	if recovers {
		x.recoverAll()
	} else {
		x.unnoticed++
	}
	x.AwaitInSync()
	x.write()
	if recovers {
		x.runTransaction(true, false)
		x.awaitStableEnds(travelTopics...)
	}
	x.Sleep(x.upTo(time.Minute))
	if x.IntN(3) == 0 {
		x.Roll()
	}
	served, aside := x.served(), x.stored(`-stray|cut-\d|\d-cut|\bstore\b`)
	for value, path := range survivors {
		if !served[value] && aside[value] == "" {
			x.Fatalf("%s was in %s, and is neither served nor set aside", value, path)
		}
	}
	x.Check()
}

func (x *timeTravel) startShuffled() {
	for _, at := range x.Perm(len(x.nodes)) {
		x.Start(x.Nodes()[at])
		x.Sleep(x.upTo(30 * time.Second))
	}
}

// asksForRecovery starts the nodes without the command.
func (x *timeTravel) asksForRecovery() bool {
	x.AllowRecoveryAdvice(true)
	x.startShuffled()
	x.Sleep(15 * time.Second) // nodes that have met another history have stopped
	x.Await(InSyncWithin, "all nodes start, or one names the command", func(context.Context) error {
		if len(x.AdviseRecovery()) > 0 {
			return nil
		}
		return x.checkReady(x.Nodes())
	})
	return len(x.AdviseRecovery()) > 0
}

func (x *timeTravel) recoverAll() {
	candidates := x.Nodes()
	if x.options.Controllers > 0 {
		candidates = x.Controllers()
	}
	on := pick(x.episode, candidates...)
	_, err := x.Restore(on, broker.RecoveryOptions{})
	for _, at := range x.Perm(len(x.nodes)) {
		if strings.Contains(fmt.Sprint(err), "--prefer") {
			_, err = x.Restore(on, broker.RecoveryOptions{Prefer: &x.Nodes()[at]})
		}
	}
	x.Must(err)
	x.AllowRecoveryAdvice(false)
	x.startShuffled()
}

// awaitStableEnds fails if a transaction from before the restore blocks read_committed consumers.
func (c *Cluster) awaitStableEnds(topics ...string) {
	admin := kadm.NewClient(c.newClient())
	defer admin.Close()
	c.Await(InSyncWithin, "no transaction hangs", func(ctx context.Context) error {
		ends, err := admin.ListEndOffsets(ctx, topics...)
		stable, stableErr := admin.ListCommittedOffsets(ctx, topics...)
		err = errors.Join(err, stableErr, ends.Error(), stable.Error())
		ends.Each(func(end kadm.ListedOffset) {
			if s, _ := stable.Lookup(end.Topic, end.Partition); s.Offset < end.Offset {
				err = fmt.Errorf("%s-%d is stable up to %d of %d", end.Topic, end.Partition, s.Offset, end.Offset)
			}
		})
		return err
	})
}
