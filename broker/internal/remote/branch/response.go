package branch

import (
	"context"
	"errors"
	"strconv"
	"time"

	"weir/broker/internal/remote/source"
	"weir/protocol"
	"weir/protocol/record"
)

// response is what the source has returned for a part. It uses a Fetcher and its memory until it is
// released.
type response struct {
	want    source.Want
	took    time.Duration
	of      string // where err comes from
	err     error
	fetched source.Fetched
	release func()
}

// request asks the leader of the part for up to size bytes of records, and waits for the response.
// If all Fetchers are in use, it waits for one, or returns nil without wait.
func (p *part) request(
	ctx context.Context, from int64, size int32, isNear, wait bool,
) *response {
	b := p.branch
	size = min(size, b.fetchers.largest)
	r, leader := p.prepareRequest(ctx, from, size)
	if r.err != nil {
		return r
	}
	l, err := b.fetchers.acquire(ctx, leader, isNear, wait)
	switch {
	case errors.Is(err, errNoFetcher):
		return nil
	case err != nil:
		r.err = err
		return r
	}
	r.release = func() { b.fetchers.release(l) }
	begin := time.Now()
	r.err = errNothing
	// The records are checked here, while the stream stores other records.
	if err := l.fetcher.Fetch(ctx, newFetchRequest(size, r.want), r.accept); err != nil {
		r.err = err
	}
	r.took = time.Since(begin)
	return r
}

// prepareRequest returns a response without records, and the broker that has them. If that broker
// is unknown, the response has an error.
func (p *part) prepareRequest(
	ctx context.Context, from int64, size int32,
) (r *response, broker int32) {
	r = &response{of: p.topic.name, release: func() {}}
	r.want = source.Want{
		TopicPartition: p.name(),
		ID:             p.topic.id,
		Offset:         from,
		MaxBytes:       size,
		LeaderEpoch:    -1,
		LastEpoch:      -1,
	}
	client := p.branch.cfg.Source
	if client.Topic(p.topic.name) == nil {
		if r.err = p.refreshTopic(ctx); r.err != nil {
			r.of = wholeSource
			return r, -1
		}
	}
	leader, err := client.Leader(p.name())
	switch {
	case err != nil:
		r.err = err
	case leader.Broker < 0:
		r.err = protocol.LeaderNotAvailable
	default:
		r.of = "broker " + strconv.Itoa(int(leader.Broker))
	}
	return r, leader.Broker
}

// newFetchRequest returns a request for up to size bytes of records.
func newFetchRequest(size int32, wants ...source.Want) *source.FetchRequest {
	return &source.FetchRequest{
		Wants:     wants,
		MaxWait:   500 * time.Millisecond,
		MinBytes:  1,
		MaxBytes:  size,
		Committed: true,
	}
}

// accept checks what the source has returned, and puts it into the response. The records end
// before a corrupt batch, which fails the next request.
func (r *response) accept(fetched *source.Fetched) {
	r.fetched = *fetched
	r.fetched.Records, _, r.err = record.CheckPrefix(fetched.Records)
}

// requestAhead sends the next request while the stream stores n bytes of records up to next. So
// neither the source nor the disk waits for the other.
func (s *stream) requestAhead(next, n int64) {
	s.p.mu.Lock()
	wanted := s.fetchBudget(n)
	if next >= s.p.end || s.p.findRun(next) != nil {
		wanted = 0
	}
	s.p.mu.Unlock()
	if wanted <= 0 {
		return
	}
	s.ahead = make(chan *response, 1)
	go func(ahead chan *response, size int32, isNear bool) {
		ahead <- s.p.request(s.p.branch.ctx, next, size, isNear, false)
	}(s.ahead, s.sizeOfRequest(wanted), s.isNear)
}

// receiveAhead returns the response to the request that was sent ahead, or nil if there is none.
func (s *stream) receiveAhead() *response {
	if s.ahead == nil {
		return nil
	}
	r := <-s.ahead
	s.ahead = nil
	return r
}
