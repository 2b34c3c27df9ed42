package mirror

import (
	"context"
	"math"
	"slices"
	"strconv"

	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// The source removes a tombstone after delete.retention.ms, whether or not it was copied. The key's earlier
// value would then stay here forever. Invariants:
//
//  1. A missed tombstone is a gap in the source's offsets. Records without a gap are always copied, and so is
//     anything into an empty log, which has no earlier values.
//  2. If a log had all records that the source had at some time, or was empty then, the tombstones that it needs
//     stay in the source for delete.retention.ms from that time. Only so long may it continue past a gap.
//  3. The copier stores that time in the metadata (caught_up.go), so it outlasts restarts and elections. Without
//     one, as after an upgrade, no gap is accepted until the topic has caught up.
//  4. A higher delete.retention.ms brings no tombstone back, so the lowest value since that time counts.
//  5. A partition stops before the gap. So it never catches up, and stops there again after a restart.
//  6. If the source denies a topic's configs, it may be compacted with a retention of 0, so no gap is accepted.

// compaction has the configs of a topic that decide when tombstones are removed.
type compaction struct {
	isEnabled   bool
	retentionMs int64
	isDenied    bool
}

// with applies a topic's configs.
func (c compaction) with(configs map[string]string) compaction {
	if policy, ok := configs["cleanup.policy"]; ok {
		c.isEnabled = slices.Contains(config.SplitList(policy), "compact")
	}
	if ms, err := strconv.ParseInt(configs["delete.retention.ms"], 10, 64); err == nil {
		c.retentionMs = ms
	}
	return c
}

// defaultCompaction returns the defaults of this cluster.
func (c *Config) defaultCompaction(img *controller.Image) compaction {
	l := img.Layers(c.Settings, c.NodeID)
	t := l.TopicConfig()
	return compaction{isEnabled: t.CleanupCompact, retentionMs: t.DeleteRetentionMs}
}

// hasGap reports whether batches lack a record from offset on. It ignores corrupt batches, which are not appended.
func hasGap(records []byte, offset int64) bool {
	for len(records) > 0 {
		b, rest, err := record.Next(records)
		if err != nil {
			break
		}
		if b.BaseOffset() > offset || int64(b.Count()) < b.NextOffset()-b.BaseOffset() {
			return b.CheckCRC()
		}
		records, offset = rest, b.NextOffset()
	}
	return false
}

// readCompaction reads the source's configs of partitions that begin or resume to follow. Those here can be as old
// as the pause.
func (x *readers) readCompaction(ctx context.Context, topics []string, due []*mirror) error {
	configs, denied, err := x.source.AllSettings(ctx, topics)
	for _, m := range due {
		m.compaction = compaction{retentionMs: math.MaxInt64}.with(configs[m.name.Topic])
		if _, isDenied := slices.BinarySearch(denied, m.name.Topic); isDenied {
			m.compaction = compaction{isEnabled: true, retentionMs: 0, isDenied: true}
		}
	}
	return err
}

// compactionOf returns the stricter of a partition's configs here and in the source.
func (x *readers) compactionOf(m *mirror) compaction {
	img := x.cfg.image()
	here := x.cfg.defaultCompaction(img).with(img.Config(controller.TopicConfig, m.name.Topic))
	return compaction{isEnabled: here.isEnabled || m.compaction.isEnabled, retentionMs: min(here.retentionMs, m.compaction.retentionMs)}
}

// stopsAtGap decides whether a partition with records must not continue past a gap, and if so, sets its doubt.
func (x *readers) stopsAtGap(m *mirror) bool {
	c, now := x.compactionOf(m), x.cfg.Now().UnixMilli()
	isRecent := func(t controller.CaughtUp) bool { return max(now-t.AtMs, 0) < min(t.RetentionMs, c.retentionMs) }
	if !c.isEnabled || isRecent(m.wasEmpty) || isRecent(x.cfg.image().CaughtUp(m.name.Topic)) {
		return false
	}
	m.doubt = outdated
	return true
}

// gapCode returns the error code of a partition that has stopped at a gap.
func (m *mirror) gapCode() protocol.Code {
	if m.compaction.isDenied {
		return protocol.SourceConfigsDenied
	}
	return protocol.SourceCompacted
}
