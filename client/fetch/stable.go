package fetch

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"weir/client"

	"github.com/twmb/franz-go/pkg/kgo"
)

// StableWait is how long a bounded read waits for the transactions that are open at its start. It includes the time
// between a commit and its markers. Only tests change it.
var StableWait = 5 * time.Second

// AwaitStable waits until Stable has reached End in all bounds, or until the deadline. It raises Stable and never
// moves End, so later transactions do not prolong the wait.
func (r *Reader) AwaitStable(ctx context.Context, bounds map[int32]Bounds, deadline time.Time) {
	open := slices.Collect(maps.Keys(bounds))
	isStable := func(p int32) bool { return bounds[p].Stable >= bounds[p].End }
	// One attempt follows even after the deadline, which the wait for another topic may have used up.
	for isFirst := true; ; isFirst = false {
		if open = slices.DeleteFunc(open, isStable); len(open) == 0 {
			return
		}
		if !isFirst && (time.Now().After(deadline) || !pause(ctx)) {
			return
		}
		for p, now := range r.Bounds(ctx, open, time.Time{}, 0) {
			if b := bounds[p]; now.Err == nil {
				b.Stable, b.decided = min(max(b.Stable, now.Stable), b.End), now.End
				bounds[p] = b
			}
		}
	}
}

// FindHidden returns a wanted record that an open transaction hides from read_committed consumers, although it is
// committed or not transactional, or nil. It searches the offsets from max(from, b.Stable) to b.End.
//
// Only the markers that existed when AwaitStable returned count. Otherwise, the open transaction itself could
// commit during a long read, and its records would look hidden.
func (r *Reader) FindHidden(
	ctx context.Context, partition int32, b Bounds, from int64, wanted func(*kgo.Record) bool,
) (*kgo.Record, error) {
	all := &Reader{Isolation: ReadUncommitted, Decompress: r.Decompress, client: r.client, name: r.name, id: r.id,
		memory: r.memory, keepsMarkers: true, partitions: r.metadata()}
	undecided := map[int64]*kgo.Record{} // by producer id: the first wanted record of its transaction
	end := max(b.End, b.decided)
	for next := max(from, b.Stable); next < b.End || next < end && len(undecided) > 0; {
		c := all.Fetch(ctx, Span{Partition: partition, Begin: next, From: next, To: end, End: end})
		if c.Err != nil {
			return nil, &PartitionError{client.TopicPartition{Topic: r.name, Partition: partition}, next, c.Err}
		}
		for _, read := range c.Records {
			first := undecided[read.ProducerID]
			switch {
			case read.Attrs.IsControl() && first != nil && isCommitMarker(read.Record):
				return first, nil
			case read.Attrs.IsControl():
				delete(undecided, read.ProducerID)
			case read.Offset >= b.End || first != nil || !wanted(read.Record):
			case read.Attrs.IsTransactional():
				undecided[read.ProducerID] = Detach(read.Record)
			default:
				return read.Record, nil
			}
		}
		next = c.Next
	}
	return nil, nil
}

// isCommitMarker reads the key of a control record, which has a version and a type.
func isCommitMarker(r *kgo.Record) bool {
	const commit = 1
	return len(r.Key) >= 4 && binary.BigEndian.Uint16(r.Key[2:]) == commit
}
