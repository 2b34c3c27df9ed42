package readonly

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// Config configures the filter.
type Config struct {
	Groups bool `yaml:"groups"` // also deny what members do: joins, commits and acknowledgements
	// The groups that anybody may join, commit to, reset and delete, even with Groups. In a name, *
	// matches any characters.
	WritableGroups []string `yaml:"writable-groups"`
	// The clients that may only read: all with these users and client ids. None means all.
	Users       filter.Users `yaml:"users"`
	ExceptUsers filter.Users `yaml:"except-users"`
	Clients     []string     `yaml:"clients"`
}

// Filter denies changes.
type Filter struct {
	denied        apis.Effect
	deniedByGroup apis.Effect // denied unless the group is writable
	writable      []string
	clients       *filter.Clients
}

const (
	// harmless is never denied, so that a new effect is. Hooks prevents the creation of missing topics.
	harmless = apis.Describes | apis.ReadsRecords | apis.CreatesMissingTopics | apis.BetweenNodes
	onGroups = apis.TakesPartInGroups | apis.AdministersGroups
)

// New returns the filter.
func New(c Config) (*Filter, error) {
	for _, pattern := range c.WritableGroups {
		if err := filter.CheckPattern(pattern); err != nil {
			return nil, fmt.Errorf("writable-groups: %q: %w", pattern, err)
		}
	}
	clients, err := filter.NewClients(c.Users, c.ExceptUsers, c.Clients)
	f := &Filter{denied: ^(harmless | onGroups), writable: c.WritableGroups, clients: clients}
	switch {
	case !c.Groups:
		f.deniedByGroup = apis.AdministersGroups
	case len(f.writable) > 0:
		f.deniedByGroup = onGroups
	default:
		f.denied |= onGroups
	}
	return f, err
}

// Limit implements filter.Limiter. It hides the APIs that are denied to all clients, except
// Produce, as librdkafka requires a version for it.
func (f *Filter) Limit(a protocol.API) int16 {
	if a.Key != int16(kmsg.Produce) && f.clients.IsAll() && apis.Lookup(a.Key).Does.Has(f.denied) {
		return -1
	}
	return a.Max
}

const why = "The proxy is read-only."

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	hooks := slices.Concat(
		filter.WithoutCreation(func(string) bool { return true }),
		filter.DenyEffects(f.denied, why),
		filter.DenyChangingTags(why),
	)
	for _, key := range apis.KeysThat(f.deniedByGroup) {
		hooks = append(hooks, filter.Hook{Key: key, Request: f.checkGroups})
	}
	return f.clients.Limit(hooks)
}

// checkGroups denies a request that changes any group that is not writable. All clients take the
// error code as final, whereas they retry or rejoin after most others.
func (f *Filter) checkGroups(_ *filter.Exchange, req kmsg.Request) (_ kmsg.Response, err error) {
	if !apis.EffectsOf(req).Has(f.deniedByGroup) {
		return nil, nil
	}
	w := filter.Walker{Name: func(k filter.Kind, name *string) filter.Fate {
		if k == filter.GroupName && err == nil && !f.isWritable(*name) {
			err = filter.Refuse(protocol.GroupAuthorizationFailed,
				why+" To change a group, add it to writable-groups of the read-only filter.")
		}
		return filter.Keep
	}}
	w.Walk(req)
	return nil, err
}

func (f *Filter) isWritable(group string) bool {
	return len(f.writable) > 0 && filter.MatchesAny(f.writable, group)
}
