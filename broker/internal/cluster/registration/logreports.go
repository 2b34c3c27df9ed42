package registration

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"weir/controller"
)

// findIncomplete returns the replicas that must not count as complete after this start. It leaves
// half of the remaining time for the rest of the start.
func (r *Registration) findIncomplete(ctx context.Context) []controller.PartitionID {
	deadline, ok := ctx.Deadline()
	if r.cfg.Deadline != nil && (!ok || r.cfg.Deadline().Before(deadline)) {
		deadline, ok = r.cfg.Deadline(), true
	}
	if ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	ids := r.cfg.Replicas.Incomplete(ctx)
	if len(ids) == 0 {
		return nil
	}
	attrs := []any{"partitions", len(ids)}
	if t := r.cfg.Node.Image().TopicByID(ids[0].Topic); t != nil {
		attrs = append(attrs, "topic", t.Name, "partition", ids[0].Partition)
	}
	r.cfg.Log.Warn("replicas on this broker may have lost records. Their partitions will elect a complete "+
		"replica as leader, or the longest one when all replicas are back", attrs...)
	return ids
}

// lengthReports is the state of logLengths.
type lengthReports struct {
	measuring atomic.Bool
	latest    atomic.Pointer[[]controller.LogLength]
}

// logLengths returns the lengths that elections wait for. Every heartbeat has them, because a new
// controller needs them again. Loading logs must not cost the broker its session, so it may take
// several heartbeats, and none waits for a hung disk. The controller recognizes outdated lengths.
func (r *Registration) logLengths(ctx context.Context) []controller.LogLength {
	ids := r.awaiting.Load()
	if ids == nil {
		r.lengths.latest.Store(nil)
		return nil
	}
	if !r.lengths.measuring.Swap(true) {
		limit := r.cfg.Settings.Duration("broker.session.timeout.ms") / 8
		done := make(chan struct{})
		go func() {
			defer close(done)
			defer r.lengths.measuring.Store(false)
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			r.lengths.latest.Store(new(r.cfg.Replicas.Lengths(ctx, *ids)))
		}()
		select {
		case <-done:
		case <-time.After(2 * limit):
		}
	}
	if latest := r.lengths.latest.Load(); latest != nil {
		return *latest
	}
	return nil
}

// takesOver reports whether a change makes a broker the successor of another leader.
func takesOver(broker int32, delta *controller.Delta) bool {
	for _, t := range delta.Topics {
		for _, n := range t.Partitions {
			was := t.Old.Partition(n)
			if was != nil && was.Leader >= 0 && was.Leader != broker && t.Topic.Partition(n).Leader == broker {
				return true
			}
		}
	}
	return false
}

// findAwaiting updates r.awaiting, and reports whether an election waits for this broker.
func (r *Registration) findAwaiting(img *controller.Image, delta *controller.Delta) bool {
	if r.awaiting.Load() == nil && !mayStartElections(delta) {
		return false
	}
	ids := slices.AppendSeq(slices.Collect(img.AwaitingLongest(r.cfg.NodeID)), img.Displaced(r.cfg.NodeID))
	if len(ids) == 0 {
		r.awaiting.Store(nil)
		return false
	}
	r.awaiting.Store(&ids)
	return true
}

// mayStartElections reports whether a change can make a partition wait for its longest replica.
func mayStartElections(delta *controller.Delta) bool {
	for _, t := range delta.Topics {
		for _, n := range t.Partitions {
			if t.Topic.Partition(n).Leader < 0 {
				return true
			}
		}
	}
	return len(delta.Brokers) > 0
}
