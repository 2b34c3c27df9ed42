package redrive

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// framework describes the headers that a writer of dead letters adds.
type framework struct {
	origins []string // prefixes of the headers that end in topic, partition and offset
	added   []string // prefixes of all its headers
}

const sharePrefix = "__dlq.errors."

var (
	// With its old retry_topic-attempts, a returned record would get no retries.
	spring = &framework{[]string{"kafka_dlt-original-", "kafka_original-"}, []string{"kafka_dlt-", "kafka_original-",
		"kafka_exception-", "kafka_key-exception-", "kafka_deliveryAttempt", "retry_topic-", "springDeserializerException"}}
	connect    = &framework{[]string{"__connect.errors."}, []string{"__connect.errors."}}
	shareGroup = &framework{[]string{sharePrefix}, []string{sharePrefix}}
)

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
		for _, f := range []*framework{spring, connect, shareGroup} {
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
	} else if f == spring && len(partition) == 4 {
		o.partition = int32(binary.BigEndian.Uint32(partition))
	}
	if f == shareGroup {
		if n, err := strconv.ParseInt(string(f.value(headers, "offset")), 10, 64); err == nil {
			o.offset = n
		}
	}
	return o
}

// value returns the last of repeated headers, except for Spring, whose later ones name retry topics.
func (f *framework) value(headers []kgo.RecordHeader, field string) (value []byte) {
	for _, h := range headers {
		if f.names(h.Key, field) {
			if value = h.Value; f == spring {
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
