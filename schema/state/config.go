package state

import (
	"encoding/json"
	"strings"

	"weir/schema"
)

// Config has the settings of a subject, of a context, or of all subjects. The names and the order
// of its fields are those of Confluent's registry.
type Config struct {
	Alias             string       `json:"alias,omitempty"`
	Normalize         *bool        `json:"normalize,omitempty"`
	ValidateFields    *bool        `json:"validateFields,omitempty"`
	Level             schema.Level `json:"compatibilityLevel,omitempty"`
	CompatibilityMode string       `json:"compatibilityPolicy,omitempty"` // a schema.Policy
	Group             string       `json:"compatibilityGroup,omitempty"`
	DefaultMetadata   *Metadata    `json:"defaultMetadata,omitempty"`
	OverrideMetadata  *Metadata    `json:"overrideMetadata,omitempty"`
	DefaultRuleSet    *RuleSet     `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet   *RuleSet     `json:"overrideRuleSet,omitempty"`
}

// settings has the settings of subjects, of contexts by their prefix, of the default context by "",
// and of all contexts by allContexts.
type settings struct {
	configs map[string]*Config
	modes   map[string]Mode

	// DefaultLevel is the level of compatibility until somebody sets another.
	DefaultLevel schema.Level
}

// ownConfig returns the settings of a subject or a context, and nil if there are none.
func (s *settings) ownConfig(subject string) *Config {
	own := s.configs[CleanSubject(subject)]
	if own == nil {
		return nil
	}
	shown := *own
	if shown.Level == "" {
		shown.Level = s.DefaultLevel
	}
	return &shown
}

// configFor returns the settings that are valid for a subject: its own, or else those of its
// context, or else those of all contexts. They are not combined.
func (s *settings) configFor(subject string) Config {
	for _, owner := range settingOwners(subject) {
		if c := s.ownConfig(owner); c != nil {
			return *c
		}
	}
	return Config{Level: s.DefaultLevel}
}

// settingOwners returns where the settings for a subject can be, the strongest first.
func settingOwners(subject string) []string {
	return []string{CleanSubject(subject), contextPrefix(subject), allContexts}
}

// isGlobal reports whether settings always exist, at least as defaults.
func isGlobal(subject string) bool {
	subject = CleanSubject(subject)
	return subject == "" || subject == allContexts
}

// override takes over all settings that another Config has.
func (c *Config) override(other *Config) {
	setIfGiven(&c.Alias, other.Alias)
	setIfGiven(&c.Normalize, other.Normalize)
	setIfGiven(&c.ValidateFields, other.ValidateFields)
	setIfGiven(&c.Level, other.Level)
	setIfGiven(&c.Group, other.Group)
	setIfGiven(&c.DefaultMetadata, other.DefaultMetadata)
	setIfGiven(&c.OverrideMetadata, other.OverrideMetadata)
	setIfGiven(&c.DefaultRuleSet, other.DefaultRuleSet)
	setIfGiven(&c.OverrideRuleSet, other.OverrideRuleSet)
	setIfGiven(&c.CompatibilityMode, other.CompatibilityMode)
}

// withoutMembers returns the settings without those that have one of the given JSON names.
func (c *Config) withoutMembers(names []string) Config {
	if len(names) == 0 {
		return *c
	}
	var members map[string]json.RawMessage
	text, err := json.Marshal(c)
	if err == nil {
		err = json.Unmarshal(text, &members)
	}
	for _, name := range names {
		delete(members, name)
	}
	kept := Config{}
	if err == nil {
		text, err = json.Marshal(members)
	}
	if err != nil || json.Unmarshal(text, &kept) != nil {
		return *c // does not happen: the same type wrote the text
	}
	return kept
}

func setIfGiven[T comparable](field *T, value T) {
	var missing T
	if value != missing {
		*field = value
	}
}

// ReadConfig returns the settings of a subject, or of a context by its prefix. If orInherited is
// set, a subject without settings has those that are valid for it.
func (s *settings) ReadConfig(subject string, orInherited bool) (*Config, error) {
	if own := s.ownConfig(subject); own != nil {
		return own, nil
	}
	switch {
	case orInherited:
		c := s.configFor(subject)
		return &c, nil
	case isGlobal(subject):
		return &Config{Level: s.DefaultLevel}, nil
	}
	return nil, newError(codeNoSubjectCompatibility,
		"Subject '%s' does not have subject-level compatibility configured", subject)
}

// ChangeConfig returns the record that changes settings, and the settings that it stores. Settings
// that the change does not name stay, except those whose JSON names are in removed.
func (s *settings) ChangeConfig(
	subject string, change Config, removed ...string,
) (*Config, []Record, error) {
	if change.Level != "" {
		level, ok := schema.ParseLevel(string(change.Level))
		if !ok {
			return nil, nil, newError(codeInvalidLevel,
				"Invalid compatibility level. Valid values are none, backward, forward, full, "+
					"backward_transitive, forward_transitive, and full_transitive")
		}
		change.Level = level
	}
	// Confluent's registry drops an unknown policy from a request, and cannot read it in a record.
	change.CompatibilityMode = strings.ToUpper(change.CompatibilityMode)
	if p := schema.Policy(change.CompatibilityMode); p != "" && p != schema.Strict && p != schema.Lenient {
		return nil, nil, newError(codeInvalidLevel, "Invalid compatibility policy. Valid values are strict and lenient")
	}
	if err := s.checkWritable(subject); err != nil {
		return nil, nil, err
	}
	merged := Config{}
	if old := s.configs[CleanSubject(subject)]; old != nil {
		merged = old.withoutMembers(removed)
	}
	merged.override(&change)
	return &merged, []Record{newRecord(settingKey(kindConfig, subject), merged)}, nil
}

// DeleteConfig returns the record that removes the settings of a subject, and these settings.
func (s *settings) DeleteConfig(subject string) (*Config, []Record, error) {
	own := s.ownConfig(subject)
	switch {
	case own == nil && !isGlobal(subject):
		return nil, nil, subjectNotFound(subject)
	case own == nil:
		return &Config{Level: s.DefaultLevel}, nil, nil
	}
	if err := s.checkWritable(subject); err != nil {
		return nil, nil, err
	}
	return own, []Record{newRecord(settingKey(kindConfig, subject), nil)}, nil
}

// settingKey returns the key of a setting for a subject, or for all subjects.
func settingKey(kind, subject string) key {
	subject = CleanSubject(subject)
	if subject == "" {
		return key{Kind: kind}
	}
	return key{Kind: kind, Subject: &subject}
}
