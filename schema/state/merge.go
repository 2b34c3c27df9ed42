package state

import (
	"maps"
	"slices"
)

// mergeMetadata returns the metadata of a schema with the defaults and the fixed values of its
// subject. Later arguments take precedence.
func mergeMetadata(all ...*Metadata) *Metadata {
	var merged *Metadata
	for _, m := range all {
		if m == nil {
			continue
		}
		if merged == nil {
			first := *m
			merged = &first
			continue
		}
		merged.Tags = mergeMaps(merged.Tags, m.Tags)
		merged.Properties = mergeMaps(merged.Properties, m.Properties)
		merged.Sensitive = mergeLists(merged.Sensitive, m.Sensitive)
	}
	return merged
}

func mergeMaps[V any](weak, strong map[string]V) map[string]V {
	if len(weak) == 0 {
		return strong
	}
	merged := maps.Clone(weak)
	maps.Copy(merged, strong)
	return merged
}

func mergeLists(weak, strong []string) []string {
	merged := append(slices.Clone(weak), strong...)
	slices.Sort(merged)
	return slices.Compact(merged)
}

// mergeRules returns the rules of a schema with those of its subject. A later rule replaces the
// rule with the same name.
func mergeRules(all ...*RuleSet) *RuleSet {
	var merged *RuleSet
	for _, r := range all {
		if r == nil {
			continue
		}
		if merged == nil {
			first := *r
			merged = &first
			continue
		}
		merged.MigrationRules = mergeRuleLists(merged.MigrationRules, r.MigrationRules)
		merged.DomainRules = mergeRuleLists(merged.DomainRules, r.DomainRules)
		merged.EncodingRules = mergeRuleLists(merged.EncodingRules, r.EncodingRules)
		setIfGiven(&merged.EnabledAt, r.EnabledAt)
	}
	return merged
}

func mergeRuleLists(weak, strong []Rule) []Rule {
	isReplaced := func(old Rule) bool {
		return slices.ContainsFunc(strong, func(r Rule) bool { return r.Name == old.Name })
	}
	return append(slices.DeleteFunc(slices.Clone(weak), isReplaced), strong...)
}
