package security

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"weir/internal/text/lazyregexp"
)

// The forms of ssl.principal.mapping.rules
// (org.apache.kafka.common.security.ssl.SslPrincipalMapper).
const ruleForm = `(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?).*?|(.*?)`

var (
	ruleSplitter = lazyregexp.New(`\s*(` + ruleForm + `)\s*(?:,\s*|$)`)
	ruleParser   = lazyregexp.New(`^(?:` + ruleForm + `)`)
	backRef      = lazyregexp.New(`\$(\d+)`)
)

// PrincipalMapper maps the distinguished name of a client's certificate to the name of a principal,
// by the rules in ssl.principal.mapping.rules. It is safe for concurrent use.
type PrincipalMapper struct{ rules []mappingRule }

type mappingRule struct {
	find        *javaPattern // nil for DEFAULT, which does not change the name
	replacement string
	letters     string // "L" for lower case, "U" for upper case
}

// NewPrincipalMapper parses rules as Kafka does. Patterns have Java's syntax. A pattern with a
// feature that Go's regular expressions lack, such as a look-ahead, is an error.
func NewPrincipalMapper(rules string) (*PrincipalMapper, error) {
	m := &PrincipalMapper{}
	for _, match := range ruleSplitter().FindAllStringSubmatch(strings.TrimSpace(rules), -1) {
		rule := match[1]
		parts := ruleParser().FindStringSubmatch(rule)
		if parts == nil || len(parts[0]) != len(rule) {
			return nil, fmt.Errorf("ssl.principal.mapping.rules: %q is not a rule: write DEFAULT "+
				"or RULE:pattern/replacement/[LU]", rule)
		}
		switch {
		case parts[1] != "":
			m.rules = append(m.rules, mappingRule{})
		case strings.HasPrefix(rule, "RULE:"):
			find, err := compileJava(parts[2])
			if err != nil {
				return nil, fmt.Errorf("ssl.principal.mapping.rules: %q: %w", rule, err)
			}
			m.rules = append(m.rules, mappingRule{find, parts[3], parts[4]})
		}
	}
	return m, nil
}

// Name returns the name that the first matching rule gives. If no rule matches, it returns an
// error, and the caller must refuse the client.
func (m *PrincipalMapper) Name(distinguishedName string) (string, error) {
	for _, r := range m.rules {
		if r.find == nil {
			return distinguishedName, nil
		}
		if !r.find.matches(distinguishedName) {
			continue
		}
		name, err := r.find.replaceAll(distinguishedName,
			escapeMissingGroups(r.replacement, r.find.groups))
		if err != nil {
			return "", fmt.Errorf("ssl.principal.mapping.rules: replacement %q: %w", r.replacement,
				err)
		}
		switch r.letters {
		case "L":
			name = cases.Lower(language.English).String(name)
		case "U":
			name = cases.Upper(language.English).String(name)
		}
		return name, nil
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules matches %q", distinguishedName)
}

// escapeMissingGroups puts a backslash before $N if the pattern has no group N. It copies a mistake
// of Kafka: after the first backslash, it inserts each further backslash too early, because it uses
// positions in the original text.
func escapeMissingGroups(replacement string, groups int) string {
	if groups == 0 {
		return replacement
	}
	value := []rune(replacement)
	for _, at := range backRef().FindAllStringSubmatchIndex(replacement, -1) {
		digits := replacement[at[2]:at[3]]
		if digits[0] == '0' {
			continue
		}
		n, err := strconv.Atoi(digits)
		if err != nil {
			n = groups + 1
		}
		for n > groups && n >= 10 {
			n /= 10
		}
		if n > groups {
			start := utf8.RuneCountInString(replacement[:at[0]])
			value = append(value[:start:start], append([]rune{'\\'}, value[start:]...)...)
		}
	}
	return string(value)
}
