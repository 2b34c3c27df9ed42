package state

import (
	"slices"

	"weir/schema"
)

// TagRequest says which tags the schema of a client gets and loses before it is registered.
type TagRequest struct {
	Added   []schema.Tags `json:"schemaTagsToAdd"`
	Removed []schema.Tags `json:"schemaTagsToRemove"`
	Kept    bool          `json:"propagateSchemaTags"` // whether to add those of the latest version
}

// IsEmpty reports whether a client asks for no tags.
func (r *TagRequest) IsEmpty() bool { return len(r.Added) == 0 && len(r.Removed) == 0 && !r.Kept }

// RegisterTagged is like Register for a schema that gets other tags. It is always a new version if
// tags are named.
func (s *State) RegisterTagged(
	v Version, tags TagRequest, normalize bool,
) (*Registration, []Record, error) {
	if err := checkNewSubject(&v); err != nil {
		return nil, nil, err
	}
	v.Subject = s.ResolveAlias(v.Subject)
	if len(tags.Added) > 0 || len(tags.Removed) > 0 {
		if v.Number == 0 {
			v.Number = Latest
		}
		if err := s.changeTags(&v, schema.JoinTagChanges(tags.Added, tags.Removed)); err != nil {
			return nil, nil, err
		}
	}
	return s.registerNew(v, normalize, tags.Kept)
}

// changeTags changes the tags in the text of a version.
func (s *State) changeTags(v *Version, changes []schema.TagChange) error {
	parsed, err := s.parse(v)
	if err != nil {
		return err
	}
	text, err := parsed.ChangeTags(changes)
	if err != nil {
		return describeInvalid(v, err)
	}
	v.Text = text
	return nil
}

// copyTags gives a new version the tags of the latest one.
func (s *State) copyTags(v, latest *Version) error {
	parsed, err := s.parse(latest)
	if err != nil {
		return err
	}
	tags := parsed.ListTags()
	if len(tags) == 0 {
		return nil
	}
	return s.changeTags(v, schema.JoinTagChanges(tags, nil))
}

// ListTags returns the tags of the parts of a version that have one of the given tags. The name "*"
// stands for any tag.
func (s *State) ListTags(v *Version, names []string) ([]schema.Tags, error) {
	parsed, err := s.parse(v)
	if err != nil {
		return nil, err
	}
	isWanted := func(name string) bool { return slices.Contains(names, name) }
	return slices.DeleteFunc(parsed.ListTags(), func(t schema.Tags) bool {
		return !isWanted("*") && !slices.ContainsFunc(t.Names, isWanted)
	}), nil
}

// TagUpdate changes the tags of a version, which makes a new version.
type TagUpdate struct {
	Number       int32         `json:"newVersion"`
	Added        []schema.Tags `json:"tagsToAdd"`
	Removed      []schema.Tags `json:"tagsToRemove"`
	Metadata     *Metadata     `json:"metadata"`
	RuleSet      *RuleSet      `json:"ruleSet"`
	AddedRules   *RuleSet      `json:"rulesToMerge"`
	RemovedRules *[]string     `json:"rulesToRemove"`
}

// UpdateTags registers a copy of a version with other tags, metadata and rules.
func (s *State) UpdateTags(
	subject string, old *Version, u TagUpdate,
) (*Registration, []Record, error) {
	v := Version{
		Subject: s.ResolveAlias(subject), Number: u.Number, Type: old.Type,
		References: old.References, Metadata: old.Metadata, RuleSet: u.RuleSet, Text: old.Text,
	}
	if u.Metadata != nil {
		v.Metadata = u.Metadata
	}
	// Registration replaces the number.
	v.Metadata = mergeMetadata(v.Metadata, &Metadata{Properties: map[string]string{versionProperty: "0"}})
	if u.AddedRules != nil || u.RemovedRules != nil {
		v.RuleSet = s.changeRules(v.Subject, u)
	}
	if err := s.changeTags(&v, schema.JoinTagChanges(u.Added, u.Removed)); err != nil {
		return nil, nil, err
	}
	return s.registerNew(v, false, false)
}

// changeRules returns the rules of the version before the new one, with the changes of a client.
func (s *State) changeRules(subject string, u TagUpdate) *RuleSet {
	number := int32(Latest)
	if u.Number != 0 {
		number = u.Number - 1
	}
	var rules *RuleSet
	if before, err := s.FindVersion(subject, number, OnlyActive); err == nil {
		rules = before.RuleSet
	}
	rules = mergeRules(rules, u.AddedRules)
	if rules == nil || u.RemovedRules == nil {
		return rules
	}
	isRemoved := func(r Rule) bool { return slices.Contains(*u.RemovedRules, r.Name) }
	return &RuleSet{
		MigrationRules: slices.DeleteFunc(slices.Clone(rules.MigrationRules), isRemoved),
		DomainRules:    slices.DeleteFunc(slices.Clone(rules.DomainRules), isRemoved),
		EncodingRules:  slices.DeleteFunc(slices.Clone(rules.EncodingRules), isRemoved),
		EnabledAt:      rules.EnabledAt,
	}
}
