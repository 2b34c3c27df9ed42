package branch

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/remote/source"
)

const (
	// fewOffsets is the number of offsets up to which the rest of a partition may be small.
	fewOffsets = 1000
	// maxSharers limits the partitions in a request. A Fetch of a client waits for as many.
	maxSharers = 64
	// sharedBytes limits the records of each partition in a shared request.
	sharedBytes = maxFetch / maxSharers
	// gatherTime is how long a request waits for more partitions.
	gatherTime = 500 * time.Microsecond
)

// sharedRequests lets the streams of small partitions ask the source together. Otherwise a consumer
// of many partitions would wait for a round trip to the source for each of them.
type sharedRequests struct {
	mu   sync.Mutex
	open map[int32]*sharedRequest // by broker: the request that more partitions can join
}

// sharedRequest is a Fetch for several streams. The first stream sends it.
type sharedRequest struct {
	responses map[source.TopicPartition]*response
	full      chan struct{} // closed when no more partitions fit
	done      chan struct{} // closed when the responses are complete
}

// shareFirstRequest returns the response to the first request of a stream, if the stream can share
// that request with others. Otherwise it returns nil.
func (s *stream) shareFirstRequest(ctx context.Context) *response {
	isFirst := !s.hasAsked
	s.hasAsked = true
	// Only a few copies run at the same time, so a copy would wait for others in vain.
	if !isFirst || s.p.topic.keep || s.p.end-s.next > fewOffsets {
		return nil
	}
	r, broker := s.p.prepareRequest(ctx, s.next, sharedBytes)
	if r.err != nil {
		return r
	}
	b := s.p.branch
	q, isNew := b.shared.join(broker, r, int(b.fetchers.largest/sharedBytes))
	switch {
	case q == nil:
		return nil
	case isNew:
		b.sendShared(ctx, broker, q)
	}
	<-q.done
	return r
}

// join adds a partition to the open request for a broker. It returns nil if another stream of the
// partition is in that request. A request is full with most partitions.
func (x *sharedRequests) join(broker int32, r *response, most int) (q *sharedRequest, isNew bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	q = x.open[broker]
	if q == nil {
		isNew = true
		q = &sharedRequest{
			responses: map[source.TopicPartition]*response{},
			full:      make(chan struct{}),
			done:      make(chan struct{}),
		}
		if x.open == nil {
			x.open = map[int32]*sharedRequest{}
		}
		x.open[broker] = q
	}
	if q.responses[r.want.TopicPartition] != nil {
		return nil, false
	}
	r.err = errNothing
	q.responses[r.want.TopicPartition] = r
	if len(q.responses) == most {
		delete(x.open, broker)
		close(q.full)
	}
	return q, isNew
}

// closeRequest lets no more partitions join a request.
func (x *sharedRequests) closeRequest(broker int32, q *sharedRequest) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.open[broker] == q {
		delete(x.open, broker)
	}
}

// sendShared sends a request when other partitions have had the time to join it.
func (b *Branch) sendShared(ctx context.Context, broker int32, q *sharedRequest) {
	defer close(q.done)
	select {
	case <-q.full:
	case <-time.After(gatherTime):
	}
	l, err := b.fetchers.acquire(ctx, broker, false, true)
	b.shared.closeRequest(broker, q)
	if err == nil {
		err = l.fetcher.Fetch(ctx, newFetchRequest(b.fetchers.largest, q.listWants()...), q.accept)
		b.fetchers.release(l)
	}
	if err != nil {
		for _, r := range q.responses {
			r.err = err
		}
	}
}

// listWants returns the partitions of the request, with those of a topic next to each other.
func (q *sharedRequest) listWants() []source.Want {
	wants := make([]source.Want, 0, len(q.responses))
	for _, r := range q.responses {
		wants = append(wants, r.want)
	}
	slices.SortFunc(wants, func(a, b source.Want) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return wants
}

// accept gives a stream a copy of its records, so that the Fetcher is free for the next request.
func (q *sharedRequest) accept(fetched *source.Fetched) {
	r := q.responses[fetched.TopicPartition]
	if r == nil {
		return
	}
	own := *fetched
	own.Records = slices.Clone(own.Records)
	own.Aborted = slices.Clone(own.Aborted)
	r.accept(&own)
}
