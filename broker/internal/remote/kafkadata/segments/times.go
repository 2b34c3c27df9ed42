package segments

import (
	"context"
	"io"

	"weir/broker/internal/replication/partition"
	"weir/protocol/messageset"
	"weir/protocol/record"
)

// FindTime implements remotelog.Part. The first call for a segment goes through all of its headers.
func (p *Part) FindTime(ctx context.Context, ms, from int64) (partition.OffsetResult, error) {
	from = max(from, p.start.Load())
	for i := p.findSegment(from); i < len(p.segments) && ctx.Err() == nil; i++ {
		found, err := p.findTimeIn(p.segments[i], ms, from)
		if err != nil || found.Offset >= 0 {
			return found, err
		}
	}
	return partition.NoRecord, ctx.Err()
}

// findTimeIn searches the segment s. The points say where to look.
func (p *Part) findTimeIn(s *segment, ms, from int64) (partition.OffsetResult, error) {
	f, size, err := p.openSegment(s)
	if err != nil {
		return partition.NoRecord, err
	}
	defer f.Close()
	all, err := p.loadPoints(s, f, size)
	if err != nil {
		return partition.NoRecord, err
	}
	for i := all.find(from); i < len(all); i++ {
		if all[i].newestMs < ms {
			continue
		}
		end := size
		if i+1 < len(all) {
			end = all[i+1].position
		}
		found, err := findTimeBetween(p.newWalk(s, f, all[i].position, end), ms, from)
		if err != nil || found.Offset >= 0 {
			return found, err
		}
	}
	return partition.NoRecord, nil
}

// findTimeBetween searches the batches of a walk.
func findTimeBetween(w *walk, ms, from int64) (partition.OffsetResult, error) {
	for {
		u, err := w.step()
		if err == io.EOF {
			return partition.NoRecord, nil
		}
		if err != nil {
			return partition.NoRecord, err
		}
		if u.newestMs < ms || u.next <= from {
			continue
		}
		batches, err := w.batchesOf(&u)
		for err == nil && len(batches) > 0 {
			var b record.Batch
			if b, batches, err = record.Next(batches); err != nil {
				break
			}
			offset, timestamp, ok, damage := record.FindTimestamp(b, ms, from)
			if ok {
				return partition.OffsetResult{
					Offset: offset, TimestampMs: timestamp, LeaderEpoch: b.LeaderEpoch(),
				}, nil
			}
			err = damage
		}
		if err != nil {
			return partition.NoRecord, err
		}
	}
}

// batchesOf returns all of a unit as batches. They are valid until the next step.
func (w *walk) batchesOf(u *unit) ([]byte, error) {
	data, err := w.load(u.position, int(u.size))
	if err != nil || u.magic == 2 {
		return data[:min(len(data), int(u.size))], err
	}
	return messageset.AppendBatches(nil, data[:u.size], maxInflated)
}

// FindMaxTime implements remotelog.Part.
func (p *Part) FindMaxTime(ctx context.Context) (partition.OffsetResult, error) {
	start := p.start.Load()
	newest := int64(-1)
	for i := p.findSegment(start); i < len(p.segments) && ctx.Err() == nil; i++ {
		ms, err := p.newestIn(p.segments[i], start)
		if err != nil {
			return partition.NoRecord, err
		}
		newest = max(newest, ms)
	}
	if newest < 0 {
		return partition.NoRecord, ctx.Err()
	}
	return p.FindTime(ctx, newest, start)
}

// newestIn returns the largest timestamp in a segment from an offset on, or -1.
func (p *Part) newestIn(s *segment, from int64) (newest int64, err error) {
	file, size, err := p.openSegment(s)
	if err != nil {
		return -1, err
	}
	defer file.Close()
	all, err := p.loadPoints(s, file, size)
	if err != nil || len(all) == 0 {
		return -1, err
	}
	newest = -1
	first := all.find(from)
	end := size
	if first+1 < len(all) {
		end = all[first+1].position
		for _, x := range all[first+1:] {
			newest = max(newest, x.newestMs)
		}
	}
	for w := p.newWalk(s, file, all[first].position, end); ; {
		u, err := w.step()
		if err == io.EOF {
			return newest, nil
		}
		if err != nil {
			return -1, err
		}
		if u.next <= from || u.newestMs <= newest {
			continue
		}
		if newest, err = w.newestRecord(&u, from, newest); err != nil {
			return -1, err
		}
	}
}

// newestRecord returns the largest timestamp of newest and the records of a unit from an offset on.
func (w *walk) newestRecord(u *unit, from, newest int64) (int64, error) {
	if u.magic == 2 && u.first >= from {
		return u.newestMs, nil
	}
	batches, err := w.batchesOf(u)
	for err == nil && len(batches) > 0 {
		var b record.Batch
		if b, batches, err = record.Next(batches); err != nil {
			break
		}
		err = record.Records(b, func(r *record.Record) bool {
			if r.Offset >= from {
				newest = max(newest, r.Timestamp)
			}
			return true
		})
	}
	return newest, err
}
