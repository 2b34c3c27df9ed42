package v3

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/services/rest/cluster"
	"weir/services/rest/schemas"
)

// schemaTypes are the types of values that need a schema, with their names in the registry.
var schemaTypes = map[string]schema.Type{
	"AVRO":       schema.Avro,
	"JSONSCHEMA": schema.JSONSchema,
	"PROTOBUF":   schema.Protobuf,
}

var typeNames = map[schema.Type]string{
	schema.Avro:       "AVRO",
	schema.JSONSchema: "JSONSCHEMA",
	schema.Protobuf:   "PROTOBUF",
}

// encodeWithSchema returns the bytes of a value whose schema is in a registry.
func (a *API) encodeWithSchema(
	ctx context.Context, topic string, isKey bool, body *dataBody,
) ([]byte, *dataAnswer, error) {
	if a.Schemas == nil {
		return nil, nil, invalidPayload("Schema Registry must be configured when using schemas.")
	}
	if err := body.checkSchema(); err != nil {
		return nil, nil, err
	}
	s, err := a.findSchema(ctx, topic, isKey, body)
	if err != nil {
		return nil, nil, err
	}
	answer := &dataAnswer{
		Type:          typeNames[s.Type],
		Subject:       s.Subject,
		SchemaID:      s.ID,
		SchemaVersion: s.Version,
		Size:          -1,
	}
	if isNull(body.Data) {
		return nil, answer, nil
	}
	data, err := s.Encode(body.Data)
	if err != nil {
		return nil, nil, badRecord("%s", err)
	}
	answer.Size = len(data)
	return data, answer, nil
}

// checkSchema refuses fields that exclude each other.
func (d *dataBody) checkSchema() error {
	named := 0
	for _, isThere := range []bool{d.SchemaID != nil, d.SchemaVersion != nil, d.Schema != nil} {
		if isThere {
			named++
		}
	}
	switch {
	case named > 1:
		return badRequest("Use only one of schema_id, schema_version and schema")
	case d.Subject != "" && d.Strategy != "":
		return badRequest("Use only one of subject and subject_name_strategy")
	case d.Type != "" && d.Schema == nil:
		return badRequest("The type %s needs a schema. Omit the type if the registry has the schema", d.Type)
	case d.Type == "" && d.Schema != nil:
		return badRequest("A schema needs a type: AVRO, PROTOBUF or JSONSCHEMA")
	}
	return nil
}

// findSchema finds the schema of a value, and registers a schema that the registry does not have.
func (a *API) findSchema(
	ctx context.Context, topic string, isKey bool, d *dataBody,
) (*schemas.Schema, error) {
	switch {
	case d.SchemaID != nil:
		return a.findSchemaID(ctx, topic, isKey, d)
	case d.Schema != nil:
		return a.registerSchema(ctx, topic, isKey, d)
	}
	subject, err := d.subject(topic, isKey, nil)
	if err != nil {
		return nil, err
	}
	if d.SchemaVersion == nil {
		s, err := a.Schemas.GetLatest(ctx, subject)
		return s, explainSchema(err, "Error when fetching latest schema version. subject = %s",
			subject)
	}
	s, err := a.Schemas.GetVersion(ctx, subject, int32(*d.SchemaVersion))
	var missing *schemas.Error
	if errors.As(err, &missing) && missing.Code != cluster.CodeForbidden {
		return nil, badRecord("Schema does not exist for subject: %s, version: %d", subject,
			*d.SchemaVersion)
	}
	return s, explainSchema(err, "Error when fetching schema by version. subject = %s", subject)
}

func (a *API) findSchemaID(
	ctx context.Context, topic string, isKey bool, d *dataBody,
) (*schemas.Schema, error) {
	known, _ := d.subject(topic, isKey, nil) // "" if the strategy needs the schema
	s, err := a.Schemas.Get(ctx, int32(*d.SchemaID), known)
	if err != nil {
		return nil, explainSchema(err, "Error when fetching schema by id. schemaId = %d",
			*d.SchemaID)
	}
	subject, err := d.subject(topic, isKey, s)
	if err != nil {
		return nil, err
	}
	s, err = a.Schemas.Find(ctx, subject, s)
	return s, explainSchema(err, "Error when fetching schema version. subject = %s", subject)
}

func (a *API) registerSchema(
	ctx context.Context, topic string, isKey bool, d *dataBody,
) (*schemas.Schema, error) {
	lease, cost := httpmemory.FromContext(ctx), httpmemory.SchemaCost(*d.Schema)
	if err := lease.Reserve(ctx, cost); err != nil {
		return nil, err
	}
	defer lease.Release(cost) // the next records of a stream need it
	s, err := a.Schemas.Parse(schemaTypes[d.Type], *d.Schema)
	if err != nil {
		return nil, unprocessable(codeInvalidSchema, fmt.Sprintf(
			"Invalid schema: Error when parsing raw schema. format = %s, schema = %s: %s", d.Type,
			shorten([]byte(*d.Schema)), err))
	}
	subject, err := d.subject(topic, isKey, s)
	if err != nil {
		return nil, err
	}
	s, err = a.Schemas.Register(ctx, subject, s)
	return s, explainSchema(err, "Error when registering schema. format = %s, subject = %s", d.Type,
		subject)
}

// subject returns the subject in which a schema is. Some strategies need the schema for this, which
// is nil if it is not known yet.
func (d *dataBody) subject(topic string, isKey bool, s *schemas.Schema) (string, error) {
	if d.Subject != "" {
		return d.Subject, nil
	}
	prefix := ""
	switch d.Strategy {
	case "", "TOPIC_NAME":
		if isKey {
			return topic + "-key", nil
		}
		return topic + "-value", nil
	case "RECORD_NAME":
	case "TOPIC_RECORD_NAME":
		prefix = topic + "-"
	default:
		return "", badRequest("The subject_name_strategy %.100q is not TOPIC_NAME, RECORD_NAME or "+
			"TOPIC_RECORD_NAME", d.Strategy)
	}
	switch {
	case s == nil:
		return "", badRecord("Cannot use schema_subject_strategy=%s without schema_id or schema.",
			d.Strategy)
	case s.RecordName() == "":
		return "", badRecord("Cannot use schema_subject_strategy=%s, because the schema has no name",
			d.Strategy)
	}
	return prefix + s.RecordName(), nil
}

// explainSchema returns the error for a schema that the registry does not have or does not accept,
// or nil.
func explainSchema(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	message := fmt.Sprintf(format, args...) + ": " + err.Error()
	var refused *schemas.Error
	if errors.As(err, &refused) && refused.Code == cluster.CodeForbidden {
		return &apiError{http.StatusForbidden, cluster.CodeForbidden, message}
	}
	return unprocessable(codeSerialization, "Error serializing message. "+message)
}
