package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var padding = " " + strings.Repeat(".", 100)

// journal is the history of the idempotent producers of a topic.
type journal struct {
	*reporter
	topic        string
	sent, active atomic.Int64 // records, and producers that have not flushed

	mu    sync.Mutex
	acked records
	last  time.Time     // of the last acknowledgement
	gap   time.Duration // see longestGap
}

func newJournal(r *reporter, topic string) *journal {
	return &journal{reporter: r, topic: topic, acked: records{}, last: time.Now()}
}

// startProducers creates a source topic, and sends numbered records to all its partitions.
func (w *Workload) startProducers(topic string, configs map[string]string) *journal {
	w.createTopic(topic, configs)
	w.sources = append(w.sources, topic)
	j := newJournal(w.reporter, topic)
	for i := range w.cfg.Producers {
		codec := []kgo.CompressionCodec{kgo.NoCompression(), kgo.SnappyCompression()}[i%2]
		w.startProducer(j, codec, func(n int32, _ *rand.Rand) *kgo.Record {
			return &kgo.Record{Partition: n % w.cfg.Partitions, Value: fmt.Appendf(nil, "p%d %d%s", i, n, padding)}
		})
	}
	w.parts = append(w.parts, part{name: topic, started: j.started, flushed: j.flushed, check: func() { j.check(w.input) }})
	return j
}

// startProducer starts a producer that never gives up a record, so each has a known outcome.
func (w *Workload) startProducer(j *journal, codec kgo.CompressionCodec, record func(int32, *rand.Rand) *kgo.Record) {
	client := w.newClient(kgo.DefaultProduceTopic(j.topic), kgo.ProducerBatchCompression(codec),
		kgo.StopProducerOnDataLossDetected(), kgo.ProducerLinger(5*time.Millisecond))
	j.active.Add(1)
	w.spawn(func(random *rand.Rand) {
		defer client.Close()
		for n := int32(0); w.pacer.pause(w.writing, random); n++ {
			j.sent.Add(1)
			client.Produce(w.reading, record(n, random), func(r *kgo.Record, err error) {
				// Close cancels the clients before it reaches w.reading.
				if w.alive.Err() == nil && w.reading.Err() == nil {
					j.acknowledge(r, err)
				}
			})
		}
		if client.Flush(w.reading) == nil {
			j.active.Add(-1)
		}
	})
}

// content is a record's value, after "key=" if it has a key.
func content(key, value []byte) string {
	if key == nil {
		return string(value)
	}
	return string(key) + "=" + string(value)
}

func (j *journal) acknowledge(r *kgo.Record, err error) {
	if err != nil {
		j.failf(j.topic+": a record failed with a non-retriable error", "%q to partition %d: %v", r.Value, r.Partition, err)
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	at := placeOf(r)
	if before, ok := j.acked[at]; ok {
		j.failf(j.topic+": an offset was acknowledged twice", "%v for %q and %q", at, before, r.Value)
	}
	j.acked[at] = content(r.Key, r.Value)
	j.gap, j.last = max(j.gap, time.Since(j.last)), time.Now()
}

func (j *journal) longestGap() time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	gap := max(j.gap, time.Since(j.last))
	j.gap = 0
	return gap
}

func (j *journal) count() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.acked)
}

func (j *journal) started(context.Context) error {
	return errorIf(j.count() == 0, "no record is acknowledged")
}

func (j *journal) flushed(context.Context) error {
	return errorIf(j.active.Load() > 0, "%d of %d records are acknowledged", j.count(), j.sent.Load())
}

// check checks that each acknowledged record is at its offset, and that each producer's records are
// there once and in order.
func (j *journal) check(final records) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, at := range j.acked.places(j.topic) {
		if final[at] != j.acked[at] {
			j.failf(j.topic+": an acknowledged record is lost", "%v was %q and is %q", at, j.acked[at], final[at])
		}
	}
	log, seen, newest := final.places(j.topic), map[string]place{}, map[string]int{}
	for _, at := range log {
		value := final[at]
		if before, ok := seen[value]; ok {
			j.failf(j.topic+": a record is duplicated", "%q at %v and %v", value, before, at)
			continue
		}
		seen[value] = at
		var name string
		var n int
		if _, err := fmt.Sscan(value, &name, &n); err != nil {
			j.failf(j.topic+": no producer sent this record", "%q at %v", value, at)
			continue
		}
		name += fmt.Sprint(" ", at.index)
		if before, ok := newest[name]; ok && n <= before {
			j.failf(j.topic+": a record is out of order", "%q at %v follows number %d", value, at, before)
		}
		newest[name] = n
	}
	j.t.Logf("%s: %d records were sent and %d acknowledged; the topic contains %d", j.topic, j.sent.Load(), len(j.acked), len(log))
}
