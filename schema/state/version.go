package state

import (
	"slices"

	"weir/schema"
)

// Version is a version of a schema in a subject. The names and the order of its fields are those of
// Confluent's registry, in the topic and in responses.
type Version struct {
	Subject    string      `json:"subject"`
	Number     int32       `json:"version"`
	ID         int32       `json:"id"`
	Type       schema.Type `json:"schemaType,omitempty"` // empty for Avro
	References []Reference `json:"references,omitempty"`
	Metadata   *Metadata   `json:"metadata,omitempty"`
	RuleSet    *RuleSet    `json:"ruleSet,omitempty"`
	Text       string      `json:"schema"`
	Deleted    bool        `json:"deleted"` // only clients that ask for deleted versions see it

	// hasLostOrder is set for a JSON Schema whose members Karapace has sorted. Producers still send
	// their own order, which otherwise makes another schema.
	hasLostOrder bool
	// hasAllOptions is set for a Protobuf schema whose record proves that no validation rules were dropped from it.
	hasAllOptions bool
}

// Reference names a schema in a subject that another schema needs.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Metadata describes a schema for people and for the rules of clients.
type Metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties map[string]string   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"`
}

// RuleSet has rules that clients apply to records. The registry only stores them.
type RuleSet struct {
	MigrationRules []Rule `json:"migrationRules,omitempty"`
	DomainRules    []Rule `json:"domainRules,omitempty"`
	EncodingRules  []Rule `json:"encodingRules,omitempty"` // for whole records, since version 8
	EnabledAt      string `json:"enableAt,omitempty"`      // where the rules apply, such as CLIENT
}

// HasType reports whether one of the rules has a type, such as ENCRYPT. It may be called on nil.
func (r *RuleSet) HasType(kind string) bool {
	return r != nil && slices.ContainsFunc(
		slices.Concat(r.MigrationRules, r.DomainRules, r.EncodingRules),
		func(rule Rule) bool { return rule.Type == kind })
}

// Rule is a rule for records.
type Rule struct {
	Name      string            `json:"name"`
	Doc       string            `json:"doc,omitempty"`
	Kind      string            `json:"kind,omitempty"`
	Mode      string            `json:"mode,omitempty"`
	Type      string            `json:"type,omitempty"`
	Tags      []string          `json:"tags,omitempty"`
	Params    map[string]string `json:"params,omitempty"`
	Expr      string            `json:"expr,omitempty"`
	OnSuccess string            `json:"onSuccess,omitempty"`
	OnFailure string            `json:"onFailure,omitempty"`
	Disabled  bool              `json:"disabled,omitempty"`
}

// typeOf returns the type of a version, which is empty in records and responses for Avro.
func (v *Version) typeOf() schema.Type {
	if v.Type == "" {
		return schema.Avro
	}
	return v.Type
}

// isSame reports whether two versions have the same schema, so that they share an id.
func (v *Version) isSame(other *Version) bool {
	return v.content() == other.content()
}
