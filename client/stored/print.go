package stored

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// coordinated are the topics in which Kafka's coordinators keep their state.
var coordinated = map[string]string{
	"__consumer_offsets":  "groups",
	"__transaction_state": "transactions",
	"__share_group_state": "shares",
}

// Decode decodes a record of one of Kafka's internal topics. kind is the name of its
// message, such as OffsetCommit; key and value are JSON. ok is false for other topics, and for
// records that cannot be decoded.
func Decode(topic string, key, value []byte) (kind, k, v string, ok bool) {
	coordinator := coordinated[topic]
	if coordinator == "" || len(key) < 2 {
		return "", "", "", false
	}
	number := int16(binary.BigEndian.Uint16(key))
	keys := schemaOf(number, coordinator, "Key")
	values := schemaOf(number, coordinator, "Value")
	if keys == nil || values == nil {
		return "", "", "", false
	}
	text, err := decodeRecord(keys, 0, key[2:], nil)
	if err != nil {
		return "", "", "", false
	}
	kind = strings.TrimSuffix(keys.Name, "Key")
	if value == nil {
		return kind, string(text), "", true
	}
	if len(value) < 2 {
		return "", "", "", false
	}
	content, err := decodeRecord(values, int16(binary.BigEndian.Uint16(value)), value[2:], embedded)
	if err != nil {
		return "", "", "", false
	}
	return kind, string(text), string(content), true
}

// Formatter prints the records of a coordinator whose key has a message with one of these
// names, or with a name that begins so. As in Kafka, there is nothing between two records.
func Formatter(coordinator string, names ...string) func(out []byte, r *kgo.Record) ([]byte, error) {
	return func(out []byte, r *kgo.Record) ([]byte, error) {
		if len(r.Key) < 2 {
			return out, nil
		}
		kind := int16(binary.BigEndian.Uint16(r.Key))
		keys := schemaOf(kind, coordinator, "Key")
		values := schemaOf(kind, coordinator, "Value")
		if keys == nil || values == nil ||
			!slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(keys.Name, name) }) {
			return out, nil
		}
		key, err := decodeRecord(keys, 0, r.Key[2:], nil)
		if err != nil {
			return out, unreadable(r, err)
		}
		out = fmt.Appendf(out, `{"key":{"type":%d,"data":%s},"value":`, kind, key)
		if r.Value == nil {
			return append(out, "null}"...), nil
		}
		if len(r.Value) < 2 {
			return out, unreadable(r, errTruncated)
		}
		version := int16(binary.BigEndian.Uint16(r.Value))
		value, err := decodeRecord(values, version, r.Value[2:], nil)
		if err != nil {
			return out, unreadable(r, err)
		}
		return fmt.Appendf(out, `{"version":%d,"data":%s}}`, version, value), nil
	}
}

// DumpText returns the key and the value of a record as kafka-dump-log prints them. coordinator is
// groups, transactions or shares. An
// empty value means that there is none.
func DumpText(coordinator string, offset int64, key, value []byte) (string, string) {
	if key == nil {
		return "", ""
	}
	fail := func(err error) (string, string) {
		return fmt.Sprintf("Error at offset %d, skipping. %s", offset, err), ""
	}
	if len(key) < 2 {
		return fail(errors.New("Could not read version from key's buffer."))
	}
	kind := int16(binary.BigEndian.Uint16(key))
	layout := schemaOf(kind, coordinator, "Key")
	values := schemaOf(kind, coordinator, "Value")
	if layout == nil || values == nil {
		return fmt.Sprintf("Unknown record type %d at offset %d, skipping.", kind, offset), ""
	}
	k, err := decodeRecord(layout, 0, key[2:], nil)
	if err != nil {
		return fail(err)
	}
	text := fmt.Sprintf(`{"type":"%d","data":%s}`, kind, k)
	if value == nil {
		return text, "<DELETE>"
	}
	if len(value) < 2 {
		return fail(errors.New("Could not read version from value's buffer."))
	}
	version := int16(binary.BigEndian.Uint16(value))
	v, err := decodeRecord(values, version, value[2:], embedded)
	if err != nil {
		return fail(err)
	}
	return text, fmt.Sprintf(`{"version":"%d","data":%s}`, version, v)
}

func unreadable(r *kgo.Record, err error) error {
	//nolint:staticcheck // this is Kafka's text
	return fmt.Errorf("Could not read record at offset %d due to: %w", r.Offset, err)
}
