package producer

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Writer writes records synchronously, and makes them fit their topic: it splits a batch that is too
// large, and compresses a record that is. It is not safe for concurrent use.
//
// It has its own client, which sees no response until all records of an attempt are buffered. kgo
// fails all buffered records of a partition together, so none can overtake a rejected one.
type Writer struct {
	// Independent continues with the records after one that is too large even when compressed. By
	// default, the rest of its partition is not written.
	Independent bool

	client *kgo.Client
	gate   responseGate
	gzip   *optionalGzip // nil if the user has configured the codec
}

// NewWriter returns a writer with the options of a client, followed by more. It does not connect yet.
func NewWriter(like *kgo.Client, more ...kgo.Opt) (*Writer, error) {
	w := &Writer{}
	opts := slices.Concat(like.Opts(), more,
		[]kgo.Opt{kgo.ManualFlushing(), kgo.MaxBufferedRecords(math.MaxInt32), kgo.MaxBufferedBytes(0), kgo.WithHooks(&w.gate)})
	if HasDefaultCompression(like) {
		gzip, err := kgo.DefaultCompressor(kgo.GzipCompression())
		if err != nil {
			return nil, err
		}
		w.gzip = &optionalGzip{gzip: gzip}
		opts = append(opts, kgo.WithCompressor(w.gzip))
	}
	var err error
	if w.client, err = kgo.NewClient(opts...); err != nil {
		return nil, err
	}
	return w, nil
}

// Close closes the writer's connections.
func (w *Writer) Close() { w.client.Close() }

// Write writes records of one topic, and returns their results in the same order. A record without a
// result when the context ends gets the context's error, and the writer is then closed.
func (w *Writer) Write(ctx context.Context, records ...*kgo.Record) kgo.ProduceResults {
	results := make(kgo.ProduceResults, len(records))
	all := make([]*kgo.ProduceResult, len(records))
	for i, r := range records {
		results[i].Record, all[i] = r, &results[i]
	}
	w.attempt(ctx, all)
	rejected := map[int32][]*kgo.ProduceResult{}
	for _, r := range all {
		if IsTooLarge(r.Err) {
			rejected[r.Record.Partition] = append(rejected[r.Record.Partition], r)
		}
	}
	for _, batch := range rejected {
		w.fit(ctx, batch)
	}
	return results
}

// fit writes records of one partition that were too large together, and reports whether later records
// of the partition may follow. Records that it does not send again keep their error.
func (w *Writer) fit(ctx context.Context, batch []*kgo.ProduceResult) bool {
	if len(batch) == 1 {
		if w.gzip != nil {
			w.gzip.enabled.Store(true)
			w.attempt(ctx, batch)
			w.gzip.enabled.Store(false)
		}
		return batch[0].Err == nil || w.Independent && IsTooLarge(batch[0].Err)
	}
	for half := range slices.Chunk(batch, (len(batch)+1)/2) {
		w.attempt(ctx, half)
		var rejected []*kgo.ProduceResult
		for _, r := range half {
			if IsTooLarge(r.Err) {
				rejected = append(rejected, r)
			} else if r.Err != nil {
				return false
			}
		}
		if len(rejected) > 0 && !w.fit(ctx, rejected) {
			return false
		}
	}
	return true
}

// attempt sends records once, and sets their errors.
func (w *Writer) attempt(ctx context.Context, batch []*kgo.ProduceResult) {
	if len(batch) == 0 {
		return
	}
	w.gate.closeUntil(ctx, batch[len(batch)-1].Record)
	var pending sync.WaitGroup
	pending.Add(len(batch))
	for _, r := range batch {
		w.client.Produce(ctx, r.Record, func(_ *kgo.Record, err error) {
			if r.Err = err; errors.Is(err, kgo.ErrClientClosed) && ctx.Err() != nil {
				r.Err = ctx.Err()
			}
			w.gate.note(r.Record)
			pending.Done()
		})
	}
	if w.client.Flush(ctx) != nil {
		w.client.Close() // without a flush, the remaining records would wait forever
	}
	pending.Wait()
}
