package v3

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/services/rest/cluster"
)

// recordBody is a record as clients write it.
type recordBody struct {
	Partition *count       `json:"partition_id"`
	Headers   []headerBody `json:"headers"`
	Key       *dataBody    `json:"key"`
	Value     *dataBody    `json:"value"`
	Timestamp *instant     `json:"timestamp"`
}

type headerBody struct {
	Name  *string `json:"name"`
	Value *string `json:"value"` // in base64
}

// dataBody is a key or a value.
type dataBody struct {
	Type          string          `json:"type"`
	Subject       string          `json:"subject"`
	Strategy      string          `json:"subject_name_strategy"`
	SchemaID      *count          `json:"schema_id"`
	SchemaVersion *count          `json:"schema_version"`
	Schema        *string         `json:"schema"`
	Data          json.RawMessage `json:"data"`
}

// data returns the JSON of a key or a value, or nil.
func (d *dataBody) data() json.RawMessage {
	if d == nil {
		return nil
	}
	return d.Data
}

// recordAnswer says what became of a record.
type recordAnswer struct {
	ID        string      `json:"id,omitempty"`         // only in a batch
	Code      int         `json:"error_code,omitempty"` // only in a stream
	Cluster   string      `json:"cluster_id"`
	Topic     string      `json:"topic_name"`
	Partition int32       `json:"partition_id"`
	Offset    int64       `json:"offset"`
	Timestamp string      `json:"timestamp"`
	Key       *dataAnswer `json:"key,omitempty"`
	Value     *dataAnswer `json:"value,omitempty"`
}

// dataAnswer says how a key or a value was encoded.
type dataAnswer struct {
	Type          string `json:"type"`
	Subject       string `json:"subject,omitempty"`
	SchemaID      int32  `json:"schema_id,omitempty"`
	SchemaVersion int32  `json:"schema_version,omitempty"`
	Size          int    `json:"size"` // -1 without data
}

// newRecord returns the record that a client has described, and the part of the answer that is
// known already.
func (a *API) newRecord(
	ctx context.Context, topic string, body *recordBody,
) (*kgo.Record, *recordAnswer, error) {
	r := &kgo.Record{Topic: topic, Partition: cluster.AnyPartition}
	if body.Partition != nil {
		if *body.Partition < 0 {
			return nil, nil, errPartitionNotFound
		}
		r.Partition = int32(*body.Partition)
	}
	if body.Timestamp != nil {
		r.Timestamp = time.Time(*body.Timestamp)
		if !canStore(r.Timestamp) {
			return nil, nil, errTimestamp
		}
	}
	answer := &recordAnswer{Topic: topic}
	var err error
	if r.Headers, err = newHeaders(body.Headers); err != nil {
		return nil, nil, err
	}
	if r.Key, answer.Key, err = a.encode(ctx, topic, true, body.Key); err != nil {
		return nil, nil, err
	}
	if r.Value, answer.Value, err = a.encode(ctx, topic, false, body.Value); err != nil {
		return nil, nil, err
	}
	return r, answer, nil
}

func newHeaders(all []headerBody) ([]kgo.RecordHeader, error) {
	var out []kgo.RecordHeader
	for _, h := range all {
		if h.Name == nil {
			return nil, missingField("headers.name")
		}
		header := kgo.RecordHeader{Key: *h.Name}
		if h.Value != nil {
			value, err := decodeBase64(*h.Value)
			if err != nil {
				return nil, badRequest("The value of the header %.100q is not a valid base64 "+
					"string: %s", *h.Name, err)
			}
			header.Value = value
		}
		out = append(out, header)
	}
	return out, nil
}

// encode returns the bytes of a key or a value, and nil if it has no data.
func (a *API) encode(
	ctx context.Context, topic string, isKey bool, body *dataBody,
) ([]byte, *dataAnswer, error) {
	if body == nil {
		return nil, nil, nil
	}
	if err := body.check(); err != nil {
		return nil, nil, err
	}
	encode := encoders[body.Type]
	if encode == nil {
		return a.encodeWithSchema(ctx, topic, isKey, body)
	}
	answer := &dataAnswer{Type: body.Type, Size: -1}
	if isNull(body.Data) {
		return nil, answer, nil
	}
	data, err := encode(body.Data)
	answer.Size = len(data)
	return data, answer, err
}

func isNull(data json.RawMessage) bool { return string(data) == "null" }

// encoders are for the types that need no schema. They return an empty slice for empty data, and
// never nil.
var encoders = map[string]func(json.RawMessage) ([]byte, error){
	"BINARY": encodeBinary,
	"JSON":   encodeJSON,
	"STRING": encodeString,
}

func encodeBinary(raw json.RawMessage) ([]byte, error) {
	var text string
	if raw[0] != '"' || json.Unmarshal(raw, &text) != nil {
		return nil, badRecord("data=%s is not a base64 string.", shorten(raw))
	}
	data, err := decodeBase64(text)
	if err != nil {
		return nil, badRecord("data=%s is not a valid base64 string.", shorten(raw))
	}
	return data, nil
}

// encodeJSON only removes spaces, so that numbers keep all their digits. It uses the memory of its
// argument.
func encodeJSON(raw json.RawMessage) ([]byte, error) {
	out := raw[:0]
	inString := false
	for i := 0; i < len(raw); i++ {
		c := raw[i]
		switch {
		case inString && c == '\\':
			out = append(out, c)
			i++ // valid JSON does not end here
			c = raw[i]
		case c == '"':
			inString = !inString
		case !inString && (c == ' ' || c == '\t' || c == '\n' || c == '\r'):
			continue
		}
		out = append(out, c)
	}
	return out, nil
}

func encodeString(raw json.RawMessage) ([]byte, error) {
	if raw[0] != '"' {
		return nil, badRecord("data=%s is not a string.", shorten(raw))
	}
	if bytes.IndexByte(raw, '\\') < 0 && utf8.Valid(raw) {
		return raw[1 : len(raw)-1], nil
	}
	var text string
	err := json.Unmarshal(raw, &text)
	return []byte(text), err
}

// decodeBase64 accepts data without the equals signs at its end, as Java does.
func decodeBase64(text string) ([]byte, error) {
	return base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
}

// shorten keeps errors readable that quote a client's data.
func shorten(data []byte) string {
	const limit = 100
	if len(data) <= limit {
		return string(data)
	}
	return strings.ToValidUTF8(string(data[:limit]), "") + "…"
}

// check refuses fields that exclude each other.
func (d *dataBody) check() error {
	hasSchema := d.Subject != "" || d.Strategy != "" || d.SchemaID != nil ||
		d.SchemaVersion != nil || d.Schema != nil
	switch {
	case d.Data == nil:
		return missingField("data")
	case d.Type != "" && encoders[d.Type] == nil && schemaTypes[d.Type] == "":
		return badRequest("The type %.100q is not BINARY, JSON, STRING, AVRO, PROTOBUF or "+
			"JSONSCHEMA", d.Type)
	case encoders[d.Type] != nil && hasSchema:
		return badRequest("A %s value has no schema: omit subject, schema_id and the other "+
			"schema fields", d.Type)
	}
	return nil
}
