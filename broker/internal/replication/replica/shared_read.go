package replica

import (
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
)

// sharedRead has the newest small batches of a partition that several consumers read at its end.
// Each of them would otherwise read the same bytes from the segment. It is immutable.
type sharedRead struct {
	log         Log
	cuts        int   // replica.cuts before the read
	from, limit int64 // batches has all batches with offsets in this range
	untilMs     int64 // steady time
	batches     []byte
}

const (
	maxSharedBytes = 8 << 10
	// sharedMs limits how long consumers may get batches that compaction or a repair has replaced.
	sharedMs = 50
)

// sharing is what a read of a consumer's session knows about the reads of others.
type sharing struct {
	last     *sharedRead // nil if there is none for the current log
	cuts     int
	isRepeat bool // another read had the same limit
}

// beginSharing is called for a read that will return records. The caller holds r.mu.
func (r *replica) beginSharing(plan *partition.ReadPlan) sharing {
	x := sharing{cuts: r.cuts, isRepeat: plan.Limit == r.lastReadLimit}
	if s := r.shared; s != nil && s.log == r.log && s.cuts == r.cuts {
		x.last = s
	}
	r.lastReadLimit = plan.Limit
	return x
}

// readShared is readBatches, but uses and updates the sharedRead.
func (r *replica) readShared(
	x sharing, log Log, plan *partition.ReadPlan, q *partition.ReadRequest, res *partition.ReadResult,
) (skipped int, err error) {
	if b := x.last.slice(plan); len(b) > 0 && len(b) <= int(q.MaxBytes) && r.m.steadyMs() < x.last.untilMs &&
		(q.Memory == nil || q.Memory.Take(len(b))) {
		res.Records = record.Data{Pieces: append(res.Records.Pieces, record.Piece{Bytes: b, N: len(b)}), Size: len(b)}
		return 0, nil
	}
	skipped, err = readBatches(log, plan, q, res)
	if d := &res.Records; x.isRepeat && err == nil && skipped == 0 && len(d.Pieces) == 1 && d.Size <= maxSharedBytes &&
		endOf(d.Pieces[0].Bytes) == plan.Limit {
		s := &sharedRead{log, x.cuts, plan.From, plan.Limit, r.m.steadyMs() + sharedMs, slices.Clone(d.Pieces[0].Bytes)}
		if r.mu.TryLock() { // the holder may be waiting for the disk
			r.shared = s
			r.mu.Unlock()
		}
	}
	return skipped, err
}

// slice returns the batches that a plan asks for, or nil unless s has all of them. s may be nil.
func (s *sharedRead) slice(plan *partition.ReadPlan) []byte {
	if s == nil || plan.From < s.from || plan.Limit != s.limit {
		return nil
	}
	rest := s.batches
	for len(rest) > 0 && record.Batch(rest).NextOffset() <= plan.From {
		rest = rest[record.Batch(rest).Size():]
	}
	return rest
}

// endOf returns the offset after the last of some whole batches, or -1 if there are none.
func endOf(batches []byte) int64 {
	end := int64(-1)
	for ; len(batches) > 0; batches = batches[record.Batch(batches).Size():] {
		end = record.Batch(batches).NextOffset()
	}
	return end
}
