package state

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The kinds, modes and places of rules that clients know.
var (
	ruleKinds  = []string{"", "CONDITION", "TRANSFORM"}
	ruleModes  = []string{"", "DOWNGRADE", "READ", "UPGRADE", "UPDOWN", "WRITE", "WRITEREAD"}
	rulePlaces = []string{"", "ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"}
)

// The modes of rules that convert records between versions, and of those for the records of one
// version.
var (
	migrationModes = []string{"", "UPGRADE", "DOWNGRADE", "UPDOWN"}
	domainModes    = []string{"", "WRITE", "READ", "WRITEREAD"}
)

const (
	longestRuleName = 256
	codeBadRequest  = 400
)

// CheckRules returns an error for rules that clients could not read or apply.
func CheckRules(rules *RuleSet) error {
	if rules == nil {
		return nil
	}
	groups := []struct {
		name  string
		rules []Rule
		modes []string
	}{
		{"Migration", rules.MigrationRules, migrationModes},
		{"Domain", rules.DomainRules, domainModes},
		{"Encoding", rules.EncodingRules, domainModes},
	}
	if !slices.Contains(rulePlaces, rules.EnabledAt) {
		return newError(codeBadRequest, "The body of the request cannot be read: enableAt is %q, and must be one of %s",
			rules.EnabledAt, strings.Join(rulePlaces[1:], ", "))
	}
	for _, group := range groups {
		for _, r := range group.rules {
			if !slices.Contains(ruleKinds, r.Kind) || !slices.Contains(ruleModes, r.Mode) {
				return &Error{Code: codeBadRequest,
					Message: fmt.Sprintf("The rule %q has the kind %q and the mode %q. "+
						"Kinds are %s. Modes are %s.", r.Name, r.Kind, r.Mode,
						strings.Join(ruleKinds[1:], ", "), strings.Join(ruleModes[1:], ", "))}
			}
		}
	}
	isKnown := map[string]bool{}
	for _, group := range groups {
		for i := range group.rules {
			r := &group.rules[i]
			problem := checkRule(r)
			switch {
			case isKnown[r.Name]:
				problem = "Found rule with duplicate name '" + r.Name + "'"
			case problem == "" && !slices.Contains(group.modes, r.Mode):
				problem = group.name + " rules can only be " + strings.Join(group.modes[1:], ", ")
			}
			if problem != "" {
				return &Error{Code: 42210, Message: problem}
			}
			isKnown[r.Name] = true
		}
	}
	return nil
}

// checkRule returns what is wrong with a rule, or nothing.
func checkRule(r *Rule) string {
	isLetter := func(c rune) bool { return c == '_' || unicode.IsLetter(c) }
	first, size := utf8.DecodeRuneInString(r.Name)
	switch {
	case r.Name == "":
		return "Missing rule name"
	case len(r.Name) > longestRuleName:
		return "Rule name too long"
	case !isLetter(first):
		return "Illegal initial character in rule name: " + r.Name
	case strings.ContainsFunc(r.Name[size:], func(c rune) bool {
		return !isLetter(c) && !unicode.IsDigit(c) && c != '-'
	}):
		return "Illegal character in rule name: " + r.Name
	case r.Type == "":
		return "Missing rule type"
	case r.Mode != "" && r.Mode != "WRITEREAD" && r.Mode != "UPDOWN" &&
		strings.Contains(r.OnSuccess+r.OnFailure, ","):
		return "Multiple actions only valid with WRITEREAD and UPDOWN"
	}
	return ""
}
