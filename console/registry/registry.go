package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"weir/internal/httpmemory"
	"weir/registry/avro"
	"weir/registry/remote"
	"weir/registry/schema"
	"weir/registry/serde"
)

const (
	lookupTime = 3 * time.Second  // for a schema with its references
	retryTime  = 10 * time.Second // how long a failed lookup is cached
	maxCached  = 32 << 20         // size of the text of all cached schemas
	maxMissing = 100              // failed lookups within retryTime before lookups stop
	grantTime  = 30 * time.Second // until the registry is asked again whether a user may read a schema
	maxGrants  = 1000
)

// Config has the addresses of a registry, and the user for it.
type Config struct {
	URLs []string // addresses of one registry; if one does not answer, the next is tried
	User string   // name:password, or ""
	// Transport sends the requests; nil connects to the addresses.
	Transport http.RoundTripper
	Location  string // if set, replaces the address in errors
}

// Registry is a client of a schema registry. It caches schemas.
type Registry struct {
	*remote.Client
	config remote.Config

	lock     sync.Mutex                   // makes the checks and changes of the caches atomic
	readers  *remote.Cache[int32, reader] // by the size of the text of their schemas
	failures *remote.Cache[int32, error]  // of lookups within retryTime
	// grants has the ids in readers that this client may use, without values, and its running lookups.
	// Without ForUser, it is readers itself.
	grants *remote.Cache[int32, reader]
}

// New returns a client. It connects when the first schema is needed.
func New(c Config) *Registry {
	config := remote.Config{URLs: c.URLs, User: c.User, Transport: c.Transport, Location: c.Location,
		Setting: "schema.registry.basic.auth.user.info"}
	readers := remote.NewCache[int32, reader](httpmemory.Scale(maxCached))
	return &Registry{Client: remote.New(config), config: config, readers: readers, grants: readers,
		failures: remote.NewCache[int32, error](maxMissing)}
}

// ForUser returns a client whose transport authenticates a user. It shares the memory of r's schemas,
// but uses only those that the registry has recently returned to this user.
func (r *Registry) ForUser(transport http.RoundTripper) *Registry {
	config := r.config
	config.Transport, config.Setting = transport, ""
	return &Registry{Client: remote.New(config), config: config, readers: r.readers,
		grants: remote.NewCache[int32, reader](maxGrants), failures: remote.NewCache[int32, error](maxMissing)}
}

// readerFor returns the reader for a schema.
func (r *Registry) readerFor(ctx context.Context, id int32) (reader, error) {
	read, lookup, err := r.startLookup(ctx, id)
	if lookup != nil {
		return lookup.Wait(ctx)
	}
	return read, err
}

// startLookup returns one of three: the cached reader, the lookup to wait for, or why there is no
// lookup.
func (r *Registry) startLookup(
	ctx context.Context, id int32,
) (reader, *remote.Fetch[reader], error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	_, isGranted := r.grants.Get(id)
	if read, ok := r.readers.Get(id); ok && isGranted {
		return read, nil, nil
	}
	if lookup, _ := r.grants.Running(id); lookup != nil {
		return nil, lookup, nil
	}
	if err, ok := r.failures.Get(id); ok {
		return nil, nil, err
	}
	if err := r.grants.Outage(); err != nil {
		return nil, nil, err
	}
	if r.failures.Len() >= maxMissing {
		return nil, nil, fmt.Errorf("schema %d was not looked up, because the schema registry "+
			"lacks many others", id)
	}
	// Other callers may wait for the schema, so the lookup continues if this caller gives up.
	ctx = context.WithoutCancel(ctx)
	return nil, r.grants.Start(id, func() (reader, error) { return r.lookUpSchema(ctx, id) }), nil
}

// lookUpSchema looks up a schema, and keeps the result.
func (r *Registry) lookUpSchema(ctx context.Context, id int32) (reader, error) {
	read, size, err := r.compileSchema(ctx, id)
	r.lock.Lock()
	defer r.lock.Unlock()
	if err == nil {
		r.readers.Store(id, read, size)
		if r.grants != r.readers {
			r.grants.StoreFor(grantTime, id, nil, 1)
		}
		return read, nil
	}
	r.failures.StoreFor(retryTime, id, err, 1)
	if _, ok := errors.AsType[*remote.Unreachable](err); ok {
		r.grants.SetOutage(err, retryTime)
	}
	return nil, err
}

func invalidError(format string, err error) error {
	return fmt.Errorf("the %s schema is invalid: %.300s", format, err.Error())
}

// compileSchema returns a reader for data that has a schema, and the size of the schema's text with
// its references.
func (r *Registry) compileSchema(ctx context.Context, id int32) (read reader, size int, err error) {
	defer recoverTo(&err)
	s, imports, err := r.collectSchemas(ctx, id, false)
	if err != nil {
		return nil, 0, err
	}
	size = len(s.Text)
	for _, other := range imports {
		size += len(other.Text)
	}
	switch schema.Type(s.Format()) {
	case schema.Avro:
		read, err = newAvro(s.Text, imports)
	case schema.Protobuf:
		read, err = newProtobuf(s.Text, imports)
	case schema.JSONSchema:
		read = jsonReader{}
	default:
		err = fmt.Errorf("schemas of type %.50q are not supported", s.Type)
	}
	return read, size, err
}

// FindCodec returns the codec for a schema, to write data with it.
func (r *Registry) FindCodec(ctx context.Context, id int32) (*Codec, error) {
	s, imports, err := r.collectSchemas(ctx, id, true)
	if err != nil {
		return nil, err
	}
	codec := &Codec{}
	if codec.Codec, err = serde.NewCodec(schema.Type(s.Format()), s.Text, imports); err != nil {
		return nil, err
	}
	if schema.Type(s.Format()) == schema.Avro {
		parsed, err := avro.Parse(s.Text, imports)
		if err != nil {
			return nil, invalidError("Avro", err)
		}
		codec.avro = parsed.Type
	}
	return codec, nil
}

// collectSchemas gets a schema, and the schemas that it refers to.
func (r *Registry) collectSchemas(
	ctx context.Context, id int32, forWriting bool,
) (s remote.Schema, imports []schema.Import, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	s, err = r.GetSchema(ctx, id, "")
	switch {
	case remote.IsNotFound(err):
		err = fmt.Errorf("the schema registry has no schema %d", id)
	case err != nil:
	case s.Text == "":
		err = &remote.Unreachable{Text: "the schema registry returned an empty schema"}
	case s.Type != "JSON" || forWriting: // JSON data is decoded without its schema
		imports, err = r.GetImports(ctx, s.References)
	}
	return s, imports, err
}
