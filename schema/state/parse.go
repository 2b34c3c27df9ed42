package state

import (
	"fmt"

	"weir/schema"
)

// maxImports limits the schemas that one schema needs.
const maxImports = 1000

// parse parses the text of a version, with the schemas that it refers to.
func (s *State) parse(v *Version) (schema.Schema, error) {
	format := s.formats[v.typeOf()]
	if format == nil {
		return nil, newError(codeInvalidSchema, "Invalid schema type %s", v.Type)
	}
	imports, err := s.Imports(v)
	if err != nil {
		return nil, describeInvalid(v, err)
	}
	parsed, err := format.Parse(v.Text, imports)
	if err != nil {
		return nil, describeInvalid(v, err)
	}
	return parsed, nil
}

// Imports returns the schemas that a version needs, each after its own imports.
func (s *State) Imports(v *Version) ([]schema.Import, error) {
	r := resolver{state: s, seen: map[Reference]bool{}}
	err := r.addAll(v)
	return r.imports, err
}

// describeInvalid returns the error for a schema that cannot be parsed.
func describeInvalid(v *Version, err error) *Error {
	return newError(codeInvalidSchema, "Invalid schema of type %s for subject %s, details: %s",
		v.typeOf(), v.Subject, err)
}

// resolver collects the schemas that a schema needs. A schema comes after those that it needs.
type resolver struct {
	state   *State
	seen    map[Reference]bool
	imports []schema.Import
}

// addAll adds all schemas that a version refers to.
func (r *resolver) addAll(v *Version) error {
	for _, reference := range v.References {
		name := reference.Name
		reference.Subject = QualifyLike(reference.Subject, v.Subject)
		if r.seen[reference] {
			continue
		}
		r.seen[reference] = true
		if len(r.seen) > maxImports {
			return fmt.Errorf("the schema refers to more than %d others", maxImports)
		}
		needed, err := r.state.FindVersion(reference.Subject, reference.Version, WithDeleted)
		if err != nil {
			return missingReference(reference)
		}
		if err := r.addAll(needed); err != nil {
			return err
		}
		r.imports = append(r.imports, schema.Import{Name: name, Text: needed.Text})
	}
	return nil
}

func missingReference(r Reference) error {
	return fmt.Errorf("No schema reference found for subject %q and version %d", r.Subject,
		r.Version)
}
