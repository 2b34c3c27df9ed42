package jsonline

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/text/doubt"
	"weir/schema/recordjson"
	"weir/schema/records"
)

// Parser converts the values of a recordjson.Splitter to records for a producer. It ignores their
// topics and offsets.
type Parser struct {
	Codec records.Codec
	// EncodeAll also encodes JSON that names no schema, with the topic's. Keys stay as they are if the
	// topic has no schema for them.
	EncodeAll  bool
	Readable   bool // the form of lines that specify none
	Key, Value Choice
	IDIn       records.Location // replaces the location that lines name

	Intent
	Retention          time.Duration // after which the topic deletes records by their timestamps; 0 for never
	IsRetentionUnknown bool
	// Warn gets the defaults that a record depends on, at most once for each kind. It can be nil.
	Warn func(kind, text string)

	lines     recordjson.Parser
	isJSON    bool // a line has proved the format of the input
	warned    []string
	latest    [2]lookup            // by part
	described map[records.Ref]bool // by CheckSchema
}

// Intent is what the user has stated. Each field prevents a doubt.Error that names its flag.
type Intent struct {
	CurrentTime         bool // ignores the timestamps of lines
	KeepTime            bool // keeps them, even if they are too old, negative or look like seconds
	Standard            bool // the form of lines that specify none, even if they look readable
	IgnoreUnknownFields bool
	IgnoreRules         bool // a schema's conditions and transformations
}

// ErrNotJSON is the error for input in another format, such as CSV or gzip.
var ErrNotJSON = errors.New(`this is not JSON: the input must be uncompressed JSON lines, such as {"value": "tea"}`)

// defaultRetention is Kafka's default of retention.ms.
const defaultRetention = 7 * 24 * time.Hour

// maxTimestamp is the limit of kgo, which converts timestamps to nanoseconds and ignores overflows.
const maxTimestamp = math.MaxInt64 / int64(time.Millisecond)

// ParseRecord fills r, whose topic is set, and returns the partition that the line specifies, or nil.
// After a success, r shares no memory with the text.
func (p *Parser) ParseRecord(ctx context.Context, text []byte, r *kgo.Record) (partition *int32, err error) {
	parsed, err := p.lines.Parse(text)
	if err != nil && !p.isJSON && !bytes.HasPrefix(text, []byte("{")) && !json.Valid(text) {
		return nil, ErrNotJSON
	} else if err != nil {
		return nil, err
	}
	p.isJSON = true
	if !p.lines.HasValueField() && p.isFirst("no value") {
		p.Warn("no value", `a record without "value" is a tombstone, which deletes its key in a compacted topic`)
	}
	if err := p.convert(ctx, parsed, r); err != nil {
		return nil, err
	}
	detach(r) // last, because an encoder can return its input
	return parsed.Partition, nil
}

// detach copies the bytes of a record, in one allocation.
func detach(r *kgo.Record) {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Value)
	}
	block := make([]byte, 0, size)
	move := func(data *[]byte) {
		if *data != nil {
			block = append(block, *data...)
			*data = slices.Clip(block[len(block)-len(*data):])
		}
	}
	move(&r.Key)
	move(&r.Value)
	for i := range r.Headers {
		move(&r.Headers[i].Value)
	}
}

func (p *Parser) convert(ctx context.Context, parsed *recordjson.Record, r *kgo.Record) error {
	r.Key, r.Value, r.Headers = parsed.Key.Bytes, parsed.Value.Bytes, slices.Grow([]kgo.RecordHeader(nil), len(parsed.Headers))
	if parsed.Unknown != "" && !p.IgnoreUnknownFields {
		return doubt.New(parsed.Unknown+" would be lost, and may be misspelled",
			doubt.Choice{To: "write the known fields", Flag: "--ignore-unknown-fields"})
	}
	if parsed.HasTime && !p.CurrentTime {
		if ms := parsed.Timestamp; ms > maxTimestamp || ms < -maxTimestamp {
			return fmt.Errorf("timestamp %d is not within the years 1678 to 2261: timestamps are milliseconds "+
				"since 1970", ms)
		}
		r.Timestamp = time.UnixMilli(parsed.Timestamp)
		if err := p.CheckTime(r.Timestamp); err != nil {
			return err
		}
	}
	if parsed.HeadersUnordered {
		slices.SortStableFunc(parsed.Headers, func(a, b recordjson.Header) int { return strings.Compare(a.Key, b.Key) })
	}
	for _, h := range parsed.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader(h))
	}
	if err := p.encode(ctx, r, records.Key, parsed.Key, parsed.Form); err != nil {
		return err
	}
	if parsed.Decoded != nil && !parsed.Value.Encode {
		return p.applyDecoded(ctx, r, parsed)
	}
	if parsed.Edited {
		return errors.New(`the line has both a value to encode and an edited "decoded": remove one`)
	}
	return p.encode(ctx, r, records.Value, parsed.Value, parsed.Form)
}

// CheckTime rejects a timestamp that would make a record disappear. ParseRecord calls it.
func (p *Parser) CheckTime(t time.Time) error {
	var problem string
	switch ms := t.UnixMilli(); {
	case p.KeepTime || t.IsZero() || ms == -1: // the broker dates a record without a timestamp by its segment
		return nil
	case ms < 0:
		problem = fmt.Sprintf("timestamp %d is before 1970, which Kafka's Java clients reject", ms)
	case ms >= 1e9 && ms < 1e10: // as seconds, the years 2001 to 2286
		problem = fmt.Sprintf("timestamp %d is in January 1970: timestamps are milliseconds, not seconds", ms)
	case p.Retention > 0 && time.Since(t) > p.Retention:
		problem = fmt.Sprintf("timestamp %s is older than the topic's retention.ms, so the broker may delete the record "+
			"within minutes", t.UTC().Format(time.RFC3339))
	case p.IsRetentionUnknown && time.Since(t) > defaultRetention:
		problem = fmt.Sprintf("timestamp %s is older than Kafka's default retention of 7 days, and the topic's configs "+
			"cannot be read, so the broker may delete the record within minutes", t.UTC().Format(time.RFC3339))
	default:
		return nil
	}
	return doubt.New(problem, doubt.Choice{To: "give all records the current time", Flag: "--current-time"},
		doubt.Choice{To: "keep their timestamps", Flag: "--keep-time"})
}

func (p *Parser) isFirst(kind string) bool {
	if p.Warn == nil || slices.Contains(p.warned, kind) {
		return false
	}
	p.warned = append(p.warned, kind)
	return true
}
