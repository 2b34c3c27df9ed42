package tier

import (
	"context"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol/record"
)

// FindTime returns the first record at or above offset from whose timestamp is at least ms. It
// implements remotelog.Part.
func (p *part) FindTime(ctx context.Context, ms, from int64) (partition.OffsetResult, error) {
	v, err := p.await(ctx)
	if err != nil {
		return partition.NoRecord, err
	}
	from = max(from, v.start)
	for i := object.Find(v.objects, from); i < len(v.objects); i++ {
		if v.objects[i].NewestMs < ms {
			continue
		}
		found, err := p.findTimeIn(ctx, v.objects[i], ms, from)
		if err != nil || found.Offset >= 0 {
			// Records are mostly in the order of their timestamps. So an earlier one can match only
			// if the offsets directly before are missing.
			if a, b, isMissing := v.gapAt(i); isMissing && found.Offset == b && from < b {
				return partition.NoRecord, p.missing(a, b)
			}
			return found, err
		}
	}
	if a, b, isMissing := v.gapAt(len(v.objects)); isMissing && from < b && p.NewestMs() >= ms {
		return partition.NoRecord, p.missing(a, b)
	}
	return partition.NoRecord, nil
}

// findTimeIn is like FindTime, in one object.
func (p *part) findTimeIn(
	ctx context.Context, o object.Object, ms, from int64,
) (partition.OffsetResult, error) {
	x, err := p.s.readIndex(ctx, p, o)
	if err != nil || x.NewestMs < ms {
		return partition.NoRecord, err
	}
	for block := max(x.BlockAtTime(ms), x.BlockOf(from)); block < len(x.Points); {
		chunk, err := p.s.readChunk(ctx, p, o, x, block, true)
		if err != nil {
			return partition.NoRecord, err
		}
		for rest := chunk.data; len(rest) > 0; {
			b := record.Batch(rest)
			b, rest = b[:b.Size()], rest[b.Size():]
			if b.Count() == 0 || b.MaxTimestamp() < ms || b.LastOffset() < from {
				continue
			}
			at, ts, ok, err := record.FindTimestamp(b, ms, from)
			if err != nil || ok {
				return partition.OffsetResult{Offset: at, TimestampMs: ts, LeaderEpoch: b.LeaderEpoch()}, err
			}
		}
		block = chunk.next
	}
	return partition.NoRecord, nil
}

// FindMaxTime returns the first record that has the largest timestamp. It implements remotelog.Part.
func (p *part) FindMaxTime(ctx context.Context) (partition.OffsetResult, error) {
	v, err := p.await(ctx)
	if err != nil || len(v.objects) == 0 {
		return partition.NoRecord, err
	}
	newest := v.objects[0].NewestMs
	for _, o := range v.objects[1:] {
		newest = max(newest, o.NewestMs)
	}
	return p.FindTime(ctx, newest, v.start)
}

var _ remotelog.Part = (*part)(nil)
