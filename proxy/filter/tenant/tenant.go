package tenant

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/text/lazyregexp"
	"weir/protocol"
	"weir/proxy/filter"
)

// Config configures the filter.
type Config struct {
	// Prefix precedes all names of the tenant in the cluster. It must end with a dot, a dash or
	// an underscore, which separates it from the name. The prefix of a tenant must not begin
	// with that of another tenant.
	Prefix string `yaml:"prefix"`
}

// maxPrefix leaves room for the names, as Kafka limits prefix and name together to 249 characters.
const maxPrefix = 100

var legalPrefix = lazyregexp.New(`^[a-zA-Z0-9._-]*[a-zA-Z0-9][._-]$`)

// Filter presents the part of the cluster that belongs to one tenant.
type Filter struct {
	prefix string
	quoted string // prefix as a regular expression
	ids    filter.TopicIDs
	groups *groupTypes
}

// New returns a filter for one tenant.
func New(c Config) (*Filter, error) {
	if !legalPrefix().MatchString(c.Prefix) {
		return nil, fmt.Errorf("invalid prefix %q: use letters, digits, dots, dashes and underscores, "+
			"and end with a dot, dash or underscore", c.Prefix)
	}
	if len(c.Prefix) > maxPrefix {
		return nil, fmt.Errorf("prefix of %d characters is too long: the limit is %d", len(c.Prefix), maxPrefix)
	}
	return &Filter{prefix: c.Prefix, quoted: regexp.QuoteMeta(c.Prefix), groups: new(groupTypes)}, nil
}

// Prefix returns the prefix of the tenant's names in the cluster.
func (f *Filter) Prefix() string { return f.prefix }

// Succeed implements filter.Successor, because a reload can come between a JoinGroup and its SyncGroup.
func (f *Filter) Succeed(old filter.Filter) { f.groups = old.(*Filter).groups }

// lastNamedTopics is the last version of Produce and Fetch whose responses contain topic names.
// Later ones contain only topic ids.
const lastNamedTopics = 12

// Hooks implements filter.Filter.
func (f *Filter) Hooks() (hooks []filter.Hook) {
	for _, api := range protocol.APIs {
		if api.Listeners&protocol.OnBroker == 0 {
			continue
		}
		h := filter.Hook{Key: api.Key}
		request, response := filter.HasNames(api.Key)
		if request || requestHandlers[api.Key] != nil {
			h.Request = f.prefixNames
		}
		if response || responseHandlers[api.Key] != nil {
			h.Response = f.cutNames
		}
		switch kmsg.Key(api.Key) {
		case kmsg.Produce:
			// As for Fetch; Start returns false for topics of other tenants.
			h.Start = f.prefixProduceStart
			h.Until = lastNamedTopics
		case kmsg.Fetch:
			h.Prefix = f.prefix
			h.Until = lastNamedTopics
		}
		if h.Request != nil || h.Response != nil {
			hooks = append(hooks, h)
		}
	}
	// These come last, because cutNames expects the prefix in a refusal too.
	return append(hooks, protectShared()...)
}

// prefixNames adds the prefix to all names.
func (f *Filter) prefixNames(x *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	if err := f.ids.Resolve(x, req); err != nil {
		return nil, err
	}
	w := prefixer{filter: f, key: x.Key}
	if fn := requestHandlers[x.Key]; fn != nil {
		if resp, err := fn(&w, x, req); resp != nil || err != nil {
			return resp, err
		}
	}
	walker := filter.Walker{
		Name: func(k filter.Kind, name *string) filter.Fate {
			*name = w.prefixName(k, *name)
			return filter.Keep
		},
		TopicID: func(id *[16]byte, _ string) filter.Fate {
			if f.ownerOf(*id) == ownedByOther {
				f.ids.Hide(id)
			}
			return filter.Keep
		},
	}
	if hasConsumers(x) {
		prefixTopic := func(name string) (string, bool) { return w.prefixName(filter.TopicName, name), true }
		walker.Members = func(k filter.Kind, b []byte) []byte {
			return replaceMemberTopics(b, k, prefixTopic)
		}
	}
	walker.Walk(req)
	// All names have the prefix now, and cutNames removes it from a refusal too.
	return nil, w.err
}

// cutNames removes the prefix from all names and drops what does not belong to the tenant.
func (f *Filter) cutNames(x *filter.Exchange, resp kmsg.Response) error {
	if fn := responseHandlers[x.Key]; fn != nil {
		fn(f, x, resp)
	}
	walker := filter.Walker{
		Name: f.cutField,
		TopicID: func(id *[16]byte, name string) filter.Fate {
			if name != "" {
				f.ids.Learn(*id, f.prefix+name)
			} else if original, topic := f.ids.Shown(*id); topic != "" {
				*id = original
			}
			return filter.Keep
		},
	}
	if hasConsumers(x) {
		walker.Members = f.cutMemberTopics
	}
	walker.Walk(resp)
	return nil
}

// prefixProduceStart does the same as prefixNames for a Produce request with one known topic,
// without reading its records.
func (f *Filter) prefixProduceStart(_ *filter.Exchange, s *protocol.ProduceStart) bool {
	if s.TopicID != [16]byte{} && f.ownerOf(s.TopicID) != ownedByTenant {
		return false
	}
	w := prefixer{filter: f}
	if len(s.TransactionalID) > 0 {
		s.TransactionalID = []byte(w.prefixName(filter.TransactionalID, string(s.TransactionalID)))
	}
	if len(s.Topic) > 0 {
		s.Topic = []byte(w.prefixName(filter.TopicName, string(s.Topic)))
	}
	return w.err == nil
}

// idOwner tells who owns a topic id.
type idOwner uint8

const (
	ownerUnknown idOwner = iota // or no topic has the id, which the cluster will report
	ownedByTenant
	ownedByOther
)

// ownerOf returns who owns a topic id.
func (f *Filter) ownerOf(id [16]byte) idOwner {
	switch name := f.ids.Name(id); {
	case name == "":
		return ownerUnknown
	case strings.HasPrefix(name, f.prefix):
		return ownedByTenant
	}
	return ownedByOther
}
