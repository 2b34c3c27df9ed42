package security

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"weir/internal/text/lazyregexp"
)

// The forms of sasl.kerberos.principal.to.local.rules and of principals
// (org.apache.kafka.common.security.kerberos).
var (
	kerberosRule = lazyregexp.New(`^(?:(DEFAULT)|RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?` +
		`(?:s/([^/]*)/([^/]*)/(g)?)?/?([LU])?)$`)
	kerberosName      = lazyregexp.New(`^([^/@]*)(?:/([^/@]*))?@([^/@]*)$`)
	kerberosParameter = lazyregexp.New(`\$(\d+)`)
)

// KerberosNames maps Kerberos principals to the names of users, by the rules of auth_to_local. It
// is safe for concurrent use.
type KerberosNames struct {
	rules        []kerberosNameRule
	defaultRealm string
}

type kerberosNameRule struct {
	isDefault   bool // takes the first part of principals of the default realm
	components  int  // the rule is for principals with so many parts before the realm
	format      string
	match       *javaPattern // nil: every name
	from        *javaPattern // nil: no substitution
	to          string
	all         bool // substitute each occurrence, not only the first
	letters     string
	description string
}

// NewKerberosNames parses rules as Kafka does.
func NewKerberosNames(rules []string, defaultRealm string) (*KerberosNames, error) {
	n := &KerberosNames{defaultRealm: defaultRealm}
	for _, text := range rules {
		rule, err := parseKerberosRule(text)
		if err != nil {
			return nil, fmt.Errorf("sasl.kerberos.principal.to.local.rules: %q: %w", text, err)
		}
		n.rules = append(n.rules, rule)
	}
	return n, nil
}

func parseKerberosRule(text string) (kerberosNameRule, error) {
	parts := kerberosRule().FindStringSubmatch(text)
	if parts == nil {
		return kerberosNameRule{}, errors.New("it is not a rule: write DEFAULT or " +
			"RULE:[n:format](pattern)s/pattern/replacement/g")
	}
	rule := kerberosNameRule{isDefault: parts[1] != "", format: parts[3], to: parts[6],
		all: parts[7] != "", letters: parts[8], description: text}
	if rule.isDefault {
		return rule, nil
	}
	var err error
	if rule.components, err = strconv.Atoi(parts[2]); err != nil {
		return rule, err
	}
	if parts[4] != "" {
		if rule.match, err = compileJava(parts[4]); err != nil {
			return rule, err
		}
	}
	if parts[5] != "" {
		rule.from, err = compileJava(parts[5])
	}
	return rule, err
}

// Name returns the name that the first matching rule gives to a principal such as
// alice/admin@EXAMPLE.COM.
func (n *KerberosNames) Name(principal string) (string, error) {
	parts := kerberosName().FindStringSubmatch(principal)
	if parts == nil {
		return "", fmt.Errorf("%q is not a Kerberos principal", principal)
	}
	parameters := []string{parts[3], parts[1]} // $0 is the realm
	if parts[2] != "" || strings.Contains(principal, "/") {
		parameters = append(parameters, parts[2])
	}
	for i := range n.rules {
		name, ok, err := n.rules[i].apply(parameters, n.defaultRealm)
		if ok || err != nil {
			return name, err
		}
	}
	return "", fmt.Errorf("no rule of sasl.kerberos.principal.to.local.rules applies to %s", principal)
}

func (r *kerberosNameRule) apply(parameters []string, realm string) (name string, ok bool, err error) {
	switch {
	case r.isDefault && parameters[0] != realm, !r.isDefault && r.components != len(parameters)-1:
		return "", false, nil
	case r.isDefault:
		name = parameters[1]
	default:
		if name, err = r.fill(parameters); err != nil {
			return "", false, err
		}
		if r.match != nil && !r.match.matches(name) {
			return "", false, nil
		}
		if name, err = r.substitute(name); err != nil {
			return "", false, err
		}
	}
	if strings.ContainsAny(name, "/@") {
		return "", false, fmt.Errorf("the rule %s gives the name %s, which has a / or @", r.description,
			name)
	}
	switch r.letters {
	case "L":
		name = strings.ToLower(name)
	case "U":
		name = strings.ToUpper(name)
	}
	return name, true, nil
}

// fill replaces the parameters $0 to $n in the format.
func (r *kerberosNameRule) fill(parameters []string) (string, error) {
	var err error
	name := kerberosParameter().ReplaceAllStringFunc(r.format, func(p string) string {
		i, parseErr := strconv.Atoi(p[1:])
		if parseErr != nil || i >= len(parameters) {
			err = fmt.Errorf("the rule %s has the parameter %s, and the principal only %d", r.description, p,
				len(parameters))
			return ""
		}
		return parameters[i]
	})
	return name, err
}

func (r *kerberosNameRule) substitute(name string) (string, error) {
	if r.from == nil {
		return name, nil
	}
	if r.all {
		return r.from.replaceAll(name, r.to)
	}
	at := r.from.find(name, 0)
	if at == nil {
		return name, nil
	}
	var b strings.Builder
	b.WriteString(name[:at[0]])
	if err := r.from.expand(&b, name, at, r.to); err != nil {
		return "", err
	}
	b.WriteString(name[at[1]:])
	return b.String(), nil
}
