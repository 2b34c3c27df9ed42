package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"weir/client"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Bounds are the offsets of a partition. Start <= Stable <= End, and Start <= Since <= End.
type Bounds struct {
	Start  int64
	Since  int64 // of the first record at or after the requested time; End if there is none
	Stable int64 // the last stable offset: an open transaction begins here, unless it is End
	End    int64 // the high watermark
	Err    error // if set, the offsets are unknown

	decided int64 // the high watermark when AwaitStable last saw Stable, or 0
}

// retryPause is the time between attempts to read a partition.
const retryPause = 100 * time.Millisecond

// settleTime is how long a new leader may need until it knows its offsets.
const settleTime = 3 * time.Second

// Bounds returns the bounds of each of these partitions. since can be zero. It retries partitions
// that are offline or unreachable for the duration of wait.
func (r *Reader) Bounds(ctx context.Context, partitions []int32, since time.Time, wait time.Duration) map[int32]Bounds {
	all := make(map[int32]Bounds, len(partitions))
	silent := map[int32]error{} // leaders that have used up the timeout
	for began, attempt := time.Now(), 0; ; attempt++ {
		var mu sync.Mutex
		var running sync.WaitGroup
		for leader, led := range r.byLeader(partitions) {
			running.Go(func() {
				mu.Lock()
				found := slices.Repeat([]Bounds{{Err: silent[leader]}}, len(led))
				mu.Unlock()
				if found[0].Err == nil {
					found = r.boundsAt(ctx, leader, led, since)
				}
				mu.Lock()
				defer mu.Unlock()
				if errors.Is(found[0].Err, errSilent) {
					silent[leader] = found[0].Err
				}
				for i, p := range led {
					all[p] = found[i]
				}
			})
		}
		running.Wait()
		var again []int32
		for _, p := range partitions {
			err := all[p].Err
			_, isOffline := errors.AsType[*client.OfflineError](err)
			_, isUnreachable := errors.AsType[*UnreachableError](err)
			limit := wait
			if !isOffline && !isUnreachable {
				limit = max(wait, settleTime)
			}
			// The first attempt can have used a closed connection, or waited for a former leader.
			if IsRetriable(err) && (time.Since(began) < limit || isUnreachable && attempt == 0) {
				again = append(again, p)
			}
		}
		if partitions = again; len(again) == 0 || !pause(ctx) {
			return all
		}
		r.refresh(ctx)
	}
}

// pause waits before another attempt. It returns false if ctx ends first.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(retryPause):
		return true
	case <-ctx.Done():
		return false
	}
}

// byLeader groups partitions by their leader, which is -1 for those that are offline.
func (r *Reader) byLeader(partitions []int32) map[int32][]int32 {
	led := map[int32][]int32{}
	for _, p := range partitions {
		leader := r.Leader(p)
		led[leader] = append(led[leader], p)
	}
	return led
}

// The timestamps of ListOffsets that stand for the start and the end of a log.
const firstTimestamp, nextTimestamp = -2, -1

// boundsAt lists the offsets one after the other. The end comes before the last stable offset, so
// that records written in between do not look like an open transaction.
func (r *Reader) boundsAt(ctx context.Context, leader int32, partitions []int32, since time.Time) []Bounds {
	all := make([]Bounds, len(partitions))
	list := func(timestamp int64, isolation int8, set func(b *Bounds, offset int64)) {
		if _, ok := errors.AsType[*UnreachableError](all[0].Err); ok {
			return // each request could take until its timeout
		}
		for i, o := range r.listOffsets(ctx, leader, partitions, timestamp, isolation) {
			if all[i].Err = cmp.Or(all[i].Err, o.Err); all[i].Err == nil {
				set(&all[i], o.Offset)
			} else {
				all[i] = Bounds{Err: all[i].Err}
			}
		}
	}
	list(firstTimestamp, 0, func(b *Bounds, offset int64) { b.Start, b.Since = offset, offset })
	list(nextTimestamp, 0, func(b *Bounds, offset int64) { b.End = max(offset, b.Start) })
	list(nextTimestamp, 1, func(b *Bounds, offset int64) { b.Stable = min(max(offset, b.Start), b.End) })
	if !since.IsZero() {
		list(max(since.UnixMilli(), 0), 0, func(b *Bounds, offset int64) {
			if b.Since = min(max(offset, b.Start), b.End); offset < 0 {
				b.Since = b.End
			}
		})
	}
	return all
}

// listOffsets returns an offset or an error for each partition, in their order.
func (r *Reader) listOffsets(
	ctx context.Context, leader int32, partitions []int32, timestamp int64, isolation int8,
) []kadm.ListedOffset {
	all := make([]kadm.ListedOffset, len(partitions))
	if leader < 0 {
		for i, p := range partitions {
			all[i].Err = client.WhyOffline(r.metadata()[p])
		}
		return all
	}
	if timestamp < 0 { // a search by time can have to read remote storage
		limit := max(r.client.APITimeout(), settleTime)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w within %v", errSilent, limit))
		defer cancel()
	}
	req := client.OffsetsRequest(func(yield func(string, []int32) bool) { yield(r.name, partitions) }, timestamp)
	req.IsolationLevel = isolation
	found := kadm.ListedOffsets{}
	resp, _, err := r.request(ctx, leader, req)
	if err == nil {
		client.AddOffsets(found, resp.(*kmsg.ListOffsetsResponse))
	}
	for i, p := range partitions {
		var ok bool
		if all[i], ok = found.Lookup(r.name, p); !ok {
			all[i].Err = cmp.Or(err, errOmitted)
		}
	}
	return all
}

var errOmitted = errors.New("the broker's response omits the partition")
