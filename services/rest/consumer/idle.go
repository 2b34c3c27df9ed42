package consumer

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// keepUnread is how long an instance without requests keeps the records that it has fetched for the
// next one. They take memory that other instances wait for.
const keepUnread = 10 * time.Second

// freeMemory drops the fetched records of an instance without a request. It calls itself again,
// because a fetch that runs can still bring records.
func (p *Pool) freeMemory(e *entry) {
	select {
	case e.turn <- struct{}{}:
	default:
		return // a request has begun
	}
	if e.session != nil && e.ended.Err() == nil {
		e.session.dropUnread()
	}
	<-e.turn
	p.mu.Lock()
	defer p.mu.Unlock()
	if e.busy == 0 && e.ended.Err() == nil {
		e.unused.Reset(p.keep)
	}
}

// dropUnread drops all records that the client has not read, and fetches no more until resume is
// called. The next read gets the same records again.
func (s *session) dropUnread() {
	s.mu.Lock()
	var topics []string
	for p := range s.next {
		topics = append(topics, p.Topic)
	}
	back := map[Partition]int64{}
	for _, r := range s.unread {
		back[partitionOf(r)] = s.next[partitionOf(r)]
	}
	s.mu.Unlock()
	if len(topics) == 0 {
		return
	}
	s.client.PauseFetchTopics(topics...)
	for p, at := range back {
		s.moveClient(map[Partition]int64{p: at})
		s.forgetUnread(p)
	}
	var atOnce context.Context // without a context, the call does not wait
	s.client.PollRecords(atOnce, pollRecords)
}

// resume fetches again after dropUnread.
func (s *session) resume() {
	if paused := s.client.PauseFetchTopics(); len(paused) > 0 {
		s.client.ResumeFetchTopics(paused...)
	}
}

func (s *session) forgetUnread(p Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unread = slices.DeleteFunc(s.unread, func(r *kgo.Record) bool { return partitionOf(r) == p })
}
