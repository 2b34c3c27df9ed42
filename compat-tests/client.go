package compat

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Codecs are the compression types that every client supports.
var Codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// Record is a record in a form that does not depend on a client. A nil Key or Value is null.
type Record struct {
	Partition int32
	Offset    int64
	Key       []byte
	Value     []byte
	Headers   []Header
	Time      time.Time // with a precision of milliseconds
}

// Header is one header of a record. A nil Value is null.
type Header struct {
	Key   string
	Value []byte
}

// Options configure a producer.
type Options struct {
	Codec      string // one of Codecs; the default is none
	Idempotent bool   // only if CanBeIdempotent returns true
	MaxBytes   int    // maximum size of a batch; the default is just under 1 MiB
}

// Client is a client library, used as an application would use it.
type Client interface {
	Name() string
	CanBeIdempotent() bool
	// TellsNullFromEmpty reports whether a consumer can distinguish null from empty values.
	TellsNullFromEmpty() bool
	// NewProducer returns a producer for one topic. Only one goroutine may use the producer.
	NewProducer(addr, topic string, o Options) (Producer, error)
	// Consume reads n records of a partition, starting at an offset.
	Consume(
		ctx context.Context, addr, topic string, partition int32, from int64, n int,
	) ([]Record, error)
	// OffsetAt returns the offset of the first record that is not older than t. If there is no such
	// record, it returns -1 or the end offset, depending on the library.
	OffsetAt(ctx context.Context, addr, topic string, partition int32, t time.Time) (int64, error)
}

// Producer sends records to the partitions that they name.
type Producer interface {
	// Send passes a record to the library. done is called once, from any goroutine, with the offset
	// or an error.
	Send(r Record, done func(offset int64, err error))
	// Close waits until every record is acknowledged or has failed.
	Close() error
}

// Clients returns the client libraries under test.
func Clients() []Client { return []Client{FranzGo{}, Sarama{}, KafkaGo{}} }

// Produce sends records, waits until all are acknowledged, and sets their offsets. If a record
// fails, the test fails.
func Produce(t testing.TB, c Client, addr, topic string, o Options, records []Record) {
	t.Helper()
	p, err := c.NewProducer(addr, topic, o)
	if err != nil {
		t.Fatalf("%s: producer: %v", c.Name(), err)
	}
	var mu sync.Mutex
	var failures []error
	for i := range records {
		p.Send(records[i], func(offset int64, err error) {
			mu.Lock()
			defer mu.Unlock()
			records[i].Offset = offset
			if err != nil {
				failures = append(failures, fmt.Errorf("record %d: %w", i, err))
			}
		})
	}
	if err := p.Close(); err != nil {
		t.Fatalf("%s: close the producer: %v", c.Name(), err)
	}
	if len(failures) > 0 {
		t.Fatalf("%s: %d of %d records failed; the first error: %v", c.Name(), len(failures),
			len(records), failures[0])
	}
}

// CreateTopic creates a topic with a unique name.
func CreateTopic(t testing.TB, b *Broker, partitions int32, configs ...string) string {
	t.Helper()
	settings := map[string]*string{}
	for _, kv := range configs {
		key, value, _ := strings.Cut(kv, "=")
		settings[key] = &value
	}
	topic := TopicName(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), WaitLimit)
	defer cancel()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 1, settings, topic); err != nil {
		t.Fatalf("create %s: %v", topic, err)
	}
	// Kafka responds before its own metadata has the topic, and some clients do not retry.
	AwaitTopics(t, client, topic)
	for ctx.Err() == nil {
		if offsets, err := kadm.NewClient(client).ListEndOffsets(ctx, topic); err == nil &&
			offsets.Error() == nil {
			return topic
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("the partitions of %s still have no leaders after %v", topic, WaitLimit)
	return topic
}

var topicNumber struct {
	sync.Mutex
	n int
}

// TopicName returns a valid topic name that no other test uses, not even in an earlier run against
// the same broker.
func TopicName(t testing.TB) string {
	topicNumber.Lock()
	topicNumber.n++
	n := topicNumber.n
	topicNumber.Unlock()
	legal := func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' ||
			r == '-' {
			return r
		}
		return '-'
	}
	return fmt.Sprintf("%s-%d-%d", strings.Map(legal, t.Name()), time.Now().UnixMilli(), n)
}

// EndOffset returns the high watermark of a partition.
func EndOffset(t testing.TB, b *Broker, topic string, partition int32) int64 {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	offsets, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	if err == nil {
		err = offsets.Error()
	}
	o, ok := offsets.Lookup(topic, partition)
	if err != nil || !ok {
		t.Fatalf("end offset of %s-%d: %v", topic, partition, err)
	}
	return o.Offset
}
