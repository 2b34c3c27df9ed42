package recordjson

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"weir/schema/serializer"
)

// line is a record as JSON, with the fields of all formats.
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
	HeaderList      []ListedHeader    `json:"headerList"`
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

// ListedHeader is a header that keeps its place and its bytes.
type ListedHeader struct {
	Name        string  `json:"name"`
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"valueBase64,omitempty"`
}

// Bytes returns the value of the header, nil for null.
func (h *ListedHeader) Bytes() []byte {
	if h.Value != nil {
		return []byte(*h.Value)
	}
	return h.ValueBase64
}

// Header is a header of a record. Value is nil for null.
type Header struct {
	Key   string
	Value []byte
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
func content(field string, raw json.RawMessage, encodings ...*string) (d Data, err error) {
	for _, encoded := range encodings {
		if encoded == nil {
			continue
		}
		if raw != nil {
			return d, fmt.Errorf("want either %s or %s_base64", field, field)
		}
		if d.Bytes, err = base64.StdEncoding.DecodeString(*encoded); err != nil {
			return d, fmt.Errorf("%s_base64: %w", field, err)
		}
		return d, nil
	}
	if raw == nil {
		return d, nil
	}
	d = Data{Bytes: raw, JSON: raw}
	if raw[0] != '"' {
		return d, nil
	}
	if err := checkEscapes(raw); err != nil {
		return d, fmt.Errorf("%s: %w", field, err)
	}
	var text string
	err = json.Unmarshal(raw, &text)
	d.Bytes = []byte(text)
	return d, err
}

// layouts are the forms of a time. A fraction may follow the seconds in each.
var layouts = []string{
	time.RFC3339, "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05Z0700",
	"2006-01-02T15:04:05Z0700",
	"2006-01-02 15:04:05 Z07:00", "2006-01-02 15:04:05 Z0700",
}

// unixMs returns the time of the record in milliseconds since 1970. ok is false if there is none.
func (l *line) unixMs() (ms int64, ok bool, err error) {
	raw := first(l.Timestamp, l.Time, l.TS)
	if raw == nil {
		return 0, false, nil
	}
	if json.Unmarshal(raw, &ms) == nil && ms < math.MaxInt64 {
		return ms, true, nil
	}
	var text string
	if json.Unmarshal(raw, &text) == nil {
		for _, layout := range layouts {
			if t, err := time.Parse(layout, text); err == nil {
				return t.UnixMilli(), true, nil
			}
		}
	}
	return 0, false, fmt.Errorf("timestamp: want milliseconds since 1970 or a time such as "+
		"2026-01-31T12:00:00Z, not %s", raw)
}

// allHeaders returns the headers in their order. They are an object, a list that alternates between
// keys and values like kcat's, a list of objects like rpk's, or a HeaderList. An edit of the object
// changes the headers of the HeaderList: the object has the last value of each name, as text.
func (l *line) allHeaders() ([]Header, error) {
	simple, err := parseHeaders(first(l.Headers))
	if err != nil || l.HeaderList == nil {
		return simple, err
	}
	if l.Headers == nil && l.Offset != nil { // a printed record has both fields, so an edit has deleted the headers
		return nil, nil
	}
	last := map[string]int{}
	for i, h := range l.HeaderList {
		last[h.Name] = i
	}
	edited := map[string][]byte{}
	for _, h := range simple {
		edited[h.Key] = h.Value
	}
	var all []Header
	for i := range l.HeaderList {
		h := &l.HeaderList[i]
		value := h.Bytes()
		if l.Headers != nil {
			text, ok := edited[h.Name]
			if !ok {
				continue
			}
			if i == last[h.Name] && string(text) != string([]rune(string(value))) {
				value = text
			}
		}
		all = append(all, Header{h.Name, value})
	}
	for _, h := range simple {
		if _, listed := last[h.Key]; !listed {
			all = append(all, h)
		}
	}
	return all, nil
}

func parseHeaders(raw json.RawMessage) ([]Header, error) {
	if raw == nil {
		return nil, nil
	}
	if err := checkEscapes(raw); err != nil {
		return nil, fmt.Errorf("headers: %w", err)
	}
	var objects []struct{ Key, Value *string }
	if raw[0] == '[' && Decode(raw, &objects) == nil {
		var all []Header
		for _, h := range objects {
			if h.Key == nil {
				return nil, errors.New("headers: a header has no key")
			}
			all = append(all, newHeader(*h.Key, h.Value))
		}
		return all, nil
	}
	var pairs []*string
	if json.Unmarshal(raw, &pairs) == nil && len(pairs)%2 == 0 {
		var all []Header
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i] == nil {
				return nil, errors.New("headers: a header has no key")
			}
			all = append(all, newHeader(*pairs[i], pairs[i+1]))
		}
		return all, nil
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return nil, errors.New(`headers: want an object, a list of alternating keys and values, or a list of objects ` +
			`with "key" and "value"`)
	}
	var all []Header
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return nil, err
		}
		var value *string
		if err := d.Decode(&value); err != nil {
			return nil, fmt.Errorf("headers: %v: want a string or null", key)
		}
		all = append(all, newHeader(key.(string), value))
	}
	return all, nil
}

func newHeader(key string, value *string) Header {
	if value == nil {
		return Header{Key: key}
	}
	return Header{key, []byte(*value)}
}
