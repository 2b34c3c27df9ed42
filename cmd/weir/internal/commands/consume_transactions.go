package commands

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/fetch"
	"weir/internal/text/doubt"
)

// heldPartition is a partition whose range ends at an open transaction, before its end offset.
type heldPartition struct {
	client.TopicPartition
	reader *fetch.Reader
	bounds fetch.Bounds
	from   int64 // the first offset that is not read
}

func (h *heldPartition) String() string {
	return fmt.Sprintf("partition %d of topic %s: an open transaction at offset %d", h.Partition, h.Topic, h.bounds.Stable)
}

// awaitTransactions extends the ranges as far as open transactions end in time, and notes the others.
// Both slices are in the order of r.topics.
func (r *reader) awaitTransactions(ctx context.Context, topics []fetch.TopicRanges, held []map[int32]fetch.Bounds) {
	isZero := func(limit *int) bool { return limit != nil && *limit == 0 }
	if r.what.StableOnly || isZero(r.what.Count) || isZero(r.what.Last) && !r.what.Follow {
		return
	}
	wait := fetch.StableWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2) // the read needs time too
	}
	deadline := time.Now().Add(wait)
	for i, topic := range topics {
		if !r.what.Follow {
			topic.Reader.AwaitStable(ctx, held[i], deadline)
		}
		for _, p := range slices.Sorted(maps.Keys(held[i])) {
			b, from := held[i][p], topic.Ranges[p].From
			topic.Ranges[p] = fetch.Range{From: from, To: max(from, b.Stable)}
			h := heldPartition{client.TopicPartition{Topic: r.topics[i], Partition: p}, topic.Reader, b, max(from, b.Stable)}
			if r.what.Follow {
				r.warn("%v delays the records from there on", &h)
			} else if h.from < b.End {
				r.held = append(r.held, h)
			}
		}
	}
}

// findHidden returns an error if open transactions hide committed records that the command would have printed.
func (r *reader) findHidden(ctx context.Context) error {
	hasFirstRecords := r.enough && r.what.Last == nil && (r.what.Unordered || r.partitions == 1)
	if r.isClosed || hasFirstRecords {
		return nil
	}
	var problems error
	for _, h := range r.held {
		hidden, err := h.reader.FindHidden(ctx, h.Partition, h.bounds, h.from, func(record *kgo.Record) bool {
			return r.maySelect(ctx, record) && (r.what.Last == nil || r.isBeforeLimit(record))
		})
		switch {
		case err != nil:
			return errors.Join(problems, err, ctx.Err())
		case hidden != nil && (r.isBeforeLimit == nil || r.isBeforeLimit(hidden)):
			problems = errors.Join(problems, fmt.Errorf("%v hides committed records, such as offset %d", &h, hidden.Offset))
		case !r.enough:
			r.warn("%v has not ended, so its records are omitted", &h)
		}
	}
	if problems == nil {
		return nil
	}
	return doubt.New(problems.Error()+", so the output is incomplete",
		doubt.Choice{To: "read only up to open transactions", Flag: "--stable-only"})
}

// maySelect is selects without its reports. It is true for a record that the filter cannot decode.
func (r *reader) maySelect(ctx context.Context, record *kgo.Record) bool {
	if !r.what.isInPeriod(record.Timestamp) {
		return false
	}
	decoded, err := r.matcher.decode(ctx, record)
	if err != nil {
		return !r.what.AllowUndecodable
	}
	return r.matcher.filter.Match(decoded)
}
