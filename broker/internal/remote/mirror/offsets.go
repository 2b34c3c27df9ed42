package mirror

import (
	"context"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// doubt says why the next records of a partition cannot simply be read.
type doubt int8

const (
	noDoubt   doubt = iota
	refused         // the source does not have the offset, or does not know its history
	stuck           // the source has records, but returns none
	diverged        // the source has other records than this cluster
	undecided       // the source has removed the marker of a transaction that is open here
	outdated        // the source may have removed tombstones that were not copied
)

// findOffsets finds out where to read on in partitions whose offset is in doubt.
func (x *readers) findOffsets(ctx context.Context, due []*mirror) {
	var doubtful []*mirror
	var names []source.TopicPartition
	for _, m := range due {
		if m.doubt != noDoubt {
			doubtful = append(doubtful, m)
			names = append(names, m.name)
		}
	}
	if len(doubtful) == 0 {
		return
	}
	firsts, err := x.source.FirstOffsets(ctx, names)
	var ends []partition.OffsetResult
	if err == nil {
		ends, err = x.source.Ends(ctx, names)
	}
	for i, m := range doubtful {
		switch {
		case err != nil:
			x.postpone(m, codeOf(err))
		case firsts[i].Code != protocol.None:
			x.postpone(m, firsts[i].Code)
		case ends[i].Code != protocol.None:
			x.postpone(m, ends[i].Code)
		default:
			if code := x.moveMirror(ctx, m, firsts[i].Offset, ends[i].Offset); code != protocol.None {
				x.postpone(m, code)
				continue
			}
			m.doubt = noDoubt
		}
	}
}

// lostMs is how long the source may end before this cluster until it counts as having lost records.
// A new leader does not know at once how far its log is committed.
const lostMs = 10_000

// moveMirror resolves a doubt. The source has the offsets from first to end.
func (x *readers) moveMirror(ctx context.Context, m *mirror, first, end int64) protocol.Code {
	at, code := x.cfg.Replicas.MirrorPosition(m.id)
	if code != protocol.None {
		return code
	}
	now := steady.Ms(x.cfg.Now())
	if m.doubt != diverged && end >= at.End {
		m.endsEarlyMs = 0
	}
	switch {
	case m.doubt == diverged, m.doubt == undecided:
		return x.stopMirror(m, at.End)
	case m.doubt == outdated && at.Start < at.End:
		return m.gapCode()
	case m.doubt == outdated: // the topic was deleted here, or retention has emptied the log
		return protocol.None
	case end < at.End:
		if m.endsEarlyMs == 0 {
			m.endsEarlyMs = now
		}
		if now-m.endsEarlyMs < lostMs {
			return protocol.OffsetNotAvailable
		}
		return x.stopMirror(m, at.End)
	case first > at.End:
		if at.End > at.Start {
			if x.stopsAtGap(m) {
				return m.gapCode()
			}
			x.cfg.Log.Warn("the source cluster deleted records before they were copied",
				"topic", m.name.Topic, "partition", m.name.Partition, "from", at.End, "to", first)
		}
		return x.cfg.Replicas.SkipMirrored(m.id, at.End, first)
	case m.doubt == stuck && at.Compacted:
		return x.skipEmptyEnd(ctx, m, at.Start, at.End)
	case m.doubt == stuck:
		m.progress = now
		return protocol.None
	}
	m.hasNoHistory = true // the source has the offset, but no leader epochs for it
	return protocol.None
}

// stopMirror keeps the records of a partition that the source no longer has. Others have their
// offsets there, or the outcome of their transaction is unknown, so nothing more is copied.
func (x *readers) stopMirror(m *mirror, end int64) protocol.Code {
	cause := "removed a transaction marker before it was copied, so the transaction's records may be aborted"
	if m.doubt != undecided {
		m.doubt, cause = diverged, "has lost records that were already copied"
	}
	if protocol.Code(m.problem.Load()) != protocol.OffsetOutOfRange {
		x.cfg.Log.Error("the source cluster "+cause+": they stay here, and the partition stops following",
			"topic", m.name.Topic, "partition", m.name.Partition, "end", end)
	}
	m.problem.Store(int32(protocol.OffsetOutOfRange))
	return protocol.OffsetOutOfRange
}

// skipEmptyEnd skips the last offsets of a partition if compaction has removed their records. It
// asks for this partition alone, because a response may have no room for all.
func (x *readers) skipEmptyEnd(ctx context.Context, m *mirror, start, end int64) protocol.Code {
	leader, err := x.source.Leader(m.name)
	if err != nil {
		return codeOf(err)
	}
	f := x.source.NewFetcher(leader.Broker)
	defer f.Close()
	q := source.FetchRequest{
		MaxBytes: int32(x.cfg.Settings.Int("replica.fetch.response.max.bytes")),
		Wants: []source.Want{{
			TopicPartition: m.name,
			ID:             m.of,
			Offset:         end,
			MaxBytes:       int32(x.cfg.Settings.Int("replica.fetch.max.bytes")),
			LeaderEpoch:    -1,
			LastEpoch:      -1,
		}},
	}
	code := protocol.UnknownServerError
	to := end
	err = f.Fetch(ctx, &q, func(p *source.Fetched) {
		code = p.Code
		if code == protocol.None && len(skipBefore(p.Records, end)) == 0 {
			to = p.HighWatermark
		}
	})
	switch {
	case err != nil:
		return codeOf(err)
	case code != protocol.None:
		return code
	case f.IsThrottled():
		to = end
	case to > end && start < end && x.stopsAtGap(m):
		return m.gapCode()
	}
	m.progress = steady.Ms(x.cfg.Now())
	return x.cfg.Replicas.SkipMirrored(m.id, end, to)
}
