package inflight

import (
	"slices"
	"sort"
)

// State is the state of a record. The numbers are Kafka's, which the share coordinator stores.
type State int8

// Only Available, Acknowledged, Archiving and Archived are stored.
const (
	Available    State = 0
	Acquired     State = 1
	Acknowledged State = 2
	Archiving    State = 3 // will be archived after the copy to the dead-letter topic
	Archived     State = 4
)

func (s State) isComplete() bool { return s == Acknowledged || s == Archived }

// Config has the settings of the group.
type Config struct {
	MaxInFlight   int64 // share.partition.max.record.locks
	MaxDeliveries int16 // share.delivery.count.limit
	LockMs        int64 // share.record.lock.duration.ms
	Renew         bool  // share.renew.acknowledge.enable
	DeadLetters   bool  // whether rejected records are copied to a dead-letter topic
}

// Batch is a range of records with the same state, as the share coordinator stores it.
type Batch struct {
	First, Last int64 // inclusive
	State       State
	Count       int16 // deliveries so far
}

// run is a range of records with the same state.
type run struct {
	first, last int64 // inclusive
	state       State
	count       int16
	// batch is the range of records that were first acquired together, or loaded together. The run
	// is a part of it.
	batch Range
	// isSplit is set if the run was split from a larger one. Runs that were acquired together are
	// acquired together again, unless a member has acknowledged them differently.
	isSplit    bool
	isGap      bool   // never acquired, as far as the share coordinator knows
	owner      string // the member that has acquired the records
	lockEndsMs int64  // when the acquisition lock ends, in Unix milliseconds

	// A change that the share coordinator has not confirmed yet. change is 0 if there is none.
	change   uint64
	previous State
}

func (r *run) size() int64       { return r.last - r.first + 1 }
func (r *run) isAvailable() bool { return r.state == Available && r.change == 0 }

// Partition is the state of a share partition. It is not safe for concurrent use.
type Partition struct {
	Config *Config
	start  int64
	next   int64 // first record that was never acquired
	runs   []run // ascending, disjoint
	// mayBeAvailable is set if a run may be available. Otherwise there is no need to search for
	// one.
	mayBeAvailable bool
	lastChange     uint64 // the last change
}

// Load returns a share partition with the state that the share coordinator has stored. It also
// returns the records that still have to be copied to the dead-letter topic. Acquisitions are not
// stored, so the records that were acquired are available again.
func Load(cfg *Config, start int64, stored []Batch) (*Partition, []Batch) {
	p := &Partition{Config: cfg, start: start, next: start}
	var dead []Batch
	for _, b := range stored {
		if b.First = max(b.First, p.next); b.First > b.Last {
			continue
		}
		if b.First > p.next {
			p.runs = append(p.runs, run{
				first: p.next,
				last:  b.First - 1,
				batch: Range{p.next, b.First - 1},
				isGap: true,
			})
		}
		if b.State == Acquired {
			b.State = Available
		}
		p.runs = append(p.runs, run{
			first: b.First,
			last:  b.Last,
			batch: Range{b.First, b.Last},
			state: b.State,
			count: b.Count,
		})
		if b.State == Archiving {
			dead = append(dead, b)
		}
		p.next = b.Last + 1
	}
	p.mayBeAvailable = len(p.runs) > 0
	p.advanceStart()
	return p, dead
}

// Start returns the offset of the first record whose delivery is not complete.
func (p *Partition) Start() int64 { return p.start }

// InFlight returns the number of records from Start to the last record that was ever acquired.
func (p *Partition) InFlight() int64 {
	if len(p.runs) == 0 {
		return 0
	}
	return p.next - p.start
}

// NumComplete returns the number of records in flight whose delivery is complete.
func (p *Partition) NumComplete() int32 {
	n := int64(0)
	for i := range p.runs {
		if r := &p.runs[i]; r.state.isComplete() {
			n += r.size()
		}
	}
	return int32(min(n, 1<<31-1))
}

// FetchOffset returns the offset from which to read records for a member. It returns false if no
// record can be acquired until members acknowledge others.
func (p *Partition) FetchOffset() (int64, bool) {
	if p.mayBeAvailable {
		for i := range p.runs {
			if p.runs[i].isAvailable() {
				return p.runs[i].first, true
			}
		}
		p.mayBeAvailable = false
	}
	return p.next, p.InFlight() < p.Config.MaxInFlight
}

// NextRange returns the next range of records that can be acquired, starting at the offset from or
// later. It ends when it has the given number of such records. Unless the request is strict,
// records that were acquired together are acquired together again, so all of them are included. The
// range also includes gaps of up to near records that cannot be acquired. If no record can be
// acquired, the range is empty. isNew is set if the range ends with records that were never
// acquired.
func (p *Partition) NextRange(from, limit, maxGap int64, strict bool) (x Range, isNew bool) {
	x = Range{from, from - 1}
	found := false
	batch := Range{}
	for i := p.runIndex(from); i < len(p.runs); i++ {
		r := &p.runs[i]
		if limit <= 0 && (strict || r.batch != batch) {
			break
		}
		if !r.isAvailable() {
			continue
		}
		first := max(r.first, from)
		if found && first-x.Last > maxGap+1 {
			return x, false
		}
		if !found {
			x.First = first
			found = true
		}
		x.Last = r.last
		if strict || r.isGap {
			x.Last = min(x.Last, first+limit-1)
		}
		limit -= (x.Last - first + 1)
		batch = r.batch
	}
	limit = min(limit, p.Config.MaxInFlight-p.InFlight())
	first := max(p.next, from)
	if limit <= 0 || found && first-x.Last > maxGap+1 {
		return x, false
	}
	if !found {
		x.First = first
	}
	x.Last = first + limit - 1
	return x, true
}

// Deadline returns when the next acquisition lock ends. It returns false if no record is acquired.
func (p *Partition) Deadline() (at int64, ok bool) {
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired && (!ok || r.lockEndsMs < at) {
			at = r.lockEndsMs
			ok = true
		}
	}
	return at, ok
}

// runIndex returns the index of the first run that ends at offset or after it.
func (p *Partition) runIndex(offset int64) int {
	return sort.Search(len(p.runs), func(i int) bool { return p.runs[i].last >= offset })
}

// splitAt splits the run that contains offset, so that a run begins there. It returns the index of
// the first run that begins at offset or after it.
func (p *Partition) splitAt(offset int64) int {
	i := p.runIndex(offset)
	if i == len(p.runs) || p.runs[i].first >= offset {
		return i
	}
	p.runs = slices.Insert(p.runs, i+1, p.runs[i])
	p.runs[i].last = offset - 1
	p.runs[i].isSplit = true
	p.runs[i+1].first = offset
	p.runs[i+1].isSplit = true
	return i + 1
}

// splitAtAll splits runs at all bounds, which are in ascending order. It takes one pass over the
// runs.
func (p *Partition) splitAtAll(bounds []int64) {
	out := make([]run, 0, len(p.runs)+len(bounds))
	for _, r := range p.runs {
		for len(bounds) > 0 && bounds[0] <= r.last {
			if at := bounds[0]; at > r.first {
				r.isSplit = true
				out = append(out, r)
				out[len(out)-1].last = at - 1
				r.first = at
			}
			bounds = bounds[1:]
		}
		out = append(out, r)
	}
	p.runs = out
}

// advanceStart moves the start past the records whose delivery is complete. It reports whether the
// start has moved.
func (p *Partition) advanceStart() bool {
	n := 0
	for n < len(p.runs) && p.runs[n].state.isComplete() && p.runs[n].change == 0 {
		n++
	}
	if n == 0 {
		return false
	}
	if n == len(p.runs) {
		p.start = p.next
	} else {
		p.start = p.runs[n].first
	}
	p.runs = slices.Delete(p.runs, 0, n)
	return true
}

// mergeRuns merges neighbouring runs that were split and have the same state again. It looks at
// runs[i:j].
func (p *Partition) mergeRuns(i, j int) {
	i = max(i, 1)
	j = min(j, len(p.runs))
	to := i
	for ; i < j; i++ {
		a := &p.runs[to-1]
		b := &p.runs[i]
		if a.isSplit && b.isSplit && a.batch == b.batch && a.last+1 == b.first && a.state == b.state &&
			a.count == b.count && a.owner == b.owner && a.lockEndsMs == b.lockEndsMs &&
			a.change == b.change && a.previous == b.previous && a.isGap == b.isGap {
			a.last = b.last
			continue
		}
		p.runs[to] = *b
		to++
	}
	if to < j {
		p.runs = slices.Delete(p.runs, to, j)
	}
}

// SetLogStart handles a new start of the log. The records before it were deleted.
func (p *Partition) SetLogStart(offset int64) {
	if offset <= p.start {
		return
	}
	p.runs = slices.Delete(p.runs, 0, p.splitAt(offset))
	p.start = offset
	p.next = max(p.next, offset)
	if len(p.runs) == 0 {
		p.start = p.next
	}
	p.advanceStart()
}
