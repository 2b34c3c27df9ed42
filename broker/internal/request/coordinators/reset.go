package coordinators

import (
	"context"
	"errors"
	"maps"
	"time"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/broker/internal/coordinator/share"
	"weir/broker/internal/coordinator/txn"
	"weir/protocol"
)

// resetPause is the pause between checks, while a reset waits for the markers of aborted
// transactions or for a coordinator that is loading.
const resetPause = time.Millisecond

// Reset aborts all transactions, and returns when their markers are written.
func (x *Txns) Reset(ctx context.Context) error {
	return resetAll(ctx, x.Partitions(), x.Do, (*txn.Machine).Reset, nil)
}

// KeepOffsets keeps the offsets of topics that are deleted until the caller calls resume: a reset
// removes all offsets itself.
func (g *Groups) KeepOffsets() (resume func()) {
	g.resetting.Store(true)
	return func() { g.resetting.Store(false) }
}

// DropMembers removes the members for which connected returns false, or all if connected is nil.
// Those for which wasCut returns true get time to reconnect.
func (g *Groups) DropMembers(ctx context.Context, connected, wasCut func(group, member string) bool) error {
	op := func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.DropMembers(now, t, connected, wasCut)
	}
	return resetAll(ctx, g.Partitions(), g.Do, op, nil)
}

// ClassicAssignments returns the assignments of the stable classic groups.
func (g *Groups) ClassicAssignments(ctx context.Context) (all []group.ClassicAssignment, err error) {
	err = resetAll(ctx, g.Partitions(), g.Do, (*group.Machine).ClassicAssignments, func(reply any) bool {
		all = append(all, reply.([]group.ClassicAssignment)...)
		return true
	})
	return all, err
}

// SurvivingShares has the share groups that remain after a reset, with their initialized partitions.
type SurvivingShares map[string]assignor.Assignment

// Reset removes all offsets and rebalances, and all groups without members. It adds the share groups
// that remain to shareGroups.
func (g *Groups) Reset(ctx context.Context, shareGroups SurvivingShares) error {
	if err := resetAll(ctx, g.Partitions(), g.Do, (*group.Machine).Reset, nil); err != nil {
		return err
	}
	g.history.clear()
	return resetAll(ctx, g.Partitions(), g.Do, (*group.Machine).InitializedShares, func(reply any) bool {
		maps.Copy(shareGroups, reply.(map[string]assignor.Assignment))
		return true
	})
}

// Reset makes the remaining share groups read all topics from the beginning, and removes the state
// of all other groups.
func (x *Shares) Reset(ctx context.Context, shareGroups SurvivingShares) error {
	img := x.image.Load()
	left := &share.Survivors{
		Groups:      map[string]bool{},
		Initialized: map[int32][]share.Key{},
		LeaderEpoch: func(topic protocol.UUID, partition int32) (int32, bool) {
			if p := img.TopicByID(topic).Partition(partition); p != nil {
				return p.LeaderEpoch, true
			}
			return 0, false
		},
	}
	for id, topics := range shareGroups {
		left.Groups[id] = true
		for _, t := range topics {
			for _, p := range t.Partitions {
				k := share.Key{Group: id, Topic: t.Topic, Partition: p}
				at := x.api.SharePartition(&k)
				left.Initialized[at] = append(left.Initialized[at], k)
			}
		}
	}
	op := func(m *share.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.Reset(now, t, left)
	}
	return resetAll(ctx, x.Partitions(), x.Do, op, nil)
}

// Pause stops the delivery of records until the caller calls resume. The broker then reads the
// state of the share partitions again.
func (g *ShareGroups) Pause() (resume func()) {
	g.paused.Store(true)
	g.Reload()
	return func() {
		g.Reload() // a request that began before the pause may have loaded an old state since
		g.paused.Store(false)
	}
}

// resetAll repeats an operation in each partition until isDone returns true for its reply. If
// isDone is nil, the reply itself must be true.
func resetAll[M coordinator.Machine](
	ctx context.Context,
	partitions []int32,
	runOperation func(int32, coordinator.Operation[M], coordinator.Done),
	op coordinator.Operation[M],
	isDone func(reply any) bool,
) error {
	type result struct {
		partition int32
		reply     any
		err       error
	}
	if isDone == nil {
		isDone = func(reply any) bool { return reply.(bool) }
	}
	results := make(chan result, len(partitions))
	start := func(p int32) {
		runOperation(p, op, func(reply any, err error) { results <- result{p, reply, err} })
	}
	for _, p := range partitions {
		start(p)
	}
	for left := len(partitions); left > 0; {
		select {
		case x := <-results:
			switch {
			case x.err != nil && !errors.Is(x.err, coordinator.ErrLoading):
				return x.err
			case x.err == nil && isDone(x.reply):
				left--
			default:
				time.AfterFunc(resetPause, func() { start(x.partition) })
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
