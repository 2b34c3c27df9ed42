package branch_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/brokertest"
	. "weir/broker/internal/remote/branch"
	"weir/broker/internal/replication/remotelog"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// bed is a source and the branch of it.
type bed struct {
	t      *testing.T
	source *broker.Broker
	client *kgo.Client
	adm    *kadm.Client
	cfg    Config
	log    *lockedText
	branch *Branch
}

// lockedText collects the log of a branch.
type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func newBed(t *testing.T, options ...brokertest.Option) *bed {
	t.Helper()
	b := &bed{t: t, source: brokertest.Start(t, options...), log: &lockedText{}}
	b.client = newKafkaClient(t, b.source.Addr())
	b.adm = kadm.NewClient(b.client)
	b.cfg = Config{Dir: t.TempDir(), CacheBytes: 1 << 30, Logger: slog.New(slog.NewTextHandler(b.log, nil))}
	return b
}

func (b *bed) createTopic(name string, settings map[string]string) {
	b.t.Helper()
	all := map[string]*string{}
	for k, v := range settings {
		all[k] = &v
	}
	if _, err := b.adm.CreateTopic(b.t.Context(), 1, 1, all, name); err != nil {
		b.t.Fatal(err)
	}
}

// produceMany writes records of about size bytes in batches of several.
func (b *bed) produceMany(topic string, n, size int) {
	b.t.Helper()
	r := rand.New(rand.NewPCG(uint64(n), uint64(size)))
	var all []*kgo.Record
	for i := range n {
		value := make([]byte, size)
		for k := range value {
			value[k] = byte(r.Uint32())
		}
		all = append(all, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%100), Value: value,
			Timestamp: time.UnixMilli(int64(1000 + i))})
	}
	if err := b.client.ProduceSync(b.t.Context(), all...).FirstErr(); err != nil {
		b.t.Fatal(err)
	}
}

// open begins the branch, or continues it.
func (b *bed) open() {
	b.t.Helper()
	b.openAt(b.source.Addr())
}

// openAt is open with another address of the source.
func (b *bed) openAt(address string) {
	b.t.Helper()
	b.cfg.Source = newSource(b.t, address)
	var err error
	if b.cfg.Point == nil {
		if b.cfg.Point, err = ReadPoint(b.t.Context(), b.cfg.Source, Options{}); err != nil {
			b.t.Fatal(err)
		}
	}
	if b.branch, err = Open(b.cfg); err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		b.branch.Close()
		if b.t.Failed() {
			b.t.Logf("log of the branch:\n%s", b.log)
		}
	})
}

func (b *bed) reopen() {
	b.t.Helper()
	if err := b.branch.Close(); err != nil {
		b.t.Fatal(err)
	}
	b.open()
}

// finishLog closes the branch. Its streams can log a line after clients have their response.
func (b *bed) finishLog() {
	b.t.Helper()
	if err := b.branch.Close(); err != nil {
		b.t.Fatal(err)
	}
}

// readOnce reads batches from an offset on, and returns them with the next offset.
func readOnce(ctx context.Context, p remotelog.Part, from int64, committed bool) (
	run []byte, aborted []record.AbortedTxn, next int64, err error,
) {
	var batches remotelog.Batches
	defer batches.Records.Release()
	q := remotelog.Range{From: from, Limit: p.End(), MaxBytes: 1 << 20, AtLeastOne: true, Committed: committed}
	if err := p.Read(ctx, &q, &batches); err != nil {
		return nil, nil, from, err
	}
	data, err := wal.ReadData(&batches.Records, new([]byte))
	if err != nil {
		return nil, nil, from, err
	}
	run = slices.Clone(data)
	set, err := record.Check(run)
	if err != nil {
		return nil, nil, from, err
	}
	if len(run) == 0 {
		return nil, nil, p.End(), nil
	}
	return run, slices.Clone(batches.Aborted), set.Next, nil
}

// listAll lists the records of a part from an offset on, without those of aborted transactions if
// committed is set. It skips them as Kafka's consumer does.
func listAll(t *testing.T, p remotelog.Part, from int64, committed bool) []string {
	t.Helper()
	var all []string
	for from < p.End() {
		run, aborted, next, err := readOnce(t.Context(), p, from, committed)
		if err != nil {
			t.Fatalf("at offset %d: %v", from, err)
		}
		skipped := map[int64]bool{}
		for len(run) > 0 {
			b, rest, err := record.Next(run)
			if err != nil {
				t.Fatal(err)
			}
			run = rest
			for len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset() {
				skipped[aborted[0].ProducerID] = true
				aborted = aborted[1:]
			}
			if b.Control() {
				if control, _, _ := record.ReadMarker(b); control == record.ControlAbort {
					delete(skipped, b.ProducerID())
				}
				continue
			}
			if b.Transactional() && skipped[b.ProducerID()] {
				continue
			}
			err = record.Records(b, func(r *record.Record) bool {
				if r.Offset >= from {
					all = append(all, fmt.Sprintf("%d %d %s %x", r.Offset, r.Timestamp, r.Key, r.Value))
				}
				return true
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		from = next
	}
	return all
}

// listSource lists the records that a consumer gets from the source, up to an end.
func (b *bed) listSource(topic string, from, end int64, committed bool) []string {
	b.t.Helper()
	level := kgo.ReadUncommitted()
	if committed {
		level = kgo.ReadCommitted()
	}
	client := newKafkaClient(b.t, b.source.Addr(), kgo.FetchIsolationLevel(level), kgo.ConsumePartitions(
		map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(from)}}))
	// A last record says that there are no more below the end.
	last := &kgo.Record{Topic: topic, Key: []byte("last"), Value: []byte("last")}
	if err := b.client.ProduceSync(b.t.Context(), last).FirstErr(); err != nil {
		b.t.Fatal(err)
	}
	var all []string
	for {
		fetches := client.PollFetches(testwait.Context(b.t))
		if err := fetches.Err(); err != nil {
			b.t.Fatal(err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset >= end {
				return all
			}
			all = append(all, fmt.Sprintf("%d %d %s %x", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value))
		}
	}
}

func compareRecords(t *testing.T, what string, got, want []string) {
	t.Helper()
	if slices.Equal(got, want) {
		return
	}
	i := 0
	for i < len(got) && i < len(want) && got[i] == want[i] {
		i++
	}
	t.Errorf("%s: %d records, want %d; record %d differs: %.60q, want %.60q", what, len(got), len(want), i,
		append(got, "none")[i], append(want, "none")[i])
}

// TestRead reads a topic that is larger than several runs, once from the source and then from the
// cache, also after a restart and without the source.
func TestRead(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	b.produceMany("t", 5000, 1000)
	b.cfg.CacheBytes = 64 << 20 // 1 MiB a run
	b.open()
	p := b.branch.Part("t", 0)
	if p.Start() != 0 || p.End() != 5000 || b.branch.Part("t", 1) != nil || b.branch.Part("x", 0) != nil {
		t.Fatalf("the part has the offsets %d to %d", p.Start(), p.End())
	}
	want := b.listSource("t", 0, 5000, false)
	compareRecords(t, "first read", listAll(t, p, 0, false), want)
	compareRecords(t, "second read", listAll(t, p, 0, false), want)
	if x := b.branch.Progress()[0]; x.Here != 5000 || x.Records != 5000 || x.Bytes < 5e6 {
		t.Errorf("progress %+v", x)
	}
	b.reopen()
	if err := b.source.Close(); err != nil {
		t.Fatal(err)
	}
	p = b.branch.Part("t", 0)
	compareRecords(t, "after a restart", listAll(t, p, 0, false), want)
	compareRecords(t, "from the middle", listAll(t, p, 1234, false), want[1234:])
}

// TestReadAnywhere lets several clients read from random offsets at the same time, with a cache
// that is too small for everything.
func TestReadAnywhere(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs this test, which writes 100 MB")
	}
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	b.produceMany("t", 12000, 1000)
	b.cfg.CacheBytes = 4 << 20
	b.open()
	want := b.listSource("t", 0, 12000, false)
	p := b.branch.Part("t", 0)
	var wg sync.WaitGroup
	for i := range 6 {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(testseed.Get(t), uint64(i)))
			for range 10 {
				from := r.Int64N(12000)
				run, _, next, err := readOnce(t.Context(), p, from, false)
				if err != nil {
					t.Errorf("at offset %d: %v", from, err)
					return
				}
				first, _, _ := record.Next(run)
				if first.BaseOffset() > from || first.NextOffset() <= from || next <= from {
					t.Errorf("at offset %d: got the offsets %d to %d", from, first.BaseOffset(), next)
				}
			}
		})
	}
	wg.Wait()
	compareRecords(t, "all", listAll(t, p, 0, false), want)
	if x := b.branch.Progress()[0]; x.Bytes > 8<<20 {
		t.Errorf("the cache has %d bytes, and its limit is 4 MiB", x.Bytes)
	}
}

// TestTransactions reads transactions of several producers, which overlap and are partly aborted.
func TestTransactions(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	r := rand.New(rand.NewPCG(testseed.Get(t), 4))
	producers := make([]*kgo.Client, 4)
	open := make([]bool, len(producers))
	for i := range producers {
		producers[i] = newKafkaClient(t, b.source.Addr(), kgo.TransactionalID(fmt.Sprint("x", i)))
	}
	steps := testenv.Rounds(100, 600)
	for step := range steps {
		i := r.IntN(len(producers))
		if !open[i] {
			if err := producers[i].BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			open[i] = true
		}
		value := make([]byte, r.IntN(5000))
		record := &kgo.Record{Topic: "t", Value: value, Timestamp: time.UnixMilli(int64(step))}
		if err := producers[i].ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if r.IntN(8) == 0 || step >= steps-10 {
			if err := producers[i].EndTransaction(t.Context(), kgo.TransactionEndTry(r.IntN(2) == 0)); err != nil {
				t.Fatal(err)
			}
			open[i] = false
		}
	}
	b.open()
	p := b.branch.Part("t", 0)
	for _, committed := range []bool{true, false} {
		want := b.listSource("t", 0, p.End(), committed)
		compareRecords(t, fmt.Sprint("committed ", committed), listAll(t, p, 0, committed), want)
	}
	b.reopen()
	p = b.branch.Part("t", 0)
	for range 20 {
		from := r.Int64N(p.End())
		want := b.listSource("t", from, p.End(), true)
		compareRecords(t, fmt.Sprint("from ", from), listAll(t, p, from, true), want)
	}
}

// TestUntilTime branches at a time that lies within a batch.
func TestUntilTime(t *testing.T) {
	t.Parallel()
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} {
		b := newBed(t)
		b.client = newKafkaClient(t, b.source.Addr(), kgo.ProducerBatchCompression(codec))
		b.createTopic("t", nil)
		b.produceMany("t", 100, 10)
		s := newSource(t, b.source.Addr())
		point, err := ReadPoint(t.Context(), s, Options{At: time.UnixMilli(1050)})
		if err != nil {
			t.Fatal(err)
		}
		b.cfg.Point = point
		b.open()
		p := b.branch.Part("t", 0)
		if p.End() != 50 {
			t.Fatalf("the branch ends at %d, want 50", p.End())
		}
		got := listAll(t, p, 0, false)
		compareRecords(t, "until 1050", got, b.listSource("t", 0, 50, false))
	}
}

// TestCopy copies a compacted topic and stops the source.
func TestCopy(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("compacted", map[string]string{"cleanup.policy": "compact"})
	b.createTopic("other", nil)
	b.produceMany("compacted", 3000, 500)
	b.produceMany("other", 10, 10)
	b.cfg.CacheBytes = 1 // compacted topics do not count
	b.open()
	want := b.listSource("compacted", 0, 3000, false)
	awaitProgress(t, b.branch, func(all []Progress) bool { return all[0].Here == all[0].Records })
	if err := b.source.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		compareRecords(t, "copy", listAll(t, b.branch.Part("compacted", 0), 0, false), want)
		b.reopen()
	}
	if x := b.branch.Progress()[1]; x.Here != 0 {
		t.Errorf("the other topic was copied, too: %+v", x)
	}
}

// TestCopyAll copies all topics and stops the source.
func TestCopyAll(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	topics := []string{"t", "u"}
	for _, topic := range topics {
		b.createTopic(topic, nil)
		b.produceMany(topic, 3000, 500)
	}
	b.cfg.Copy = true
	b.cfg.CacheBytes = 1
	b.open()
	awaitProgress(t, b.branch, func(all []Progress) bool {
		return all[0].Here == all[0].Records && all[1].Here == all[1].Records
	})
	if err := b.source.Close(); err != nil {
		t.Fatal(err)
	}
	b.reopen()
	for _, topic := range topics {
		if got := listAll(t, b.branch.Part(topic, 0), 0, false); len(got) != 3000 {
			t.Errorf("%d records of %s are here, want 3000", len(got), topic)
		}
	}
}

// awaitProgress waits until the progress fulfils a condition.
func awaitProgress(t *testing.T, b *Branch, isDone func([]Progress) bool) {
	t.Helper()
	ctx := testwait.Context(t)
	for !isDone(b.Progress()) {
		select {
		case <-ctx.Done():
			t.Fatalf("progress %+v", b.Progress())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// TestDelete deletes records and a topic in the branch, and returns to the branch point.
func TestDelete(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	b.createTopic("u", nil)
	b.produceMany("t", 100, 10)
	b.open()
	if err := b.branch.Part("t", 0).DeleteTo(40); err != nil {
		t.Fatal(err)
	}
	if err := b.branch.Forget("u"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		p := b.branch.Part("t", 0)
		if p.Start() != 40 || b.branch.Part("u", 0) != nil {
			t.Errorf("the part starts at %d", p.Start())
		}
		if _, _, _, err := readOnce(t.Context(), p, 39, false); !errors.Is(err, protocol.OffsetOutOfRange) {
			t.Errorf("a deleted record: %v", err)
		}
		if got := listAll(t, p, 40, false); len(got) != 60 {
			t.Errorf("%d records are left, want 60", len(got))
		}
		b.reopen()
	}
	if err := b.branch.Reset(); err != nil {
		t.Fatal(err)
	}
	b.reopen()
	if p := b.branch.Part("t", 0); p.Start() != 0 || len(listAll(t, p, 0, false)) != 100 ||
		b.branch.Part("u", 0) == nil {
		t.Error("Reset has not undone the deletions")
	}
}

// TestFindTime compares searches in the branch with the records, before and after they are here.
func TestFindTime(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	times := []int64{50, 70, 60, 90, 90, 80, 20}
	for _, ms := range times {
		produceAt(t, b.client, "t", ms)
	}
	b.open()
	produceAt(t, b.client, "t", 1000) // the branch does not have it
	p := b.branch.Part("t", 0)
	for _, state := range []string{"at the source", "in the cache"} {
		for from := range int64(len(times)) {
			for ms := int64(10); ms <= 100; ms += 10 {
				want := int64(slices.IndexFunc(times[from:], func(x int64) bool { return x >= ms }))
				if want >= 0 {
					want += from
				}
				got, err := p.FindTime(t.Context(), ms, from)
				if err != nil || got.Offset != want {
					t.Errorf("%s: from %d, time %d: got %+v, %v, want %d", state, from, ms, got, err, want)
				}
			}
		}
		if got, err := p.FindMaxTime(t.Context()); err != nil || got.Offset != 3 || got.TimestampMs != 90 {
			t.Errorf("%s: largest time: got %+v, %v", state, got, err)
		}
		listAll(t, p, 0, false)
	}
}
