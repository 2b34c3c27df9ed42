package state

import (
	"strings"

	"weir/schema"
)

// reservedProperty is the metadata property with the names that no field may have, separated by
// commas. The setting validateFields makes it valid.
const reservedProperty = "confluent:reserved"

// reservedPrefix begins names that fields of JSON Schemas cannot have if their names are checked.
const reservedPrefix = "$$"

// checkFieldNames returns an error for a JSON Schema with a name that Confluent reserves.
func checkFieldNames(v *Version, parsed schema.Schema) error {
	if v.typeOf() != schema.JSONSchema {
		return nil
	}
	for _, name := range parsed.Fields() {
		if strings.HasPrefix(name, reservedPrefix) {
			return newError(codeInvalidSchema,
				"Invalid schema for subject %s, details: #/properties/%s: Field names cannot start with $$ "+
					"prefix", v.Subject, name)
		}
	}
	return nil
}

// checkReserved returns why the names of the fields of a new version are not allowed. Names stay
// reserved in all later versions.
func checkReserved(v *Version, parsed schema.Schema, earlier []*Version) []string {
	var reasons []string
	reserved, isReserved := v.reservedNames()
	if len(earlier) > 0 {
		before, _ := earlier[len(earlier)-1].reservedNames()
		for _, name := range before {
			if !isReserved[name] {
				reasons = append(reasons, "The new schema has reserved field "+name+
					" removed from its metadata which is present in the old schema's metadata.")
			}
		}
	}
	isField := map[string]bool{}
	for _, name := range parsed.Fields() {
		isField[name] = true
	}
	for _, name := range reserved {
		if isField[name] {
			reasons = append(reasons,
				"The new schema has field that conflicts with the reserved field "+name+".")
		}
	}
	return reasons
}

// reservedNames returns the different names that no field of a version may have, as a list and as a
// set.
func (v *Version) reservedNames() (names []string, isReserved map[string]bool) {
	isReserved = map[string]bool{}
	for name := range strings.SplitSeq(v.property(reservedProperty), ",") {
		if name = strings.TrimSpace(name); name != "" && !isReserved[name] {
			isReserved[name] = true
			names = append(names, name)
		}
	}
	return names, isReserved
}
