package consumer

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Seek makes the next Read begin at these offsets.
func (i *Instance) Seek(ctx context.Context, to map[Partition]int64) error {
	unlock, err := i.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := i.mustRead(slices.Collect(maps.Keys(to))); err != nil {
		return err
	}
	i.seek(to)
	return nil
}

// SeekStart moves to the first record of these partitions, or of all if there are none.
func (i *Instance) SeekStart(ctx context.Context, partitions []Partition) error {
	return i.seekListed(ctx, i.pool.Admin.ListStartOffsets, partitions)
}

// SeekEnd moves behind the last record of these partitions, or of all if there are none.
func (i *Instance) SeekEnd(ctx context.Context, partitions []Partition) error {
	return i.seekListed(ctx, i.pool.Admin.ListEndOffsets, partitions)
}

// SeekTime moves to the first record of a partition that is not older than a time, or to the end if
// there is none.
func (i *Instance) SeekTime(ctx context.Context, p Partition, at time.Time) error {
	list := func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return i.pool.Admin.ListOffsetsAfterMilli(ctx, at.UnixMilli(), topics...)
	}
	return i.seekListed(ctx, list, []Partition{p})
}

func (i *Instance) seekListed(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error),
	partitions []Partition,
) error {
	unlock, err := i.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if len(partitions) == 0 {
		partitions = i.assignment()
	}
	if err := i.mustRead(partitions); err != nil || len(partitions) == 0 {
		return err
	}
	to, err := listPositions(ctx, list, partitions)
	if err != nil {
		return err
	}
	i.seek(to)
	return nil
}

// mustRead returns an error if the instance does not read one of these partitions.
func (i *Instance) mustRead(partitions []Partition) error {
	assigned := i.assignment()
	for _, p := range partitions {
		if !slices.Contains(assigned, p) {
			return &NotAssignedError{p}
		}
	}
	return nil
}

func (i *Instance) seek(to map[Partition]int64) {
	s := i.session
	if s == nil {
		maps.Copy(i.seeks, to)
		return
	}
	s.mu.Lock()
	maps.Copy(s.next, to)
	s.dirty = true
	s.unread = slices.DeleteFunc(s.unread, func(r *kgo.Record) bool {
		_, moved := to[partitionOf(r)]
		return moved
	})
	s.mu.Unlock()
	s.moveClient(to)
}

// moveClient makes the Kafka client fetch from these positions.
func (s *session) moveClient(to map[Partition]int64) {
	s.mu.Lock()
	for p := range to {
		delete(s.tooLarge, p)
	}
	s.mu.Unlock()
	if s.chosen == nil {
		offsets := map[string]map[int32]kgo.EpochOffset{}
		for p, at := range to {
			if offsets[p.Topic] == nil {
				offsets[p.Topic] = map[int32]kgo.EpochOffset{}
			}
			offsets[p.Topic][p.Number] = kgo.EpochOffset{Epoch: -1, Offset: at}
		}
		s.client.SetOffsets(offsets)
		return
	}
	old := map[string][]int32{}
	starts := map[string]map[int32]kgo.Offset{}
	for p, at := range to {
		old[p.Topic] = append(old[p.Topic], p.Number)
		if starts[p.Topic] == nil {
			starts[p.Topic] = map[int32]kgo.Offset{}
		}
		starts[p.Topic][p.Number] = kgo.NewOffset().At(at)
	}
	s.client.RemoveConsumePartitions(old)
	s.client.AddConsumePartitions(starts)
}

func sortedNames(set map[string]bool) []string { return slices.Sorted(maps.Keys(set)) }
