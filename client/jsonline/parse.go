package jsonline

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/recordjson"
)

// Encoder encodes a key or a value that is JSON. isKey says which. schema is the id that the line
// names, or 0. The result is nil if the data has no schema, and stays as it is.
type Encoder func(isKey bool, schema int32, json []byte) ([]byte, error)

// ErrNoEncoder is the error for JSON that names a schema if there is no Encoder. As text, it would
// break the consumers of the topic.
var ErrNoEncoder = errors.New("it has to be encoded with that schema")

// Replace encodes JSON, and stores the result in data unless it is nil.
func (e Encoder) Replace(data *[]byte, isKey bool, schema int32, json []byte) error {
	field := "value"
	if isKey {
		field = "key"
	}
	switch {
	case e == nil && schema != 0:
		return fmt.Errorf("the %s has %sSchema %d, so %w", field, field, schema, ErrNoEncoder)
	case e == nil || json == nil:
		return nil
	}
	encoded, err := e(isKey, schema, json)
	if err == nil && encoded != nil {
		err = recordjson.CheckText(json) // encoders substitute U+FFFD
	}
	if err != nil {
		return fmt.Errorf("the %s cannot be encoded: %w", field, err)
	}
	if encoded != nil {
		*data = encoded
	}
	return nil
}

// Parser converts the values of a recordjson.Splitter to records for a producer. It ignores their
// topics and offsets.
type Parser struct {
	Encode    Encoder       // can be nil
	Retention time.Duration // after which the topic deletes records by their timestamps; 0 for never
	// Warn is called at most once for each kind of warning, and can be nil.
	Warn func(kind, text string)

	warned []string
}

// maxTimestamp is the limit of kgo, which converts timestamps to nanoseconds and ignores overflows.
const maxTimestamp = math.MaxInt64 / int64(time.Millisecond)

// Parse fills r, and returns the partition that the line specifies, or nil.
func (p *Parser) Parse(text []byte, r *kgo.Record) (partition *int32, err error) {
	parsed, err := recordjson.Parse(text)
	if err != nil {
		return nil, err
	}
	r.Key, r.Value, r.Headers = parsed.Key.Bytes, parsed.Value.Bytes, nil
	if err := p.Encode.Replace(&r.Key, true, parsed.Key.Schema, parsed.Key.JSON); err != nil {
		return nil, err
	}
	if err := p.Encode.Replace(&r.Value, false, parsed.Value.Schema, parsed.Value.JSON); err != nil {
		return nil, err
	}
	if parsed.Unknown != "" && p.isFirst("unknown") {
		p.Warn("unknown", parsed.Unknown+" ignored, as are unknown fields of later records")
	}
	if parsed.HasTime {
		if ms := parsed.Timestamp; ms > maxTimestamp || ms < -maxTimestamp {
			return nil, fmt.Errorf("timestamp %d is not within the years 1678 to 2261: timestamps are milliseconds "+
				"since 1970", ms)
		}
		r.Timestamp = time.UnixMilli(parsed.Timestamp)
		p.checkTime(r.Timestamp)
	}
	if parsed.HeadersUnordered {
		slices.SortStableFunc(parsed.Headers, func(a, b recordjson.Header) int { return strings.Compare(a.Key, b.Key) })
	}
	for _, h := range parsed.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader(h))
	}
	return parsed.Partition, nil
}

// checkTime warns about timestamps that would make a record disappear.
func (p *Parser) checkTime(t time.Time) {
	ms := t.UnixMilli()
	if ms >= 1e9 && ms < 1e10 && p.isFirst("seconds") { // as seconds, the years 2001 to 2286
		p.Warn("seconds", fmt.Sprintf("timestamp %d is in January 1970: timestamps are milliseconds, not seconds", ms))
	}
	if p.Retention > 0 && ms >= 0 && time.Since(t) > p.Retention && p.isFirst("retention") {
		p.Warn("retention", fmt.Sprintf("timestamp %s is older than the topic's retention.ms, so the broker may "+
			"delete such records within minutes", t.UTC().Format(time.RFC3339)))
	}
}

func (p *Parser) isFirst(kind string) bool {
	if p.Warn == nil || slices.Contains(p.warned, kind) {
		return false
	}
	p.warned = append(p.warned, kind)
	return true
}
