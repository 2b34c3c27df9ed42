package consumer

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Commit commits offsets for the group.
func (i *Instance) Commit(ctx context.Context, offsets kadm.Offsets) error {
	unlock, err := i.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if i.session == nil {
		return i.commitAsStranger(ctx, offsets)
	}
	return i.session.commit(ctx, offsets)
}

// CommitRead commits the positions behind the records that the client has read.
func (i *Instance) CommitRead(ctx context.Context) error {
	unlock, err := i.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if i.session == nil {
		return nil
	}
	return i.session.commit(ctx, i.session.positions())
}

func (s *session) commit(ctx context.Context, offsets kadm.Offsets) error {
	if s.chosen == nil {
		return s.commitAsMember(ctx, offsets)
	}
	return s.commitAsStranger(ctx, offsets)
}

// commitAsStranger commits offsets without being a member of the group. Brokers refuse that if the
// group has members.
func (i *Instance) commitAsStranger(ctx context.Context, offsets kadm.Offsets) error {
	done, err := i.pool.Admin.CommitOffsets(ctx, i.key.Group, offsets)
	if err != nil {
		return err
	}
	return done.Error()
}

// commitAsMember commits offsets with the member id and the generation of the instance.
func (s *session) commitAsMember(ctx context.Context, offsets kadm.Offsets) error {
	plain := map[string]map[int32]kgo.EpochOffset{}
	offsets.Each(func(o kadm.Offset) {
		if plain[o.Topic] == nil {
			plain[o.Topic] = map[int32]kgo.EpochOffset{}
		}
		plain[o.Topic][o.Partition] = kgo.EpochOffset{Epoch: o.LeaderEpoch, Offset: o.At}
	})
	// The Kafka client has no other way to set the metadata of an offset.
	ctx = kgo.PreCommitFnContext(ctx, func(request *kmsg.OffsetCommitRequest) error {
		for i := range request.Topics {
			t := &request.Topics[i]
			for j := range t.Partitions {
				o, _ := offsets.Lookup(t.Topic, t.Partitions[j].Partition)
				t.Partitions[j].Metadata = &o.Metadata
			}
		}
		return nil
	})
	var failed error
	s.client.CommitOffsetsSync(ctx, plain, func(
		_ *kgo.Client, _ *kmsg.OffsetCommitRequest, answer *kmsg.OffsetCommitResponse, err error,
	) {
		failed = err
		if err == nil {
			failed = firstError(answer)
		}
	})
	return failed
}

func firstError(answer *kmsg.OffsetCommitResponse) error {
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
		}
	}
	return nil
}

// positions returns the offsets to commit for what the client has read.
func (s *session) positions() kadm.Offsets {
	s.mu.Lock()
	defer s.mu.Unlock()
	offsets := kadm.Offsets{}
	for p, at := range s.next {
		if at >= 0 {
			offsets.AddOffset(p.Topic, p.Number, at, -1)
		}
	}
	return offsets
}

// commitOften commits offsets if that was not done for some seconds. What the client got from the
// previous request was received, because this is its next one.
func (s *session) commitOften() {
	s.mu.Lock()
	last := s.last
	s.mu.Unlock()
	if time.Since(last) >= commitEvery {
		s.commitRead()
	}
}

// commitRead commits the positions for a client that leaves that to the consumer.
func (s *session) commitRead() {
	s.mu.Lock()
	wanted := s.dirty && !s.settings.ManualCommit
	s.dirty = false
	s.last = time.Now()
	s.mu.Unlock()
	if !wanted {
		return
	}
	ctx, cancel := limited(commitWithin)
	defer cancel()
	if err := s.commit(ctx, s.positions()); err != nil {
		s.pool.Log.Warn("a consumer instance of the REST proxy could not commit its offsets",
			"group", s.key.Group, "instance", s.key.Name, "error", err.Error())
	}
}

// Committed returns the offsets that the group has committed for these partitions.
func (i *Instance) Committed(ctx context.Context, wanted []Partition) ([]kadm.Offset, error) {
	unlock, err := i.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	all, err := i.pool.committed(ctx, i.key.Group)
	if err != nil {
		return nil, err
	}
	found := []kadm.Offset{}
	for _, p := range wanted {
		if o, ok := all[p]; ok {
			found = append(found, o)
		}
	}
	return found, nil
}

func (p *Pool) committed(ctx context.Context, group string) (map[Partition]kadm.Offset, error) {
	if group == "" {
		return nil, nil
	}
	answer, err := p.Admin.FetchOffsets(ctx, group)
	if err != nil {
		return nil, err
	}
	if err := answer.Error(); err != nil {
		return nil, err
	}
	all := map[Partition]kadm.Offset{}
	answer.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			all[Partition{o.Topic, o.Partition}] = o.Offset
		}
	})
	return all, nil
}

// chooseStarts returns where to begin in the partitions that the client has chosen: where the
// client has moved the position, at the committed offset, or where auto.offset.reset says.
func (s *session) chooseStarts(ctx context.Context) (map[string]map[int32]kgo.Offset, error) {
	committed, err := s.pool.committed(ctx, s.key.Group)
	if err != nil {
		return nil, err
	}
	var unknown []Partition
	for _, p := range s.chosen {
		s.next[p] = -1
		if at, moved := s.seeks[p]; moved {
			s.next[p] = at
		} else if o, ok := committed[p]; ok {
			s.next[p] = o.At
		} else {
			unknown = append(unknown, p)
		}
	}
	found, err := s.pool.resetPositions(ctx, s.settings.Reset, unknown)
	if err != nil {
		return nil, err
	}
	maps.Copy(s.next, found)
	starts := map[string]map[int32]kgo.Offset{}
	for p, at := range s.next {
		if starts[p.Topic] == nil {
			starts[p.Topic] = map[int32]kgo.Offset{}
		}
		starts[p.Topic][p.Number] = resetOffsets[s.settings.Reset]
		if at >= 0 {
			starts[p.Topic][p.Number] = kgo.NewOffset().At(at)
		}
	}
	return starts, nil
}

// resetPositions returns where auto.offset.reset lets an instance begin. A partition that does not
// exist yet is missing from the result.
func (p *Pool) resetPositions(
	ctx context.Context, reset Reset, partitions []Partition,
) (map[Partition]int64, error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	switch reset {
	case ResetNone:
		return nil, &NoOffsetError{partitions[0]}
	case ResetEarliest:
		return listPositions(ctx, p.Admin.ListStartOffsets, partitions)
	}
	return listPositions(ctx, p.Admin.ListEndOffsets, partitions)
}

// listPositions asks the leaders for an offset of each partition.
func listPositions(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error),
	partitions []Partition,
) (map[Partition]int64, error) {
	topics := map[string]bool{}
	for _, p := range partitions {
		topics[p.Topic] = true
	}
	listed, err := list(ctx, sortedNames(topics)...)
	if err != nil {
		return nil, err
	}
	found := map[Partition]int64{}
	for _, p := range partitions {
		if o, ok := listed.Lookup(p.Topic, p.Number); ok && o.Err == nil {
			found[p] = o.Offset
		}
	}
	return found, nil
}
