package access

import (
	"fmt"
	"reflect"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/glob"
)

// Warnings implements filter.Warner. It reports the rules that no request can reach.
func (f *Filter) Warnings() []string { return f.Check("") }

// Check returns the Warnings of a filter that sees topics with a tenant's prefix.
func (f *Filter) Check(prefix string) (warnings []string) {
	for i, r := range f.rules {
		if why := r.whyUnreachable(f.rules[:i], prefix); why != "" {
			warnings = append(warnings, fmt.Sprintf("rule %d cannot match: %s", i+1, why))
		}
	}
	return warnings
}

// whyUnreachable returns why no request can match the rule, or "".
func (r *rule) whyUnreachable(earlier []rule, prefix string) string {
	if r.emptyList != "" {
		return r.emptyList + ": the list is empty, so this rule allows nobody: add " + r.emptyList +
			", or remove the key to allow all"
	}
	why := "ApiVersions and SASL requests are never denied, and only some requests have topics"
	for _, api := range protocol.APIs {
		if !r.hasKey(api.Key) || filter.Begins(api.Key) || len(r.topics) > 0 && !filter.HasTopics(api.Key) {
			continue
		}
		if !r.isCovered(earlier, api.Key, prefix) {
			return ""
		}
		why = "earlier rules match all its requests, and the first match decides"
	}
	return why
}

// isCovered reports whether other rules match all clients and topics of r, for an API key.
func (r *rule) isCovered(others []rule, key int16, prefix string) bool {
	var topics []string
	for _, o := range others {
		// With the same users, a rule that denies matches more clients than one that allows.
		hasClients := o.clients.IsAll() || reflect.DeepEqual(o.clients, r.clients) && (r.allow || !o.allow)
		if !hasClients || !o.hasKey(key) {
			continue
		}
		if len(o.topics) == 0 {
			return true
		}
		topics = append(topics, glob.Behind(prefix, !o.allow, o.topics...)...)
	}
	own := glob.Behind(prefix, !r.allow, r.topics...)
	return len(own) > 0 && glob.Covers(topics, own)
}
