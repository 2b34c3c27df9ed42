package replica

import (
	"context"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
)

// ListOlder finds an offset for which ListOffset has returned InOlder. It may wait for other
// machines until ctx ends.
func (m *Manager) ListOlder(
	ctx context.Context, id partition.ID, ms int64, i partition.Isolation, leaderEpoch int32,
	onlyLeader bool,
) partition.OffsetResult {
	var r *replica
	var part remotelog.Part
	code, _ := m.withReplica(id, func(found *replica) {
		r = found
		part = found.older
	})
	if code != protocol.None {
		return partition.NoOffset(code)
	}
	first := partition.NoRecord
	var err error
	if tier, ok := part.(remotelog.Tiered); ok {
		err = tier.Load(ctx)
	}
	if err == nil && part != nil && ms != earliest {
		first, err = findOlder(ctx, part, ms)
	}
	switch {
	case ctx.Err() != nil:
		return partition.NoOffset(protocol.RequestTimedOut)
	case err != nil:
		return partition.NoOffset(m.olderReads.errorCode(r, err))
	}
	var bound partition.OffsetBound
	code, _ = m.withReplica(id, func(r *replica) { bound = r.p.ListBound(i, leaderEpoch, onlyLeader) })
	if code = firstCode(code, bound.Code); code != protocol.None {
		return partition.NoOffset(code)
	}
	if first.Offset >= 0 && ms != maxTimestamp {
		return limitOffset(first, &bound)
	}
	local := m.listOffset(id, ms, i, leaderEpoch, onlyLeader, true)
	if first.Offset >= 0 && local.Code == protocol.None && local.TimestampMs <= first.TimestampMs {
		return limitOffset(first, &bound)
	}
	return local
}

// findOlder finds an offset in the older part.
func findOlder(ctx context.Context, part remotelog.Part, ms int64) (partition.OffsetResult, error) {
	if ms == maxTimestamp {
		return part.FindMaxTime(ctx)
	}
	return part.FindTime(ctx, ms, part.Start())
}

// listTiered returns the highest offset in tiered storage, or the first offset that is not there
// yet, as Kafka's UnifiedLog.fetchOffsetByTimestamp does. The caller holds r.mu.
func (r *replica) listTiered(ms int64, b *partition.OffsetBound) partition.OffsetResult {
	found := partition.NoRecord
	tier, ok := r.older.(remotelog.Tiered)
	if !ok || !r.topic.cfg.Tiered || b.Code != protocol.None {
		return found
	}
	found.Offset = tier.Highest()
	if ms == pendingUpload {
		switch {
		case found.Offset >= 0:
			found.Offset = max(found.Offset+1, b.LogStart)
		case b.LogStart == b.LocalStart: // nothing was uploaded yet
			found.Offset = b.LogStart
		}
	}
	if found.Offset >= 0 {
		found.LeaderEpoch = r.p.EpochOf(found.Offset)
	}
	return found
}
