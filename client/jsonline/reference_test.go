package jsonline

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/recordjson"
	"weir/schema/records"
	"weir/schema/serializer"
)

// This file is the reference for the writer: the same format, described to encoding/json.

type message struct {
	Topic           string            `json:"topic,omitempty"`
	Partition       int32             `json:"partition"`
	Offset          int64             `json:"offset"`
	Time            moment            `json:"time,omitzero"`
	Key             any               `json:"key,omitempty"` // text, or json.RawMessage
	KeyBase64       []byte            `json:"keyBase64,omitempty"`
	Value           any               `json:"value"` // like Key; nil for none
	ValueBase64     []byte            `json:"valueBase64,omitempty"`
	KeySchema       int32             `json:"keySchema,omitempty"`
	ValueSchema     int32             `json:"valueSchema,omitempty"`
	KeySchemaGUID   string            `json:"keySchemaGuid,omitempty"`
	ValueSchemaGUID string            `json:"valueSchemaGuid,omitempty"`
	KeyMessage      string            `json:"keyMessage,omitempty"`
	ValueMessage    string            `json:"valueMessage,omitempty"`
	KeySchemaIn     records.Location  `json:"keySchemaIn,omitempty"`
	ValueSchemaIn   records.Location  `json:"valueSchemaIn,omitempty"`
	KeyFormat       serializer.Format `json:"keyFormat,omitempty"`
	ValueFormat     serializer.Format `json:"valueFormat,omitempty"`
	Form            string            `json:"form,omitempty"`
	Headers         map[string]string `json:"headers,omitempty"`
	// HeaderList is set if Headers would lose something: the order, a repeated name, a header
	// without a value, or a value that is not text.
	HeaderList []listedHeader  `json:"headerList,omitempty"`
	DecodedSum string          `json:"decodedSum,omitempty"`
	Decoded    json.RawMessage `json:"decoded,omitempty"`
}

type listedHeader struct {
	Name        string  `json:"name"`
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"valueBase64,omitempty"`
}

// moment is the time of a record. JSON has the format of RFC 3339, which ends with the year 9999.
// Later times, as from a producer that counts microseconds, are numbers of milliseconds.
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

// field returns the fields for a key or a value. decoded is nil if it has no schema.
func field(data []byte, decoded json.RawMessage) (value any, binary []byte) {
	if string(decoded) == "null" {
		return decoded, data // null alone would be read back as a tombstone
	}
	if decoded != nil {
		return decoded, nil
	}
	text, binary := split(data)
	if text == nil {
		return nil, binary
	}
	return text, nil
}

func marshalNested(out []byte, r *kgo.Record, key, value records.Decoded, readable bool) ([]byte, error) {
	m, text := decodedMessage(key, value, readable), bytes.Trim(r.Value, " \t\r\n")
	if value.JSON != nil || len(text) == 0 || text[0] != '{' && text[0] != '[' || !json.Valid(text) || recordjson.CheckText(text) != nil {
		return marshalMessage(out, r, m, key.JSON, value.JSON)
	}
	if m.Form != "" { // the key's form would apply to the value too
		m.ValueFormat = recordjson.PlainJSON
	}
	if bytes.ContainsAny(text, "\r\n") {
		return marshalMessage(out, r, m, key.JSON, text)
	}
	// The encoder would remove the spaces. It never escapes a slash, so no later field looks like this one.
	const name, placeholder = `"value":`, `"\/"`
	out, err := marshalMessage(out, r, m, key.JSON, json.RawMessage(placeholder))
	if err != nil {
		return out, err
	}
	at := bytes.LastIndex(out, []byte(name+placeholder)) + len(name)
	return slices.Replace(out, at, at+len(placeholder), text...), nil
}

func decodedMessage(key, value records.Decoded, readable bool) message {
	m := message{KeySchema: key.ID, KeySchemaGUID: key.GUID, KeyMessage: key.Message, KeySchemaIn: key.In,
		ValueSchema: value.ID, ValueSchemaGUID: value.GUID, ValueMessage: value.Message, ValueSchemaIn: value.In,
		KeyFormat: key.Serializer, ValueFormat: value.Serializer}
	switch {
	case (key.JSON == nil || key.Serializer != "") && (value.JSON == nil || value.Serializer != ""):
	case readable:
		m.Form = recordjson.Readable
	default:
		m.Form = recordjson.Standard
	}
	return m
}

func marshalMessage(out []byte, r *kgo.Record, m message, key, value json.RawMessage) ([]byte, error) {
	m.Topic, m.Partition, m.Offset, m.Time = r.Topic, r.Partition, r.Offset, moment{r.Timestamp.UTC()}
	m.Key, m.KeyBase64 = field(r.Key, key)
	m.Value, m.ValueBase64 = field(r.Value, value)
	simple, last := true, ""
	for i, h := range r.Headers {
		if m.Headers == nil {
			m.Headers = map[string]string{}
		}
		m.Headers[h.Key] = string(h.Value)
		entry := listedHeader{Name: h.Key}
		entry.Value, entry.ValueBase64 = split(h.Value)
		m.HeaderList = append(m.HeaderList, entry)
		simple = simple && entry.Value != nil && (i == 0 || last < h.Key)
		last = h.Key
	}
	if simple {
		m.HeaderList = nil
	}
	b := bytes.NewBuffer(out)
	if err := jsonv2.MarshalWrite(b, &m, messageOptions); err != nil {
		return out, err
	}
	return append(b.Bytes(), '\n'), nil
}

var messageOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.EscapeForHTML(false))
