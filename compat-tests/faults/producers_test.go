package faults

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topicIn    = "stream"
	topicLocal = "local" // is not tiered, so only other replicas can repair it
	partitions = 6
	producers  = 4
	sendPause  = 10 * time.Millisecond // pause of a producer between two records
)

// journal is the state of the producers' records.
type journal struct {
	topic string
	pause time.Duration // of a producer between two records

	mu      sync.Mutex
	sent    int
	acked   map[string]place // acknowledged records by value
	refused map[string]int   // number of failed records by error
	last    time.Time        // time of the last acknowledgement
	// longest time between two acknowledgements since the last call of longest
	gap time.Duration
}

func newJournal(topic string, pause time.Duration) *journal {
	return &journal{topic: topic, pause: pause, acked: map[string]place{}, refused: map[string]int{}}
}

type place struct {
	topic     string
	partition int32
	offset    int64
}

func (p place) String() string { return fmt.Sprintf("%s-%d@%d", p.topic, p.partition, p.offset) }

func (j *journal) note(r *kgo.Record, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.refused[err.Error()]++
		return
	}
	j.acked[string(r.Value)] = place{r.Topic, r.Partition, r.Offset}
	if now := time.Now(); !j.last.IsZero() {
		j.gap, j.last = max(j.gap, now.Sub(j.last)), now
	} else {
		j.last = now
	}
}

// longest returns the longest time without an acknowledgement since its last call.
func (j *journal) longest() time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	gap := j.gap
	if !j.last.IsZero() {
		gap = max(gap, time.Since(j.last))
	}
	j.gap = 0
	return gap
}

// produce sends numbered records to all partitions until ctx ends, and returns when all are
// acknowledged. The client never gives up a record, because nobody else could send it again.
func (j *journal) produce(ctx context.Context, t testing.TB, seeds []string, name string) {
	client, err := kgo.NewClient(common(seeds, kgo.DefaultProduceTopic(j.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.StopProducerOnDataLossDetected(), kgo.ProducerLinger(5*time.Millisecond))...)
	if err != nil {
		t.Error(err)
		return
	}
	defer client.Close()
	padding := strings.Repeat(".", 100)
	tick := time.NewTicker(j.pause)
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-tick.C:
			value := fmt.Appendf(nil, "%s %d %s", name, n, padding)
			client.Produce(context.Background(), &kgo.Record{Partition: int32(n % partitions), Value: value}, j.note)
			j.mu.Lock()
			j.sent++
			j.mu.Unlock()
			continue
		case <-ctx.Done():
		}
		limit, cancel := context.WithTimeout(context.Background(), settleWithin)
		defer cancel()
		if err := client.Flush(limit); err != nil {
			t.Errorf("producer %s: %d records are not acknowledged %v after the last fault", name, client.BufferedProduceRecords(), settleWithin)
		}
		return
	}
}

// common returns the options of all clients. When a broker dies, its connections, or those of a
// proxy in front of it, may close before the first response. Without AlwaysRetryEOF, the client
// takes that for a listener with TLS and gives up.
func common(seeds []string, more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.AlwaysRetryEOF(), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(10 * time.Second),
		kgo.RetryBackoffFn(func(n int) time.Duration { return min(time.Duration(n)*50*time.Millisecond, 500*time.Millisecond) }),
		kgo.DialTimeout(3 * time.Second), kgo.RequestTimeoutOverhead(5 * time.Second), kgo.FetchMaxWait(500 * time.Millisecond)}, more...)
}
