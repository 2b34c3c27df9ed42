package file

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
)

// The model of rules for TestRulesAgainstModel. It shares no code with the filters.

// person is what the proxy can know about a client.
type person struct {
	name      string // empty if the user is unknown
	groups    []string
	hasGroups bool // whether the groups are known
}

// answer says whether a person is meant by an element of a list of users.
type answer int

const (
	no answer = iota
	maybe
	yes
)

const modelGroups = "[{name: staff, users: [User:ann, 'CN=app']}, {name: outside, member-of: [contractors]}, {name: empty}]"

// spellings has the elements of lists, with the ways in which a file can have them.
var spellings = map[string][]string{
	"ann": {"ann", "User:ann"}, "bob": {"bob", "User:b*"}, "dave": {"dave"}, "CARL": {"CARL"},
	"CN=app": {"'CN=app'", "/CN=app", "'User:CN = app'"}, "*": {"'*'", "'User:*'"},
	"staff": {"group:staff", "Group:staff"}, "outside": {"group:outside", "Group:outside"}, "empty": {"group:empty"},
}

func (p person) is(element string) answer {
	switch {
	case element == "*":
		return yes
	case p.name == "":
		return maybe
	case element == p.name, element == "staff" && (p.name == "ann" || p.name == "CN=app"),
		element == "outside" && slices.Contains(p.groups, "contractors"):
		return yes
	case strings.EqualFold(element, p.name), element == "outside" && !p.hasGroups:
		return maybe
	}
	return no
}

func (p person) isIn(list []string) (most answer) {
	for _, element := range list {
		most = max(most, p.is(element))
	}
	return most
}

// modelRule is a rule of access or mask. A nil list is absent from the file.
type modelRule struct {
	allow         bool
	users, except []string
	topic, field  string
}

func (r modelRule) matches(p person, topic string) bool {
	if ok, _ := path.Match(r.topic, topic); !ok {
		return false
	}
	if r.allow {
		return (r.users == nil || p.isIn(r.users) == yes) && p.isIn(r.except) == no
	}
	return (len(r.users) == 0 || p.isIn(r.users) != no) && (p.name == "" || p.isIn(r.except) != yes)
}

// modelRules are the filters of a cluster.
type modelRules struct {
	access, mask []modelRule
	readers      []string // of the encrypted topic
	prefix       string   // of a tenant
}

const encryptedTopic = "sealed"

var (
	modelTopics = []string{"a", "b", "t.a", encryptedTopic}
	modelFields = []string{"phone", "email"}
)

// visible returns the fields that a person may see in the records of a topic in the cluster, and
// whether the person may see the records at all.
func (m modelRules) visible(p person, topic string) (fields []string, ok bool) {
	topic, ok = strings.CutPrefix(topic, m.prefix)
	first := slices.IndexFunc(m.access, func(r modelRule) bool { return r.matches(p, topic) })
	if !ok || first >= 0 && !m.access[first].allow || topic == encryptedTopic && p.isIn(m.readers) != yes {
		return nil, false
	}
	return slices.DeleteFunc(slices.Clone(modelFields), func(field string) bool {
		return slices.ContainsFunc(m.mask, func(r modelRule) bool { return r.field == field && r.matches(p, topic) })
	}), true
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// generateRules returns random rules, and the value of the key filters that has them.
func generateRules(r *rand.Rand, keyFile string) (m modelRules, text string) {
	list := func(key string, lengths ...int) (elements []string, text string) {
		n := pick(r, lengths...)
		if n < 0 {
			return nil, ""
		}
		elements = []string{}
		var spelled []string
		for range n {
			e := pick(r, "ann", "bob", "dave", "CARL", "CN=app", "*", "staff", "outside", "outside", "empty")
			elements, spelled = append(elements, e), append(spelled, pick(r, spellings[e]...))
		}
		return elements, fmt.Sprintf(", %s: [%s]", key, strings.Join(spelled, ", "))
	}
	var filters []string
	rules := func(name string, count int, more func(*modelRule) string) (all []modelRule) {
		var texts []string
		for range count {
			rule := modelRule{topic: pick(r, "a", "b", "t.*", encryptedTopic, "*")}
			var users, except string
			rule.users, users = list("users", -1, 0, 1, 1, 2)
			rule.except, except = list("except-users", -1, -1, 0, 1)
			texts = append(texts, fmt.Sprintf("{topics: ['%s'], %s%s%s}", rule.topic, more(&rule), users, except))
			all = append(all, rule)
		}
		if all != nil {
			filters = append(filters, fmt.Sprintf("{%s: {rules: [%s]}}", name, strings.Join(texts, ", ")))
		}
		return all
	}
	// mask and encrypt end fetch sessions themselves, so they are often left out.
	m.access = rules("access", r.IntN(4), func(rule *modelRule) string {
		rule.allow = r.IntN(3) == 0
		return fmt.Sprint("allow: ", rule.allow)
	})
	m.mask = rules("mask", pick(r, 0, 0, 1, 3), func(rule *modelRule) string {
		rule.field = pick(r, modelFields...)
		return "remove: [" + rule.field + "]"
	})
	if m.readers, text = list("readers", -1, -1, -1, -1, 1, 2); m.readers != nil {
		filters = append(filters, fmt.Sprintf("{encrypt: {topics: [%s], key-file: '%s'%s}}", encryptedTopic, keyFile, text))
	}
	if r.IntN(5) == 0 {
		m.prefix = "t."
		for i := range filters { // without the backslash, the prefix in a pattern is taken for a mistake
			filters[i] = strings.ReplaceAll(filters[i], "'t.*'", `'\t.*'`)
		}
		filters = append(filters, "{tenant: {prefix: t.}}")
	}
	return m, "[" + strings.Join(filters, ", ") + "]"
}
