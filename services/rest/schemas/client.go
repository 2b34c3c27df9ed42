package schemas

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/remote"
	"weir/schema/serde"
)

const (
	requestTime = 10 * time.Second
	maxResponse = 16 << 20
	maxCached   = 32 << 20         // bytes of the text of all cached schemas
	latestAge   = time.Second      // how long the latest version of a subject is cached
	rulesAge    = 10 * time.Second // how long a schema's text can miss a new rule
	refreshTime = time.Second      // how long a write waits to learn of new rules
)

// Error is an error that the registry has returned.
type Error = remote.Refusal

// Client is a client of a schema registry. Several goroutines may use it.
type Client struct {
	// IgnoreEncryptRules lets schemas encode the fields of their ENCRYPT rules in plaintext. Set it before
	// the first use.
	IgnoreEncryptRules bool

	log    *slog.Logger // may be nil
	remote *remote.Client
	cache  *remote.Cache[string, *Schema]
	origin func() uint64
	scope  string // begins the cache's keys
}

// New returns a client. It connects when the first schema is needed. origin, if not nil, returns a
// number whose change makes all cached schemas obsolete.
func New(c remote.Config, origin func() uint64) *Client {
	c.Setting, c.Timeout, c.MaxResponse = "schema.registry.basic.auth.user.info", requestTime, maxResponse
	return &Client{remote: remote.New(c), cache: remote.NewCache[string, *Schema](httpmemory.Scale(maxCached)),
		origin: origin, log: c.Log}
}

// As returns a client for a user with another transport. It shares c's memory limit, but no schemas.
func (c *Client) As(transport http.RoundTripper) *Client {
	user := *c
	user.remote, user.scope = c.remote.ForUser(transport), rand.Text()
	return &user
}

// load returns the schema that is cached under a key, or finds and caches it. An age of 0 stands
// for a schema that never changes under its key.
func (c *Client) load(
	key string, age time.Duration, find func() (*Schema, error),
) (*Schema, error) {
	key = c.cacheKey(key)
	if s, ok := c.cache.Get(key); ok {
		return s, nil
	}
	s, err := find()
	if err != nil {
		return nil, err
	}
	if size := len(key) + len(s.source.Text); age > 0 {
		c.cache.StoreFor(age, key, s, size)
	} else {
		c.cache.Store(key, s, size)
	}
	return s, nil
}

func (c *Client) cacheKey(key string) string {
	if c.origin == nil {
		return c.scope + key
	}
	return strconv.FormatUint(c.origin(), 36) + " " + c.scope + key
}

// Get is GetByID for an id that is a number.
func (c *Client) Get(ctx context.Context, id int32, subject string) (*Schema, error) {
	return c.GetByID(ctx, schema.ID{Number: id}, subject)
}

// GetByID returns the schema with an id or a GUID. Each context of a registry has its own ids:
// the subject says which is meant, as in remote.Client.FindByID.
func (c *Client) GetByID(ctx context.Context, id schema.ID, subject string) (*Schema, error) {
	return c.load("/schemas/"+id.String()+" "+subject, 0, func() (*Schema, error) {
		found, in, err := c.remote.FindByID(ctx, id, subject)
		if err != nil {
			return nil, err
		}
		found.Type = found.Format()
		s := &Schema{ID: id.Number, Type: schema.Type(found.Type), source: found, in: in}
		return s, c.compile(ctx, s)
	})
}

// GetVersion returns a version of a subject.
func (c *Client) GetVersion(
	ctx context.Context, subject string, version int32,
) (*Schema, error) {
	return c.getVersion(ctx, subject, strconv.Itoa(int(version)), 0)
}

// GetLatest returns the latest version of a subject.
func (c *Client) GetLatest(ctx context.Context, subject string) (*Schema, error) {
	return c.getVersion(ctx, subject, "latest", latestAge)
}

func (c *Client) getVersion(
	ctx context.Context, subject, version string, age time.Duration,
) (*Schema, error) {
	return c.load(subjectKey(subject)+"/versions/"+version, age, func() (*Schema, error) {
		found, err := c.remote.GetVersion(ctx, subject, version)
		if err != nil {
			return nil, err
		}
		return c.locate(ctx, subject, found)
	})
}

// Find returns a schema as a version of a subject. It is an error if the subject does not have the
// schema.
func (c *Client) Find(ctx context.Context, subject string, s *Schema) (*Schema, error) {
	key := subjectKey(subject) + "\n" + string(s.Type) + s.source.Text
	located, err := c.load(key, 0, func() (*Schema, error) {
		found, err := c.remote.FindVersion(ctx, subject, s.source)
		if remote.IsNotFound(err) && s.in != "" && len(s.source.References) > 0 {
			found, err = c.remote.FindVersion(ctx, subject, s.withRelativeReferences())
		}
		if err != nil {
			return nil, err
		}
		return c.locate(ctx, subject, found)
	})
	// The lookup is by text, so it can find a version from before the rules of s were added.
	if err == nil && located.ID != s.ID && s.source.RuleSet != nil {
		located = located.withRulesOf(s)
	}
	return located, err
}

// Register returns a schema as a version of a subject. If the subject does not have the schema, it
// becomes the newest version.
func (c *Client) Register(ctx context.Context, subject string, s *Schema) (*Schema, error) {
	found, err := c.Find(ctx, subject, s)
	if remote.IsNotFound(err) {
		if _, err := c.remote.Register(ctx, subject, s.source); err != nil {
			return nil, err
		}
		found, err = c.Find(ctx, subject, s)
	}
	if err != nil {
		return nil, err
	}
	key := subjectKey(subject) + "/rules/" + strconv.Itoa(int(found.ID))
	return c.load(key, rulesAge, func() (*Schema, error) {
		// While the registry is down, writes continue with the rules that are known.
		lastKey, limit := c.cacheKey(key+"/last"), requestTime
		last, isKnown := c.cache.Get(lastKey)
		if isKnown {
			limit = refreshTime
		}
		within, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		current, err := c.inheritRules(within, found)
		if err == nil {
			c.cache.Store(lastKey, current, len(lastKey)+len(current.source.Text))
		} else if isKnown {
			return last, nil
		}
		return current, err
	})
}

// inheritRules adds the rules of the subject's latest version, which a new text would inherit. A text
// selects no version, and the lookup finds the oldest, which can be from before the rules.
func (c *Client) inheritRules(ctx context.Context, found *Schema) (*Schema, error) {
	latest, err := c.GetLatest(ctx, found.Subject)
	if err != nil || latest.Version <= found.Version || latest.source.RuleSet == nil {
		return found, err
	}
	heir := &Schema{ID: found.ID, Type: found.Type, source: found.source}
	heir.source.RuleSet, heir.source.Metadata = latest.source.RuleSet, latest.source.Metadata
	if err := c.compile(ctx, heir); err != nil {
		return nil, err
	}
	return found.withRulesOf(heir), nil
}

// locate returns the schema of a version of a subject.
func (c *Client) locate(ctx context.Context, subject string, found remote.Version) (*Schema, error) {
	in := cmp.Or(found.Subject, subject) // a registry also searches other contexts for an unqualified subject
	if !strings.HasPrefix(in, ":.") {
		in = ""
	}
	s, err := c.GetByID(ctx, schema.ID{Number: found.ID}, in)
	if err != nil {
		return nil, err
	}
	located := *s
	located.Subject = subject
	located.Version = found.Number
	return &located, nil
}

// Parse returns a schema that no registry needs to have yet. The error says what is wrong with the
// text.
func (c *Client) Parse(kind schema.Type, text string) (*Schema, error) {
	return c.load(string(kind)+text, 0, func() (*Schema, error) {
		s := &Schema{Type: kind, source: remote.Schema{Type: string(kind), Text: text}}
		return s, c.compile(context.Background(), s)
	})
}

// compile prepares the conversions of a schema.
func (c *Client) compile(ctx context.Context, s *Schema) error {
	imports, err := c.remote.GetImports(ctx, s.source.References)
	if err != nil {
		return err
	}
	rules := sync.OnceValue(func() *serde.Rules {
		return serde.NewRules(s.Type, s.source.Text, imports, s.source.RuleSet, s.source.Metadata)
	})
	if !c.IgnoreEncryptRules {
		s.rules = append(s.rules, rules)
	}
	s.warn = sync.OnceFunc(func() {
		if text := rules().Warning(c.IgnoreEncryptRules); text != "" && c.log != nil {
			c.log.Warn("the REST proxy writes records whose schema "+text, "id", s.ID)
		}
	})
	s.codec, err = serde.NewCodec(s.Type, s.source.Text, imports)
	return err
}

func subjectKey(subject string) string { return "/subjects/" + url.PathEscape(subject) }
