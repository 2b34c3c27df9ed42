package jsonline

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/recordjson"
)

// message is the JSON form of a record. Keys and values that are not text are in the fields that
// end with Base64.
type message struct {
	Topic       string            `json:"topic,omitempty"`
	Partition   int32             `json:"partition"`
	Offset      int64             `json:"offset"`
	Time        moment            `json:"time,omitzero"`
	Key         any               `json:"key,omitempty"` // text, or json.RawMessage
	KeyBase64   []byte            `json:"keyBase64,omitempty"`
	Value       any               `json:"value"` // like Key; nil for none
	ValueBase64 []byte            `json:"valueBase64,omitempty"`
	KeySchema   int32             `json:"keySchema,omitempty"`
	ValueSchema int32             `json:"valueSchema,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	// HeaderList is set if Headers would lose something: the order, a repeated name, a header
	// without a value, or a value that is not text.
	HeaderList []recordjson.ListedHeader `json:"headerList,omitempty"`
}

// moment is the time of a record. JSON has the format of RFC 3339, which ends with the year 9999.
// Later times, such as those of a producer that counts microseconds, are numbers of milliseconds.
type moment struct{ time.Time }

func (m moment) MarshalJSON() ([]byte, error) {
	if y := m.Year(); y < 0 || y > 9999 {
		return strconv.AppendInt(nil, m.UnixMilli(), 10), nil
	}
	return m.Time.MarshalJSON()
}

func split(data []byte) (text *string, binary []byte) {
	switch {
	case data == nil:
		return nil, nil
	case !utf8.Valid(data):
		return nil, data
	}
	s := string(data)
	return &s, nil
}

// Decoded is a key or a value that was decoded with a schema. Without JSON, the data is written as
// it is.
type Decoded struct {
	JSON   json.RawMessage
	Schema int32 // the id of the schema
}

// Text returns the JSON, or else data.
func (d Decoded) Text(data []byte) []byte {
	if d.JSON != nil {
		return d.JSON
	}
	return data
}

// field returns the fields for a key or a value.
func (d Decoded) field(data []byte) (value any, binary []byte) {
	if d.JSON != nil {
		return d.JSON, nil
	}
	text, binary := split(data)
	if text == nil {
		return nil, binary
	}
	return text, nil
}

// Append appends a record as a line of JSON, which weir produce --json can read.
func Append(out []byte, r *kgo.Record) ([]byte, error) {
	return AppendDecoded(out, r, Decoded{}, Decoded{})
}

// AppendDecoded is Append for a record whose key or value was decoded.
func AppendDecoded(out []byte, r *kgo.Record, key, value Decoded) ([]byte, error) {
	m := message{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Time: moment{r.Timestamp.UTC()}}
	m.Key, m.KeyBase64 = key.field(r.Key)
	m.Value, m.ValueBase64 = value.field(r.Value)
	m.KeySchema = key.Schema
	m.ValueSchema = value.Schema
	simple, last := true, ""
	for i, h := range r.Headers {
		if m.Headers == nil {
			m.Headers = map[string]string{}
		}
		m.Headers[h.Key] = string(h.Value)
		entry := recordjson.ListedHeader{Name: h.Key}
		entry.Value, entry.ValueBase64 = split(h.Value)
		m.HeaderList = append(m.HeaderList, entry)
		simple = simple && entry.Value != nil && (i == 0 || last < h.Key)
		last = h.Key
	}
	if simple {
		m.HeaderList = nil
	}
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(m)
	return append(out, b.Bytes()...), err
}
