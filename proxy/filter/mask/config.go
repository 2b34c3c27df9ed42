package mask

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/internal/text/repeats"
	"weir/proxy/filter"
	"weir/schema/fieldpath"
	"weir/schema/remote"
)

// Config configures the filter.
type Config struct {
	Rules []Rule `yaml:"rules"`
	// The key of all hashes. SecretFile is a file that has it, and SecretEnv an environment variable.
	Secret     string `yaml:"secret"`
	SecretFile string `yaml:"secret-file"`
	SecretEnv  string `yaml:"secret-env"`
	// Unreadable says what happens to records that cannot be masked: "omit" omits them, "null"
	// replaces the key or value by null, and "error" stops the consumer. Default: omit.
	Unreadable string `yaml:"unreadable"`
	// Registry is for records in Avro, Protobuf and JSON Schema. Without URLs, there is none.
	Registry remote.Config `yaml:"-"`
	// Log gets the reasons why records cannot be masked. It may be nil.
	Log *slog.Logger `yaml:"-"`
}

// Rule says which fields are masked, and for which clients.
type Rule struct {
	Topics []string `yaml:"topics"` // names, where * matches any characters
	// The rule applies to these users, or to all. It also applies to clients that the proxy did not
	// authenticate.
	Users       filter.Users `yaml:"users"`
	ExceptUsers filter.Users `yaml:"except-users"` // users that see the records as they are
	Clients     []string     `yaml:"clients"`      // client ids; none: all
	Part        string       `yaml:"part"`         // "value" (the default) or "key"
	// Message is the full name of the type of all Protobuf records. It replaces their message index.
	Message string `yaml:"message"`

	Remove  []string      `yaml:"remove"` // paths of fields
	Hash    []string      `yaml:"hash"`
	Replace []Replacement `yaml:"replace"`
}

// Replacement replaces a field by a fixed value.
type Replacement struct {
	Path string `yaml:"path"`
	With string `yaml:"with"`
}

// minSecret is the least length of a secret. A shorter one can be guessed, and with it the values.
const minSecret = 16

// Filter masks records.
type Filter struct {
	rules      []rule
	ids        filter.TopicIDs
	unreadable string // see Config
	log        *slog.Logger
	logged     repeats.Filter // by topic
	maskers    sync.Pool      // of *masker
	schemas    *schemas       // nil without a registry
}

// rule is a Rule with parsed paths.
type rule struct {
	Rule
	clients *filter.Clients
	isKey   bool
	paths   []path

	warnings    []string
	matches     *atomic.Int64
	unreadable  *atomic.Int64            // records of the topics for which this is a client's first rule
	pathMatches map[string]*atomic.Int64 // by the text of the path
}

// New returns a filter with the rules of c. The caller has read c.SecretFile or c.SecretEnv into c.Secret.
func New(c Config) (*Filter, error) {
	if len(c.Rules) == 0 {
		return nil, errors.New("no rules are configured")
	}
	f := &Filter{unreadable: cmp.Or(c.Unreadable, "omit"), log: cmp.Or(c.Log, slog.New(slog.DiscardHandler))}
	if !slices.Contains([]string{"omit", "null", "error"}, f.unreadable) {
		return nil, fmt.Errorf("invalid value %q of unreadable: want omit, 'null' or error", c.Unreadable)
	}
	for i, r := range c.Rules {
		parsed, err := parseRule(r)
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		if len(r.Hash) > 0 && len(c.Secret) < minSecret {
			return nil, fmt.Errorf("rule %d: hashes need a secret of at least %d characters", i+1, minSecret)
		}
		if r.Message != "" && len(c.Registry.URLs) == 0 {
			return nil, fmt.Errorf("rule %d: message needs the schemas of the records: set registry", i+1)
		}
		f.rules = append(f.rules, parsed)
	}
	if err := c.Registry.Check(); err != nil {
		return nil, err
	}
	if len(c.Registry.URLs) > 0 {
		f.schemas = newSchemas(c.Registry, f.log)
	}
	secret := []byte(c.Secret)
	f.maskers.New = func() any { return newMasker(secret) }
	return f, nil
}

func parseRule(r Rule) (rule, error) {
	parsed := rule{Rule: r, isKey: r.Part == "key", matches: new(atomic.Int64), unreadable: new(atomic.Int64),
		pathMatches: map[string]*atomic.Int64{}}
	if r.Part != "" && r.Part != "key" && r.Part != "value" {
		return parsed, fmt.Errorf("invalid part %q: want key or value", r.Part)
	}
	if len(r.Topics) == 0 {
		return parsed, errors.New(`no topics are configured: use "*" for all`)
	}
	for _, p := range r.Topics {
		if err := filter.CheckPattern(p); err != nil {
			return parsed, fmt.Errorf("%q: %w", p, err)
		}
	}
	var err error
	if parsed.clients, err = filter.NewClients(r.Users, r.ExceptUsers, r.Clients); err != nil {
		return parsed, err
	}
	if err = parsed.addPaths(r.Remove, action{kind: remove}); err == nil {
		err = parsed.addPaths(r.Hash, action{kind: hashValue})
	}
	for _, replaced := range r.Replace {
		if err == nil {
			err = parsed.addPaths([]string{replaced.Path}, newReplacement(replaced.With))
		}
	}
	if err == nil && len(parsed.paths) == 0 {
		err = errors.New("no fields are configured: set remove, hash or replace")
	}
	return parsed, err
}

// addPaths adds each meaning that the texts have in a condition of package where.
func (r *rule) addPaths(texts []string, a action) error {
	for _, text := range texts {
		p, err := fieldpath.Parse(text)
		if err == nil {
			err = r.checkHead(p)
		}
		if err != nil {
			return fmt.Errorf("path %q: %w", text, err)
		}
		if p.Invalid != nil {
			r.warnings = append(r.warnings, fmt.Sprintf("path %q: %v", text, p.Invalid))
		}
		if r.pathMatches[text] == nil {
			r.pathMatches[text] = new(atomic.Int64)
		}
		add := func(steps []fieldpath.Step, yields bool) {
			meaning := path{segments: steps, action: a, yields: yields, message: strings.TrimPrefix(r.Message, "."),
				total: r.pathMatches[text]}
			r.paths = append(r.paths, meaning)
			if len(steps) > 1 && (steps[0].Name == "value" || p.Head == "@value" || p.Head == "@key") {
				meaning.segments = steps[1:] // the first step is the part of the record
				r.paths = append(r.paths, meaning)
			}
		}
		isLiteral := slices.Equal(p.Steps, p.Literal)
		if p.Literal != nil && !isLiteral {
			add(p.Literal, false)
		}
		add(p.Steps, !isLiteral && !strings.Contains(text, `\`))
	}
	return nil
}

// checkHead rejects a path to a part of the record that the rule cannot mask.
func (r *rule) checkHead(p fieldpath.Path) error {
	var why string
	switch isPart := p.Head == "@key" || p.Head == "@value"; {
	case p.Head == "@headers":
		why = "headers cannot be masked"
	case isPart && len(p.Steps) == 1:
		why = "it names no field: use * for all fields"
	case isPart && r.isKey != (p.Head == "@key"):
		why = "the rule is for the other part of the record: set part to " + p.Head[1:]
	default:
		return nil
	}
	return fmt.Errorf("%s; for a field named %s, write $.%s", why, p.Steps[0].Name, p.Text)
}

// Warnings implements filter.Warner. It reports paths with unsupported parts of JSONPath.
func (f *Filter) Warnings() (all []string) {
	for i := range f.rules {
		for _, text := range f.rules[i].warnings {
			all = append(all, fmt.Sprintf("rule %d: %s", i+1, text))
		}
	}
	return all
}

type actionKind uint8

const (
	remove actionKind = iota
	replace
	hashValue
)

// action is what happens to a field.
type action struct {
	kind actionKind
	with string
	// The JSON that replaces text, and that for other values.
	text, other []byte
}

// newReplacement returns the action that replaces fields. If the new value is valid JSON, such as 0
// or false, fields that are no strings get it as it is, and not as a string.
func newReplacement(with string) action {
	text, _ := json.Marshal(with) // a string always has a JSON form
	a := action{kind: replace, with: with, text: text, other: text}
	if json.Valid([]byte(with)) {
		a.other = []byte(with)
	}
	return a
}
