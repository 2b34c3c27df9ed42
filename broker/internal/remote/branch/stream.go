package branch

import (
	"context"
	"errors"
	"time"

	"weir/broker/internal/remote/source"
	"weir/protocol"
)

// stream fetches the records of a part one after the other, ahead of the clients that read them. It
// ends where the next run begins, or when no client has read for a while.
type stream struct {
	p    *part
	wake chan struct{} // has an element if a client has read

	// The lock of the part guards these fields.
	next   int64 // the offset to fetch next
	readAt int64 // the highest offset from which a client has read
	read   int64 // how many bytes clients have read since the stream began, about
	all    bool  // fetch everything, whether clients read or not
	err    error // why the stream has ended

	// These fields belong to the stream's goroutine.
	run   *run           // gets the records; nil before the first ones
	ahead chan *response // the next response, if there is already a request; otherwise nil
	limit int32          // of the size of a request
	// The source responds faster than it takes to use the response, because it runs on this
	// machine or next to it.
	isNear   bool
	hasAsked bool // the stream has sent a request
}

const (
	// A stream is ahead of its readers by as much as they have read, within these limits. So a
	// client that wants a single record does not cause a large download.
	minAhead = 1 << 20
	maxAhead = 16 << 20
	// nearAhead is maxAhead for a source that is near: see nearFetch.
	nearAhead = 2 << 20
	idleTime  = 10 * time.Second
)

// startStream lets a stream fetch what is missing after an offset, unless enough records are there
// already. The caller holds the lock.
func (p *part) startStream(from int64, all bool) *stream {
	edge := p.edge(from)
	if edge >= p.end {
		return nil
	}
	for _, s := range p.streams {
		if s.next == edge {
			if from > s.readAt {
				s.read += p.bytesBetween(s.readAt, from)
				s.readAt = from
			}
			s.all = s.all || all
			select {
			case s.wake <- struct{}{}:
			default:
			}
			return s
		}
	}
	// Reading ahead is in vain if the source has deleted the next records.
	if edge > from && !all && (p.bytesBetween(from, edge) >= minAhead || edge < p.sourceStart) {
		return nil
	}
	s := &stream{
		p:      p,
		wake:   make(chan struct{}, 1),
		next:   edge,
		readAt: from,
		all:    all,
		limit:  maxFetch,
	}
	p.streams = append(p.streams, s)
	if !p.branch.start(s.fetchRecords) {
		s.leave(errClosed)
	}
	return s
}

// errClosed is the error of reads after Close.
var errClosed = errors.New("the branch is closed")

// fetchRecords fetches until nothing is left to do.
func (s *stream) fetchRecords() {
	defer func() {
		if r := s.receiveAhead(); r != nil {
			r.release()
		}
	}()
	for s.awaitReader() {
		err := s.fetchNext(s.p.branch.ctx)
		if errors.Is(err, errDeleted) {
			s.giveUp()
			return
		}
		if err != nil {
			s.p.mu.Lock()
			s.leave(err)
			s.p.mu.Unlock()
			return
		}
	}
}

// errDeleted means that the source no longer has the next records.
var errDeleted = errors.New("the source cluster has deleted the records")

// giveUp ends the stream because the source no longer has the next records. The part loses them
// only if a client needs them, or a copy that can go on behind them. If the stream was reading
// ahead, clients can still read the records before them, which are in the cache.
func (s *stream) giveUp() {
	p := s.p
	isGone := p.topic.isGone.Load()
	p.mu.Lock()
	isNeeded := s.readAt >= s.next || s.all && !isGone
	if isNeeded {
		p.loseRecords(s.next)
	}
	sourceStart := p.sourceStart
	s.leave(nil)
	p.mu.Unlock()
	if isNeeded && !isGone { // loseTopic has logged that a topic is gone
		p.branch.log.Warn("the source cluster deleted records that the branch had not cached yet",
			"topic", p.topic.name, "partition", p.number, "from", s.next, "sourceStart", sourceStart)
	}
}

// leave ends the stream. The caller holds the lock of the part.
func (s *stream) leave(err error) {
	p := s.p
	s.err = err
	if s.run != nil {
		s.run.busy.Store(false)
	}
	for i := range p.streams {
		if p.streams[i] == s {
			p.streams = append(p.streams[:i:i], p.streams[i+1:]...)
			break
		}
	}
	p.wakeReaders()
}

// hasMet reports whether the stream has reached the place where another stream began. The other
// stream then continues for both, because both would write to the same log. The caller holds the
// lock of the part.
func (s *stream) hasMet() bool {
	for _, other := range s.p.streams {
		if other != s && other.next == s.next {
			other.all = other.all || s.all
			other.read = max(other.read, s.read)
			return true
		}
	}
	return false
}

// fetchBudget returns how many bytes the stream may fetch now, beside n that are not in the cache
// yet. The caller holds the lock of the part.
func (s *stream) fetchBudget(n int64) int64 {
	if s.all {
		return maxAhead
	}
	limit := int64(maxAhead)
	if s.isNear {
		limit = nearAhead
	}
	return min(max(s.read, minAhead), limit) - s.p.bytesBetween(s.readAt, s.next) - n
}

// awaitReader waits until clients need more records. It returns false if the stream has ended.
func (s *stream) awaitReader() bool {
	idle := time.NewTimer(idleTime)
	defer idle.Stop()
	for isIdle := false; ; {
		s.p.mu.Lock()
		isDone := s.next >= s.p.end || s.next < s.p.lost || s.p.findRun(s.next) != nil || s.hasMet()
		isWanted := s.fetchBudget(0) > 0
		if isDone || !isWanted && isIdle && len(s.wake) == 0 {
			s.leave(nil)
			s.p.mu.Unlock()
			return false
		}
		s.p.mu.Unlock()
		if isWanted {
			return true
		}
		select {
		case <-s.wake:
		case <-idle.C:
			isIdle = true
		case <-s.p.branch.ctx.Done():
			isIdle = true
		}
	}
}

const (
	// defaultPatience is how long a stream tries again after errors that can pass. Clients then get
	// an error, and their next read begins another attempt.
	defaultPatience = 5 * time.Second
	firstPause      = 20 * time.Millisecond
	maxPause        = 500 * time.Millisecond
)

// fetchNext fetches the next records. It tries again if the source has elected another leader, or
// does not answer. It returns errDeleted if the source no longer has the records.
func (s *stream) fetchNext(ctx context.Context) error {
	b := s.p.branch
	if s.p.topic.isGone.Load() {
		return errDeleted
	}
	until := time.Now().Add(b.cfg.patience)
	var gone goneCheck
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		of, err := s.fetchOnce(ctx)
		var code protocol.Code
		switch {
		case err == nil:
			b.outages.end(of)
			b.outages.end(wholeSource)
			b.outages.end(theCache)
			b.outages.end(s.p.topic.name)
			return nil
		case ctx.Err() != nil:
			return errClosed
		case errors.Is(err, errCache):
			b.outages.begin(theCache, err)
			return protocol.KafkaStorageError
		case errors.Is(err, errDiverged):
			if err = s.findStart(ctx); err == nil {
				return errDeleted
			}
		case errors.As(err, &code) && code == protocol.OffsetOutOfRange:
			if err = s.confirmOutOfRange(ctx); err == nil {
				return errDeleted
			}
		case code != protocol.None && !code.Retriable() && !meansGone(code):
			b.outages.begin(s.p.topic.name, err)
			return code
		}
		if time.Now().After(until) {
			b.outages.begin(of, err)
			return errorForClient(err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return errClosed
		}
		if s.p.refreshTopic(ctx) == nil && gone.check(ctx, s.p) {
			b.loseTopic(s.p.topic)
			return errDeleted
		}
	}
}

// errorForClient returns the error that a client gets if the source cannot be read.
func errorForClient(err error) protocol.Code {
	var code protocol.Code
	switch {
	case errors.As(err, &code):
		return code
	case errors.Is(err, protocol.ErrMalformed):
		return protocol.CorruptMessage
	}
	return protocol.KafkaStorageError // all clients try again after this error
}

// errNothing means that the source has returned no records, although there are some. That happens
// while a new leader does not know its high watermark yet.
var errNothing = errors.New("the source cluster returned no records")

// wholeSource names the source in the log if it is not known which broker has the problem.
const wholeSource = "the source"

// refreshTopic reads the leaders of the topic again.
func (p *part) refreshTopic(ctx context.Context) error {
	return p.branch.cfg.Source.RefreshTopics(ctx, []string{p.topic.name})
}

// fetchOnce stores the next response of the source. The result of names the broker that has caused
// an error, or the whole source.
func (s *stream) fetchOnce(ctx context.Context) (of string, err error) {
	if r := s.shareFirstRequest(ctx); r != nil {
		if r.err == nil {
			r.err = s.store(&r.fetched)
		}
		// A shared response has no room for large batches.
		if !errors.Is(r.err, errNothing) {
			return r.of, r.err
		}
	}
	r := s.receiveAhead()
	if r != nil && r.want.Offset != s.next { // the records before could not be stored
		r.release()
		r = nil
	}
	if r == nil {
		s.p.mu.Lock()
		wanted := s.fetchBudget(0)
		s.p.mu.Unlock()
		r = s.p.request(ctx, s.next, s.sizeOfRequest(wanted), s.isNear, true)
	}
	defer r.release()
	s.adaptLimit(r.want.MaxBytes, r.took)
	if r.err == nil {
		r.err = s.store(&r.fetched)
	}
	return r.of, r.err
}

// sizeOfRequest returns the size of a request if n bytes are wanted.
func (s *stream) sizeOfRequest(n int64) int32 { return int32(min(max(n, minFetch), int64(s.limit))) }

// slowFetch is the time after which a response is too large for the connection: clients would wait
// long for their first record, or the request would time out.
const slowFetch = time.Second

// nearTime is the time within which a source that is near responds to a request for nearFetch
// bytes.
const nearTime = 10 * time.Millisecond

// adaptLimit adapts the size of requests to a response that took some time.
func (s *stream) adaptLimit(size int32, took time.Duration) {
	s.isNear = took < nearTime
	switch {
	case s.isNear:
		s.limit = nearFetch
	case took > slowFetch:
		s.limit = max(size/2, minFetch)
	case took < slowFetch/4:
		s.limit = min(2*s.limit, maxFetch)
	}
}

// confirmOutOfRange returns nil if the leader confirms that it does not have the next offset.
// OFFSET_OUT_OF_RANGE alone proves nothing: a former leader still serves Fetch requests, from a log
// that can be shorter. Only leaders serve ListOffsets.
func (s *stream) confirmOutOfRange(ctx context.Context) error {
	p := s.p
	if err := s.findStart(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	isDeleted := s.next < p.sourceStart
	p.mu.Unlock()
	if isDeleted {
		return nil
	}
	ends, err := p.branch.cfg.Source.Ends(ctx, []source.TopicPartition{p.name()})
	if err != nil {
		return err
	}
	switch end := ends[0]; {
	case end.Code != protocol.None:
		return end.Code
	case end.Offset > s.next:
		return protocol.NotLeaderOrFollower
	case end.LeaderEpoch >= 0 && end.LeaderEpoch < p.epoch: // deposed before the branch point
		return protocol.NotLeaderOrFollower
	}
	return nil
}

// findStart finds out up to which offset the source has deleted records.
func (s *stream) findStart(ctx context.Context) error {
	first, err := s.p.branch.cfg.Source.FirstOffsets(ctx, []source.TopicPartition{s.p.name()})
	if err != nil {
		return err
	}
	if first[0].Code != protocol.None {
		return first[0].Code
	}
	// Without ids, only the leader epoch can tell that another topic has the name.
	if s.p.refreshTopic(ctx) == nil && s.p.isGone() {
		return protocol.UnknownTopicOrPartition
	}
	s.p.setSourceStart(first[0].Offset)
	return nil
}
