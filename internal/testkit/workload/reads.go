package workload

import (
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// reads is the history of what some consumers have received.
type reads struct {
	*reporter
	name string

	mu    sync.Mutex
	seen  records
	again int
}

func newReads(r *reporter, name string) *reads {
	return &reads{reporter: r, name: name, seen: records{}}
}

func (s *reads) add(fetches kgo.Fetches) {
	fetches.EachError(func(_ string, _ int32, err error) {
		if loss, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
			s.expect(s.name+": the log was truncated", loss)
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	fetches.EachRecord(func(r *kgo.Record) {
		if r.Attrs.IsControl() || s.isEarlier(placeOf(r)) {
			return
		}
		at := placeOf(r)
		if before, ok := s.seen[at]; ok {
			if s.again++; before != string(r.Value) {
				s.failf(s.name+": read two records at one offset", "%v was %q and is %q", at, before, r.Value)
			}
		}
		s.seen[at] = string(r.Value)
	})
}

// check checks that the consumers have read exactly the final records of some topics.
func (s *reads) check(final records, topics ...string) {
	for _, topic := range topics {
		for _, at := range final.places(topic) {
			if _, ok := s.seen[at]; !ok {
				s.failf(s.name+": never read this record", "%q at %v", final[at], at)
			}
		}
		for _, at := range s.seen.places(topic) {
			if final[at] != s.seen[at] {
				s.failf(s.name+": read a record that is lost or aborted", "%v was %q and is %q", at, s.seen[at], final[at])
			}
		}
	}
	s.t.Logf("%s: read %d records, and %d again", s.name, len(s.seen), s.again)
}
