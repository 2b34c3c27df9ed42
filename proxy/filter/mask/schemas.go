package mask

import (
	"context"
	"fmt"
	"time"

	"weir/internal/steady"
	"weir/registry/avro"
	"weir/registry/remote"
	"weir/registry/schema"
	"weir/registry/serde"
)

const (
	// patience is how long a response waits for the schema registry. Consumers fetch the records
	// again after an error, and the answer has often arrived by then.
	patience = 2 * time.Second
	// retryAfter is the pause before the filter asks again for a schema, after the registry did not
	// answer or did not have it. The registries of a cluster learn of a new schema one after the
	// other.
	retryAfter = 500 * time.Millisecond
	maxKnown   = 10_000 // schemas that are kept

	maxConnections = 8 // to each address of the registry
)

// format masks what follows the id of a schema in the data of a record.
type format interface {
	mask(m *editor, paths []path, data []byte) (masked []byte, changed bool, err error)
}

// schemas has the formats of schemas, by their id.
type schemas struct {
	registry *remote.Client
	known    *remote.Cache[schema.ID, format]
}

func newSchemas(c Config) *schemas {
	setup := remote.Config{URLs: c.Registry, MaxConnections: maxConnections}
	if c.User != "" {
		setup.User = c.User + ":" + c.Password
	}
	return &schemas{registry: remote.New(setup), known: remote.NewCache[schema.ID, format](maxKnown)}
}

// missingSchema is the error for a schema that the registry was not asked for yet.
type missingSchema struct{ id schema.ID }

func (m *missingSchema) Error() string {
	return fmt.Sprintf("encoded with schema %s, which is missing", m.id)
}

// find returns the format of a schema, without waiting.
func (s *schemas) find(id schema.ID) (format, error) {
	if f, ok := s.known.Get(id); ok {
		return f, nil
	}
	return nil, &missingSchema{id}
}

// load asks the registry for a schema. It returns false if there is no answer.
func (s *schemas) load(ctx context.Context, id schema.ID) bool {
	if s.known.Outage() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	f, err := s.fetch(ctx, id)
	if isMissing(err) {
		_ = steady.Sleep(ctx, retryAfter) // fetch reports the end of ctx
		f, err = s.fetch(ctx, id)
	}
	if isMissing(err) {
		f = unreadable{fmt.Errorf("encoded with schema %s, which is not in the registry", id)}
	} else if err != nil {
		s.known.SetOutage(err, retryAfter)
		return false
	}
	s.known.Store(id, f, 1)
	return true
}

func isMissing(err error) bool { return remote.IsNotFound(err) || remote.IsUnknownID(err) }

func (s *schemas) fetch(ctx context.Context, id schema.ID) (format, error) {
	found, err := s.registry.GetByID(ctx, id, "")
	if err != nil {
		return nil, err
	}
	imports, err := s.registry.GetImports(ctx, found.References)
	if err != nil {
		return nil, err
	}
	return newFormat(id, schema.Type(found.Format()), found.Text, imports), nil
}

// unreadable is the format of a schema that cannot be used.
type unreadable struct{ why error }

func (u unreadable) mask(*editor, []path, []byte) ([]byte, bool, error) { return nil, false, u.why }

// jsonFormat is JSON with a JSON Schema.
type jsonFormat struct{}

func (jsonFormat) mask(m *editor, paths []path, data []byte) ([]byte, bool, error) {
	return m.maskJSON(paths, data)
}

// newFormat returns the format of a schema.
func newFormat(id schema.ID, kind schema.Type, text string, imports []schema.Import) format {
	var err error
	switch kind {
	case schema.JSONSchema:
		return jsonFormat{}
	case schema.Avro:
		var parsed *avro.Schema
		if parsed, err = avro.Parse(text, imports); err == nil {
			return &avroFormat{parsed.Type}
		}
	case schema.Protobuf:
		var codec *serde.Codec
		if codec, err = serde.NewCodec(kind, text, imports); err == nil {
			return &protobufFormat{codec}
		}
	default:
		err = fmt.Errorf("the type %.50q is unknown", kind)
	}
	return unreadable{fmt.Errorf("encoded with schema %s, which cannot be used: %w", id, err)}
}
