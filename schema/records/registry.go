package records

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/readable"
	"weir/schema/remote"
	"weir/schema/serde"
)

const (
	lookupTime = 3 * time.Second  // for a schema with its references
	retryTime  = 10 * time.Second // how long a failed lookup is cached
	maxCached  = 32 << 20         // size of the text of all cached schemas
	maxMissing = 100              // failed lookups within retryTime before lookups stop
	grantTime  = 30 * time.Second // until the registry is asked again whether a user may read a schema
	maxGrants  = 1000
	grantSize  = 300 // of a grant among the schemas
)

// Registry is a client of a schema registry. It caches schemas.
type Registry struct {
	*remote.Client
	// MayDescribe and MayRead are the user's permissions on a subject, or nil if they are unknown. They spare
	// requests that would be denied, and tell a subject that is hidden from one that does not exist.
	MayDescribe, MayRead func(subject string) bool

	forCommand bool

	lock     sync.Mutex                       // makes the checks and changes of the caches atomic
	schemas  *remote.Cache[schemaKey, parsed] // by the size of their text
	failures *remote.Cache[schemaKey, error]  // of lookups within retryTime
	// grants has the keys that this client may use, and its running lookups. Only the fields in and guess of a
	// value count: schemas is keyed by in, because users who see different contexts can resolve an id differently.
	// Without ForUser, it is schemas itself.
	grants    *remote.Cache[schemaKey, parsed]
	forValues *remote.Cache[int32, bool] // see isForValues
}

// These are parts of the errors of lookups.
var (
	errUnknownID   = errors.New("the schema registry has no schema")
	errNotLookedUp = errors.New("was not looked up, because the schema registry lacks many others")
)

// New returns a client. It connects when the first schema is needed.
func New(c remote.Config) *Registry {
	c.Setting = "schema.registry.basic.auth.user.info"
	schemas := remote.NewCache[schemaKey, parsed](httpmemory.Scale(maxCached))
	return &Registry{Client: remote.New(c), schemas: schemas, grants: schemas,
		failures: remote.NewCache[schemaKey, error](maxMissing), forValues: remote.NewCache[int32, bool](maxGrants)}
}

// NewForCommand is like New, but prefers complete results to quick ones: lookups wait longer, and do not
// stop after many unknown ids.
func NewForCommand(c remote.Config) *Registry {
	c.Timeout, c.MaxResponse = 10*time.Second, 16<<20
	r := New(c)
	r.forCommand, r.failures = true, remote.NewCache[schemaKey, error](10_000)
	return r
}

// ForUser returns a client whose transport authenticates a user. It shares the memory of r's schemas,
// but uses only those that the registry has recently returned to this user.
func (r *Registry) ForUser(transport http.RoundTripper) *Registry {
	return &Registry{Client: r.Client.ForUser(transport), schemas: r.schemas, forValues: remote.NewCache[int32, bool](maxGrants),
		grants: remote.NewCache[schemaKey, parsed](maxGrants), failures: remote.NewCache[schemaKey, error](maxMissing)}
}

// denial returns the error for a permission that the user is known to lack on a subject, or nil.
func denial(may func(subject string) bool, operation, subject string) error {
	if may == nil || may(subject) {
		return nil
	}
	return &remote.Refusal{Status: http.StatusForbidden, Message: "your user lacks " + operation + " on subject " + subject}
}

// schemaKey identifies a cached schema.
type schemaKey struct {
	id      schema.ID
	subject string // see remote.Client.FindByID
	// validates is set for a JSON Schema that is used for writing. JSON is decoded without its
	// schema, which may therefore be unsupported or have unreadable references.
	validates bool
}

// find returns a schema. r can be nil.
func (r *Registry) find(ctx context.Context, key schemaKey) (parsed, error) {
	if r == nil {
		return parsed{}, ErrNoRegistry
	}
	s, lookup, err := r.startLookup(ctx, key)
	if lookup != nil {
		return lookup.Wait(ctx)
	}
	return s, err
}

func (r *Registry) findForWriting(ctx context.Context, key schemaKey) (parsed, error) {
	s, err := r.find(ctx, key)
	if err != nil || s.kind != schema.JSONSchema {
		return s, err
	}
	key.validates = true
	return r.find(ctx, key)
}

// startLookup returns the cached schema, or the lookup to wait for, or why there is no lookup.
func (r *Registry) startLookup(ctx context.Context, key schemaKey) (parsed, *remote.Fetch[parsed], error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	grant, isGranted := r.grants.Get(key)
	if s, ok := r.schemas.Get(schemaKey{key.id, grant.in, key.validates}); ok && isGranted {
		s.guess = grant.guess
		return s, nil, nil
	}
	if lookup, _ := r.grants.Running(key); lookup != nil {
		return parsed{}, lookup, nil
	}
	if err, ok := r.failures.Get(key); ok {
		return parsed{}, nil, err
	}
	if err := r.grants.Outage(); err != nil {
		return parsed{}, nil, err
	}
	if !r.forCommand && r.failures.Len() >= maxMissing {
		return parsed{}, nil, fmt.Errorf("schema %s %w", key.id, errNotLookedUp)
	}
	// Other callers may wait for the schema, so the lookup continues if this caller gives up.
	detached := context.WithoutCancel(ctx)
	return parsed{}, r.grants.Start(key, func() (parsed, error) { return r.lookUpSchema(detached, key) }), nil
}

// lookUpSchema fetches a schema, and caches the result.
func (r *Registry) lookUpSchema(ctx context.Context, key schemaKey) (parsed, error) {
	s, size, err := r.fetchSchema(ctx, key)
	r.lock.Lock()
	defer r.lock.Unlock()
	if err == nil {
		exact, grant, shared := schemaKey{key.id, s.in, key.validates}, parsed{in: s.in, guess: s.guess}, s
		shared.guess = "" // it depends on the subject
		if r.grants != r.schemas {
			r.grants.StoreFor(grantTime, key, grant, 1)
		} else if key != exact {
			r.grants.Store(key, grant, grantSize)
		}
		r.schemas.Store(exact, shared, size)
		return s, nil
	}
	r.failures.StoreFor(retryTime, key, err, 1)
	if _, ok := errors.AsType[*remote.Unreachable](err); ok {
		r.grants.SetOutage(err, retryTime)
	}
	return s, err
}

// fetchSchema returns a schema, and the size of its text with its references.
func (r *Registry) fetchSchema(ctx context.Context, key schemaKey) (s parsed, size int, err error) {
	if !r.forCommand {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, lookupTime)
		defer cancel()
	}
	found, in, err := r.FindByID(ctx, key.id, key.subject)
	s.kind, s.in = schema.Type(found.Format()), in
	if found.IsGuess {
		s.guess = "the default context"
		if in != "" {
			s.guess = "context " + strings.Trim(in, ":")
		}
	}
	var imports []schema.Import
	switch {
	case remote.IsNotFound(err):
		err = fmt.Errorf("%w %s", errUnknownID, key.id)
	case err != nil:
	case found.Text == "":
		err = &remote.Unreachable{Text: "the schema registry returned an empty schema"}
	case formats[s.kind] == "":
		err = fmt.Errorf("schemas of type %.50q are not supported", s.kind)
	case s.kind == schema.JSONSchema && !key.validates:
		size, found.Text = len(found.Text), "{}"
	default:
		imports, err = r.GetImports(ctx, found.References)
	}
	if err != nil {
		return s, 0, err
	}
	if s.Schema, err = readable.Parse(s.kind, found.Text, imports); err != nil {
		return s, 0, fmt.Errorf("the %s schema is invalid: %.300s", strings.TrimSuffix(formats[s.kind], " Schema"), err.Error())
	}
	if found.RuleSet != nil {
		s.loadRules = sync.OnceValue(func() *serde.Rules {
			return serde.NewRules(schema.Type(found.Format()), found.Text, imports, found.RuleSet, found.Metadata)
		})
	}
	for _, other := range imports {
		size += len(other.Text)
	}
	return s, size + len(found.Text), nil
}
