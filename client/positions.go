package client

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// CommitPositions makes a member of a group also commit offsets for partitions from which it has
// read no records. Kafka's consumer does the same, so the next consumer of the group starts at the
// same place. reset is where the member starts without a committed offset.
func CommitPositions(readCommitted bool, reset kgo.Offset) []kgo.Opt {
	var c atomic.Pointer[kgo.Client]
	return []kgo.Opt{
		kgo.OnPartitionsAssigned(func(_ context.Context, member *kgo.Client, _ map[string][]int32) { c.Store(member) }),
		// The client calls it after OnPartitionsAssigned. It ignores marks for partitions that it has not
		// read, but commits offsets that were set.
		kgo.AdjustFetchOffsetsFn(func(ctx context.Context, offsets startOffsets) (startOffsets, error) {
			c.Load().SetOffsets(starts(ctx, c.Load(), readCommitted, reset, offsets))
			return offsets, nil
		}),
	}
}

// startOffsets has the offsets at which a consumer starts, by topic and partition.
type startOffsets = map[string]map[int32]kgo.Offset

// starts returns the start offsets of partitions for which the consumer has no offset yet. If a
// broker does not answer, its partitions are missing in the result, and the consumer does not
// commit an offset for them until it has read from them.
func starts(
	ctx context.Context, c *kgo.Client, readCommitted bool, reset kgo.Offset, offsets startOffsets,
) map[string]map[int32]kgo.EpochOffset {
	unknown := map[int64][]string{} // topics by -2 for the first offset, -1 for the last, or a time
	for topic, partitions := range offsets {
		for _, offset := range partitions {
			if timestamp := offset.EpochOffset().Offset; timestamp == -2 || timestamp == -1 || offset == reset {
				unknown[timestamp] = append(unknown[timestamp], topic)
				break // the reset offset is the same for all
			}
		}
	}
	admin := kadm.NewClient(c)
	list := map[int64]func(context.Context, ...string) (kadm.ListedOffsets, error){
		-2: admin.ListStartOffsets,
		-1: admin.ListEndOffsets,
	}
	if readCommitted {
		list[-1] = admin.ListCommittedOffsets
	}
	found := map[string]map[int32]kgo.EpochOffset{}
	for timestamp, topics := range unknown {
		listStarts := list[timestamp]
		if listStarts == nil {
			listStarts = func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
				return admin.ListOffsetsAfterMilli(ctx, timestamp, topics...)
			}
		}
		listed, _ := listStarts(ctx, topics...) // a part of them can fail
		listed.Each(func(listedOffset kadm.ListedOffset) {
			start, assigned := offsets[listedOffset.Topic][listedOffset.Partition]
			if !assigned || listedOffset.Err != nil || start.EpochOffset().Offset != timestamp {
				return
			}
			if found[listedOffset.Topic] == nil {
				found[listedOffset.Topic] = map[int32]kgo.EpochOffset{}
			}
			found[listedOffset.Topic][listedOffset.Partition] = kgo.EpochOffset{Epoch: -1, Offset: listedOffset.Offset}
		})
	}
	return found
}
