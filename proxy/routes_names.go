package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/proxy/filter"
)

// homeSite is the index of the home cluster. The cluster of the first route has index 1.
const homeSite = 0

// topicNames maps the names of topics that clients use to clusters and the names there, and back.
// Every visible topic has exactly one name for clients.
type topicNames struct {
	exact    map[string]*topicRule
	prefixes []*topicRule   // the longest prefix first, as it decides
	bySite   [][]*topicRule // the rules of each cluster
}

// topicRule is an entry of a route: a topic, or all topics with a prefix.
type topicRule struct {
	site             int
	isPrefix         bool
	client, upstream string // the names, or the prefixes
}

// newTopicNames returns the names in routes, or the first mistake.
func newTopicNames(routes []Route) (*topicNames, error) {
	n := &topicNames{exact: map[string]*topicRule{}, bySite: make([][]*topicRule, 1+len(routes))}
	for i, route := range routes {
		if len(route.Topics)+len(route.Renamed) == 0 {
			return nil, atRoute(i, invalidSetting("topics", "the route has no topics: set topics or renamed"))
		}
		for _, name := range route.Topics {
			if err := n.add(1+i, name, name); err != nil {
				return nil, atRoute(i, invalidSetting("topics", "%w", err))
			}
		}
		for _, r := range route.Renamed {
			if err := n.add(1+i, r.Topic, r.UpstreamTopic); err != nil {
				return nil, atRoute(i, invalidSetting("renamed", "%w", err))
			}
		}
	}
	slices.SortStableFunc(n.prefixes, func(a, b *topicRule) int {
		return cmp.Compare(len(b.client), len(a.client))
	})
	return n, nil
}

// add adds a rule: clients use the name or pattern client for the topics upstream of a cluster.
func (n *topicNames) add(site int, client, upstream string) error {
	r := &topicRule{site: site}
	r.client, r.isPrefix = strings.CutSuffix(client, "*")
	var bothPrefixes bool
	r.upstream, bothPrefixes = strings.CutSuffix(upstream, "*")
	if r.isPrefix != bothPrefixes {
		return fmt.Errorf("%q and %q must both end with *, or neither", client, upstream)
	}
	for _, name := range []string{r.client, r.upstream} {
		if err := checkTopicName(name, r.isPrefix); err != nil {
			return err
		}
	}
	for _, other := range slices.Concat(n.bySite...) {
		if other.client == r.client && other.isPrefix == r.isPrefix {
			return fmt.Errorf("the topic %q is listed twice", client)
		}
	}
	for _, other := range n.bySite[site] {
		renames := r.client != r.upstream || other.client != other.upstream
		if renames && r.sharesTopicsWith(other) {
			return fmt.Errorf("clients would see a topic of this cluster under two names: as %q and as %q",
				client, other.clientPattern())
		}
	}
	n.bySite[site] = append(n.bySite[site], r)
	if r.isPrefix {
		n.prefixes = append(n.prefixes, r)
	} else {
		n.exact[r.client] = r
	}
	return nil
}

// checkTopicName returns an error if no topic can have a name or prefix.
func checkTopicName(name string, isPrefix bool) error {
	const longest = 249
	legal := func(c rune) bool { return c < 0x80 && isNameByte(byte(c)) }
	switch {
	case !isPrefix && (name == "" || name == "." || name == ".."):
		return fmt.Errorf("%q is not a valid topic name", name)
	case len(name) > longest:
		return fmt.Errorf("%q is longer than %d characters, Kafka's limit", name, longest)
	case strings.ContainsFunc(name, func(c rune) bool { return !legal(c) }):
		return fmt.Errorf("invalid topic %q: use letters, digits, dots, dashes and underscores, "+
			"and * only at the end", name)
	case filter.IsInternal(name) && !isPrefix:
		return errors.New(name + " belongs to each cluster: a route cannot include it")
	}
	return nil
}

func isNameByte(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' ||
		c == '.' || c == '_' || c == '-'
}

func (r *topicRule) clientPattern() string {
	if r.isPrefix {
		return r.client + "*"
	}
	return r.client
}

// sharesTopicsWith reports whether a topic of the cluster belongs to both rules.
func (r *topicRule) sharesTopicsWith(s *topicRule) bool {
	return r.upstream == s.upstream ||
		r.isPrefix && strings.HasPrefix(s.upstream, r.upstream) ||
		s.isPrefix && strings.HasPrefix(r.upstream, s.upstream)
}

// locate returns the cluster of the topic that clients call name, and its name there.
func (n *topicNames) locate(name string) (site int, upstream string) {
	if r := n.exact[name]; r != nil {
		return r.site, r.upstream
	}
	for _, r := range n.prefixes {
		// A route with a prefix does not include the topics in which a cluster keeps its own state.
		if !strings.HasPrefix(name, r.client) || filter.IsInternal(name) {
			continue
		}
		if r.client == r.upstream {
			return r.site, name
		}
		return r.site, r.upstream + name[len(r.client):]
	}
	return homeSite, name
}

// clientName returns the name by which clients know a topic of a cluster. It returns false if
// clients do not see the topic.
func (n *topicNames) clientName(site int, upstream string) (string, bool) {
	if site == homeSite {
		owner, _ := n.locate(upstream)
		return upstream, owner == homeSite
	}
	for _, r := range n.bySite[site] {
		name := r.client
		if r.isPrefix {
			rest, ok := strings.CutPrefix(upstream, r.upstream)
			if !ok {
				continue
			}
			name += rest
		} else if upstream != r.upstream {
			continue
		}
		// A longer prefix or a full name may lead to another cluster.
		if owner, there := n.locate(name); owner == site && there == upstream {
			return name, true
		}
	}
	return "", false
}

// renames reports whether clients know topics of a cluster by other names.
func (n *topicNames) renames(site int) bool {
	return slices.ContainsFunc(n.bySite[site], func(r *topicRule) bool { return r.client != r.upstream })
}
