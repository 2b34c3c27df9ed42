package tools

import (
	"errors"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/stored"
)

// formatter appends a record to the output of kafka-console-consumer.
type formatter func(out []byte, r *kgo.Record) ([]byte, error)

// newFormatter returns the formatter of a Java class.
func newFormatter(class string, p client.Properties) (formatter, error) {
	switch strings.TrimPrefix(class, "org.apache.kafka.tools.consumer.") {
	case "DefaultMessageFormatter", "LoggingMessageFormatter":
		return defaultFormat(p)
	case "NoOpMessageFormatter":
		return func(out []byte, _ *kgo.Record) ([]byte, error) { return out, nil }, nil
	case "OffsetsMessageFormatter":
		return stored.Formatter("groups", "LegacyOffsetCommitKey", "OffsetCommitKey"), nil
	case "GroupMetadataMessageFormatter":
		return stored.Formatter("groups", "GroupMetadataKey"), nil
	case "ShareGroupMessageFormatter":
		return stored.Formatter("groups", "ShareGroup"), nil
	case "TransactionLogMessageFormatter":
		return stored.Formatter("transactions", ""), nil
	case "group.share.ShareGroupStateMessageFormatter":
		return stored.Formatter("shares", ""), nil
	}
	return nil, errors.New(class)
}

// recordFormat is Kafka's DefaultMessageFormatter.
type recordFormat struct {
	timestamp, partition, offset, delivery, epoch, headers, key, value bool

	keySeparator, lineSeparator, headersSeparator, null string
	keyOf, valueOf, headerOf                            deserializer
}

func defaultFormat(p client.Properties) (formatter, error) {
	is := func(name string, otherwise bool) bool {
		if v, ok := p[name]; ok {
			return strings.EqualFold(strings.TrimSpace(v), "true")
		}
		return otherwise
	}
	text := func(name, otherwise string) string {
		if v, ok := p[name]; ok {
			return v
		}
		return otherwise
	}
	f := &recordFormat{
		timestamp: is("print.timestamp", false), partition: is("print.partition", false),
		offset:   is("print.offset", false),
		delivery: is("print.delivery", false), epoch: is("print.epoch", false), headers: is("print.headers", false),
		key: is("print.key", false), value: is("print.value", true),
		keySeparator: text("key.separator", "\t"), lineSeparator: text("line.separator", "\n"),
		headersSeparator: text("headers.separator", ","), null: text("null.literal", "null"),
		keyOf: deserializers[p["key.deserializer"]], valueOf: deserializers[p["value.deserializer"]],
		headerOf: deserializers[p["headers.deserializer"]],
	}
	extra := f.timestamp || f.partition || f.offset || f.delivery || f.epoch || f.headers || f.key
	if f.value && !extra && f.valueOf == nil {
		return f.valueOnly, nil
	}
	return f.format, nil
}

// valueOnly is format for the default settings.
func (f *recordFormat) valueOnly(out []byte, r *kgo.Record) ([]byte, error) {
	if r.Value == nil {
		out = append(out, f.null...)
	}
	return append(append(out, r.Value...), f.lineSeparator...), nil
}

func (f *recordFormat) format(out []byte, r *kgo.Record) ([]byte, error) {
	columns := []struct {
		shown bool
		write func([]byte) ([]byte, error)
	}{
		{f.timestamp, func(b []byte) ([]byte, error) { return appendTimestamp(b, r), nil }},
		{f.partition, func(b []byte) ([]byte, error) {
			return strconv.AppendInt(append(b, "Partition:"...), int64(r.Partition), 10), nil
		}},
		{f.offset, func(b []byte) ([]byte, error) {
			return strconv.AppendInt(append(b, "Offset:"...), r.Offset, 10), nil
		}},
		{f.delivery, func(b []byte) ([]byte, error) { return appendDelivery(b, r), nil }},
		// Kafka's console consumers do not pass the epoch to the formatter.
		{f.epoch, func(b []byte) ([]byte, error) { return append(b, "Epoch:NOT_PRESENT"...), nil }},
		{f.headers, func(b []byte) ([]byte, error) { return f.appendHeaders(b, r) }},
		{f.key, func(b []byte) ([]byte, error) { return f.appendData(b, r.Key, f.keyOf) }},
		{f.value, func(b []byte) ([]byte, error) { return f.appendData(b, r.Value, f.valueOf) }},
	}
	var err error
	printed := false
	for _, c := range columns {
		if !c.shown {
			continue
		}
		if printed {
			out = append(out, f.keySeparator...)
		}
		if out, err = c.write(out); err != nil {
			return out, err
		}
		printed = true
	}
	if printed {
		out = append(out, f.lineSeparator...)
	}
	return out, nil
}

// appendDelivery appends how often a share group has delivered the record.
func appendDelivery(b []byte, r *kgo.Record) []byte {
	if n := r.DeliveryCount(); n > 0 {
		return strconv.AppendInt(append(b, "Delivery:"...), int64(n), 10)
	}
	return append(b, "Delivery:NOT_PRESENT"...)
}

func appendTimestamp(b []byte, r *kgo.Record) []byte {
	kind := "CreateTime:"
	switch r.Attrs.TimestampType() {
	case 1:
		kind = "LogAppendTime:"
	case -1:
		return append(b, "NO_TIMESTAMP"...)
	}
	return strconv.AppendInt(append(b, kind...), r.Timestamp.UnixMilli(), 10)
}

func (f *recordFormat) appendHeaders(b []byte, r *kgo.Record) ([]byte, error) {
	if len(r.Headers) == 0 {
		return append(b, "NO_HEADERS"...), nil
	}
	var err error
	for i, h := range r.Headers {
		if i > 0 {
			b = append(b, f.headersSeparator...)
		}
		b = append(append(b, h.Key...), ':')
		if b, err = f.appendData(b, h.Value, f.headerOf); err != nil {
			return b, err
		}
	}
	return b, nil
}

// appendData appends a key or a value. As in Kafka, the deserializer also gets the null literal.
func (f *recordFormat) appendData(b, data []byte, as deserializer) ([]byte, error) {
	if data == nil {
		data = []byte(f.null)
	}
	if as == nil {
		return append(b, data...), nil
	}
	return as(b, data)
}
