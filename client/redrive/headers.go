package redrive

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// framework describes the headers that a writer of dead letters adds.
type framework struct {
	origins []string // prefixes of the headers that end in topic, partition and offset
	added   []string // prefixes of all its headers

	usesFirst bool // of repeated headers, the first has the origin, not the last
	isBinary  bool // the partition can be a big-endian integer
}

const (
	sharePrefix = "__dlq.errors."
	// unreadPrefix begins SmallRye's headers for a key or value that it could not deserialize.
	unreadPrefix = "deserialization-failure-"
)

var (
	// With its old retry_topic-attempts, a returned record would get no retries. Later origins are retry topics.
	spring = &framework{origins: []string{"kafka_dlt-original-", "kafka_original-"}, usesFirst: true, isBinary: true,
		added: []string{"kafka_dlt-", "kafka_original-", "kafka_exception-", "kafka_key-exception-",
			"kafka_deliveryAttempt", "retry_topic-", "springDeserializerException"}}
	// Applications have other headers that begin with x-original-.
	cloudStream = &framework{origins: []string{"x-original-"}, isBinary: true,
		added: []string{"x-original-topic", "x-original-partition", "x-original-offset", "x-original-timestamp",
			"x-exception-fqcn", "x-exception-message", "x-exception-stacktrace"}}
	// SmallRye puts its headers before the record's own. After retries, the last origin is the main topic.
	smallRye = &framework{origins: []string{"dead-letter-"}, usesFirst: true,
		added: []string{"dead-letter-", unreadPrefix}}
	smallRyeRetry = &framework{origins: []string{"delayed-retry-"}, added: []string{"delayed-retry-", unreadPrefix}}
	streams       = withPrefix("__streams.errors.")
	shareGroup    = withPrefix(sharePrefix)

	frameworks = []*framework{spring, cloudStream, smallRye, smallRyeRetry, streams, withPrefix("__connect.errors."), shareGroup}
)

func withPrefix(prefix string) *framework {
	return &framework{origins: []string{prefix}, added: []string{prefix}}
}

// origin is where a dead letter comes from.
type origin struct {
	writer    *framework // nil if the record has no such headers
	topic     string
	partition int32 // negative if unknown
	offset    int64 // only for share groups; negative if unknown
}

// Origin returns the original topic, if the headers mark a dead letter.
func Origin(headers []kgo.RecordHeader) (topic string, ok bool) {
	o := originOf(headers)
	return o.topic, o.writer != nil
}

// originOf uses the headers of the last writer: a dead-letter topic's consumer can have dead letters too.
func originOf(headers []kgo.RecordHeader) origin {
	for _, h := range slices.Backward(headers) {
		for _, f := range frameworks {
			if f.names(h.Key, "topic") {
				return f.origin(headers)
			}
		}
	}
	return origin{partition: -1, offset: -1}
}

func (f *framework) names(header, field string) bool {
	prefix, ok := strings.CutSuffix(header, field)
	return ok && slices.Contains(f.origins, prefix)
}

func (f *framework) origin(headers []kgo.RecordHeader) origin {
	o := origin{f, string(f.value(headers, "topic")), -1, -1}
	partition := f.value(headers, "partition")
	if n, err := strconv.ParseInt(string(partition), 10, 32); err == nil {
		o.partition = int32(n)
	} else if f.isBinary && len(partition) == 4 {
		o.partition = int32(binary.BigEndian.Uint32(partition))
	}
	if f == shareGroup {
		if n, err := strconv.ParseInt(string(f.value(headers, "offset")), 10, 64); err == nil {
			o.offset = n
		}
	}
	return o
}

func (f *framework) value(headers []kgo.RecordHeader, field string) (value []byte) {
	for _, h := range headers {
		if f.names(h.Key, field) {
			if value = h.Value; f.usesFirst {
				break
			}
		}
	}
	return value
}

// strip returns the application's headers.
func (f *framework) strip(headers []kgo.RecordHeader) []kgo.RecordHeader {
	return slices.DeleteFunc(slices.Clone(headers), func(h kgo.RecordHeader) bool {
		return f != nil && slices.ContainsFunc(f.added, func(prefix string) bool { return strings.HasPrefix(h.Key, prefix) })
	})
}

// complete returns a dead letter with the key and value of the record that failed. Without them, it would
// return as a tombstone.
func (f *framework) complete(dead *kgo.Record) (*kgo.Record, error) {
	if f == streams && dead.Key == nil && dead.Value == nil {
		return nil, errors.New("it has neither key nor value, because Kafka Streams did not have the source record")
	}
	if f != smallRye && f != smallRyeRetry {
		return dead, nil
	}
	whole, isUnread, isFound := *dead, false, false
	for _, h := range dead.Headers {
		switch h.Key {
		case unreadPrefix + "data":
			isUnread = true
		case unreadPrefix + "key-data":
			whole.Key, isFound = h.Value, true
		case unreadPrefix + "value-data":
			whole.Value, isFound = h.Value, true
		}
	}
	if isUnread && !isFound {
		return nil, errors.New("SmallRye could not deserialize it, and kept the data only in the header " +
			unreadPrefix + "data; produce that data yourself")
	}
	return &whole, nil
}
