package cluster

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/producer"
)

const (
	rereadLimitAfter = 10 * time.Second
	maxSizedTopics   = 10_000
	// batchOverhead and recordOverhead exceed what the format adds to the producer.Size of records.
	batchOverhead  = 128
	recordOverhead = 32
)

// topicSizes remembers what fits each topic.
type topicSizes struct {
	lock   sync.Mutex
	topics map[string]topicSize
}

type topicSize struct {
	largest int // of the records that the topic has accepted at the first attempt
	window  int
	readAt  time.Time // of window
}

func (t *topicSizes) get(topic string) topicSize {
	t.lock.Lock()
	defer t.lock.Unlock()
	return t.topics[topic]
}

func (t *topicSizes) update(topic string, change func(*topicSize)) {
	t.lock.Lock()
	defer t.lock.Unlock()
	if t.topics == nil || len(t.topics) > maxSizedTopics {
		t.topics = map[string]topicSize{}
	}
	size := t.topics[topic]
	change(&size)
	t.topics[topic] = size
}

func (t *topicSizes) hasAccepted(topic string, size int) bool {
	return size <= producer.SmallRecord || size <= t.get(topic).largest
}

// window returns how many bytes can be in flight without forming a batch that the topic rejects.
func (t *topicSizes) window(c *kgo.Client, topic string) int {
	if size := t.get(topic); time.Since(size.readAt) < rereadLimitAfter {
		return size.window
	}
	limit, _ := producer.ReadLimit(context.Background(), c, topic)
	window := limit - batchOverhead
	if own, ok := c.OptValue(kgo.ProducerBatchMaxBytes).(int32); ok && int(own) <= limit {
		window = math.MaxInt
	}
	t.update(topic, func(s *topicSize) { s.window, s.readAt = window, time.Now() })
	return window
}

// note takes the result of a first attempt. After a rejection, the topic's limit may be a new one.
func (t *topicSizes) note(r *kgo.Record, err error) {
	if producer.IsTooLarge(err) {
		t.update(r.Topic, func(s *topicSize) { *s = topicSize{} })
	} else if size := producer.Size(r); err == nil && !t.hasAccepted(r.Topic, size) {
		t.update(r.Topic, func(s *topicSize) { s.largest = max(s.largest, size) })
	}
}
