package recordjson

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"time"

	"weir/schema/serializer"
)

// line is a record as JSON, with the fields of all formats. reader.readField has a case for each.
type line struct {
	Partition *int32          `json:"partition"`
	Key       json.RawMessage `json:"key"`
	Value     json.RawMessage `json:"value"`
	Headers   json.RawMessage `json:"headers"`
	Topic     *string         `json:"topic"`
	Offset    *int64          `json:"offset"`

	// Fields of weir consume --json.
	Time            json.RawMessage   `json:"time"`
	KeyBase64       *string           `json:"keyBase64"`
	ValueBase64     *string           `json:"valueBase64"`
	HeaderList      []listedHeader    `json:"headerList"`
	KeySchema       int32             `json:"keySchema"` // the id of the schema of a decoded key
	ValueSchema     int32             `json:"valueSchema"`
	KeySchemaGUID   string            `json:"keySchemaGuid"`
	ValueSchemaGUID string            `json:"valueSchemaGuid"`
	KeyMessage      string            `json:"keyMessage"`
	ValueMessage    string            `json:"valueMessage"`
	KeySchemaIn     string            `json:"keySchemaIn"`
	ValueSchemaIn   string            `json:"valueSchemaIn"`
	KeyFormat       serializer.Format `json:"keyFormat"`
	ValueFormat     serializer.Format `json:"valueFormat"`
	Form            string            `json:"form"`

	// Decoded is a readable copy of the value in the console's downloads.
	Decoded    json.RawMessage `json:"decoded"`
	DecodedSum string          `json:"decodedSum"` // see Checksum

	// Fields of the files that people write.
	Timestamp        json.RawMessage `json:"timestamp"`
	KeyUnderscored   *string         `json:"key_base64"`
	ValueUnderscored *string         `json:"value_base64"`

	// Fields of kcat -J.
	Payload json.RawMessage `json:"payload"`
	TS      json.RawMessage `json:"ts"`
	TSType  *string         `json:"tstype"`
	Broker  *int32          `json:"broker"`
}

// hasValue reports whether the line has a field for the value, even if it is null.
func (l *line) hasValue() bool {
	return l.Value != nil || l.Payload != nil || l.ValueBase64 != nil || l.ValueUnderscored != nil
}

// first returns the first JSON value that is neither missing nor null.
func first(values ...json.RawMessage) json.RawMessage {
	for _, v := range values {
		if v != nil && string(v) != "null" {
			return v
		}
	}
	return nil
}

// content returns a key or a value. For a JSON string, the bytes are its characters. Other JSON is
// used as it is written.
func (t *tokens) content(field string, raw json.RawMessage, encodings ...*string) (d Data, err error) {
	for _, encoded := range encodings {
		if encoded == nil {
			continue
		}
		if raw != nil {
			return d, fmt.Errorf("want either %s or %s_base64", field, field)
		}
		if d.Bytes, err = t.decode(base64.StdEncoding.AppendDecode, []byte(*encoded)); err != nil {
			return d, fmt.Errorf("%s_base64: %w", field, err)
		}
		return d, nil
	}
	if raw == nil {
		return d, nil
	}
	if d.JSON = raw; raw[0] != '"' {
		d.Bytes = raw
	} else if d.Bytes, err = t.unquote(raw); err != nil {
		return d, fmt.Errorf("%s: %w", field, cmp.Or(checkEscapes(raw), err))
	}
	return d, nil
}

// layouts are the forms of a time. A fraction may follow the seconds in each.
var layouts = []string{
	time.RFC3339, "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05Z0700",
	"2006-01-02T15:04:05Z0700",
	"2006-01-02 15:04:05 Z07:00", "2006-01-02 15:04:05 Z0700",
}

// unixMs returns the time of the record in milliseconds since 1970. ok is false if there is none.
func (r *reader) unixMs() (ms int64, ok bool, err error) {
	raw := first(r.line.Timestamp, r.line.Time, r.line.TS)
	if raw == nil {
		return 0, false, nil
	}
	if text, _ := r.unquote(raw); text != nil { // no layout has U+FFFD
		for _, layout := range layouts {
			if t, err := time.Parse(layout, string(text)); err == nil {
				return t.UnixMilli(), true, nil
			}
		}
	} else if ms, err := strconv.ParseInt(string(raw), 10, 64); err == nil && ms < math.MaxInt64 {
		return ms, true, nil
	}
	return 0, false, fmt.Errorf("timestamp: want milliseconds since 1970 or a time such as "+
		"2026-01-31T12:00:00Z, not %s", raw)
}
