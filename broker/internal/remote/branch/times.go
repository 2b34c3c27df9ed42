package branch

import (
	"context"
	"math"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// FindTime implements remotelog.Part. It asks the source only for what is not in the cache, and does
// not need the records that the source has deleted.
func (p *part) FindTime(ctx context.Context, ms, from int64) (partition.OffsetResult, error) {
	if err := p.load(); err != nil {
		return partition.NoRecord, err
	}
	from = max(from, p.start.Load())
	if from >= p.end {
		return partition.NoRecord, nil
	}
	if limit := p.limitOfCache(from); from < limit {
		found, err := p.searchRecords(ctx, ms, from, limit)
		if err != nil || found.Offset >= 0 || limit == p.end {
			return found, err
		}
		from = limit
	}
	if err := p.checkTopic(ctx); err != nil {
		return partition.NoRecord, err
	}
	return p.askForTime(ctx, ms, from)
}

// limitOfCache returns the offset up to which a search in the cache is enough, if it begins at
// from. The source has deleted the other records, or the cache has all of them.
func (p *part) limitOfCache(from int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.edge(max(from, p.sourceStart)) >= p.end {
		return p.end
	}
	return p.sourceStart
}

// checkTopic returns an error if the source would answer for another topic with the same name.
func (p *part) checkTopic(ctx context.Context) error {
	if err := p.branch.cfg.Source.RefreshTopics(ctx, []string{p.topic.name}); err != nil {
		p.branch.outages.begin(wholeSource, err)
		return errorForClient(err)
	}
	p.branch.outages.end(wholeSource)
	if p.isGone() {
		return protocol.UnknownTopicOrPartition
	}
	return nil
}

// askForTime asks the source for the first record with a timestamp of at least ms.
func (p *part) askForTime(ctx context.Context, ms, from int64) (partition.OffsetResult, error) {
	all, err := p.branch.cfg.Source.OffsetsAt(ctx, []source.TopicPartition{p.name()}, ms)
	if err != nil {
		return partition.NoRecord, errorForClient(err)
	}
	found := all[0]
	switch {
	case found.Code != protocol.None:
		return partition.NoRecord, found.Code
	case found.Offset < 0 || found.Offset >= p.end:
		return partition.NoRecord, nil
	case found.Offset < from: // records were deleted in the branch
		return p.searchRecords(ctx, ms, from, p.end)
	}
	return found, nil
}

// searchRecords searches the records from an offset to below another for one with a timestamp of at
// least ms. The indexes of the runs say where to look.
func (p *part) searchRecords(
	ctx context.Context, ms, from, limit int64,
) (partition.OffsetResult, error) {
	var buf []byte
	for from < limit {
		if skip := p.skipRun(ms, from); skip > from {
			from = skip
			continue
		}
		var batches remotelog.Batches
		q := remotelog.Range{From: from, Limit: limit, MaxBytes: maxFetch, AtLeastOne: true}
		if err := p.Read(ctx, &q, &batches); err != nil {
			batches.Records.Release()
			return partition.NoRecord, err
		}
		run, err := wal.ReadData(&batches.Records, &buf)
		found := partition.NoRecord
		next := limit
		for err == nil && len(run) > 0 && found.Offset < 0 {
			var b record.Batch
			if b, run, err = record.Next(run); err == nil {
				next = b.NextOffset()
				found, err = findInBatch(b, ms, from)
			}
		}
		batches.Records.Release()
		if err != nil || found.Offset >= 0 {
			return found, err
		}
		from = next
	}
	return partition.NoRecord, nil
}

// skipRun returns the first offset from which on the run with the offset from can have a timestamp
// of at least ms. That is the end of the run if it has none. Without such a run, skipRun skips the
// records that the source has deleted.
func (p *part) skipRun(ms, from int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.findRun(from)
	switch {
	case r == nil && from < p.sourceStart:
		return p.skipGap(from)
	case r == nil:
		return from
	}
	at, ok, err := r.seekTimestamp(ms)
	switch {
	case err != nil:
		return from
	case !ok:
		return r.next
	}
	return max(at, from)
}

func findInBatch(b record.Batch, ms, from int64) (partition.OffsetResult, error) {
	if b.Count() == 0 || b.MaxTimestamp() < ms {
		return partition.NoRecord, nil
	}
	offset, timestamp, ok, err := record.FindTimestamp(b, ms, from)
	if err != nil || !ok {
		return partition.NoRecord, err
	}
	return partition.OffsetResult{
		Offset:      offset,
		TimestampMs: timestamp,
		LeaderEpoch: b.LeaderEpoch(),
	}, nil
}

// FindMaxTime implements remotelog.Part. Not all sources can be asked for the largest timestamp, and
// none for that below the end of the branch. So FindMaxTime finds it by bisection.
func (p *part) FindMaxTime(ctx context.Context) (partition.OffsetResult, error) {
	best := partition.NoRecord
	for low, high := int64(0), int64(math.MaxInt64); low <= high; {
		ms := low + (high-low)/2
		found, err := p.FindTime(ctx, ms, 0)
		switch {
		case err != nil:
			return partition.NoRecord, err
		case found.Offset < 0:
			high = ms - 1
		default:
			best = found
			low = max(ms, found.TimestampMs) + 1
		}
	}
	return best, nil
}
