package file

import (
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/internal/text/lazyregexp"
	"weir/proxy/filter"
	"weir/proxy/filter/access"
	"weir/proxy/filter/encrypt"
	"weir/proxy/filter/tenant"
	"weir/proxy/internal/glob"
)

// chainLink is a filter, with what the other filters of its cluster do to topics.
type chainLink struct {
	filterEntry
	filter      filter.Filter
	prefix      string   // that earlier filters have added
	prefixes    []string // its parts, one for each of these filters
	laterPrefix string   // that later filters add
	encrypted   []string // the patterns of the topics that earlier filters encrypt, with prefix
}

// linkChain sets the fields of each link that depend on the others.
func linkChain(chain []chainLink) {
	prefix := ""
	var prefixes, encrypted []string
	for i := range chain {
		l := &chain[i]
		l.prefix, l.prefixes, l.encrypted = prefix, prefixes, slices.Clone(encrypted)
		switch f := l.filter.(type) {
		case *tenant.Filter:
			prefix, prefixes = f.Prefix()+prefix, append([]string{f.Prefix()}, prefixes...)
			for j := range encrypted {
				encrypted[j] = f.Prefix() + encrypted[j]
			}
		case *encrypt.Filter:
			f.SetEncryptedEarlier(l.encrypted)
			_, topics := lookup(l.settings, "topics")
			for _, n := range topics.Content {
				encrypted = append(encrypted, glob.Behind(prefix, true, n.Value)...)
			}
		}
	}
	for i := range chain {
		chain[i].laterPrefix = strings.TrimSuffix(prefix, chain[i].prefix)
	}
}

// checkFilter reports the rules of a filter that cannot match at its place in the chain.
func (d *decoder) checkFilter(l *chainLink) {
	if l.settings != nil {
		d.checkTopics(l, l.settings)
		if _, n := lookup(l.settings, "compression"); l.name == "policy" && n != nil && len(n.Content) == 0 {
			d.addWarning(n.Line, "compression: the list is empty, so no codec is enforced: add codecs, or remove the key")
		}
	}
	if l.name == "mask" && l.settings != nil {
		registry, _ := lookup(l.settings, "registry")
		for _, name := range yamlKeys(reflect.TypeFor[registryKeys]()) {
			if key, _ := lookup(l.settings, name); key != nil && registry == nil {
				d.addCaution(key.Line, "%s has no effect without registry: add it, or remove the key", name)
			}
		}
	}
	var warnings []string
	switch f := l.filter.(type) {
	case *access.Filter:
		warnings = f.Check(l.prefix)
	case filter.Warner:
		warnings = f.Warnings()
	}
	for _, text := range warnings { // mask's warnings are about the paths that it protects
		d.addUnmatched(l.name == "mask", l.line, "filter %s: %s", l.name, text)
	}
}

// checkTopics reports the topics in a rule, and in all rules below it, that the filter never sees.
func (d *decoder) checkTopics(l *chainLink, rule *yaml.Node) {
	for _, n := range rule.Content {
		d.checkTopics(l, n)
	}
	allows := false
	if _, n := lookup(rule, "allow"); n != nil {
		d.decode(n, reflect.ValueOf(&allows).Elem())
	}
	protects := !allows && l.name != "shadow"
	check := func(key string, n *yaml.Node, restricts bool) {
		if why := l.whyNoTopic(n.Value, restricts); why != "" {
			d.addUnmatched(protects, n.Line, "%s: %q matches no topic: %s", key, n.Value, why)
		}
	}
	if _, n := lookup(rule, "topic"); n != nil { // of encrypt's copies
		check("topic", n, false)
		if _, from := lookup(rule, "from"); from != nil && strings.ContainsAny(n.Value+from.Value, "*?[") {
			d.addCaution(n.Line, "copies: topic and from are names, not patterns: list each copy")
		}
	}
	if _, n := lookup(rule, "names"); n != nil { // of policy
		if re, err := regexp.Compile(n.Value); err == nil {
			if start, _ := re.LiteralPrefix(); glob.Behind(l.prefix, false, start+"*") == nil {
				d.addUnmatched(protects, n.Line, "names: %q matches no topic: %s", n.Value, l.explainPrefix())
			}
		}
	}
	d.checkLiterals(rule)
	_, list := lookup(rule, "topics")
	if list == nil {
		return
	}
	listed := topicRule{link: l, line: lineOf(rule, "topics"), restricts: protects}
	_, part := lookup(rule, "part")
	masksValues := l.name == "mask" && (part == nil || part.Value != "key")
	_, headers := lookup(rule, "headers")
	encryptsHeaders := l.name == "encrypt" && headers != nil && len(headers.Content) > 0
	for _, n := range list.Content {
		if encryptsHeaders && l.leavesToEarlier(n.Value) {
			d.addUnmatched(protects, headers.Line, "headers: they have no effect on topics of %q that an earlier "+
				"filter encrypts: move them to that filter, with unencrypted: pass for stored records", n.Value)
		}
		check("topics", n, protects)
		listed.patterns = append(listed.patterns, n.Value)
		if masksValues && glob.MayOverlap(l.encrypted, glob.Behind(l.prefix, true, n.Value)) {
			d.addProblem(n.Line, "topics: %q has values that are encrypted here, so consumers would get none of them: "+
				"move mask before encrypt", n.Value)
		}
	}
	if len(listed.patterns) > 0 {
		d.topicRules = append(d.topicRules, listed)
	}
}

// leavesToEarlier reports whether an encrypt filter skips topics of a pattern, because they match only
// without the prefix, and an earlier filter encrypts them.
func (l *chainLink) leavesToEarlier(pattern string) bool {
	own := []string{l.prefix + pattern}
	return glob.Behind(l.prefix, false, pattern) == nil && (glob.Covers(l.encrypted, own) ||
		slices.ContainsFunc(l.encrypted, func(earlier string) bool { return glob.Covers(own, []string{earlier}) }))
}

// topicPattern matches the patterns that can match the name of a topic.
var topicPattern = lazyregexp.New(`^(?:\\?[a-zA-Z0-9._-]|[*?]|\[.*\])+$`)

// whyNoTopic returns why the filter sees no topic that a pattern is meant for, or "".
func (l *chainLink) whyNoTopic(pattern string, restricts bool) string {
	const escape = ", or put a backslash before the name if clients use it as it is"
	switch {
	case !topicPattern().MatchString(pattern):
		return "want letters, digits, dots, dashes, underscores, and * for any of them" + suggestPatterns(pattern)
	case strings.HasPrefix(pattern, ".*"):
		return "it is not a regular expression, and * alone matches any characters" + suggestPatterns(pattern) + escape
	case glob.Behind(l.prefix, restricts, pattern) == nil:
		return l.explainPrefix()
	case l.laterPrefix != "" && strings.HasPrefix(pattern, l.laterPrefix):
		return "the tenant filter adds its prefix only after this filter: remove the prefix" + escape
	}
	return ""
}

// splitPatterns returns the patterns that a list in one string or a simple regular expression stands for.
func splitPatterns(text string) []string {
	patterns := strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune("|,; ", c) })
	for i, p := range patterns {
		patterns[i] = strings.NewReplacer(".*", "*", ".+", "*", `\.`, ".").Replace(strings.TrimRight(strings.TrimLeft(p, "^("), ")$"))
	}
	return patterns
}

// suggestPatterns returns the advice for a list in one string or a simple regular expression, or "".
func suggestPatterns(text string) string {
	patterns := splitPatterns(text)
	for _, p := range patterns {
		if !topicPattern().MatchString(p) || strings.ContainsAny(p, `\?[`) {
			return ""
		}
	}
	if len(patterns) == 0 {
		return ""
	}
	return ": write ['" + strings.Join(patterns, "', '") + "']"
}

func (l *chainLink) explainPrefix() string {
	return `after the tenant filter, all names begin with "` + l.prefix + `": add this prefix`
}
