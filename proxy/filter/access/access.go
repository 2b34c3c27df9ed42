package access

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// Config configures the filter.
type Config struct {
	Rules []Rule `yaml:"rules"`
}

// Rule allows or denies requests. A field that is not set matches everything.
type Rule struct {
	Allow   bool     `yaml:"allow"`   // false denies
	Keys    []string `yaml:"keys"`    // Kafka's names of API keys
	Clients []string `yaml:"clients"` // client ids, where * matches any characters
	// The users for which the rule holds. A rule that denies also holds for unknown users.
	Users       filter.Users `yaml:"users"`
	ExceptUsers filter.Users `yaml:"except-users"`
	// Topic names, where * matches any characters; the rule does not match requests without
	// topics.
	Topics []string `yaml:"topics"`
}

// Filter allows and denies requests.
type Filter struct {
	rules []rule
	ids   filter.TopicIDs
}

type rule struct {
	allow   bool
	keys    []int16
	clients *filter.Clients
	topics  []string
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
		clients, err := filter.NewClients(r.Users, r.ExceptUsers, r.Clients)
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		for _, p := range r.Topics {
			if err := filter.CheckPattern(p); err != nil {
				return nil, fmt.Errorf("rule %d: %q: %w", i+1, p, err)
			}
		}
		f.rules = append(f.rules, rule{allow: r.Allow, keys: keys, clients: clients, topics: r.Topics})
	}
	return f, nil
}

// Warnings implements filter.Warner. It reports the rules that no request can reach.
func (f *Filter) Warnings() (all []string) {
	decided := map[int16]bool{} // the keys whose requests all match an earlier rule
	for i := range f.rules {
		r := &f.rules[i]
		why := "ApiVersions and SASL requests are never denied, and only some requests have topics"
		for _, api := range protocol.APIs {
			if !r.hasKey(api.Key) || filter.Begins(api.Key) || len(r.topics) > 0 && !filter.HasTopics(api.Key) {
				continue
			}
			if !decided[api.Key] {
				why = ""
				decided[api.Key] = r.clients.IsAll() && len(r.topics) == 0
			} else if why != "" {
				why = "earlier rules match all its requests, and the first match decides"
			}
		}
		if why != "" {
			all = append(all, fmt.Sprintf("rule %d cannot match: %s", i+1, why))
		}
	}
	return all
}

// hasKey reports whether the rule is for an API key.
func (r *rule) hasKey(key int16) bool {
	return r.keys[0] == filter.EveryKey || slices.Contains(r.keys, key)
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
			if !filter.MatchesAny(r.topics, *topic) {
				continue
			}
		}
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
	return hooks
}

// checkHeader refuses requests that are denied whatever topics they name.
func (f *Filter) checkHeader(x *filter.Exchange) error {
	if f.decide(x, nil) == denied {
		return filter.Refuse(protocol.ClusterAuthorizationFailed, why)
	}
	return nil
}
