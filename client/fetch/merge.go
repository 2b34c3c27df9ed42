package fetch

import (
	"cmp"
	"container/heap"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/sys/buffer"
	"weir/protocol/record"
)

// merge orders the records of several partitions by time. Its invariants:
//
//  1. The next record is the earliest of the partitions' first records, and among equals the one from the
//     first topic and partition. So the order does not depend on how responses divide the records.
//  2. A lane's time is at most its first record's, and equal to it once that is known. It never becomes
//     unknown again, so evictions cannot prevent progress.
type merge struct {
	lanes       lanes // those with records left
	count       int   // of lanes at the start
	budget      allowance
	held        int // bytes of memory that lanes keep alive
	limit       int // of held, at which fit evicts
	dropped     int // bytes that have to be fetched again
	batch       int // the size of the largest batch so far
	file        spillFile
	scratch     scratch
	cut, packed []byte     // buffers of cutBatch and repack
	record      kgo.Record // for Take, which must not keep it
}

// lane has the batches of a partition that wait for other partitions' records.
type lane struct {
	time int64 // of the first record, or unknownTime
	rank int

	*position
	stream *stream
	id     int32
	batch  int // the expected size of its next batch, or 0

	cursor  cursor
	isReady bool    // the cursor is at the first record
	memory  *memory // of the cursor's run
	body    []byte  // the buffer of its last compressed batch
	queue   []run   // after the cursor's
	queued  int     // bytes in queue

	isDropped   bool  // records after the queue were fetched, and have to be fetched again
	droppedTime int64 // of the first of them, or unknownTime
}

// memory is an allocation that runs are parts of, such as a response. It is reused when the last one is read.
type memory struct {
	size, users int
	buffer      *buffer.Buffer // nil if it is not recycled
}

// unknownTime sorts first, because a record that was not read yet can precede all others.
const unknownTime = math.MinInt64

// newMerge returns nil if there is only one partition to read.
func newMerge(streams []*stream) *merge {
	m := &merge{}
	for _, s := range streams {
		m.budget = s.memory
		for _, p := range slices.Sorted(maps.Keys(s.left)) {
			m.lanes = append(m.lanes, &lane{position: s.left[p], stream: s, id: p, rank: len(m.lanes), time: unknownTime})
		}
	}
	if m.count, m.limit = len(m.lanes), int(m.budget); m.count < 2 {
		return nil
	}
	for _, l := range m.lanes {
		l.lane = l
	}
	m.file = spillFile{slot: min(max(m.share()/2, 2<<10), 64<<10), inMemory: int(m.budget) / 2}
	return m
}

// share is the part of the budget that a lane keeps when it is evicted.
func (m *merge) share() int { return int(m.budget) / 2 / m.count }

// reserve returns the bytes that a lane has left to read.
func (l *lane) reserve() int { return l.cursor.Unread() + len(l.cursor.rest) + l.queued }

// fetchSize returns a lane's part of the read-ahead, but enough for a batch, because a broker exceeds the limit only
// for the first partition of a request. The lane whose turn it is may have a long one.
func (m *merge) fetchSize(l *lane) int {
	size, batch := m.budget.readAhead()/m.count, cmp.Or(l.batch, m.batch)
	switch {
	case l.batch == 0: // no record can be passed on before every lane has one, so one response should serve them all
		size = min(size, l.stream.responseSize()/m.count)
	case l == m.lanes[0]:
		size = max(size, MaxBytes/4)
	}
	return max(min(size, MaxBytes), batch+batch/8, 1)
}

// wants reports whether to fetch for a lane. One that has dropped records waits for its turn, because it would drop
// most of them again.
func (m *merge) wants(l *lane) bool {
	if l.isDropped {
		return l == m.lanes[0] && !l.isReady && l.reserve() == 0
	}
	return l.reserve() <= m.fetchSize(l)/2
}

// add queues the batches of a chunk.
func (m *merge) add(l *lane, c *Chunk) {
	if c.largest > 0 {
		l.batch, m.batch = c.largest, max(m.batch, c.largest)
	} else if c.Err == nil && l.reserve() == 0 && c.response.size < l.stream.responseSize()/2 {
		l.batch = min(2*m.fetchSize(l), MaxBytes) // the response had space, so the lane's next batch exceeds its limit
	}
	for _, r := range c.runs {
		r.memory = m.retain(c.response)
		l.queue, l.queued, l.isDropped = append(l.queue, r), l.queued+len(r.data), false
	}
}

func (m *merge) retain(a *memory) *memory {
	if a.users++; a.users == 1 {
		m.held += a.size
	}
	return a
}

// release accepts nil.
func (m *merge) release(a *memory) {
	if a != nil {
		if a.users--; a.users == 0 {
			m.held -= a.size
			a.buffer.Release()
		}
	}
}

// emit passes about so many bytes of records to take, or fewer if a lane needs a fetch. With skip, it continues
// without such lanes.
func (m *merge) emit(bytes int, skip bool, take func(*kgo.Record) bool) (more, isBlocked bool) {
	for len(m.lanes) > 0 && bytes > 0 {
		l := m.lanes[0]
		if l.isReady {
			m.record.Topic, m.record.Partition = l.stream.name, l.id
			l.cursor.copyTo(&m.record)
			bytes -= len(m.record.Key) + len(m.record.Value) + recordOverhead
			if !take(&m.record) {
				return false, false
			}
		}
		switch wasReady := l.isReady; {
		case m.advance(l):
			if heap.Fix(&m.lanes, 0); !wasReady {
				m.fit()
			}
		case l.isDone || skip:
			m.clear(l)
			heap.Pop(&m.lanes)
		default:
			return true, true
		}
	}
	return true, len(m.lanes) == 0
}

// advance takes a step toward a lane's next record: within the open batch, or into the next batch or run. It
// reports false if the lane is empty.
func (m *merge) advance(l *lane) bool {
	var err error
	needsRepack := false
	switch c := &l.cursor; {
	case l.isReady:
	case len(c.rest) > 0:
		err = c.open(func(b record.Batch) ([]byte, error) {
			body, err := m.scratch.decompress(b)
			if needsRepack = m.isWorthRepacking(l, b, len(body)); !needsRepack {
				body = keep(l.body, body)
				m.held, l.body = m.held+cap(body)-cap(l.body), body
			}
			return body, err
		})
	case len(l.queue) > 0:
		err = m.load(l)
	default:
		return false
	}
	wasReady := l.isReady
	if err == nil {
		l.isReady, err = l.cursor.next()
	}
	switch {
	case err != nil:
		l.stream.abandon(l.id, l.position, l.cursor.begin, err)
		m.clear(l)
	case l.isReady:
		if l.time = l.cursor.Timestamp; needsRepack {
			m.repack(l)
		}
	case wasReady:
		l.time = m.endBatch(l)
	}
	return true
}

// endBatch frees what a lane has read, and returns the time of its next record.
func (m *merge) endBatch(l *lane) int64 {
	if l.cursor.Cursor = (record.Cursor{}); len(l.cursor.rest) > 0 {
		return unknownTime
	}
	m.release(l.memory)
	l.cursor, l.memory = cursor{begin: l.cursor.begin}, nil
	switch {
	case len(l.queue) > 0 && l.queue[0].hasTime:
		return l.queue[0].time
	case len(l.queue) == 0 && l.isDropped:
		return l.droppedTime
	}
	return unknownTime
}

// load moves the first run of a lane's queue to its cursor.
func (m *merge) load(l *lane) (err error) {
	r := l.queue[0]
	l.queue[0], l.queue, l.queued = run{}, l.queue[1:], l.queued-len(r.data)-r.spilled.size
	if r.memory == nil {
		r.data, err = m.file.read(r.spilled)
		r.memory = m.retain(&memory{size: len(r.data)})
	}
	m.release(l.memory)
	l.cursor, l.memory = newCursor(r, l.To), r.memory
	return err
}

// clear empties a lane.
func (m *merge) clear(l *lane) {
	for _, r := range l.queue {
		m.release(r.memory)
		m.file.release(r.spilled)
	}
	m.release(l.memory)
	m.held -= cap(l.body)
	l.cursor, l.isReady, l.memory, l.body, l.queue, l.queued = cursor{}, false, nil, nil, nil, 0
}

// lanes is a heap with the earliest lane first. It implements heap.Interface.
type lanes []*lane

func (h lanes) Len() int      { return len(h) }
func (h lanes) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *lanes) Push(l any)   { *h = append(*h, l.(*lane)) }

// compare orders lanes by the urgency of a fetch.
func (l *lane) compare(other *lane) int {
	return cmp.Or(cmp.Compare(l.reserve(), other.reserve()), cmp.Compare(l.time, other.time), cmp.Compare(l.rank, other.rank))
}

func (h lanes) Less(i, j int) bool {
	return h[i].time < h[j].time || h[i].time == h[j].time && h[i].rank < h[j].rank
}

func (h *lanes) Pop() any {
	l := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return l
}
