package file

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/sys/steady"
	"weir/proxy"
	"weir/proxy/filter"
)

// topicRule is the list of topics of a filter or of one of its rules. Its methods compare it with the topics
// that exist, by their names behind all filters.
type topicRule struct {
	link      *chainLink
	line      int
	patterns  []string
	restricts bool // see filter.Exchange.MatchTopic
}

func (r topicRule) String() string {
	return fmt.Sprintf("%s [%s]", r.link.name, strings.Join(r.patterns, ", "))
}

// matches reports whether the rule would apply to a topic if it had these patterns.
func (r topicRule) matches(patterns []string, topic string) bool {
	name, ok := strings.CutPrefix(topic, r.link.laterPrefix)
	if !ok || !strings.HasPrefix(name, r.link.prefix) {
		return false // it belongs to another tenant
	}
	for _, prefix := range r.link.prefixes {
		if r.restricts && !filter.MatchesAny(patterns, name) {
			name = strings.TrimPrefix(name, prefix)
		}
	}
	return filter.MatchesAny(patterns, name)
}

// describeMatches lists the topics to which the rule applies.
func (r topicRule) describeMatches(topics []string) Problem {
	matched := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !r.matches(r.patterns, topic) })
	return Problem{r.line, fmt.Sprintf("%v matches %s", r, cmp.Or(strings.Join(matched, ", "), "no existing topic"))}
}

// mayBeRegexp reports whether a pattern has the form NAME.*, which as a regular expression also matches NAME.
func mayBeRegexp(pattern string) bool {
	return strings.HasSuffix(pattern, ".*") && !strings.HasSuffix(pattern, `\.*`)
}

// endsWithSeparator reports whether name is rather the start of names than a whole one, as in orders-.*.
func endsWithSeparator(name string) bool { return strings.TrimRight(name, "-_.") != name }

// findNearMisses returns a warning for each pattern NAME.* if the rule does not apply to an existing topic NAME.
// If NAME ends with a separator, the same holds for all topics that begin with it.
func (r topicRule) findNearMisses(topics []string) (warnings []Problem) {
	for _, pattern := range r.patterns {
		if !mayBeRegexp(pattern) {
			continue
		}
		name := strings.TrimSuffix(pattern, ".*")
		if endsWithSeparator(name) {
			name += "*"
		}
		isMissed := func(topic string) bool { return r.matches([]string{name}, topic) && !r.matches(r.patterns, topic) }
		if i := slices.IndexFunc(topics, isMissed); i >= 0 {
			warnings = append(warnings, Problem{r.line, fmt.Sprintf("%s: %q does not match the existing topic %q, "+
				`because it is not a regular expression: add '%s' to the list, or write '%s\.*' if the dot is intended`,
				r.link.name, pattern, topics[i], name, strings.TrimSuffix(pattern, ".*"))})
		}
	}
	return warnings
}

// The pause between two listings of WatchTopics doubles between these limits.
const firstWatchPause, longestWatchPause = time.Second, 5 * time.Minute

// WatchTopics logs a warning, once, for each pattern NAME.* that misses an existing topic NAME. It lists the
// topics in the background until the file is closed, because the topic or the cluster may appear later.
func (f *File) WatchTopics() {
	ctx, cancel := context.WithCancel(context.Background())
	f.opened = append(f.opened, closerFunc(cancel))
	for _, v := range f.Clusters {
		isDoubtful := func(r topicRule) bool { return slices.ContainsFunc(r.patterns, mayBeRegexp) }
		if slices.ContainsFunc(f.topicRules[v.Name], isDoubtful) {
			go f.watchTopics(ctx, v)
		}
	}
}

func (f *File) watchTopics(ctx context.Context, v proxy.Cluster) {
	logged, hasFailed := map[Problem]bool{}, false
	for pause := firstWatchPause; ; pause = min(2*pause, longestWatchPause) {
		topics, err := proxy.ListTopics(ctx, v)
		if err != nil && ctx.Err() == nil && !hasFailed {
			hasFailed = true
			f.log.Warn("cannot list the topics, so it is unknown whether a pattern NAME.* misses a topic NAME",
				"file", f.source.Name, "line", f.lines[v.Name], "error", err.Error())
		}
		for _, rule := range f.topicRules[v.Name] {
			for _, w := range rule.findNearMisses(topics) {
				if !logged[w] {
					logged[w] = true
					f.log.Warn(w.Text, "file", f.source.Name, "line", w.Line)
				}
			}
		}
		if steady.Sleep(ctx, pause) != nil {
			return
		}
	}
}

type closerFunc func()

func (f closerFunc) Close() error {
	f()
	return nil
}
