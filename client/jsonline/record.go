package jsonline

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/recordjson"
	"weir/schema/records"
)

// Append appends a record as a line of JSON, which weir produce --json can read. Keys and values that are
// not text are in the fields that end with Base64. No function of this file retains a part of a record.
func Append(out []byte, r *kgo.Record) ([]byte, error) {
	return new(view).append(out, r)
}

// AppendDownload is like Append, and adds the readable form of the value unless it is nil. The line
// can be written back without a registry, until that form is edited.
func AppendDownload(out []byte, r *kgo.Record, decoded []byte) ([]byte, error) {
	v := view{decoded: decoded}
	return v.append(out, r)
}

// AppendDecoded is Append for a record whose key or value may be decoded, in the readable form or the
// standard one.
func AppendDecoded(out []byte, r *kgo.Record, key, value records.Decoded, readable bool) ([]byte, error) {
	v := view{key: key, value: value, form: formOf(&key, &value, readable)}
	return v.append(out, r)
}

// AppendNested is AppendDecoded, except that a value without a schema is not a string if it is a JSON object
// or array. A Parser restores its bytes, other than white space around it or in a value of several lines.
func AppendNested(out []byte, r *kgo.Record, key, value records.Decoded, readable bool) ([]byte, error) {
	v := view{key: key, value: value, form: formOf(&key, &value, readable)}
	if text := bytes.Trim(r.Value, " \t\r\n"); value.JSON == nil && isNestable(text) {
		v.value.JSON, v.isValueVerbatim = text, bytes.IndexByte(text, '\n') < 0 && bytes.IndexByte(text, '\r') < 0
		if v.form != "" { // the key's form would apply to the value too
			v.value.Serializer = recordjson.PlainJSON
		}
	}
	return v.append(out, r)
}

func isNestable(text []byte) bool {
	return len(text) > 0 && (text[0] == '{' || text[0] == '[') && json.Valid(text) && recordjson.CheckText(text) == nil
}

func formOf(key, value *records.Decoded, readable bool) string {
	hasSchema := func(d *records.Decoded) bool { return d.JSON != nil && d.Serializer == "" }
	switch {
	case !hasSchema(key) && !hasSchema(value):
		return ""
	case readable:
		return recordjson.Readable
	}
	return recordjson.Standard
}

// view is what a line has in addition to the record, or in place of its bytes.
type view struct {
	key, value      records.Decoded
	isValueVerbatim bool // value.JSON is one line of valid JSON, and keeps its spaces
	form            string
	decoded         []byte // of a download
}

// append returns out unchanged if some decoded JSON is invalid.
func (v *view) append(out []byte, r *kgo.Record) ([]byte, error) {
	line := append(out, '{')
	if r.Topic != "" {
		line = append(appendString(append(line, `"topic":`...), []byte(r.Topic)), ',')
	}
	line = strconv.AppendInt(append(line, `"partition":`...), int64(r.Partition), 10)
	line = strconv.AppendInt(append(line, `,"offset":`...), r.Offset, 10)
	line = appendTime(line, r.Timestamp)

	var keyErr, valueErr, decodedErr error
	if v.key.JSON != nil || isText(r.Key) {
		line, keyErr = appendData(append(line, `,"key":`...), `,"keyBase64":`, r.Key, v.key.JSON)
	} else {
		line = appendBase64Field(line, `,"keyBase64":`, r.Key)
	}
	if line = append(line, `,"value":`...); v.isValueVerbatim {
		line = append(line, v.value.JSON...)
	} else {
		line, valueErr = appendData(line, `,"valueBase64":`, r.Value, v.value.JSON)
	}
	line = appendHeaders(v.appendSchemas(line), r.Headers)
	if v.decoded != nil {
		line = appendStringField(line, `,"decodedSum":`, recordjson.Checksum(v.decoded))
	}
	if len(v.decoded) > 0 {
		line, decodedErr = appendCompact(append(line, `,"decoded":`...), v.decoded)
	}
	if err := cmp.Or(keyErr, valueErr, decodedErr); err != nil {
		return out, fmt.Errorf("offset %d of partition %d is decoded to invalid JSON: %w", r.Offset, r.Partition, err)
	}
	return append(line, "}\n"...), nil
}

// appendTime uses RFC 3339, which ends with the year 9999. Later times, such as the timestamps of a producer
// that counts microseconds, are numbers of milliseconds.
func appendTime(out []byte, t time.Time) []byte {
	if t.IsZero() {
		return out
	}
	out = append(out, `,"time":`...)
	if text, err := t.UTC().AppendText(append(out, '"')); err == nil {
		return append(text, '"')
	}
	return strconv.AppendInt(out, t.UnixMilli(), 10)
}

func isText(data []byte) bool { return data != nil && utf8.Valid(data) }

// appendData appends a key or a value, or null and the field binaryName. decoded is nil without a schema.
func appendData(out []byte, binaryName string, data, decoded []byte) ([]byte, error) {
	switch {
	case decoded == nil && isText(data):
		return appendText(out, data), nil
	case decoded == nil, string(decoded) == "null": // null alone would be read back as a tombstone
		return appendBase64Field(append(out, "null"...), binaryName, data), nil
	}
	return appendCompact(out, decoded)
}

func (v *view) appendSchemas(out []byte) []byte {
	if v.key.ID != 0 {
		out = strconv.AppendInt(append(out, `,"keySchema":`...), int64(v.key.ID), 10)
	}
	if v.value.ID != 0 {
		out = strconv.AppendInt(append(out, `,"valueSchema":`...), int64(v.value.ID), 10)
	}
	out = appendStringField(out, `,"keySchemaGuid":`, v.key.GUID)
	out = appendStringField(out, `,"valueSchemaGuid":`, v.value.GUID)
	out = appendStringField(out, `,"keyMessage":`, v.key.Message)
	out = appendStringField(out, `,"valueMessage":`, v.value.Message)
	out = appendStringField(out, `,"keySchemaIn":`, string(v.key.In))
	out = appendStringField(out, `,"valueSchemaIn":`, string(v.value.In))
	out = appendStringField(out, `,"keyFormat":`, string(v.key.Serializer))
	out = appendStringField(out, `,"valueFormat":`, string(v.value.Serializer))
	return appendStringField(out, `,"form":`, v.form)
}

// appendHeaders appends the object headers, which has the last value of each name, sorted by name. It adds
// headerList if the object loses something: the order, a repeated name, a null value, or one that is not text.
func appendHeaders(out []byte, headers []kgo.RecordHeader) []byte {
	if len(headers) == 0 {
		return out
	}
	sorted := append(make([]kgo.RecordHeader, 0, 16), headers...)
	slices.SortStableFunc(sorted, func(a, b kgo.RecordHeader) int { return strings.Compare(a.Key, b.Key) })
	isComplete := true
	out = append(out, `,"headers":{`...)
	for i, h := range sorted {
		isRepeated := i+1 < len(sorted) && sorted[i+1].Key == h.Key
		isComplete = isComplete && !isRepeated && h.Key == headers[i].Key && isText(h.Value)
		if !isRepeated {
			out = append(appendString(out, []byte(h.Key)), ':')
			out = append(appendString(out, h.Value), ',')
		}
	}
	out[len(out)-1] = '}'
	if isComplete {
		return out
	}
	out = append(out, `,"headerList":[`...)
	for _, h := range headers {
		out = append(appendString(append(out, `{"name":`...), []byte(h.Key)), `,"value":`...)
		out, _ = appendData(out, `,"valueBase64":`, h.Value, nil) // only decoded JSON can fail
		out = append(out, "},"...)
	}
	out[len(out)-1] = ']'
	return out
}
