package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"weir/registry/avro"
	"weir/registry/jsonschema"
	"weir/registry/protobuf"
	"weir/registry/records"
	"weir/registry/remote"
	"weir/registry/schema"
)

var schemaFormats = map[schema.Type]schema.Format{schema.Avro: avro.Format{}, schema.Protobuf: protobuf.Format{},
	schema.JSONSchema: jsonschema.Format{}}

// schemaFile is a file that becomes a version of a subject, or a version that --reference specifies.
type schemaFile struct {
	remote.Reference // its Version is 0 until the registry is known to have it
	path, text       string
	kind             schema.Type
	needs            []*schemaFile
	imports          []schema.Import // what needs has, also indirectly; of a --reference, also itself
	parsed           schema.Schema
}

// schema returns the file as a request, and whether all that it needs is registered.
func (f *schemaFile) schema() (s remote.Schema, isComplete bool) {
	s = remote.Schema{Type: string(f.kind), Text: f.text}
	for _, other := range f.needs {
		s.References = append(s.References, other.Reference)
	}
	return s, !slices.ContainsFunc(f.needs, func(other *schemaFile) bool { return other.Version == 0 })
}

func (f *schemaFile) need(other *schemaFile) {
	if slices.Contains(f.needs, other) {
		return
	}
	f.needs = append(f.needs, other)
	for _, i := range append(slices.Clip(other.imports), schema.Import{Name: other.Name, Text: other.text}) {
		if !slices.ContainsFunc(f.imports, func(known schema.Import) bool { return known.Name == i.Name }) {
			f.imports = append(f.imports, i)
		}
	}
}

func (f *schemaFile) parse() (err error) {
	f.parsed, err = schemaFormats[f.kind].Parse(f.text, f.imports)
	return err
}

// importer finds the files that a schema file needs.
type importer struct {
	dirs   []string
	byName map[string]*schemaFile
	files  []*schemaFile // each after those that it needs
}

// errInvalidSchema marks a mistake that no import fixes.
var errInvalidSchema = errors.New("the schema is invalid")

// follow adds what f needs, and parses it.
func (im *importer) follow(f *schemaFile) error {
	var missing []string
	if f.kind == schema.Protobuf {
		names, err := protobuf.ListImports(f.text)
		if err != nil {
			return fmt.Errorf("%w: %w", errInvalidSchema, err)
		}
		for _, name := range names {
			if isFound, err := im.add(f, name); err != nil {
				return err
			} else if !isFound { // an error only if a field needs it: many only define options
				missing = append(missing, name)
			}
		}
	}
	for {
		err := f.parse()
		if needed, ok := errors.AsType[*schema.MissingImport](err); ok {
			before := len(f.needs)
			if _, err := im.add(f, needed.Name); err != nil {
				return err
			} else if len(f.needs) > before {
				continue
			}
			missing = []string{needed.Name}
		}
		switch {
		case err == nil:
			return nil
		case missing == nil:
			return fmt.Errorf("%w: %w", errInvalidSchema, err)
		}
		return fmt.Errorf("%w\nNo file was found for %s. If it is not a typo, add --import-dir with its directory, or "+
			"--reference name=subject if it is registered", err, strings.Join(missing, ", "))
	}
}

// add adds the schema that f refers to by a name. Like Confluent's serializers, it uses the name as the subject.
func (im *importer) add(f *schemaFile, name string) (isFound bool, err error) {
	if given := im.byName[name]; given != nil && given.path == "" {
		f.need(given)
		return true, nil
	}
	other := &schemaFile{kind: f.kind}
	if f.kind == schema.Avro {
		other.path, other.Name, err = records.FindAvroFile(name, append(slices.Clip(im.dirs), filepath.Dir(f.path)))
		other.Subject = other.Name
	} else {
		other.Name, other.Subject = name, path.Clean(strings.TrimPrefix(name, "file://"))
		other.path = records.FindImport(f.kind, other.Subject, f.path, im.dirs)
	}
	if other.path == "" || err != nil {
		return false, err
	}
	if other.text, err = records.ReadSchemaFile(other.path); err != nil {
		return false, err
	}
	switch known := im.byName[other.Name]; {
	case other.text == f.text && f.kind == schema.JSONSchema:
		return false, fmt.Errorf("it refers to itself by its file name, which a registry does not know: remove %s before the #", name)
	case other.text == f.text: // Avro uses a type before its definition, or a file imports itself
		return false, nil
	case known == nil:
		im.byName[other.Name] = other
		if err := im.follow(other); err != nil {
			return false, fmt.Errorf("%s: %s", other.path, err.Error()) // not wrapped: the registry will not see it
		}
		im.files = append(im.files, other)
	case known.path != "" && known.text != other.text:
		return false, fmt.Errorf("%s refers to both %s and %s: give them different names", name, known.path, other.path)
	case known.path != "" && known.parsed == nil:
		return false, fmt.Errorf("%s and %s need each other, which a registry cannot store: merge them", f.path, other.path)
	}
	f.need(im.byName[other.Name])
	return true, nil
}

// compareHere does what the registry's check does, for a file with imports that the registry does not have.
func (s *Subjects) compareHere(ctx context.Context, f *schemaFile) ([]string, error) {
	versions, err := s.registry.ListVersions(ctx, f.Subject)
	versions = slices.DeleteFunc(versions, func(v remote.Version) bool { return v.Deleted })
	if err != nil || len(versions) == 0 {
		return nil, err
	}
	slices.SortFunc(versions, func(a, b remote.Version) int { return cmp.Compare(a.Number, b.Number) })
	level, _, err := s.registry.Level(ctx, f.Subject)
	if err != nil || level == string(schema.None) {
		return nil, err
	}
	if versions[len(versions)-1].Format() != string(f.kind) {
		return []string{"Incompatible because of different schema type"}, nil
	}
	versions = slices.DeleteFunc(versions, func(v remote.Version) bool { return v.Format() != string(f.kind) })
	if !strings.HasSuffix(level, "_TRANSITIVE") {
		versions = versions[len(versions)-1:]
	}
	earlier := make([]schema.Schema, len(versions))
	for i, v := range versions {
		imports, err := s.registry.GetImports(ctx, v.References)
		if err == nil {
			earlier[i], err = schemaFormats[f.kind].Parse(v.Text, imports)
		}
		if err != nil {
			return nil, fmt.Errorf("version %d: %w", v.Number, err)
		}
	}
	at, reasons := schema.FindIncompatibilities(schema.Level(level), f.parsed, earlier)
	if at < 0 {
		return nil, nil
	}
	return append(reasons, fmt.Sprintf("{oldSchemaVersion: %d}", versions[at].Number),
		fmt.Sprintf("{compatibility: '%s'}", level)), nil
}
