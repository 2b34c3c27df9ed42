package fetch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"weir/client"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Range is the offsets [From, To) of a partition.
type Range struct{ From, To int64 }

// Stream says how StreamTopics reads, and where the records go.
type Stream struct {
	// Follow ignores the ends of the ranges, and retries without a limit.
	Follow bool
	// Discover is how often a stream that follows looks for new partitions, or 0 for never.
	Discover time.Duration
	// Timeout is how long a partition is retried without Follow.
	Timeout time.Duration
	// ByTime merges the partitions of a stream that does not follow, so that equal data gives an equal
	// order. Beyond its memory, it uses a temporary file. If no partition advances for client.WarnAfter, the
	// stream warns and continues unordered.
	ByTime bool
	// Refetching is called once if ByTime has no file, and fetches much data repeatedly. It can be nil.
	Refetching func(cause error)
	// Take gets the records of each partition in order. A record is valid only during the call. Take ends the
	// stream with false.
	Take func(*kgo.Record) (more bool)
	// Pause is called after the records of each response, and at intervals. It ends the stream with false.
	Pause func(Progress) (more bool)
	// Warn reports why the stream waits, and where a stream that follows continues after a truncation.
	Warn func(text string)
	// Skipped gets a PartitionError for each gap that a stream with Follow continues after. If it is nil, the
	// stream ends with that error.
	Skipped func(error)
}

// Progress is the state of a stream at a Pause.
type Progress struct {
	Aborted    int  // records that ReadCommitted has left out since the last pause
	IsCaughtUp bool // a partition has had no more records
}

type stream struct {
	*Reader
	*streams
	ranges     map[int32]Range
	left       map[int32]*position
	busy       map[int32]bool // leaders with a fetch in flight
	discovered time.Time
	width      int // the most partitions in a request, unless the stream follows
}

// streams is what the streams of several topics share. One goroutine runs them all.
type streams struct {
	Stream
	all      []*stream
	merge    *merge // nil if records are passed on as they arrive
	results  chan fetched
	missed   []error // what was left out
	progress Progress
	scratch  scratch
	record   kgo.Record // for Take
	advanced time.Time  // when the last response that moved a position had been passed on
}

// TopicRanges is what StreamTopics reads of a topic.
type TopicRanges struct {
	Reader *Reader
	Ranges map[int32]Range
}

// ErrCaughtUp wraps an exceeded deadline, if a stream that follows has passed the ends of its ranges, and
// no partition is failing.
var ErrCaughtUp = errors.New("there are no more records")

// StreamTopics reads ranges of partitions, with one fetch in flight for each topic and leader. If a partition cannot
// be read, it still reads the others to their ends, and then returns a PartitionError for it. With Follow, it returns
// that error immediately. ReadMarked is not supported.
func StreamTopics(ctx context.Context, topics []TopicRanges, what Stream) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g := &streams{Stream: what, results: make(chan fetched), advanced: time.Now()}
	for _, t := range topics {
		s := &stream{Reader: t.Reader, streams: g, ranges: t.Ranges, left: map[int32]*position{}, busy: map[int32]bool{},
			discovered: time.Now(), width: math.MaxInt32}
		for p, offsets := range t.Ranges {
			if what.Follow {
				offsets.To = math.MaxInt64
			}
			if offsets.From < offsets.To {
				s.left[p] = &position{Range: offsets, epoch: -1}
			}
		}
		g.all = append(g.all, s)
	}
	if what.ByTime && !what.Follow {
		if g.merge = newMerge(g.all); g.merge != nil {
			defer g.merge.file.close()
		}
	}
	requests := 0
	for _, s := range g.all {
		requests += len(s.byLeader(slices.Collect(maps.Keys(s.left))))
	}
	for _, s := range g.all {
		s.inFlight.Store(int64(requests))
	}
	more, err := true, error(nil)
	for more && err == nil && g.launchAll(ctx) && (!g.Follow || len(g.missed) == 0) {
		more, err = g.step(ctx)
	}
	if g.Follow && errors.Is(err, context.DeadlineExceeded) && !slices.ContainsFunc(g.all, (*stream).isBehind) {
		err = fmt.Errorf("%w: %w", ErrCaughtUp, err)
	}
	return errors.Join(append(g.missed, err)...)
}

// overdue is the age at which an unanswered fetch no longer suggests that there are no records.
const overdue = 4 * fetchWait

func (s *stream) isBehind() bool {
	for p, at := range s.left {
		if at.From < s.ranges[p].To || !at.failing.IsZero() || at.busy && time.Since(at.launched) > overdue {
			return true
		}
	}
	return false
}

// launchAll reports whether there is anything left to fetch.
func (g *streams) launchAll(ctx context.Context) (isLeft bool) {
	for _, s := range g.all {
		s.launch(ctx)
		isLeft = isLeft || len(s.left) > 0
	}
	return isLeft
}

// mergePatience is how long a merge holds back records for a partition that does not advance.
var mergePatience = client.WarnAfter

// step waits for one response, and passes on the records that are due.
func (g *streams) step(ctx context.Context) (more bool, err error) {
	var stalled <-chan time.Time
	if g.merge != nil && len(g.merge.lanes) > 1 {
		stalled = time.After(mergePatience - time.Since(g.advanced))
	}
	var f fetched
	select {
	case f = <-g.results:
	case <-stalled:
		for _, s := range g.all {
			if until := s.throttledUntil.Load(); until != nil && until.After(g.advanced) {
				g.advanced = *until // a quota is no stall
				return true, nil
			}
		}
		m := g.merge
		g.merge = nil
		g.Warn(fmt.Sprintf("partition %d of topic %s has sent no records for %v, so the rest is not in the order of time",
			m.lanes[0].id, m.lanes[0].stream.name, mergePatience))
		more, _ = m.emit(math.MaxInt, true, g.Take)
		return g.pause() && more, nil
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	s := f.stream
	hasAdvanced := s.accept(&f)
	if g.Follow && g.Discover > 0 && time.Since(s.discovered) >= g.Discover {
		s.discover(ctx)
	}
	if g.merge != nil {
		more, err = g.passMerged(ctx)
	} else {
		s.launch(ctx) // before Take, so that brokers and the output work concurrently
		more = s.pass(f.chunks)
		f.response.buffer.Release()
	}
	if hasAdvanced {
		g.advanced = time.Now() // after Take, which can block for long
	}
	return more, err
}

// accept updates the positions with a response, and queues its batches in a merge.
func (s *stream) accept(f *fetched) (hasAdvanced bool) {
	delete(s.busy, f.leader)
	served := 0
	for i := range f.chunks {
		c := &f.chunks[i]
		at := f.positions[c.Partition]
		if at.busy = false; at.isDone || at.From != c.from { // it was abandoned or rewound meanwhile
			c.runs = nil
			continue
		}
		if c.Next != at.From {
			served++
		}
		s.progress.Aborted += c.aborted
		s.progress.IsCaughtUp = s.progress.IsCaughtUp || c.Err == nil && len(c.runs) == 0 && c.Next >= c.Stable
		if s.advance(f, at, c); s.merge != nil {
			s.merge.add(at.lane, c)
		}
	}
	// A broker visits every partition of a request, also after the response is full.
	if s.width = math.MaxInt32; served > 0 && f.response.size >= s.responseSize()/2 {
		s.width = 2*served + 8
	}
	return served > 0
}

// pass gives the records of chunks to Take as they have arrived.
func (s *stream) pass(chunks []Chunk) (more bool) {
	more = true
	for i := 0; i < len(chunks) && more; i++ {
		c := &chunks[i]
		s.record.Topic, s.record.Partition = s.name, c.Partition
		var err error
		var at cursor
		for j := 0; j < len(c.runs) && more && err == nil; j++ {
			at = newCursor(c.runs[j], c.Next)
			more, err = s.passRun(&at)
		}
		if err != nil {
			s.abandon(c.Partition, s.left[c.Partition], at.begin, err)
		}
	}
	return s.pause() && more
}

func (g *streams) passRun(at *cursor) (more bool, err error) {
	for len(at.rest) > 0 && err == nil {
		err = at.open(g.scratch.decompress)
		for ok := err == nil; ok; {
			if ok, err = at.next(); ok {
				if at.copyTo(&g.record); !g.Take(&g.record) {
					return false, nil
				}
			}
		}
	}
	return true, err
}

// passMerged gives records to Take until a lane needs a response. It refills the other lanes meanwhile.
func (g *streams) passMerged(ctx context.Context) (more bool, err error) {
	m := g.merge
	m.fit()
	for isBlocked := false; !isBlocked; {
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		more, isBlocked = m.emit(4*MaxBytes, false, g.Take)
		if more = g.pause() && more; !more {
			return false, nil
		}
		g.launchAll(ctx)
	}
	if g.Refetching != nil && m.dropped > 10*int(m.budget) {
		g.Refetching(m.file.err)
		g.Refetching = nil
	}
	return true, nil
}

func (g *streams) pause() (more bool) {
	progress := g.progress
	g.progress = Progress{}
	return g.Pause(progress)
}

// discover adds the partitions that the topic did not have before.
func (s *stream) discover(ctx context.Context) {
	s.refresh(ctx)
	s.discovered = time.Now()
	for p := range s.metadata() {
		if s.left[p] == nil {
			s.left[p] = &position{Range: Range{0, math.MaxInt64}, epoch: -1}
		}
	}
}
