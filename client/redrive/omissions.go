package redrive

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client/fetch"
	"weir/internal/text/doubt"
)

// defaultOffsetsRetention is the default of offsets.retention.minutes.
const defaultOffsetsRetention = 7 * 24 * time.Hour

// offsetsRetention returns how long progress outlasts its last run. It assumes the default if the user may not read
// the brokers' configs. It asks for the permission first, so the audit trail gets no denial.
func (r *run) offsetsRetention(ctx context.Context, broker int32) time.Duration {
	const name = "offsets.retention.minutes"
	allowed, err := r.client.ClusterOperations(ctx)
	if err != nil || allowed.Lacks(kmsg.ACLOperationDescribeConfigs) {
		return defaultOffsetsRetention
	}
	described, _ := r.client.DescribeBroker(ctx, broker, name) // without it, the default applies
	for _, entry := range described.Entries {
		if minutes, err := strconv.Atoi(entry.Text()); err == nil && entry.Name == name {
			return time.Duration(minutes) * time.Minute
		}
	}
	return defaultOffsetsRetention
}

// checkExpiry fails if a partition has no progress, but is old enough to have had some that has expired. The first
// dead letter decides, because any run that has sent a later one has seen it too.
func (r *run) checkExpiry(ctx context.Context, all []*partition) error {
	var retention time.Duration
	var bounds map[int32]fetch.Bounds
	for _, p := range all {
		if o, ok := r.history.fetched[r.result.Group][0].Lookup(r.Source, p.id); ok && o.At >= 0 {
			continue
		}
		if retention == 0 {
			retention = r.offsetsRetention(ctx, r.source.Partitions[p.id].Leader)
			bounds = r.reader.Bounds(ctx, r.source.Partitions.Numbers(), time.Now().Add(-retention), 0)
		}
		// The timestamp index spares most runs a read. An old first offset can still be a gap, or a marker.
		b := bounds[p.id]
		isFirst := b.Err != nil || b.Since > b.Start
		err := p.scan(ctx, pendingFrom(p.bounds.Start), func() bool { return isFirst }, func(dead *kgo.Record) error {
			if isFirst = false; time.Since(dead.Timestamp) <= retention {
				return nil
			}
			return fmt.Errorf("%w: %w", ErrUncertain, doubt.New(fmt.Sprintf("partition %d has no progress, but dead letters since %s, "+
				"and the progress of a run expires after offsets.retention.minutes. Trim those that a run has returned", p.id, dead.Timestamp.UTC().Format(time.RFC3339)),
				doubt.Choice{To: "state that no run has returned them", Flag: "--assume-unsent"}))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkHidden reports a partition in which an open transaction hides dead letters that the run would have sent.
func (p *partition) checkHidden(ctx context.Context) {
	hidden, err := p.reader.FindHidden(ctx, p.id, p.bounds, p.bounds.Start, func(dead *kgo.Record) bool {
		if !p.todo.has(dead.Offset) {
			return false
		}
		out, err := p.prepare(ctx, dead, originOf(dead.Headers), p.Where.Match)
		return out != nil || err != nil
	})
	if hidden != nil {
		err = doubt.New(fmt.Sprintf("a transaction at offset %d is still open after %v, and hides the dead letter at offset %d; "+
			"repeat the command when it has ended", p.bounds.Stable, fetch.StableWait, hidden.Offset),
			doubt.Choice{To: "stop at open transactions", Flag: "--stable-only"})
	}
	if err != nil {
		p.skip(p.id, err)
	}
}
