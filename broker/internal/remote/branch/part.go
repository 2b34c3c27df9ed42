package branch

import (
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/deletions"
	"weir/wal"
)

// part implements remotelog.Part for a partition of the source.
type part struct {
	branch     *Branch
	topic      *topic
	topicIndex int
	number     int32
	first, end int64 // the offsets at the branch point
	epoch      int32 // the source's leader epoch at the branch point
	epochs     []partition.EpochStart

	start atomic.Int64 // the first offset that clients can read
	found []int64      // where the runs begin that were in the cache when the branch was opened

	mu      sync.Mutex
	loaded  bool
	runs    []*run    // ordered by start; they do not overlap, except for a batch
	streams []*stream // what is being fetched
	changed chan struct{}

	deleted     int64 // records below it were deleted in the branch
	lost        int64 // records below it were needed, but the source has deleted them
	sourceStart int64 // the first offset of the source, as far as it is known
}

func newPart(b *Branch, t *topic, index, number int, from *Partition) *part {
	p := &part{
		branch:     b,
		topic:      t,
		topicIndex: index,
		number:     int32(number),
		first:      from.First,
		end:        from.End,
		epoch:      from.Epoch,
		epochs:     make([]partition.EpochStart, len(from.Epochs)),
		changed:    make(chan struct{}),
	}
	for i, e := range from.Epochs {
		p.epochs[i] = partition.EpochStart(e)
	}
	p.start.Store(p.first)
	return p
}

// Start implements remotelog.Part.
func (p *part) Start() int64 { return p.start.Load() }

// End implements remotelog.Part.
func (p *part) End() int64 { return p.end }

// Epochs implements remotelog.Part.
func (p *part) Epochs() []partition.EpochStart { return p.epochs }

// name returns the partition's name at the source.
func (p *part) name() source.TopicPartition {
	return source.TopicPartition{Topic: p.topic.name, Partition: p.number}
}

// DeleteTo implements remotelog.Part.
func (p *part) DeleteTo(offset int64) error {
	offset = min(offset, p.end)
	if offset <= p.start.Load() {
		return nil
	}
	err := p.branch.deleted.Add(deletions.Deletion{Topic: p.topic.name, Partition: p.number, To: offset})
	if err != nil {
		return err
	}
	p.setDeleted(offset)
	return nil
}

func (p *part) setDeleted(offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.deleted = min(offset, p.end)
	p.updateStart()
}

// restore undoes the deletions in the branch.
func (p *part) restore() { p.setDeleted(0) }

// setSourceStart notes the first offset of the source.
func (p *part) setSourceStart(offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sourceStart = max(p.sourceStart, offset)
	p.updateStart()
}

// loseRecords notes that a client needs the records from an offset on, and that the source no
// longer has them. The part then begins with the next records that exist. The caller holds the lock
// and wakes the readers.
func (p *part) loseRecords(from int64) {
	p.lost = max(p.lost, p.skipGap(from))
	p.updateStart()
}

// skipGap returns the offset of the next records that exist, if the source has deleted those from
// an offset on, and the cache does not have them. The caller holds the lock.
func (p *part) skipGap(from int64) int64 {
	next := p.end
	if p.sourceStart > from {
		next = min(next, p.sourceStart)
	}
	if i := p.searchRun(from); i < len(p.runs) {
		next = min(next, p.runs[i].start)
	}
	return next
}

// updateStart sets the start to the first offset whose record is in the cache or at the source. The
// caller holds the lock.
func (p *part) updateStart() {
	from := max(p.first, p.deleted, p.lost)
	start := max(from, p.sourceStart)
	for _, r := range p.runs {
		if r.next > from {
			start = min(start, max(from, r.start))
			break
		}
	}
	p.start.Store(min(start, p.end))
}

// wakeReaders lets the readers that wait for records look again. The caller holds the lock.
func (p *part) wakeReaders() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// load opens the runs that were in the cache when the branch was opened.
func (p *part) load() error {
	added, err := p.loadRuns()
	for _, r := range added {
		r.addToCache(r.size(), true)
	}
	return err
}

// loadRuns does the work of load, and returns the runs that have their own log.
func (p *part) loadRuns() ([]*run, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loaded {
		return nil, nil
	}
	slices.Sort(p.found)
	runs := make([]*run, 0, len(p.found))
	for _, start := range p.found {
		r, err := p.openRun(start)
		if err != nil {
			return nil, err
		}
		if r.next <= start { // the process was killed before the first append
			p.branch.cache.remove(r.cachedLog)
			continue
		}
		runs = append(runs, r)
	}
	for _, r := range runs {
		p.insertRun(r)
	}
	p.loaded = true
	p.updateStart()
	return runs, nil
}

// insertRun adds a run to the part. The caller holds the lock.
func (p *part) insertRun(r *run) { p.runs = slices.Insert(p.runs, p.searchRun(r.start), r) }

// removeRun removes a run from the part. The caller holds the lock.
func (p *part) removeRun(r *run) {
	p.runs = slices.DeleteFunc(p.runs, func(x *run) bool { return x == r })
	p.updateStart()
}

// searchRun returns the index of the first run that begins after an offset. The caller holds the
// lock.
func (p *part) searchRun(offset int64) int {
	return sort.Search(len(p.runs), func(i int) bool { return p.runs[i].start > offset })
}

// findRun returns the run that has an offset, or nil. The caller holds the lock.
func (p *part) findRun(offset int64) *run {
	if i := p.searchRun(offset); i > 0 && offset < p.runs[i-1].next {
		return p.runs[i-1]
	}
	return nil
}

// edge returns the first offset, from a given one on, that is not in the cache. The caller holds
// the lock.
func (p *part) edge(from int64) int64 {
	for i := max(0, p.searchRun(from)-1); i < len(p.runs) && p.runs[i].start <= from; i++ {
		from = max(from, p.runs[i].next)
	}
	return from
}

// bytesBetween estimates the size of the records in the cache between two offsets. The caller holds
// the lock.
func (p *part) bytesBetween(from, to int64) (n int64) {
	for i := max(0, p.searchRun(from)-1); i < len(p.runs) && p.runs[i].start < to; i++ {
		n += p.runs[i].bytesBetween(max(from, p.runs[i].start), min(to, p.runs[i].next))
	}
	return n
}

// drop removes a run with its own log, because the cache has no room for it.
func (p *part) drop(r *run) {
	p.mu.Lock()
	if r.busy.Load() { // a stream has begun to append to it
		p.mu.Unlock()
		p.branch.cache.keepLog(r.cachedLog)
		return
	}
	p.removeRun(r)
	// The lock is still held, because the next run can have the same name.
	p.branch.cache.remove(r.cachedLog)
	p.mu.Unlock()
}

// Read implements remotelog.Part.
func (p *part) Read(ctx context.Context, q *remotelog.Range, to *remotelog.Batches) error {
	p.branch.lastRead.Store(nowMs())
	if err := p.load(); err != nil {
		return err
	}
	from := q.From
	for limit := min(q.Limit, p.end); from < limit; {
		if from < p.start.Load() {
			return remotelog.ErrOffsetOutOfRange
		}
		run, next, err := p.awaitRun(ctx, from)
		if err != nil {
			return err
		}
		if run == nil {
			continue // something has changed
		}
		err = run.read(q, from, min(limit, next), to)
		if errors.Is(err, wal.ErrClosed) { // the run has left the cache
			to.Records.Release()
			continue
		}
		if err != nil || to.Records.Size > 0 || !q.AtLeastOne {
			return err
		}
		from = next
	}
	return nil
}

// awaitRun returns the run that has an offset, and where the run ends. If the offset is not in the
// cache, awaitRun lets a stream fetch it, and returns nil when something has changed.
func (p *part) awaitRun(ctx context.Context, from int64) (r *run, next int64, err error) {
	p.mu.Lock()
	s := p.startStream(from, false)
	if r = p.findRun(from); r != nil {
		next = r.next
		p.mu.Unlock()
		return r, next, nil
	}
	changed := p.changed
	err = s.err
	p.mu.Unlock()
	if err != nil {
		return nil, 0, err
	}
	select {
	case <-changed:
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return nil, 0, s.err
}
