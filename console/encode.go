package console

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/console/registry"
)

// typedAsJSON marks a field of a form whose JSON is written with a schema.
const typedAsJSON = "schema"

// schemaWait is how long a form waits for a schema registry that does not answer.
var schemaWait = time.Second

// fieldData returns the key or the value of a record.
func fieldData(record *kgo.Record, field string) []byte {
	if field == "key" {
		return record.Key
	}
	return record.Value
}

// decodeForForm returns a key or a value as the JSON that a user can change. ok is false if the
// data names no schema, or the wrong one.
func (c *decoder) decodeForForm(ctx context.Context, data []byte) (text string, ok bool) {
	id, ok := registry.SchemaID(data)
	if !ok || c.schemas == nil {
		return "", false
	}
	codec, err := c.schemas.FindCodec(ctx, id)
	if err != nil {
		return "", false
	}
	decoded, err := codec.Decode(data)
	return string(indented(decoded)), err == nil
}

// nameSchemas returns, for the key and the value, with which schema JSON is written: that of the
// record old, or the latest one of the topic. A field without a schema is missing.
func (c *decoder) nameSchemas(ctx context.Context, topic string, old *kgo.Record) map[string]string {
	if c.schemas == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, schemaWait)
	defer cancel()
	names := map[string]string{}
	for _, field := range []string{"key", "value"} {
		if old != nil {
			if id, ok := registry.SchemaID(fieldData(old, field)); ok {
				names[field] = fmt.Sprintf("schema %d", id)
				continue
			}
		}
		subject := topic + "-" + field
		if latest, err := c.schemas.FindLatest(ctx, subject); err == nil && latest != nil {
			names[field] = "the latest schema of " + subject
		}
	}
	return names
}

// encodeTyped converts JSON that a user has typed to a key or a value. See nameSchemas for the
// schema.
func (c *recordReader) encodeTyped(r *http.Request, field, text string) ([]byte, error) {
	if c.schemas == nil {
		return nil, notFound("This console has no schema registry configured.")
	}
	if from := r.URL.Query().Get("from"); from != "" {
		old, err := c.findAgain(r, from)
		if err != nil {
			return nil, err
		}
		original := fieldData(old, field)
		if id, ok := registry.SchemaID(original); ok {
			codec, err := c.schemas.FindCodec(r.Context(), id)
			if err != nil {
				return nil, registryFailure(err)
			}
			data, err := codec.EncodeLike(original, []byte(text))
			return data, describeMisfit(field, id, err)
		}
	}
	subject := r.PathValue("topic") + "-" + field
	latest, err := c.schemas.FindLatest(r.Context(), subject)
	if err != nil {
		return nil, registryFailure(err)
	}
	if latest == nil {
		return nil, invalid("The schema registry has no subject %s.", safe(subject))
	}
	codec, err := c.schemas.FindCodec(r.Context(), latest.ID)
	if err != nil {
		return nil, registryFailure(err)
	}
	data, err := codec.Encode(latest.ID, []byte(text))
	return data, describeMisfit(field, latest.ID, err)
}

// describeMisfit returns the error for JSON that does not fit its schema.
func describeMisfit(field string, id int32, err error) error {
	if err == nil {
		return nil
	}
	return invalid("The %s does not match schema %d: %s", field, id, sentence(err.Error()))
}
