package mask

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"weir/internal/sys/steady"
	"weir/internal/text/repeats"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/remote"
	"weir/schema/serde"
)

const (
	// patience is how long a response waits for the schema registry. Consumers fetch the records
	// again after an error, and the answer has often arrived by then.
	patience = 2 * time.Second
	// retryAfter is the pause before the filter asks again for a schema, after the registry did not
	// answer or did not have it. The registries of a cluster learn of a new schema one after the
	// other.
	retryAfter = 500 * time.Millisecond
	// recheckAfter is how long the meaning of an id is trusted. Another context can get the same id,
	// and its subject can get a new version.
	recheckAfter = 10 * time.Second
	// recheckTimeout replaces patience for a recheck, whose last result is good enough until it ends.
	recheckTimeout = 250 * time.Millisecond
	// lookupTimeout limits a lookup, which continues when a response no longer waits for it.
	lookupTimeout = 30 * time.Second
	maxKnown      = 10_000 // schemas that are kept

	maxConnections = 8 // to each address of the registry
)

// format masks what follows the id of a schema in the data of a record.
type format interface {
	mask(m *editor, paths []path, data []byte) (masked []byte, changed bool, err error)
}

// schemaKey identifies a schema. Each context of a registry has its own ids, so the subject of the
// record's topic and part belongs to it.
type schemaKey struct {
	id      schema.ID
	subject subject
}

// subject names the subject of a key or value, as Confluent's TopicNameStrategy does.
type subject struct {
	topic topicNames
	isKey bool
}

func (s subject) names() []string {
	suffix := "-value"
	if s.isKey {
		suffix = "-key"
	}
	return []string{s.topic.client + suffix, s.topic.broker + suffix}
}

// topicNames are a topic's names for clients and for brokers. They differ after a tenant filter.
type topicNames struct{ client, broker string }

// meaning is what an id has meant at the last lookup.
type meaning struct {
	format   format    // nil if the registry has responded, but not with all versions
	versions []version // for Protobuf: see loadVersions
	// isDecided means that the id belonged to the subject, or was ambiguous.
	isDecided bool
}

// schemas has the formats of schemas.
type schemas struct {
	registry *remote.Client
	known    *remote.Cache[schemaKey, format]               // for recheckAfter
	last     *remote.Cache[schemaKey, meaning]              // without expiry, for the outages of the registry
	codecs   *remote.Cache[[sha256.Size]byte, *serde.Codec] // of versions
	log      *slog.Logger
	logged   repeats.Filter // by topic
}

func newSchemas(setup remote.Config, log *slog.Logger) *schemas {
	setup.MaxConnections = maxConnections
	return &schemas{registry: remote.New(setup), known: remote.NewCache[schemaKey, format](maxKnown),
		last:   remote.NewCache[schemaKey, meaning](maxKnown),
		codecs: remote.NewCache[[sha256.Size]byte, *serde.Codec](maxKnown), log: log}
}

// missingSchema is the error for a schema that the registry was not asked for yet.
type missingSchema struct{ key schemaKey }

func (m *missingSchema) Error() string {
	return fmt.Sprintf("encoded with schema %s, which is missing", m.key.id)
}

// find returns the format of a schema, without waiting.
func (s *schemas) find(key schemaKey) (format, error) {
	if f, ok := s.known.Get(key); ok {
		return f, nil
	}
	return nil, &missingSchema{key}
}

// load asks the registry for a schema, and reports whether find has it now.
func (s *schemas) load(ctx context.Context, key schemaKey) bool {
	if s.known.Outage() == nil {
		timeout := patience
		_, isKnown := s.last.Get(key)
		if isKnown {
			timeout = recheckTimeout
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		_, err := s.known.Start(key, func() (format, error) { return s.lookUp(key) }).Wait(ctx)
		if err == nil {
			return true
		}
		if !isKnown {
			s.known.SetOutage(err, retryAfter)
		}
	}
	return s.keepLast(key)
}

// keepLast lets find return the last format of a schema again, if there is one.
func (s *schemas) keepLast(key schemaKey) bool {
	last, _ := s.last.Get(key)
	if last.format != nil {
		s.known.StoreFor(recheckAfter, key, last.format, 1)
	}
	return last.format != nil
}

// lookUp fetches a schema and stores its format. The error means that the registry has not decided.
func (s *schemas) lookUp(key schemaKey) (format, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	subjects := key.subject.names()
	m, _ := s.last.Get(key)
	isKnown := m.format != nil
	found, err := s.registry.Resolve(ctx, key.id, subjects...)
	if isMissing(err) && !isKnown {
		_ = steady.Sleep(ctx, retryAfter) // Resolve reports the end of ctx
		found, err = s.registry.Resolve(ctx, key.id, subjects...)
	}
	// Records outlive the deletion of their schema. The id then keeps its meaning, even if another
	// context's schema is now the only match.
	switch {
	case err == nil && (found.IsOwned || !m.isDecided || !isKnown):
		m.format, m.isDecided = newFormat(key.id, schema.Type(found.Format()), found.Text, found.Imports), found.IsOwned
		if own, ok := m.format.(*protobufFormat); ok {
			if m.versions, err = s.loadVersions(ctx, key, found, own.versions[0], m.versions); err != nil {
				if !errors.As(err, new(*remote.Unreachable)) { // the last format may lack a version
					m.format = nil
					s.last.Store(key, m, 1)
					s.known.Remove(key)
				}
				return nil, err
			}
			own.versions = append(own.versions, m.versions...)
		}
	case errors.Is(err, remote.ErrAmbiguous):
		m.format, m.isDecided = unreadable{fmt.Errorf("encoded with schema %s, but %w", key.id, err)}, true
	case err != nil && !isMissing(err):
		return nil, err
	case !isKnown:
		m.format = unreadable{fmt.Errorf("encoded with schema %s, which is not in the registry", key.id)}
	}
	s.last.Store(key, m, 1)
	s.known.StoreFor(recheckAfter, key, m.format, 1)
	return m.format, nil
}

// loadVersions returns the Protobuf schemas from which the producer of a record may have generated its
// classes: all versions of the subjects and of their imports. It keeps the known ones, because classes
// outlive their deletion.
func (s *schemas) loadVersions(
	ctx context.Context, key schemaKey, found remote.Resolved, own version, known []version,
) ([]version, error) {
	related, err := s.registry.ListRelated(ctx, key.id, found, key.subject.names()...)
	all := slices.Clone(known)
	for i := 0; i < len(related) && err == nil; i++ {
		var codecs []*serde.Codec
		codecs, err = s.parseVersions(ctx, related[i].Versions)
		// If a schema has only a public import, its index refers to that file.
		isImport := related[i].IsReferenced && !slices.ContainsFunc(codecs, own.beginsLike)
		for _, codec := range codecs {
			if v := (version{codec, isImport}); !slices.Contains(all, v) {
				all = append(all, v)
			}
		}
	}
	if topic := key.subject.topic.broker; err != nil && s.logged.IsNew(time.Now(), time.Minute, topic) {
		s.log.Warn("Protobuf records cannot be masked without the versions of their schema",
			"topic", topic, "error", err.Error())
	}
	return all, err
}

// parseVersions parses the versions that are in Protobuf.
func (s *schemas) parseVersions(ctx context.Context, versions []remote.Version) (all []*serde.Codec, err error) {
	for _, v := range versions {
		if schema.Type(v.Format()) != schema.Protobuf {
			continue
		}
		codec, err := s.parseVersion(ctx, &v)
		if err != nil {
			return nil, fmt.Errorf("cannot use version %d of subject %.200s; delete it permanently if no producer has it: %w",
				v.Number, v.Subject, err)
		}
		all = append(all, codec)
	}
	return all, nil
}

// parseVersion parses a version once, although each id of its subject needs it at each recheck.
func (s *schemas) parseVersion(ctx context.Context, v *remote.Version) (*serde.Codec, error) {
	key := sha256.Sum256(fmt.Appendf(nil, "%q %d %q %v", v.Subject, v.ID, v.Text, v.References))
	if codec, ok := s.codecs.Get(key); ok {
		return codec, nil
	}
	imports, err := s.registry.GetImportsOf(ctx, v)
	if err != nil {
		return nil, err
	}
	codec, err := serde.NewCodec(schema.Protobuf, v.Text, imports)
	if err == nil {
		s.codecs.Store(key, codec, 1)
	}
	return codec, err
}

func isMissing(err error) bool { return remote.IsNotFound(err) || remote.IsUnknownID(err) }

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
			return newProtobufFormat(codec)
		}
	default:
		err = fmt.Errorf("the type %.50q is unknown", kind)
	}
	return unreadable{fmt.Errorf("encoded with schema %s, which cannot be used: %w", id, err)}
}
