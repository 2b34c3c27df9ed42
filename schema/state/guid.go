package state

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"weir/schema"
)

// GUID identifies a schema in all registries. Confluent's registry computes it in the same way,
// since version 8.
type GUID [md5.Size]byte

// ParseGUID reads a GUID with or without its hyphens.
func ParseGUID(text string) (id GUID, ok bool) {
	digits := strings.ReplaceAll(text, "-", "")
	if len(digits) != hex.EncodedLen(len(id)) {
		return id, false
	}
	_, err := hex.Decode(id[:], []byte(digits))
	return id, err == nil
}

// String returns the GUID in the form of a UUID.
func (id GUID) String() string {
	text := hex.EncodeToString(id[:])
	return strings.Join([]string{text[:8], text[8:12], text[12:16], text[16:20], text[20:]}, "-")
}

// GUID returns the GUID of the schema of a version.
func (v *Version) GUID() GUID {
	if v.References == nil && v.Metadata == nil && v.RuleSet == nil {
		return md5.Sum([]byte(v.Text))
	}
	parts := []byte(v.Text)
	for _, reference := range v.References {
		parts = append(append(parts, reference.Name...), reference.Subject...)
		parts = binary.BigEndian.AppendUint32(parts, uint32(reference.Version))
	}
	if m := v.Metadata; m != nil {
		parts = append(parts, 1)
		for _, name := range sortKeys(m.Tags) {
			parts = appendSorted(append(parts, name...), m.Tags[name])
		}
		parts = appendMap(parts, m.Properties)
		parts = appendSorted(parts, m.Sensitive)
	}
	if v.RuleSet != nil {
		parts = append(parts, 1)
		for _, rule := range slices.Concat(
			v.RuleSet.MigrationRules, v.RuleSet.DomainRules, v.RuleSet.EncodingRules,
		) {
			parts = rule.appendTo(parts)
		}
		parts = append(parts, v.RuleSet.EnabledAt...)
	}
	return md5.Sum(parts)
}

func (r *Rule) appendTo(parts []byte) []byte {
	for _, text := range []string{r.Name, r.Doc, r.Kind, r.Mode, r.Type} {
		parts = append(parts, text...)
	}
	parts = appendMap(appendSorted(parts, r.Tags), r.Params)
	for _, text := range []string{r.Expr, r.OnSuccess, r.OnFailure} {
		parts = append(parts, text...)
	}
	if r.Disabled {
		parts = append(parts, 1)
	}
	return parts
}

// sortKeys returns the keys of a map in the order of Java.
func sortKeys[V any](all map[string]V) []string {
	return slices.SortedFunc(maps.Keys(all), schema.CompareText)
}

func appendMap(parts []byte, all map[string]string) []byte {
	for _, name := range sortKeys(all) {
		parts = append(append(parts, name...), all[name]...)
	}
	return parts
}

func appendSorted(parts []byte, all []string) []byte {
	for _, text := range slices.Compact(slices.SortedFunc(slices.Values(all), schema.CompareText)) {
		parts = append(parts, text...)
	}
	return parts
}
