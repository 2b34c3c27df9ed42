package readonly

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// Config configures the filter.
type Config struct {
	Groups bool `yaml:"groups"` // also refuse joins and offset commits
	// The clients that may only read: all with these users and client ids. None means all.
	Users       filter.Users `yaml:"users"`
	ExceptUsers filter.Users `yaml:"except-users"`
	Clients     []string     `yaml:"clients"`
}

// Filter refuses writes.
type Filter struct {
	groups  bool
	clients *filter.Clients
}

// New returns the filter.
func New(c Config) (*Filter, error) {
	clients, err := filter.NewClients(c.Users, c.ExceptUsers, c.Clients)
	return &Filter{c.Groups, clients}, err
}

func (f *Filter) refusesAPI(a *apis.API) bool {
	return a.Effect == apis.WritesData || f.groups && a.Effect == apis.WritesGroups
}

// Limit implements filter.Limiter. It hides the APIs that are refused to all clients, except
// Produce, as librdkafka requires a version for it.
func (f *Filter) Limit(a protocol.API) int16 {
	if a.Key != int16(kmsg.Produce) && f.clients.IsAll() && f.refusesAPI(apis.Lookup(a.Key)) {
		return -1
	}
	return a.Max
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	hooks := filter.WithoutCreation(func(string) bool { return true })
	for i := range apis.All {
		if a := &apis.All[i]; f.refusesAPI(a) {
			hooks = append(hooks, filter.Hook{Key: int16(a.Key), Before: refuse})
		}
	}
	return f.clients.Limit(append(hooks, filter.DenyChangingTags(why)...))
}

const why = "The proxy is read-only."

func refuse(*filter.Exchange) error {
	return filter.Refuse(protocol.ClusterAuthorizationFailed, why)
}
