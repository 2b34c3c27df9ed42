package tools

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// producerPerf is a run of kafka-producer-perf-test.
type producerPerf struct {
	*producerPerfFlags
	Streams
	cluster     *client.Client
	producer    *kgo.Client // of cluster
	random      *rand.Rand
	free        sync.Pool // *kgo.Record
	all, steady *perfStats
	failed      atomic.Int64
}

func runProducerPerf(ctx context.Context, args []string, s Streams) int {
	f := newProducerPerfFlags()
	if len(args) == 0 {
		fmt.Fprint(s.Out, f.Help())
		return 0
	}
	if _, done := f.Run(args, s.Out, s.Err); done {
		return 1 // as Kafka's tool, even after --help
	}
	if err := f.read(s); err != nil {
		if wrong, ok := errors.AsType[*flags.ParserError](err); ok {
			f.Refuse(wrong, s.Err)
			return 1
		}
		return s.exception(err)
	}
	c, err := f.connect(ctx, s)
	if err != nil {
		return s.exception(err)
	}
	defer c.Close()
	t := &producerPerf{producerPerfFlags: f, Streams: s, cluster: c, producer: c.Client,
		random: rand.New(rand.NewPCG(uint64(f.seed.Int()), 0))}
	err = t.run(ctx)
	t.print()
	if err != nil && ctx.Err() == nil {
		return s.exception(err)
	}
	return 0
}

// run sends all records and waits until they are acknowledged.
func (t *producerPerf) run(ctx context.Context) error {
	if t.warmup.Int() > 0 {
		t.printLine(fmt.Sprintf("Warmup first %d records. Steady state results will print after the complete test "+
			"summary.", t.warmup.Int()))
	}
	began := time.Now()
	t.all = newPerfStats(t.Out, t.interval.Int(), false)
	pace := throttle{rate: t.throughput.Float(), began: began}
	transactions := t.props["transactional.id"] != ""
	duration := 3 * time.Second
	if t.transactionTime.Given() {
		duration = time.Duration(t.transactionTime.Int()) * time.Millisecond
	}
	var opened time.Time // of the transaction
	report := t.sent
	for i := int64(0); i < t.records.Int() && ctx.Err() == nil; i++ {
		if transactions && opened.IsZero() {
			if err := t.producer.BeginTransaction(); err != nil {
				return err
			}
			opened = time.Now()
		}
		if i > 0 && i == t.warmup.Int() {
			t.all.quiet()
			t.steady = newPerfStats(t.Out, t.interval.Int(), true)
			report = t.sentSteady
		}
		r := t.record(i)
		now := time.Now()
		r.Timestamp = now
		t.producer.Produce(ctx, r, report) // r may be another record from here on
		if transactions && time.Since(opened) >= duration {
			if err := t.commit(ctx); err != nil {
				return err
			}
			opened = time.Time{}
		}
		pace.wait(ctx, i, now)
	}
	if !opened.IsZero() {
		return t.commit(ctx)
	}
	return t.producer.Flush(ctx)
}

func (t *producerPerf) commit(ctx context.Context) error {
	if err := t.producer.Flush(ctx); err != nil {
		return err
	}
	if err := t.producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return t.cluster.ProduceError(&kgo.Record{}, err)
	}
	return nil
}

// record returns the i-th record. Records are used again after their acknowledgement.
func (t *producerPerf) record(i int64) *kgo.Record {
	r, _ := t.free.Get().(*kgo.Record)
	if r == nil {
		r = new(kgo.Record)
	}
	switch {
	case len(t.payloads) > 0:
		r.Value = t.payloads[t.random.IntN(len(t.payloads))]
	case t.size.Given():
		if r.Value == nil {
			r.Value = make([]byte, t.size.Int())
		}
		fillLetters(r.Value, t.random)
	default:
		r.Value = strconv.AppendInt(r.Value[:0], i, 10)
	}
	switch t.keys.Text() {
	case "range":
		r.Key = strconv.AppendInt(r.Key[:0], i%t.keyRange.Int(), 10)
	case "random":
		r.Key = strconv.AppendInt(r.Key[:0], t.random.Int64N(t.keyRange.Int()), 10)
	}
	return r
}

// fillLetters fills b with random letters from A to Z.
func fillLetters(b []byte, random *rand.Rand) {
	for len(b) > 0 {
		n := random.Uint64()
		for i := range min(8, len(b)) {
			b[i] = 'A' + byte(n&0xff*26>>8)
			n >>= 8
		}
		b = b[min(8, len(b)):]
	}
}

func (t *producerPerf) sent(r *kgo.Record, err error) { t.done(r, err, t.all, nil) }

func (t *producerPerf) sentSteady(r *kgo.Record, err error) { t.done(r, err, t.all, t.steady) }

// done counts a record that is acknowledged or lost. The client calls it for one record at a time.
func (t *producerPerf) done(r *kgo.Record, err error, counts ...*perfStats) {
	now := time.Now()
	if err != nil {
		t.failed.Add(1)
		if !errors.Is(err, context.Canceled) {
			fmt.Fprintln(t.Err, client.Java(t.cluster.ProduceError(r, err)))
		}
	} else {
		for _, c := range counts {
			if c != nil {
				c.record(now, now.Sub(r.Timestamp).Milliseconds(), len(r.Value))
			}
		}
	}
	*r = kgo.Record{Key: r.Key, Value: r.Value}
	t.free.Put(r)
}

func (t *producerPerf) print() {
	t.all.printTotal()
	if t.steady != nil {
		t.steady.printTotal()
	}
	if !t.metrics.Given() {
		return
	}
	names := fmt.Sprintf("{client-id=%s}", t.props["client.id"])
	printMetrics(t.Streams, map[string]float64{
		"producer-metrics:record-error-total:" + names: float64(t.failed.Load()),
		"producer-metrics:record-send-total:" + names:  float64(t.all.count),
		"producer-metrics:record-size-avg:" + names:    float64(t.all.bytes) / float64(max(1, t.all.count)),
	})
}

// printMetrics prints numbers by the names that they have in Kafka's client.
func printMetrics(s Streams, metrics map[string]float64) {
	names := sortedKeys(metrics)
	width := 0
	for _, name := range names {
		width = max(width, len(name))
	}
	fmt.Fprintf(s.Out, "\n%-*s   Value\n", width, "Metric Name")
	for _, name := range names {
		fmt.Fprintf(s.Out, "%-*s : %.3f\n", width, name, metrics[name])
	}
}
