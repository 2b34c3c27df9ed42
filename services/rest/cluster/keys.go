package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/peek"
	keyed "weir/internal/report/partitioner"
)

const (
	sampleInterval = 10 * time.Minute // between the samples of a topic
	// sampleWait is how long a record waits for the sample, which should not contain the proxy's own keys.
	sampleWait = 200 * time.Millisecond
)

// isSampling limits the memory for samples to one, however many callers and topics the proxy has.
var isSampling atomic.Bool

// checkKeys logs a warning if a record gets its partition from Java's partitioner, and the topic's keys
// contradict that. Confluent's API has no place for warnings.
func (p *Producer) checkKeys(r *kgo.Record) {
	if p.Log == nil || r.Key == nil || r.Partition != AnyPartition || isSampling.Load() ||
		!p.sampled.IsNew(time.Now(), sampleInterval, r.Topic) || !isSampling.CompareAndSwap(false, true) {
		return
	}
	topic := r.Topic
	ctx, done := context.WithTimeout(context.Background(), sampleWait)
	go func() {
		defer done()
		defer isSampling.Store(false)
		if text := peek.SampleKeysAs(p.Client.Context(), p.Client, topic).Warning(keyed.Java, topic); text != "" {
			p.Log.Warn(text + ". The REST proxy always uses Java's: specify each record's partition")
		}
	}()
	<-ctx.Done()
}
