package v2

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/records"
	"weir/schema/serde"
	"weir/services/rest/cluster"
	"weir/services/rest/schemas"
)

// schemaTypes has the types of schemas, by the types of bodies.
var schemaTypes = map[string]schema.Type{
	avroType:       schema.Avro,
	protobufType:   schema.Protobuf,
	jsonSchemaType: schema.JSONSchema,
}

// unusable refuses a request because of its schemas or of a value that does not fit to them.
func unusable(code int, message string) *cluster.Error {
	return &cluster.Error{Status: http.StatusUnprocessableEntity, Code: code, Message: message}
}

var errNoRegistry = unusable(42206,
	"Payload error. Schema Registry must be configured when using schemas.")

// chooseEncoders returns how the keys and values of a request become bytes.
func (a *API) chooseEncoders(
	ctx context.Context, q *request, body *produceRequest,
) (*encoders, error) {
	switch {
	case q.sends == binaryType:
		return &encoders{key: encodeBinary, value: encodeBinary}, nil
	case q.sends == jsonType:
		return &encoders{key: encodeJSON, value: encodeJSON}, nil
	case a.Schemas == nil:
		return nil, errNoRegistry
	}
	key, err := a.findSchema(ctx, q, "-key", body.KeySchemaID, body.KeySchema)
	if err != nil {
		return nil, err
	}
	value, err := a.findSchema(ctx, q, "-value", body.ValueSchemaID, body.ValueSchema)
	if err != nil {
		return nil, err
	}
	e := &encoders{
		key:   refuseAll(42201, "Request includes keys but does not include key schema"),
		value: refuseAll(42202, "Request includes values but does not include value schema"),
	}
	if key != nil {
		e.key = encodeWith(key)
		e.keyID = &key.ID
	}
	if value != nil {
		e.value = encodeWith(value)
		e.valueID = &value.ID
	}
	return e, nil
}

func refuseAll(code int, message string) encoder {
	return func(json.RawMessage) ([]byte, error) { return nil, unusable(code, message) }
}

func encodeWith(s *schemas.Schema) encoder {
	return func(value json.RawMessage) ([]byte, error) { return s.Encode(value) }
}

// findSchema returns the schema that a request names by its id or by its text, and nil if the
// request does neither. The schema becomes a version of the topic's subject.
func (a *API) findSchema(
	ctx context.Context, q *request, suffix string, id *number, text *word,
) (*schemas.Schema, error) {
	subject := q.PathValue("topic") + suffix
	kind := schemaTypes[q.sends]
	switch {
	case id != nil && text != nil:
		return nil, unprocessable("a request must have either a schema id or a schema, not both")
	case id != nil:
		found, err := a.Schemas.Get(ctx, int32(*id), subject)
		if err != nil {
			return nil, explainRegistry(err, "fetching schema by id. schemaId = %d", *id)
		}
		if found.Type != kind {
			return nil, unusable(42205, fmt.Sprintf("Invalid schema: schema %d is of type %s, not %s",
				*id, found.Type, kind))
		}
		if _, err := a.Schemas.Find(ctx, subject, found); err != nil {
			return nil, explainRegistry(err, "fetching schema version. subject = %s", subject)
		}
		return found, nil // the same text can have another id, and other rules, in the subject
	case text != nil:
		cost := httpmemory.SchemaCost(string(*text))
		if err := httpmemory.FromContext(ctx).Reserve(ctx, cost); err != nil {
			return nil, err
		}
		parsed, err := a.Schemas.Parse(kind, string(*text))
		if err != nil {
			return nil, unusable(42205, "Invalid schema: "+err.Error())
		}
		registered, err := a.Schemas.Register(ctx, subject, parsed)
		if err != nil {
			return nil, explainRegistry(err, "registering schema. subject = %s", subject)
		}
		return registered, nil
	}
	return nil, nil
}

// explainRegistry returns the error for a schema that the registry has refused, or could not be
// asked for.
func explainRegistry(err error, action string, args ...any) error {
	message := "Error serializing message. Error when " + fmt.Sprintf(action, args...) + "\n" +
		err.Error()
	var refused *schemas.Error
	if errors.As(err, &refused) {
		message += fmt.Sprintf("; error code: %d", refused.Code)
		if refused.Code == cluster.CodeForbidden {
			return &cluster.Error{Status: http.StatusForbidden, Code: refused.Code, Message: message}
		}
	}
	return unusable(42207, message)
}

// chooseDecoder returns how the bytes of records become JSON.
func (a *API) chooseDecoder(ctx context.Context, format string) decoder {
	switch format {
	case binaryType:
		return decodeBinary
	case jsonType:
		return decodeJSON
	}
	return func(r *kgo.Record, p records.Part) (any, error) { return a.decodeWithSchema(ctx, r, p) }
}

// decodeWithSchema decodes a key or a value by the schema in its id header, or else by that in its prefix. An
// application may have copied the header from another record.
func (a *API) decodeWithSchema(ctx context.Context, r *kgo.Record, p records.Part) (any, error) {
	if a.Schemas == nil {
		return nil, errNoRegistry
	}
	data, subject := p.Of(r), p.Subject(r.Topic)
	var headerErr error
	if id, index, ok := schema.ReadID(p.IDHeader(r)); ok {
		// A codec expects a prefix, and ignores its id.
		value, err := a.decodeByID(ctx, id, subject, append(schema.ID{Number: 1}.Encode(index), data...))
		if err == nil {
			return value, nil
		}
		headerErr = err
	}
	id, ok := serde.SchemaID(data)
	if !ok {
		return nil, cmp.Or(headerErr, errors.New("it does not begin with a schema id"))
	}
	value, err := a.decodeByID(ctx, schema.ID{Number: id}, subject, data)
	if err != nil {
		return nil, cmp.Or(headerErr, err)
	}
	return value, nil
}

func (a *API) decodeByID(ctx context.Context, id schema.ID, subject string, data []byte) (any, error) {
	s, err := a.Schemas.GetByID(ctx, id, subject)
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", id, err)
	}
	text, err := s.Decode(data)
	if err != nil {
		return nil, err
	}
	return compactJSON(text)
}
