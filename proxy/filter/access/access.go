package access

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// Config configures the filter.
type Config struct {
	Rules []Rule `yaml:"rules"`
}

// Rule allows or denies requests. A field that is not set matches everything. So does an empty list
// that is not nil, unless the rule allows: it then matches nothing.
type Rule struct {
	Allow bool `yaml:"allow"` // false denies
	// Kafka's names of API keys. In a rule that denies, Fetch stands for all that read records.
	Keys    []string `yaml:"keys"`
	Clients []string `yaml:"clients"` // client ids, where * matches any characters
	// The users for which the rule holds. A rule that denies also holds for unknown users.
	Users       filter.Users `yaml:"users"`
	ExceptUsers filter.Users `yaml:"except-users"`
	// Topic names, where * matches any characters; the rule does not match requests without
	// topics.
	Topics []string `yaml:"topics"`
}

// findEmptyList returns the key of an empty list in a rule that allows, or "".
func (r *Rule) findEmptyList() string {
	for i, list := range [][]string{r.Keys, r.Clients, r.Users, r.Topics} {
		if r.Allow && list != nil && len(list) == 0 {
			return []string{"keys", "clients", "users", "topics"}[i]
		}
	}
	return ""
}

// Filter allows and denies requests.
type Filter struct {
	rules []rule
	ids   filter.TopicIDs
}

type rule struct {
	allow     bool
	keys      []int16
	clients   *filter.Clients
	topics    []string
	emptyList string // the key of a list because of which the rule matches nothing
	matches   *atomic.Int64
}

// New returns a filter with the rules of c.
func New(c Config) (*Filter, error) {
	if len(c.Rules) == 0 {
		return nil, errors.New("no rules are configured")
	}
	f := new(Filter)
	for i, r := range c.Rules {
		keys, err := filter.Keys(r.Keys)
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		if !r.Allow && slices.Contains(keys, int16(kmsg.Fetch)) {
			keys = append(keys, apis.KeysThat(apis.ReadsRecords)...)
		}
		clients, err := filter.NewClients(r.Users, r.ExceptUsers, r.Clients)
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		for _, p := range r.Topics {
			if err := filter.CheckPattern(p); err != nil {
				return nil, fmt.Errorf("rule %d: %q: %w", i+1, p, err)
			}
		}
		f.rules = append(f.rules, rule{
			allow: r.Allow, keys: keys, clients: clients, topics: r.Topics,
			emptyList: r.findEmptyList(), matches: new(atomic.Int64),
		})
	}
	return f, nil
}

// Metrics implements filter.Metered.
func (f *Filter) Metrics(add func(filter.Metric)) {
	for i, r := range f.rules {
		add(filter.RuleMatches("access", i+1, r.matches.Load()))
	}
}

// hasKey reports whether the rule is for an API key.
func (r *rule) hasKey(key int16) bool {
	return r.emptyList == "" && (r.keys[0] == filter.EveryKey || slices.Contains(r.keys, key))
}

// hasTopic reports whether the rule is for a topic.
func (r *rule) hasTopic(x *filter.Exchange, topic string) bool {
	if r.allow {
		return filter.MatchesAny(r.topics, topic)
	}
	_, ok := x.MatchTopic(r.topics, topic)
	return ok
}

// isFor reports whether the rule is for the sender of a request.
func (r *rule) isFor(x *filter.Exchange) bool {
	if r.allow {
		return r.clients.Permits(x)
	}
	return r.clients.Restricts(x)
}

// verdict is the result of the rules.
type verdict uint8

const (
	allowed verdict = iota
	denied
	dependsOnTopic
)

// decide returns the verdict of the first matching rule. topic is nil if the request has not been
// decoded.
func (f *Filter) decide(x *filter.Exchange, topic *string) verdict {
	return f.decideFor(x.Key, x, topic)
}

// decideFor is like decide, for a request of the same client with another API key.
func (f *Filter) decideFor(key int16, x *filter.Exchange, topic *string) verdict {
	if filter.Begins(key) {
		return allowed
	}
	for i := range f.rules {
		r := &f.rules[i]
		if !r.hasKey(key) || !r.isFor(x) {
			continue
		}
		if len(r.topics) > 0 {
			if !filter.HasTopics(key) {
				continue
			}
			if topic == nil {
				return dependsOnTopic
			}
			if !r.hasTopic(x, *topic) {
				continue
			}
		}
		r.matches.Add(1)
		if r.allow {
			return allowed
		}
		return denied
	}
	return allowed
}

// Limit implements filter.Limiter. It hides APIs that are denied to all clients, except Produce:
// without a version of Produce, librdkafka does not consume either.
func (f *Filter) Limit(a protocol.API) int16 {
	if filter.Begins(a.Key) || a.Key == int16(kmsg.Produce) {
		return a.Max
	}
	for _, r := range f.rules {
		if !r.hasKey(a.Key) {
			continue
		}
		if r.allow {
			break
		}
		if r.clients.IsAll() && len(r.topics) == 0 {
			return -1
		}
	}
	return a.Max
}

const why = "The proxy denies this request."

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	hooks := []filter.Hook{{Key: filter.EveryKey, Before: f.checkHeader}}
	for _, api := range protocol.APIs {
		hasTopicRule := slices.ContainsFunc(f.rules, func(r rule) bool {
			return len(r.topics) > 0 && (r.hasKey(api.Key) || assignsIDs(api.Key) && r.hasKey(int16(kmsg.Metadata)))
		})
		if hasTopicRule && api.Listeners&protocol.OnBroker != 0 && filter.HasTopics(api.Key) {
			hooks = append(hooks, f.topicHook(api.Key))
		}
	}
	if slices.ContainsFunc(f.rules, func(r rule) bool { return len(r.topics) > 0 }) {
		hooks = append(hooks, filter.DenyClusterWideTags(f.mayDenyTopics)...)
		hooks = append(hooks, filter.Hook{Key: int16(kmsg.ListGroups), Response: f.hideFindings})
	}
	return hooks
}

// mayDenyTopics reports whether the rules may deny the request for some topic.
func (f *Filter) mayDenyTopics(x *filter.Exchange) bool {
	for _, r := range f.rules {
		if r.hasKey(x.Key) && r.isFor(x) && (!r.allow || len(r.topics) == 0 || slices.Contains(r.topics, "*")) {
			return !r.allow
		}
	}
	return false
}

// checkHeader refuses requests that are denied whatever topics they name.
func (f *Filter) checkHeader(x *filter.Exchange) error {
	if f.decide(x, nil) == denied {
		return filter.Refuse(protocol.ClusterAuthorizationFailed, why)
	}
	return nil
}
