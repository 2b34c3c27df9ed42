package consumer

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/recreated"
)

// resumeRecreated discards the positions in topics that were deleted and created again, and reads the
// new topics. It runs only during requests, so that unused instances cost nothing.
func (s *session) resumeRecreated(ctx context.Context) {
	if time.Since(s.checkedAt) < recreated.Interval {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recreated.Interval)
	defer cancel()
	replaced, _ := s.topicIDs.Check(ctx, s.client, s.client.GetConsumeTopics()...)
	s.checkedAt = time.Now()
	for _, topic := range replaced {
		starts := map[int32]kgo.Offset{}
		for _, p := range s.assignment() {
			if p.Topic != topic {
				continue
			}
			s.lose(map[string][]int32{topic: {p.Number}})
			if s.chosen != nil { // no rebalance assigns it again
				delete(s.seeks, p)
				starts[p.Number] = kgo.NewOffset().AtStart()
				s.mu.Lock()
				s.next[p] = -1
				s.mu.Unlock()
			}
		}
		recreated.Resume(s.client, topic, starts)
	}
}
