package tools

import (
	"context"
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/protocol"
)

// producerLimits are the sizes that a producer must not exceed.
//
// The client refuses a record that is larger than its limit for batches. A broker refuses a batch
// that is larger than the topic's max.message.bytes, with all records in it. So the limit for
// batches must depend on the topic. Kafka's batch.size cannot be the limit, because a single record
// may exceed it.
type producerLimits struct {
	request int64        // max.request.size
	memory  int64        // buffer.memory
	batch   atomic.Int32 // the size of the largest batch
}

func newProducerLimits(p client.Properties) (*producerLimits, error) {
	request, err := p.Int("max.request.size", 1<<20, 0)
	if err != nil {
		return nil, err
	}
	l := &producerLimits{request: int64(request), memory: 32 << 20}
	if text, ok := p["buffer.memory"]; ok {
		if l.memory, err = strconv.ParseInt(strings.TrimSpace(text), 10, 64); err != nil {
			return nil, &client.Exception{Class: "org.apache.kafka.common.config.ConfigException",
				Message: "Invalid value " + text + " for configuration buffer.memory: Not a number of type LONG"}
		}
	}
	l.setBatch(l.request)
	return l, nil
}

// setBatch sets the size of the largest batch, within what the client allows.
func (l *producerLimits) setBatch(size int64) { l.batch.Store(int32(min(max(size, 512), 64<<20))) }

func (l *producerLimits) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.MaxBufferedBytes(int(min(max(l.memory, 1<<10), math.MaxInt32))),
		// The client calls the function when it sends the first record to a partition.
		kgo.ProducerBatchMaxBytesFn(func(string) int32 { return l.batch.Load() }),
	}
}

// readTopicLimits reads the limit of a topic from its settings. If the topic does not exist yet, or
// the user may not read its settings, readTopicLimits keeps the broker's default, which is the
// likely value.
func (l *producerLimits) readTopicLimits(ctx context.Context, c *client.Client, topic string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	all, err := c.DescribeConfigs(ctx, client.TopicResource, topic)
	if err != nil || all[0].Err != nil {
		return
	}
	for _, e := range all[0].Entries {
		if e.Name == "max.message.bytes" {
			if n, err := strconv.ParseInt(e.Text(), 10, 32); err == nil {
				l.setBatch(min(n, l.request))
			}
		}
	}
}

// check returns Kafka's exception for a record that is too large to be sent, or nil.
func (l *producerLimits) check(r *kgo.Record) error {
	size := upperBound(r)
	if size <= min(l.request, l.memory) {
		return nil
	}
	setting := "which is larger than the total memory buffer you have configured with the buffer.memory configuration."
	if size > l.request {
		setting = fmt.Sprintf("which is larger than %d, which is the value of the max.request.size configuration.",
			l.request)
	}
	return &client.Exception{Class: "org.apache.kafka.common.errors.RecordTooLargeException",
		Code:    protocol.MessageTooLarge,
		Message: fmt.Sprintf("The message is %d bytes when serialized %s", size, setting)}
}

// upperBound returns the size that Kafka's producer expects for a batch with a single record.
func upperBound(r *kgo.Record) int64 {
	const batchHeader, recordHeader = 61, 21
	size := batchHeader + recordHeader + fieldSize(len(r.Key)) + fieldSize(len(r.Value)) + varintSize(len(r.Headers))
	for _, h := range r.Headers {
		size += fieldSize(len(h.Key)) + fieldSize(len(h.Value))
	}
	return int64(size)
}

func fieldSize(n int) int { return varintSize(n) + n }

// varintSize returns the size of a number that is not negative, in zigzag encoding.
func varintSize(n int) int { return (bits.Len64(uint64(n)<<1|1) + 6) / 7 }
