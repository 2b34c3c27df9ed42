package state

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Lookup returns the version of a subject that has a schema.
func (s *State) Lookup(v Version, normalize bool, selection Selection) (*Version, error) {
	v.Subject = s.ResolveAlias(v.Subject)
	found, err := s.lookUpText(v, normalize, selection)
	if err != nil && s.useLegacyText(&v) {
		if old, err := s.lookUpText(v, normalize, selection); err == nil && !old.hasAllOptions {
			return old, nil
		}
	}
	return found, err
}

// allOptionsMark ends the record of a schema with Confluent's Protobuf options, unless an earlier release wrote it. It is
// white space, because Redpanda's registry rejects unknown fields.
const allOptionsMark = "\n"

// useLegacyText replaces the text of a request with the one that earlier releases stored for it, and
// reports whether that differs. It has lost parts of the schema, so these invariants apply:
//
//  1. It only finds existing versions, and is never stored.
//  2. A version with the complete schema takes precedence.
//  3. It never finds a version with hasAllOptions, because the request then really adds rules.
func (s *State) useLegacyText(v *Version) bool {
	format, ok := s.formats[v.typeOf()].(interface{ LegacyText(text string) string })
	if !ok {
		return false
	}
	v.Text = format.LegacyText(v.Text)
	return v.Text != ""
}

func (s *State) lookUpText(v Version, normalize bool, selection Selection) (*Version, error) {
	versions, err := s.Versions(v.Subject, selection)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(v.Text) == "" {
		return nil, newError(codeSchemaNotFound, "Schema not found")
	}
	if _, err := s.prepare(&v, normalize); err != nil {
		return nil, err
	}
	if same := s.findSame(versions, &v, selection); same != nil {
		return same, nil
	}
	// A registration would complete the schema, so the subject can have it in this form.
	latest, err := s.FindVersion(v.Subject, Latest, OnlyActive)
	if err == nil {
		s.addMetadata(&v, latest)
		if same := s.findSame(versions, &v, selection); same != nil {
			return same, nil
		}
	}
	return nil, newError(codeSchemaNotFound, "Schema not found")
}

// findRegistered returns the answer for a schema that its subject already has as the client has
// sent it, or nil. Serializers register their schema before their first record. They get its id in
// every mode, so that producers go on while a subject is read-only or is filled by an import.
func (s *State) findRegistered(v Version, normalize bool) (*Registration, error) {
	known, err := s.findRegisteredText(v, normalize)
	legacy := v
	if known != nil || err != nil || !s.useLegacyText(&legacy) {
		return known, err
	}
	for _, candidate := range []Version{v, legacy} {
		var records []Record
		if known, _ = s.findRegisteredText(candidate, normalize); known == nil {
			// A version with inherited metadata or rules only matches the completed request.
			known, records, _ = s.registerNew(candidate, normalize, false)
		}
		if known != nil && len(records) == 0 && (candidate.Text == v.Text || !known.hasAllOptions) {
			return known, nil
		}
	}
	return nil, nil
}

func (s *State) findRegisteredText(v Version, normalize bool) (*Registration, error) {
	c := s.configFor(v.Subject)
	if v.Text == "" || c.DefaultMetadata != nil || c.OverrideMetadata != nil ||
		c.DefaultRuleSet != nil || c.OverrideRuleSet != nil {
		return nil, nil
	}
	if _, err := s.prepare(&v, normalize); err != nil {
		return nil, err
	}
	versions := OnlyActive.filter(s.subjects[v.Subject])
	switch {
	case v.Number == Latest && len(versions) > 0:
		versions = versions[len(versions)-1:]
	case v.Number > 0 && v.ID > 0:
		position, found := findVersion(versions, v.Number)
		if !found {
			return nil, nil
		}
		versions = versions[position : position+1]
	case v.Number > 0:
		return nil, nil // the client wants a new version
	}
	same := s.findSame(versions, &v, OnlyActive)
	if same == nil || v.ID > 0 && v.ID != same.ID {
		return nil, nil
	}
	return &Registration{Version: same, Completed: v.Number > 0}, nil
}

// findSame returns the newest version with the same schema, or nil.
func (s *State) findSame(versions []*Version, v *Version, selection Selection) *Version {
	for _, old := range slices.Backward(versions) {
		if selection.includes(old) && old.Text == v.Text && old.isSame(v) {
			return old
		}
	}
	wanted := map[bool]identity{} // by whether the order of members is ignored
	for _, old := range slices.Backward(versions) {
		if !selection.includes(old) || !old.hasSameParts(v) {
			continue
		}
		if _, known := wanted[old.hasLostOrder]; !known {
			wanted[old.hasLostOrder] = s.computeIdentity(v, old.hasLostOrder)
		}
		if s.identify(old) == wanted[old.hasLostOrder] {
			return old
		}
	}
	return nil
}

// hasSameParts reports whether two versions have the same parts beside their text. The version
// number in the metadata and references do not matter if the client leaves them out: the text can
// have the types that the references name.
func (v *Version) hasSameParts(sent *Version) bool {
	if v.typeOf() != sent.typeOf() ||
		len(sent.References) > 0 && !slices.Equal(v.References, sent.References) {
		return false
	}
	if v.Metadata == nil && v.RuleSet == nil && sent.Metadata == nil && sent.RuleSet == nil {
		return true
	}
	old, wanted := v.withoutText(), sent.withoutText()
	if own, asked := v.property(versionProperty), sent.property(versionProperty); (own == "") != (asked == "") {
		if own == "" && asked != strconv.Itoa(int(v.Number)) {
			return false
		}
		old.dropVersionProperty()
		wanted.dropVersionProperty()
	}
	return old.isSame(wanted)
}

// identity is a hash of what schema.Schema.Identity returns.
type identity [sha256.Size]byte

// identify returns the identity of a stored version. The topic can have texts that Weir would print
// in another way: of older registries, and of those of other vendors. So each text is parsed when a
// client looks for a schema in its subject for the first time.
func (s *State) identify(v *Version) identity {
	if s.Identities == nil {
		return s.computeIdentity(v, v.hasLostOrder)
	}
	if known, found := s.Identities.Load(v); found {
		return known.(identity)
	}
	computed := s.computeIdentity(v, v.hasLostOrder)
	s.Identities.Store(v, computed)
	return computed
}

func (s *State) computeIdentity(v *Version, ignoreOrder bool) identity {
	parsed, err := s.parse(v)
	if err != nil {
		return sha256.Sum256([]byte(v.Text)) // a reference is missing: only the same text is equal
	}
	if ignoreOrder {
		if sorted, err := parsed.Normalized(); err == nil {
			return sha256.Sum256([]byte(sorted))
		}
	}
	return sha256.Sum256([]byte(parsed.Identity()))
}

// withoutText returns a copy with only the metadata and the rules.
func (v *Version) withoutText() *Version {
	return &Version{Metadata: v.Metadata, RuleSet: v.RuleSet}
}

// dropVersionProperty removes the version number from the metadata, and metadata without content.
func (v *Version) dropVersionProperty() {
	if v.Metadata == nil {
		return
	}
	metadata := *v.Metadata
	metadata.Properties = maps.Clone(metadata.Properties)
	delete(metadata.Properties, versionProperty)
	v.Metadata = &metadata
	if len(metadata.Properties) == 0 && len(metadata.Tags) == 0 && len(metadata.Sensitive) == 0 {
		v.Metadata = nil
	}
}
