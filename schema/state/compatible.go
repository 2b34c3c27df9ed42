package state

import (
	"fmt"
	"slices"
	"strings"

	"weir/schema"
)

// Explain returns why a schema does not fit the earlier versions of its subject, at the level that
// the settings ask for. It returns nothing if the schema fits.
func (s *State) Explain(v Version, normalize bool, earlier []*Version) ([]string, error) {
	v.Subject = s.ResolveAlias(v.Subject)
	if err := s.checkReferences(&v); err != nil {
		return nil, err
	}
	parsed, err := s.prepare(&v, normalize)
	if err != nil {
		return nil, err
	}
	return s.explain(&v, parsed, earlier)
}

func (s *State) explain(v *Version, parsed schema.Schema, earlier []*Version) ([]string, error) {
	c := s.configFor(v.Subject)
	var reasons []string
	if c.ValidateFields != nil && *c.ValidateFields {
		reasons = checkReserved(v, parsed, earlier)
	}
	found, err := s.compare(&c, v, parsed, earlier)
	if reasons = append(reasons, found...); err != nil || len(reasons) == 0 {
		return nil, err
	}
	return append(reasons, fmt.Sprintf("{validateFields: '%t', compatibility: '%s'}",
		c.ValidateFields != nil && *c.ValidateFields, c.Level)), nil
}

// compare returns why a schema and its earlier versions do not fit together.
func (s *State) compare(
	c *Config, v *Version, parsed schema.Schema, earlier []*Version,
) ([]string, error) {
	if c.Level == schema.None || len(earlier) == 0 {
		return nil, nil
	}
	earlier = slices.DeleteFunc(slices.Clone(earlier), func(old *Version) bool {
		return !inSameGroup(c.Group, old, v)
	})
	if len(earlier) > 0 && earlier[len(earlier)-1].typeOf() != v.typeOf() {
		return []string{"Incompatible because of different schema type"}, nil
	}
	var compared []*Version
	var schemas []schema.Schema
	for _, old := range earlier {
		if old.typeOf() != v.typeOf() {
			continue
		}
		oldSchema, err := s.parse(old)
		if err != nil {
			return nil, err
		}
		compared = append(compared, old)
		schemas = append(schemas, oldSchema)
	}
	position, reasons := schema.FindIncompatibilities(c.Level, schema.Policy(c.CompatibilityMode).Apply(parsed), schemas)
	if position < 0 {
		return nil, nil
	}
	old := compared[position]
	return append(reasons, fmt.Sprintf("{oldSchemaVersion: %d}", old.Number),
		fmt.Sprintf("{oldSchema: '%s'}", old.Text)), nil
}

// inSameGroup reports whether two versions have the same value of the metadata property that groups
// the versions of a subject. Only versions of a group are compared.
func inSameGroup(property string, old, v *Version) bool {
	return property == "" || old.property(property) == v.property(property)
}

func (v *Version) property(name string) string {
	if v.Metadata == nil {
		return ""
	}
	return v.Metadata.Properties[name]
}

// checkCompatible returns the error for a schema that does not fit the earlier versions.
func (s *State) checkCompatible(v *Version, parsed schema.Schema, earlier []*Version) error {
	reasons, err := s.explain(v, parsed, earlier)
	if err != nil || len(reasons) == 0 {
		return err
	}
	return newError(codeIncompatible,
		"Schema being registered is incompatible with an earlier schema for subject \"%s\", "+
			"details: [%s]",
		v.Subject, strings.Join(reasons, ", "))
}
