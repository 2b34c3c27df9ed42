package control

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"
	"unicode/utf8"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/recordjson"
	"weir/schema/remote"
)

// Codec converts the records of one operation between JSON and bytes.
type Codec interface {
	// Encode converts a record in the format of fixtures. It sets only the key, the value and the headers.
	Encode(ctx context.Context, topic string, record []byte) (NewRecord, error)
	// Decode sets the readable key and value.
	Decode(ctx context.Context, r *Record) error
}

// CodecOptions are what a Codec needs for one operation.
type CodecOptions struct {
	RegistryURLs      []string // empty if the broker knows no schema registry
	RegistryUser      string
	RegistryTransport http.RoundTripper
	Form              string // of the operation; see Writing and Query
	Warn              func(text string)
}

// UseCodec enables records with schemas. The weir program and package brokertest call it. The codec of
// the commands is not built in, because it would link a Kafka client into every program with a broker.
func (c *Control) UseCodec(open func(CodecOptions) Codec) { c.codec.Store(&open) }

// openCodec returns a codec with empty caches, because a test may just have registered a schema.
func (c *Control) openCodec(ctx context.Context, o CodecOptions) (Codec, error) {
	open := c.codec.Load()
	if open == nil {
		return nil, invalid("this program has no codec for records with schemas: use the encoded bytes")
	}
	err := c.retry(ctx, "waiting for a broker", func() error {
		v, err := newView(ctx, c)
		if err == nil {
			r := v.server.SchemaClient
			o.RegistryURLs, o.RegistryUser, o.RegistryTransport = r.URLs, r.User, r.Transport
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return (*open)(o), nil
}

func checkForm(form string) error {
	if form != "" && form != recordjson.Readable {
		return invalid("form is %q: use %s, or omit it", form, recordjson.Readable)
	}
	return nil
}

// Writing has records in the format of fixtures.
type Writing struct {
	Topic       string            `json:"topic"`
	Partitioner Partitioner       `json:"partitioner"`
	Records     []json.RawMessage `json:"records"`
	// Form "readable" encodes all values, and all keys if the topic has a schema for them, except Base64.
	Form string `json:"form"`
	// CurrentTime replaces the timestamps of the records.
	CurrentTime bool `json:"current_time"`
}

// WriteResult is the result of WriteJSON.
type WriteResult struct {
	Records  []Written `json:"records"`
	Warnings []string  `json:"warnings,omitempty"`
}

// WriteJSON is Write for records in JSON. If one cannot be encoded, none is written.
func (c *Control) WriteJSON(ctx context.Context, w Writing) (result WriteResult, err error) {
	if err := checkForm(w.Form); err != nil {
		return result, err
	}
	var codec Codec
	records := make([]NewRecord, len(w.Records))
	for i, text := range w.Records {
		r, err := recordjson.Parse(text)
		switch {
		case err != nil:
			return result, invalid("record %d: %v", i+1, err)
		case r.Unknown != "":
			return result, invalid("record %d: %s", i+1, r.Unknown)
		case w.Form != "" || r.Form != "" || r.Edited || r.Key.Encode || r.Value.Encode:
			if codec == nil {
				warn := func(text string) { result.Warnings = append(result.Warnings, text) }
				if codec, err = c.openCodec(ctx, CodecOptions{Form: w.Form, Warn: warn}); err != nil {
					return result, err
				}
			}
			if records[i], err = codec.Encode(ctx, w.Topic, text); err != nil {
				return result, invalid("record %d: %v", i+1, err)
			}
		default:
			records[i] = NewRecord{Key: r.Key.Bytes, Value: r.Value.Bytes}
			for _, h := range r.Headers {
				records[i].Headers = append(records[i].Headers, Header(h))
			}
		}
		if records[i].Partition = r.Partition; r.HasTime && !w.CurrentTime {
			records[i].Timestamp = &r.Timestamp
		}
	}
	result.Warnings = append(result.Warnings, c.SchemaWarnings(ctx, w.Topic, records)...)
	result.Warnings = append(result.Warnings, c.PartitionerWarnings(ctx, w.Topic, w.Partitioner, records)...)
	result.Records, err = c.Write(ctx, w.Topic, w.Partitioner, records)
	return result, err
}

// warningTimeout is how long a warning may delay a write.
const warningTimeout = 2 * time.Second

// SchemaWarnings describes keys and values that are plain text although the topic has a schema for them.
// It returns nothing if the schema registry does not respond.
func (c *Control) SchemaWarnings(ctx context.Context, topic string, records []NewRecord) (warnings []string) {
	hasText := func(header string, data func(NewRecord) []byte) bool {
		return slices.ContainsFunc(records, func(r NewRecord) bool {
			_, _, hasID := schema.ReadID(data(r))
			return len(data(r)) > 0 && !hasID && utf8.Valid(data(r)) &&
				!slices.ContainsFunc(r.Headers, func(h Header) bool { return h.Key == header })
		})
	}
	var parts []string
	if hasText(schema.KeyHeader, func(r NewRecord) []byte { return r.Key }) {
		parts = append(parts, "key")
	}
	if hasText(schema.ValueHeader, func(r NewRecord) []byte { return r.Value }) {
		parts = append(parts, "value")
	}
	v, err := newView(ctx, c)
	if err != nil || len(parts) == 0 || len(v.server.SchemaClient.URLs) == 0 ||
		v.server.SchemaTopic != "" && v.Topic(v.server.SchemaTopic) == nil { // a request would create it
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	config := v.server.SchemaClient
	config.Log = nil
	subjects, _ := remote.New(config).SubjectNames(ctx, topic+"-")
	for _, part := range parts {
		if subject := topic + "-" + part; slices.Contains(subjects, subject) {
			warnings = append(warnings, fmt.Sprintf("a %s is written to topic %s as plain text, although subject %s has "+
				"a schema: to encode it, write the record in the readable form", part, topic, subject))
		}
	}
	return warnings
}

// decode adds the readable form to records.
func (c *Control) decode(ctx context.Context, records []Record) error {
	codec, err := c.openCodec(ctx, CodecOptions{Form: recordjson.Readable})
	if err != nil {
		return err
	}
	for i := range records {
		r := &records[i]
		if err = codec.Decode(ctx, r); err == nil {
			err = httpmemory.FromContext(ctx).Reserve(ctx, len(r.ReadableKey)+len(r.ReadableValue))
		}
		if err != nil {
			return fmt.Errorf("cannot decode offset %d of %s-%d: %w", r.Offset, r.Topic, r.Partition, err)
		}
	}
	return nil
}
