package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// AllOffsets returns an offset of each of these partitions of a topic, as list finds them. For a
// while after an election, the new leader of a partition does not know the offset. AllOffsets waits
// for it, but not longer than patience.
func AllOffsets(
	ctx context.Context, patience time.Duration, topic string, partitions []int32,
	list func(context.Context, ...string) (kadm.ListedOffsets, error),
) (map[int32]int64, error) {
	for until := time.Now().Add(patience); ; {
		listed, failed := list(ctx, topic)
		if failed != nil && !Partial(failed) {
			return nil, failed
		}
		offsets := map[int32]int64{}
		var missing error
		for _, p := range partitions {
			o, ok := listed.Lookup(topic, p)
			if !ok {
				o.Err = cmp.Or(failed, error(kerr.LeaderNotAvailable))
			}
			offsets[p] = o.Offset
			if o.Err != nil {
				missing = fmt.Errorf("partition %d of topic %s: %w", p, topic, o.Err)
			}
			if ok && o.Err != nil && !kerr.IsRetriable(o.Err) {
				return nil, missing
			}
		}
		if missing == nil || time.Now().After(until) {
			return offsets, missing
		}
		select {
		case <-time.After(patience / 50):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Partial reports whether a request has a result although it returned an error: some brokers did
// not answer, or some partitions have no leader.
func Partial(err error) bool {
	e, ok := errors.AsType[*kadm.ShardErrors](err)
	return ok && (!e.AllFailed || !slices.ContainsFunc(e.Errs, func(s kadm.ShardError) bool {
		return !errors.Is(s.Err, kerr.LeaderNotAvailable)
	}))
}
