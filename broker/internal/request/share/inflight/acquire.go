package inflight

import "slices"

// Range is a range of offsets, both inclusive.
type Range struct{ First, Last int64 }

// Request is a request to acquire records for a member. Fetched lists the batches that were read
// from the log, starting at Offset.
type Request struct {
	Member    string
	Strict    bool  // never more records than Max, even if a batch is cut
	BatchSize int64 // size up to which neighbouring batches are acquired as one
	Max       int64
	Offset    int64
	Fetched   []Range
	Aborted   []Range // batches of aborted transactions, which are not delivered
	// NoMore is a result. If it is set, the response must not contain more records.
	NoMore bool
}

// AcquiredRange is a range of records that a member has acquired.
type AcquiredRange struct {
	Range
	Count int16 // deliveries, with this one
}

// acquisition is an acquisition in progress.
type acquisition struct {
	*Partition
	request     *Request
	lockEndsMs  int64
	lastOffset  int64 // last offset that may be acquired
	recordsLeft int64
	acquired    []AcquiredRange
}

// Acquire acquires records for a member, and appends them to out.
func (p *Partition) Acquire(now int64, q *Request, out []AcquiredRange) []AcquiredRange {
	if len(q.Fetched) == 0 || q.Max <= 0 {
		return out
	}
	t := &acquisition{
		Partition:  p,
		request:    q,
		lockEndsMs: now + p.Config.LockMs,
		lastOffset: q.Fetched[len(q.Fetched)-1].Last,
		acquired:   out,
	}
	if t.lastOffset < p.start {
		return out
	}
	if t.recordsLeft = min(q.Max, p.Config.MaxInFlight-p.InFlight()); t.recordsLeft <= 0 {
		if q.Offset >= p.next {
			return out
		}
		// The group has acquired as many records as allowed, but some of these are available again.
		t.recordsLeft = min(q.Max, p.next-q.Offset)
		t.lastOffset = min(t.lastOffset, p.next-1)
	}
	first := q.Fetched[0].First
	p.archiveRange(Range{q.Offset, first - 1}, Available) // compaction has removed them
	if !t.acquireKnown(first) {
		q.NoMore = true
	} else if t.recordsLeft > 0 {
		t.acquireNew(first)
	}
	if len(q.Aborted) > 0 {
		t.archiveAborted(len(out))
	}
	p.advanceStart() // past the records that compaction has removed
	return t.acquired
}

// throttleAt returns the number of deliveries after which records are delivered in smaller groups,
// so that one bad record does not use up the deliveries of its neighbours.
func (p *Partition) throttleAt() int16 { return max(2, (p.Config.MaxDeliveries+1)/2) }

// acquireKnown acquires available records that were acquired or skipped before, batch by batch. It
// returns false if the response must not contain more records.
func (t *acquisition) acquireKnown(first int64) bool {
	for i := t.runIndex(first); i < len(t.runs) && t.runs[i].first <= t.lastOffset &&
		t.recordsLeft > 0; {
		batch := t.runs[i].batch
		if t.isThrottled(i) {
			if len(t.acquired) == 0 {
				t.acquireFew(i, first)
			}
			return false
		}
		from := len(t.acquired)
		for ; t.isInBatch(i, batch) &&
			(t.recordsLeft > 0 || !t.request.Strict && !t.runs[i].isGap); i++ {
			r := &t.runs[i]
			if !r.isAvailable() {
				continue
			}
			lo := max(r.first, first)
			hi := min(r.last, t.lastOffset)
			n := hi - lo + 1
			switch {
			case t.request.Strict:
				n = min(n, t.recordsLeft)
			case r.isGap:
				n = min(n, t.batchEnd(lo+t.recordsLeft-1)-lo+1)
			}
			i = t.acquireRun(from, i, lo, n)
		}
	}
	return true
}

// isInBatch reports whether run i exists, belongs to a batch, and may be acquired.
func (t *acquisition) isInBatch(i int, batch Range) bool {
	return i < len(t.runs) && t.runs[i].batch == batch && t.runs[i].first <= t.lastOffset
}

// isThrottled reports whether the batch of run i has available records that were delivered too
// often to be delivered with all others. Runs before i do not count.
func (t *acquisition) isThrottled(i int) bool {
	for batch := t.runs[i].batch; t.isInBatch(i, batch); i++ {
		if r := &t.runs[i]; r.isAvailable() && r.count >= t.throttleAt() {
			return true
		}
	}
	return false
}

// acquireFew acquires some records of the batch of run i, which is throttled. The size of the whole
// batch decides how many, and not the number of records that are left of it: half of the batch the
// first time, and half as many each time after that. The last delivery is for one record alone.
func (t *acquisition) acquireFew(i int, first int64) {
	from := len(t.acquired)
	got := int64(0)
	limit := int64(0)
	for batch := t.runs[i].batch; t.isInBatch(i, batch); i++ {
		r := &t.runs[i]
		if !r.isAvailable() {
			continue
		}
		isLast := t.Config.MaxDeliveries > 2 && r.count == t.Config.MaxDeliveries-1
		if isLast && got > 0 {
			return
		}
		if r.count >= t.throttleAt() && limit == 0 {
			limit = max(1, (batch.Last-batch.First+1)>>(r.count-t.throttleAt()+1))
		}
		lo := max(r.first, first)
		n := min(r.last, t.lastOffset) - lo + 1
		if got < limit { // as in Kafka, records that were delivered less often can exceed the limit
			n = min(n, limit-got)
		}
		if t.request.Strict {
			n = min(n, t.recordsLeft)
		}
		if isLast {
			n = 1
		}
		i = t.acquireRun(from, i, lo, n)
		got += n
		if isLast || got == limit || t.request.Strict && t.recordsLeft == 0 {
			return
		}
	}
}

// acquireRun acquires n records of run i, starting at the offset lo. It returns the index of the
// run that they are in now. from is where the batch begins in the result.
func (t *acquisition) acquireRun(from, i int, lo, n int64) int {
	if n < t.runs[i].size() {
		i = t.splitAt(lo)
		t.splitAt(lo + n)
	}
	r := &t.runs[i]
	if r.isGap {
		r.batch = Range{r.first, r.last}
		r.isGap = false
	}
	r.state = Acquired
	r.count++
	r.owner = t.request.Member
	r.lockEndsMs = t.lockEndsMs
	t.addRange(from, AcquiredRange{Range{r.first, r.last}, r.count})
	t.recordsLeft -= n
	return i
}

// addRange appends a range to the result, or extends the last one if both belong to the batch that
// begins at from.
func (t *acquisition) addRange(from int, x AcquiredRange) {
	if n := len(t.acquired); n > from {
		if last := &t.acquired[n-1]; last.Last+1 == x.First && last.Count == x.Count {
			last.Last = x.Last
			return
		}
	}
	t.acquired = append(t.acquired, x)
}

// batchEnd returns the end of the fetched batch that contains an offset.
func (t *acquisition) batchEnd(offset int64) int64 {
	for _, b := range t.request.Fetched {
		if b.First <= offset && offset <= b.Last {
			return b.Last
		}
	}
	return offset
}

// acquireNew acquires records that were never acquired. The last batch is acquired as a whole,
// unless the request is strict.
func (t *acquisition) acquireNew(first int64) {
	first = max(first, t.next)
	if first > t.lastOffset {
		return
	}
	last := t.lastOffset
	if t.recordsLeft < last-first+1 {
		last = t.batchEnd(first + t.recordsLeft - 1)
	}
	if len(t.runs) == 0 {
		t.start = first
	}
	t.next = last + 1
	addRun := func(lo, hi int64) {
		t.runs = append(t.runs, run{
			first:      lo,
			last:       hi,
			batch:      Range{lo, hi},
			state:      Acquired,
			count:      1,
			owner:      t.request.Member,
			lockEndsMs: t.lockEndsMs,
		})
		t.acquired = append(t.acquired, AcquiredRange{Range{lo, hi}, 1})
	}
	if t.request.Strict {
		if end := first + t.recordsLeft - 1; end < last {
			addRun(first, end)
			r := &t.runs[len(t.runs)-1]
			r.isSplit = true
			r.batch.Last = last
			t.runs = append(t.runs, run{first: end + 1, last: last, batch: r.batch, isSplit: true})
			t.mayBeAvailable = true
			return
		}
		addRun(first, last)
		return
	}
	for _, b := range t.request.Fetched {
		if b.First > last {
			break
		}
		if b.First-first >= max(t.request.BatchSize, 1) && last-first+1 > t.request.BatchSize {
			addRun(first, b.First-1)
			first = b.First
		}
	}
	addRun(first, last)
}

// archiveRange archives those records of a range that have the given state.
func (p *Partition) archiveRange(x Range, state State) {
	if x.First > x.Last || len(p.runs) == 0 || x.First >= p.next {
		return
	}
	for i := p.runIndex(x.First); i < len(p.runs) && p.runs[i].first <= x.Last; i++ {
		if p.runs[i].state != state {
			continue
		}
		i = p.splitAt(max(p.runs[i].first, x.First))
		p.splitAt(x.Last + 1)
		r := &p.runs[i]
		r.state = Archived
		r.owner = ""
		r.lockEndsMs = 0
		r.change = 0
	}
}

// archiveAborted archives the records of aborted transactions among those that were just acquired.
func (t *acquisition) archiveAborted(from int) {
	var keep []AcquiredRange
	for _, x := range t.acquired[from:] {
		for _, a := range t.request.Aborted {
			if a.Last < x.First || a.First > x.Last {
				continue
			}
			t.archiveRange(Range{max(a.First, x.First), min(a.Last, x.Last)}, Acquired)
			if a.First > x.First {
				keep = append(keep, AcquiredRange{Range{x.First, a.First - 1}, x.Count})
			}
			x.First = a.Last + 1
		}
		if x.First <= x.Last {
			keep = append(keep, x)
		}
	}
	t.acquired = append(slices.Clip(t.acquired[:from]), keep...)
	t.advanceStart()
}
