package branch

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"weir/broker/internal/remote/source"
	"weir/internal/sys/syserr"
	"weir/protocol"
	"weir/protocol/record"
)

// errCache is wrapped by the errors of the cache.
var errCache = errors.New("the branch cache failed")

// errDiverged means that the source has lost the next records, and has others at their offsets.
var errDiverged = errors.New("the source cluster's log has diverged from the branch")

// store puts the records of a response into the cache, and wakes the clients that wait for them.
func (s *stream) store(r *source.Fetched) error {
	if r.Code != protocol.None {
		return r.Code
	}
	records, next, err := s.chooseRecords(r.Records)
	if err != nil {
		return err
	}
	if next == s.next {
		return errNothing
	}
	s.requestAhead(next, int64(len(records)))
	set := describeBatches(records)
	aborted := findAborted(r.Aborted, records, s.next, next)
	if len(aborted.txns) == 0 && s.fitsPack(records, next) && s.p.branch.packs.addRun(s, records) {
		return nil
	}
	isNew, err := s.chooseRun(set.Base, int64(len(records)))
	if err != nil {
		return fmt.Errorf("%w: %w", errCache, err)
	}
	if len(aborted.txns) > 0 {
		if err := s.run.aborted.add(aborted); err != nil {
			return fmt.Errorf("%w: %w", errCache, err)
		}
	}
	if err := s.run.append(records, set); err != nil {
		return fmt.Errorf("%w: %w", errCache, err)
	}
	s.publish(s.run, next, isNew)
	s.run.addToCache(int64(len(records)), isNew)
	return nil
}

// describeBatches returns what the log must know of checked batches.
func describeBatches(records []byte) record.Set {
	set := record.Set{Base: record.Batch(records).BaseOffset(), MaxTimestamp: -1}
	for len(records) > 0 {
		b := record.Batch(records)
		set.Next = b.NextOffset()
		set.MaxTimestamp = max(set.MaxTimestamp, b.MaxTimestamp())
		records = records[b.Size():]
	}
	return set
}

// append appends records to the log. If the disk is full, other runs leave the cache.
func (r *run) append(records []byte, set record.Set) error {
	for {
		set.Base = r.log.End() // there can be a gap before the records
		err := r.log.Append(records, set)
		if !syserr.IsNoSpace(err) || !r.part.branch.cache.evictOne() {
			return err
		}
	}
}

// publish makes the records of a run up to next visible to clients.
func (s *stream) publish(r *run, next int64, isNew bool) {
	p := s.p
	p.mu.Lock()
	defer p.mu.Unlock()
	r.next = next
	s.next = next
	if isNew {
		p.insertRun(r)
	}
	p.updateStart()
	p.wakeReaders()
}

// chooseRun sets the run that gets n bytes of records, which begin at the offset base. It continues
// the run before them if that has room.
func (s *stream) chooseRun(base, n int64) (isNew bool, err error) {
	p := s.p
	hasRoom := func(r *run) bool {
		if r.packed != nil {
			return false
		}
		size := r.log.Size()
		return r.log.End() <= base && (size == 0 || size+n <= p.branch.cache.runBytes)
	}
	if s.run != nil {
		if hasRoom(s.run) {
			return false, nil
		}
		s.run.busy.Store(false)
		s.run = nil
	}
	p.mu.Lock()
	if i := p.searchRun(s.next); i > 0 {
		if r := p.runs[i-1]; r.next == s.next && hasRoom(r) && r.busy.CompareAndSwap(false, true) {
			s.run = r
		}
	}
	p.mu.Unlock()
	if s.run != nil {
		return false, nil
	}
	r, err := p.openRun(s.next)
	if err != nil {
		return false, err
	}
	r.busy.Store(true)
	r.lastRead.Store(nowMs())
	s.run = r
	return true, nil
}

// chooseRecords returns the batches of a checked response that belong into the cache, and the
// offset up to which the cache then has all records. It leaves out what is above the end of the
// branch or already in the next run. If no batch is left, a placeholder fills the gap up to that
// offset.
func (s *stream) chooseRecords(fetched []byte) (records []byte, next int64, err error) {
	p := s.p
	p.mu.Lock()
	stop := p.end
	if i := p.searchRun(s.next); i < len(p.runs) {
		stop = min(stop, p.runs[i].start)
	}
	p.mu.Unlock()
	next = s.next
	from, to := 0, 0
	for to < len(fetched) {
		b := record.Batch(fetched[to:])
		size := b.Size()
		b = b[:size]
		switch {
		case b.NextOffset() <= s.next: // converted from a larger set of messages
			from += size
		case b.BaseOffset() >= stop:
			records = fetched[from:to:to]
			if next < stop {
				records = append(records, placeholder(stop, p.epoch)...)
			}
			return records, stop, nil
		case !p.acceptEpoch(b):
			if next == s.next {
				return nil, next, errDiverged
			}
			return fetched[from:to], next, nil
		case b.NextOffset() > p.end:
			records, err = record.Head(fetched[from:to:to], b, p.end)
			return records, p.end, err
		default:
			next = b.NextOffset()
		}
		to += size
	}
	return fetched[from:to], next, nil
}

// acceptEpoch reports whether a batch can be from before the branch point. Sources before Kafka 2.1
// do not tell their leader epochs, so the branch has epoch 0 for all of their records.
func (p *part) acceptEpoch(b record.Batch) bool {
	if p.epoch == 0 {
		b.SetLeaderEpoch(min(b.LeaderEpoch(), 0))
	}
	return b.LeaderEpoch() <= p.epoch
}

// findAborted returns the aborted transactions among the records from one offset to below another.
// The source does not say where they end: that is at their marker, or after these records.
func findAborted(all []source.Aborted, records []byte, from, to int64) abortedGroup {
	g := abortedGroup{from: from, to: to}
	for _, aborted := range all {
		if aborted.First < to {
			g.txns = append(g.txns, record.AbortedTxn{
				ProducerID:  aborted.ProducerID,
				FirstOffset: aborted.First,
				LastOffset:  to - 1,
			})
		}
	}
	if len(g.txns) == 0 {
		return g
	}
	slices.SortFunc(g.txns, func(a, b record.AbortedTxn) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	open := map[int64][]int{} // the transactions of each producer without a marker yet
	for i, txn := range g.txns {
		open[txn.ProducerID] = append(open[txn.ProducerID], i)
	}
	for len(records) > 0 {
		b, rest, err := record.Next(records)
		if err != nil {
			break // record.Check has found no error
		}
		records = rest
		mine := open[b.ProducerID()]
		if !b.Control() || len(mine) == 0 || g.txns[mine[0]].FirstOffset > b.BaseOffset() {
			continue
		}
		if control, _, ok := record.ReadMarker(b); ok && control == record.ControlAbort {
			g.txns[mine[0]].LastOffset = b.BaseOffset()
			open[b.ProducerID()] = mine[1:]
		}
	}
	return g
}
