package jsonline

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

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

	CurrentTime bool          // ignores the timestamps of lines
	Retention   time.Duration // after which the topic deletes records by their timestamps; 0 for never
	// Warn is called at most once for each kind of warning, and can be nil.
	Warn func(kind, text string)

	warned    []string
	latest    [2]lookup            // by part
	described map[records.Ref]bool // by checkSchema
}

// maxTimestamp is the limit of kgo, which converts timestamps to nanoseconds and ignores overflows.
const maxTimestamp = math.MaxInt64 / int64(time.Millisecond)

// ParseRecord fills r, whose topic is set, and returns the partition that the line specifies, or nil.
func (p *Parser) ParseRecord(ctx context.Context, text []byte, r *kgo.Record) (partition *int32, err error) {
	parsed, err := recordjson.Parse(text)
	if err != nil {
		return nil, err
	}
	r.Key, r.Value, r.Headers = parsed.Key.Bytes, parsed.Value.Bytes, nil
	if parsed.Unknown != "" && p.isFirst("unknown") {
		p.Warn("unknown", parsed.Unknown+" ignored, as are unknown fields of later records")
	}
	if parsed.HasTime && !p.CurrentTime {
		if ms := parsed.Timestamp; ms > maxTimestamp || ms < -maxTimestamp {
			return nil, fmt.Errorf("timestamp %d is not within the years 1678 to 2261: timestamps are milliseconds "+
				"since 1970", ms)
		}
		r.Timestamp = time.UnixMilli(parsed.Timestamp)
		p.CheckTime(r.Timestamp)
	}
	if parsed.HeadersUnordered {
		slices.SortStableFunc(parsed.Headers, func(a, b recordjson.Header) int { return strings.Compare(a.Key, b.Key) })
	}
	for _, h := range parsed.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader(h))
	}
	if err := p.encode(ctx, r, records.Key, parsed.Key, parsed.Form); err != nil {
		return nil, err
	}
	if parsed.Decoded != nil && !parsed.Value.Encode {
		return parsed.Partition, p.applyDecoded(ctx, r, &parsed)
	}
	if parsed.Edited {
		return nil, errors.New(`the line has both a value to encode and an edited "decoded": remove one`)
	}
	return parsed.Partition, p.encode(ctx, r, records.Value, parsed.Value, parsed.Form)
}

// CheckTime warns about timestamps that would make a record disappear. ParseRecord calls it.
func (p *Parser) CheckTime(t time.Time) {
	ms := t.UnixMilli()
	if ms >= 1e9 && ms < 1e10 && p.isFirst("seconds") { // as seconds, the years 2001 to 2286
		p.Warn("seconds", fmt.Sprintf("timestamp %d is in January 1970: timestamps are milliseconds, not seconds", ms))
	}
	if p.Retention > 0 && ms >= 0 && time.Since(t) > p.Retention && p.isFirst("retention") {
		p.Warn("retention", fmt.Sprintf("timestamp %s is older than the topic's retention.ms, so the broker may "+
			"delete such records within minutes; to keep them, produce them with the current time", t.UTC().Format(time.RFC3339)))
	}
}

func (p *Parser) isFirst(kind string) bool {
	if p.Warn == nil || slices.Contains(p.warned, kind) {
		return false
	}
	p.warned = append(p.warned, kind)
	return true
}
