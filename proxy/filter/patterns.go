package filter

import (
	"path"
	"slices"
	"strings"
)

// CheckPattern returns an error if a pattern for MatchesAny is invalid.
func CheckPattern(pattern string) error {
	_, err := path.Match(pattern, "")
	return err
}

// MatchesAny reports whether a name matches one of the patterns, or whether there are none. In a
// pattern, * stands for any characters.
func MatchesAny(patterns []string, name string) bool {
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(p string) bool { return matches(p, name) })
}

// MatchTopic is MatchesAny for the topics of a rule that restricts, masks or encrypts. It also tries
// the name without the prefixes of earlier filters (see Hook.Prefix), as clients know it. It
// returns the form of the name that matches.
func (x *Exchange) MatchTopic(patterns []string, topic string) (name string, ok bool) {
	if MatchesAny(patterns, topic) {
		return topic, true
	}
	for i := x.running - 1; i >= 0; i-- {
		if prefix := x.chain.prefixes[i]; prefix != "" {
			if topic, ok = strings.CutPrefix(topic, prefix); !ok {
				break
			}
			if MatchesAny(patterns, topic) {
				return topic, true
			}
		}
	}
	return "", false
}

// ClientTopic returns the name of a topic without the prefixes of earlier filters, as clients know it.
func (x *Exchange) ClientTopic(topic string) string {
	for i := x.running - 1; i >= 0; i-- {
		var ok bool
		if topic, ok = strings.CutPrefix(topic, x.chain.prefixes[i]); !ok {
			break
		}
	}
	return topic
}

func matches(pattern, name string) bool {
	ok, _ := path.Match(replaceSlashes(pattern), replaceSlashes(name))
	return ok
}

// foldCase returns the same text for all texts that differ only in case. Some letters have two
// forms in lower case.
func foldCase(s string) string { return strings.ToLower(strings.ToUpper(s)) }

// replaceSlashes replaces the slashes of a name or pattern, because the * of path.Match does not
// match them.
func replaceSlashes(s string) string { return strings.ReplaceAll(s, "/", "\x00") }

// internalTopics are the topics in which a cluster keeps its own state.
var internalTopics = []string{"__consumer_offsets", "__transaction_state", "__share_group_state"}

// IsInternal reports whether only brokers write to a topic.
func IsInternal(topic string) bool { return slices.Contains(internalTopics, topic) }
