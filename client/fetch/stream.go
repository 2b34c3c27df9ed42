package fetch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"weir/client"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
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
	Refetching func()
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

// maxUnknownIDs is how many fetches in a row may fail with UNKNOWN_TOPIC_ID until the topic counts
// as deleted. A broker also returns this error until it has heard of a new topic.
const maxUnknownIDs = 10

// PartitionError says which part of a topic was not read.
type PartitionError struct {
	client.TopicPartition
	Offset int64 // the first one that was not read, or -1 if it is not known
	Err    error
}

// Error implements error.
func (e *PartitionError) Error() string {
	from := ""
	if e.Offset >= 0 {
		from = fmt.Sprintf(" from offset %d", e.Offset)
	}
	return fmt.Sprintf("cannot read partition %d of topic %s%s, so the output is incomplete: %v", e.Partition, e.Topic,
		from, e.Err)
}

// Unwrap returns the cause.
func (e *PartitionError) Unwrap() error { return e.Err }

// position is how far a stream has read a partition. A fetch in flight has a copy of what it needs.
type position struct {
	Range
	epoch      int32 // of the last record, or -1
	busy       bool
	failing    time.Time // since when fetches fail; zero after a success
	held       time.Time // since when an open transaction blocks From; zero if none does
	warned     bool      // about failing or held
	unknownIDs int
	reported   error // the last error code since failing, which can be why the broker has stopped

	lane      *lane // nil without a merge
	read      int64 // the highest From so far; a merge can move From back
	isDone    bool  // it is not in stream.left
	hasMissed bool
	launched  time.Time // its last fetch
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

type fetched struct {
	stream    *stream
	leader    int32
	began     time.Time
	chunks    []Chunk
	response  *memory             // of the chunks
	positions map[int32]*position // only for the goroutine of the stream
	moved     map[int32]move      // of the partitions whose Next is not where their records end
}

// move is a jump of a position.
type move struct {
	why     string
	isExact bool // no record lies between the last one that was read and the new position
}

func truncation(from, to int64) move {
	return move{fmt.Sprintf("the log was truncated from offset %d to %d", from, to), true}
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
		g.Refetching()
		g.Refetching = nil
	}
	return true, nil
}

func (g *streams) pause() (more bool) {
	progress := g.progress
	g.progress = Progress{}
	return g.Pause(progress)
}

// abandon ends the reading of a partition at an offset. at is nil if its fetches have already ended.
func (s *stream) abandon(partition int32, at *position, offset int64, cause error) {
	s.missed = append(s.missed, &PartitionError{client.TopicPartition{Topic: s.name, Partition: partition}, offset, cause})
	if delete(s.left, partition); at != nil {
		at.isDone, at.hasMissed = true, true
	}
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

// launch starts a fetch for each leader that has none in flight.
func (s *stream) launch(ctx context.Context) {
	idle := slices.DeleteFunc(slices.Collect(maps.Keys(s.left)), func(p int32) bool {
		return s.left[p].busy || s.merge != nil && !s.merge.wants(s.left[p].lane)
	})
	// The topics share a connection, on which a fetch that waits delays the others.
	wait := fetchWait / time.Duration(len(s.all))
	if len(s.all) > 1 && time.Since(s.advanced) < fetchWait {
		wait /= 50
	}
	for leader, partitions := range s.byLeader(idle) {
		if s.busy[leader] {
			continue
		}
		s.busy[leader] = true
		// Brokers fill a response in the order of the request, so a fixed order would starve the last.
		rand.Shuffle(len(partitions), func(i, j int) { partitions[i], partitions[j] = partitions[j], partitions[i] })
		if s.merge != nil {
			slices.SortStableFunc(partitions, func(a, b int32) int { return s.left[a].lane.compare(s.left[b].lane) })
		}
		if !s.Follow {
			partitions = partitions[:min(len(partitions), s.width)]
		}
		f := fetched{stream: s, leader: leader, began: time.Now(), response: new(memory),
			positions: map[int32]*position{}, moved: map[int32]move{}}
		wanted := make([]request, len(partitions))
		for i, p := range partitions {
			at := s.left[p]
			at.busy, at.launched, f.positions[p] = true, f.began, at
			wanted[i] = request{Span{Partition: p, Begin: at.From, From: at.From, To: at.To, End: at.To, counted: at.read},
				at.epoch, !at.failing.IsZero()}
			if s.merge != nil {
				wanted[i].maxBytes = int32(s.merge.fetchSize(at.lane))
			}
		}
		go func() {
			s.poll(ctx, &f, wanted, wait)
			select {
			case s.results <- f:
			case <-ctx.Done():
			}
		}()
	}
}

// request is what a fetch knows about a position.
type request struct {
	Span
	epoch     int32
	isFailing bool
}

// poll fetches from one leader. It uses none of the stream's mutable state.
func (s *stream) poll(ctx context.Context, f *fetched, wanted []request, wait time.Duration) {
	var spans []Span
	for _, at := range wanted {
		if p := at.Partition; s.Follow && at.isFailing && at.epoch >= 0 && f.leader >= 0 {
			if end, ok := s.endOfEpoch(ctx, p, at.epoch); ok && end < at.From {
				f.chunks = append(f.chunks, Chunk{Partition: p, Next: end, from: at.From, epoch: -1})
				f.moved[p] = truncation(at.From, end)
				continue
			}
		}
		spans = append(spans, at.Span)
	}
	if len(spans) == 0 {
		return
	}
	failed, progressed := false, false
	for i, c := range s.fetch(ctx, f.leader, spans, wait) {
		if errors.Is(c.Err, kerr.OffsetOutOfRange) {
			switch b := s.Bounds(ctx, []int32{c.Partition}, time.Time{}, 0)[c.Partition]; {
			case b.Err != nil:
				c.Err = b.Err
			case c.Next < b.Start:
				f.moved[c.Partition] = move{why: fmt.Sprintf("offsets %d to %d were deleted before they were read", c.Next,
					min(b.Start, spans[i].To)-1)}
				c.Next, c.Err = b.Start, nil
			case s.Follow && c.Next > b.End:
				epoch := wanted[slices.IndexFunc(wanted, func(at request) bool { return at.Partition == c.Partition })].epoch
				c.Next, f.moved[c.Partition] = s.rewind(ctx, c.Partition, c.Next, epoch, b)
				c.Err = nil
			}
		}
		failed, progressed = failed || c.Err != nil, progressed || c.Next != spans[i].From
		f.chunks, f.response = append(f.chunks, c), c.response
	}
	if failed && (progressed || pause(ctx)) {
		s.refresh(ctx)
	}
}

// rewind returns where to continue in a log that ends before a position. Without the epoch's end, it is unknown
// which of the log's records are new.
func (r *Reader) rewind(ctx context.Context, partition int32, from int64, epoch int32, b Bounds) (int64, move) {
	if epoch >= 0 {
		if end, ok := r.endOfEpoch(ctx, partition, epoch); ok && end <= b.End {
			return end, truncation(from, end)
		}
	}
	m := truncation(from, b.End)
	if b.Start < b.End {
		m = move{why: m.why + ", and may have new records before that"}
	}
	return b.End, m
}

// endOfEpoch returns where a leader epoch ends in the leader's log. After an unclean election or a
// reset, that can be before the records that were read.
func (r *Reader) endOfEpoch(ctx context.Context, partition, epoch int32) (end int64, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var req kadm.OffsetForLeaderEpochRequest
	req.Add(r.name, partition, epoch)
	found, err := kadm.NewClient(r.client.Client).OffsetForLeaderEpoch(ctx, req)
	o, ok := found[r.name][partition]
	return o.EndOffset, err == nil && ok && o.Err == nil && o.EndOffset >= 0
}

// advance updates a partition's position with the result of a fetch.
func (s *stream) advance(f *fetched, at *position, c *Chunk) {
	warn := func(format string, a ...any) {
		s.Warn(fmt.Sprintf("partition %d of topic %s: ", c.Partition, s.name) + fmt.Sprintf(format, a...))
	}
	miss := func(cause error) {
		s.missed = append(s.missed, &PartitionError{client.TopicPartition{Topic: s.name, Partition: c.Partition}, at.From, cause})
		at.hasMissed = true
	}
	jump, moved := f.moved[c.Partition]
	if !s.Follow && !moved && c.Err == nil && c.Next == at.From && c.Next >= s.limit(c) {
		c.Err = kerr.OffsetNotAvailable // a new leader's high watermark can lag
	}
	if c.Err != nil {
		if at.failing.IsZero() {
			at.failing, at.warned, at.reported = f.began, false, nil
		}
		if _, unreachable := errors.AsType[*UnreachableError](c.Err); !unreachable {
			at.reported = c.Err
		} else if at.reported != nil {
			c.Err = fmt.Errorf("%w, after %w", c.Err, at.reported)
		}
		if errors.Is(c.Err, kerr.UnknownTopicID) {
			at.unknownIDs++
		}
		// The time of the attempt counts, not that of its result: the output can block for long.
		switch waited := f.began.Sub(at.failing); {
		case at.unknownIDs > maxUnknownIDs:
			miss(fmt.Errorf("the topic was deleted: %w", c.Err))
		case !isRetriable(c.Err):
			miss(c.Err)
		case !s.Follow && waited > s.Timeout:
			miss(fmt.Errorf("no records for %v: %w", s.Timeout, c.Err))
		case waited > client.WarnAfter && !at.warned:
			at.warned = true
			warn("waiting at offset %d: %v", at.From, c.Err)
			return
		default:
			return
		}
		at.isDone = true
		delete(s.left, c.Partition)
		return
	}
	switch {
	case jump.isExact:
		warn("%s", jump.why)
	case moved && s.Follow && s.Skipped != nil:
		s.Skipped(&PartitionError{client.TopicPartition{Topic: s.name, Partition: c.Partition}, -1, errors.New(jump.why)})
	case moved:
		miss(errors.New(jump.why))
	}
	if !at.failing.IsZero() || c.Next != at.From {
		if at.warned {
			warn("resumed at offset %d", at.From)
		}
		at.failing, at.held, at.warned, at.unknownIDs = time.Time{}, time.Time{}, false, 0
	}
	if c.epoch >= 0 || moved {
		at.epoch = c.epoch
	}
	if at.From, at.read = c.Next, max(at.read, c.Next); at.From >= at.To {
		at.isDone = true
		delete(s.left, c.Partition)
	}
	if s.Isolation != ReadCommitted || at.From < c.Stable || c.Stable == c.End {
		return
	}
	if at.held.IsZero() {
		at.held = f.began
	} else if f.began.Sub(at.held) > client.WarnAfter && !at.warned {
		at.warned = true
		warn("an open transaction holds back the records from offset %d on", c.Stable)
	}
}
