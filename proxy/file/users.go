package file

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"weir/proxy/filter"
)

// listedName is an element of a list of users or groups, as its author means it.
type listedName struct {
	text string
	// The elements as YAML reads them, if it has split a subject at its commas: [CN=bob,O=Shop].
	parts []string
	// The subject with the elements before it, if they could be its first parts. Active Directory
	// repeats the first key: [CN=bob,CN=Users,DC=corp].
	longer []string
}

// listNames returns the elements of a list, which was decoded from n. It joins the parts of a
// subject. The next subject begins where the first key repeats, so [CN=ann, CN=bob] has two.
func listNames(listed []string, n *yaml.Node) (names []listedName) {
	firstKey := ""       // of the subject that the next element can continue
	var leading []string // the elements before that subject that have its first key and no other part
	for i, text := range listed {
		e := n.Content[i]
		m := beginsWithKey().FindStringSubmatch(cutUserPrefix(text))
		switch {
		case m == nil || n.Style&yaml.FlowStyle == 0 || e.Style != 0:
			firstKey = ""
		case firstKey == "" || strings.EqualFold(m[1], firstKey) || cutUserPrefix(text) != text:
			if firstKey == "" || cutUserPrefix(text) != text || names[len(names)-1].parts != nil {
				leading = nil
			} else {
				leading = append(leading, listed[i-1])
			}
			firstKey = m[1]
		default:
			last, before := &names[len(names)-1], n.Content[i-1]
			if last.parts == nil {
				last.parts = []string{last.text}
			}
			last.parts = append(last.parts, text)
			last.text += ","
			if e.Column != before.Column+utf8.RuneCountInString(before.Value)+1 {
				last.text += " "
			}
			last.text += text
			last.longer = nil
			for j := range leading {
				last.longer = append(last.longer, strings.Join(leading[j:], ",")+","+last.text)
			}
			continue
		}
		names = append(names, listedName{text: text})
	}
	return names
}

// cutPrefixFold is like strings.CutPrefix, but ignores case.
func cutPrefixFold(s, prefix string) (string, bool) {
	if len(s) > len(prefix) && strings.EqualFold(s[:len(prefix)], prefix) {
		return strings.TrimSpace(s[len(prefix):]), true
	}
	return s, false
}

// cutUserPrefix returns the name of a user without the prefix that Kafka's ACLs have.
func cutUserPrefix(text string) string {
	name, _ := cutPrefixFold(text, "User:")
	return name
}

// userPatterns returns the patterns for all spellings of a user. A list that grants something does
// not get those that could be somebody else.
func (l listedName) userPatterns(grants bool) filter.Users {
	name := cutUserPrefix(l.text)
	if grants && !strings.HasPrefix(l.text, "User:") {
		name = l.text // issuers of tokens have names such as user:42, and user:* must not become *
	}
	if name != l.text && strings.HasPrefix(name, filter.GroupPrefix) {
		name = `\` + name // it is no group
	}
	all := append(filter.Users{l.text, name}, subjectPatterns(name, grants)...)
	if !grants {
		for _, part := range l.parts {
			all = append(all, cutUserPrefix(part))
		}
		for _, text := range l.longer {
			all = append(all, subjectPatterns(cutUserPrefix(text), false)...)
		}
	}
	return slices.Compact(all)
}

// groupPatterns is like userPatterns, for an element of member-of. LDAP names groups like subjects.
func (l listedName) groupPatterns(grants bool) filter.Users {
	all := filter.Users{l.text}
	if subjects := subjectPatterns(l.text, true); subjects != nil {
		all = append(all, strings.ReplaceAll(l.text, ", ", ","), subjects[0])
	}
	if !grants {
		all = append(all, l.parts...)
		for _, text := range l.longer {
			all = append(all, text, strings.ReplaceAll(text, ", ", ","))
		}
	}
	for i := range all {
		all[i] = filter.GroupPrefix + all[i]
	}
	return slices.Compact(all)
}

// decodeRuleUsers decodes the lists of users of a rule or a filter, whose other fields are decoded.
func (d *decoder) decodeRuleUsers(n *yaml.Node, rule reflect.Value) {
	allow := rule.FieldByName("Allow")
	allows := allow.Kind() == reflect.Bool && allow.Bool()
	lists := map[string]filter.Users{}
	for _, field := range yamlFields(rule.Type()) {
		key := field.Tag.Get("yaml")
		_, list := lookup(n, key)
		isEmpty := list != nil && list.Kind == yaml.SequenceNode && len(list.Content) == 0
		if allows && isEmpty && field.Type.Kind() == reflect.Slice {
			rule.FieldByIndex(field.Index).Set(reflect.MakeSlice(field.Type, 0, 0)) // nil would allow all
			continue
		}
		if field.Type != reflect.TypeFor[filter.Users]() || list == nil {
			continue
		}
		grants := key == "readers" || key == "users" && allows || key == "except-users" && !allows
		users := d.decodeUsers(key, list, grants)
		lists[key] = users
		rule.FieldByIndex(field.Index).Set(reflect.ValueOf(users))
	}
	users, except := lists["users"], lists["except-users"]
	remains := func(user string) bool { return !slices.Contains(except, user) }
	if slices.Contains(except, "*") || len(users) > 0 && !slices.ContainsFunc(users, remains) {
		if allows || !d.clients.mayBeUnknown { // a restriction applies to unknown users
			d.addWarning(lineOf(n, "except-users"), "except-users contains all users of this rule, so it cannot match")
		}
	}
}

// decodeUsers decodes a list of users and groups into patterns. grants says whether the users in the
// list may do more than others.
func (d *decoder) decodeUsers(key string, n *yaml.Node, grants bool) (users filter.Users) {
	var listed []string
	d.decode(n, reflect.ValueOf(&listed).Elem())
	for _, l := range listNames(listed, n) {
		if user := cutUserPrefix(l.text); user != "*" { // it holds for unknown users too
			d.ruleUsers = append(d.ruleUsers, namedUser{user, n.Line})
		}
		name, isGroup := cutPrefixFold(l.text, filter.GroupPrefix)
		g, exists := d.groups[name]
		switch {
		case !isGroup && l.text != filter.GroupPrefix:
			users = append(users, l.userPatterns(grants)...)
			d.checkUser(key, l, grants, n.Line)
		case exists:
			users = append(users, g.patterns(grants)...)
			d.checkGroup(key, name, grants, n.Line)
		case strings.HasPrefix(l.text, filter.GroupPrefix):
			d.addProblem(n.Line, "%s", d.explainMissingGroup(name))
		default:
			users = append(users, l.text) // so that the list does not become empty, which stands for all
			d.addUnmatched(!grants, n.Line, "%s", d.explainMissingGroup(name))
		}
	}
	isMember := func(user string) bool { return user != nobody }
	if key == "users" && len(users) > 0 && !slices.ContainsFunc(users, isMember) &&
		(grants || !d.clients.mayBeUnknown) {
		d.addWarning(n.Line, "users: its groups have no members, so this rule cannot match")
	}
	return users
}

func (d *decoder) explainMissingGroup(name string) string {
	text := "group " + strconv.Quote(name) + " does not exist: "
	if len(d.groups) == 0 {
		return text + "add groups to the cluster"
	}
	return text + "want one of " + strings.Join(slices.Sorted(maps.Keys(d.groups)), ", ")
}
