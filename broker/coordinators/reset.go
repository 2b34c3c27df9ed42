package coordinators

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/coordinator"
	"weir/coordinator/group"
	"weir/coordinator/share"
	"weir/coordinator/txn"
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
func (g *Groups) DropMembers(ctx context.Context, connected func(group, member string) bool) error {
	op := func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.DropMembers(now, t, connected)
	}
	return resetAll(ctx, g.Partitions(), g.Do, op, nil)
}

// Reset removes all offsets and rebalances, and all groups without members. It adds the share groups
// that remain to shareGroups.
func (g *Groups) Reset(ctx context.Context, shareGroups map[string]bool) error {
	if err := resetAll(ctx, g.Partitions(), g.Do, (*group.Machine).Reset, nil); err != nil {
		return err
	}
	g.history.clear()
	list := func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.ListGroups(now, t, nil, []string{"share"})
	}
	return resetAll(ctx, g.Partitions(), g.Do, list, func(reply any) bool {
		for _, g := range reply.([]kmsg.ListGroupsResponseGroup) {
			shareGroups[g.Group] = true
		}
		return true
	})
}

// Reset makes the remaining share groups read all topics from the beginning, and removes the state
// of all other groups.
func (x *Shares) Reset(ctx context.Context, left map[string]bool) error {
	op := func(m *share.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.Reset(now, t, func(group string) bool { return left[group] })
	}
	return resetAll(ctx, x.Partitions(), x.Do, op, nil)
}

// Pause stops the delivery of records until the caller calls resume. The broker then reads the
// state of the share partitions again.
func (g *ShareGroups) Pause() (resume func()) {
	g.paused.Store(true)
	g.Reload()
	return func() { g.paused.Store(false) }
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
