package records

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/schema"
	"weir/schema/avro"
	"weir/schema/protobuf"
	"weir/schema/readable"
	"weir/schema/remote"
)

// File is a local schema for data that has no schema id.
type File struct {
	Path string

	schema parsed
	root   *readable.Type
}

// LoadFile reads a .proto or .avsc file and its imports. The data does not say which message type it
// has, so message is required if the file has several.
func LoadFile(path, message string, importDirs []string) (*File, error) {
	kind, text, imports, err := readImports(path, importDirs)
	if err != nil {
		return nil, err
	}
	s, err := readable.Parse(kind, text, imports)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	f := &File{Path: path, schema: parsed{Schema: s, kind: kind}}
	if names := f.schema.topLevel(); message == "" && len(names) > 1 {
		return nil, fmt.Errorf("%s %w: specify one of %s", path, ErrSeveralMessages, strings.Join(names, ", "))
	}
	if f.root, err = s.Type(message); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// ErrSeveralMessages is the error of LoadFile if it needs a message type.
var ErrSeveralMessages = errors.New("has several message types")

// readImports returns the text of a .proto or .avsc file and the files that it needs, each after its
// own imports. Protobuf imports are relative to one of importDirs, or to the importing file's
// directory or one above it. Avro types are in the .avsc files of importDirs or of the file's directory.
func readImports(path string, importDirs []string) (kind schema.Type, text string, imports []schema.Import, err error) {
	for _, dir := range importDirs {
		if _, err := os.ReadDir(dir); err != nil {
			return "", "", nil, fmt.Errorf("cannot read the import directory: %w", err)
		}
	}
	if text, err = remote.ReadSchemaFile(path); err != nil {
		return "", "", nil, err
	}
	switch strings.ToLower(filepath.Ext(path)) {
	case ".proto":
		kind = schema.Protobuf
		imports, err = protoImports(path, text, importDirs)
	case ".avsc":
		kind = schema.Avro
		imports, err = avroImports(text, append(slices.Clone(importDirs), filepath.Dir(path)))
	default:
		err = errors.New("the name of a schema file must end with .proto or .avsc")
	}
	if err != nil {
		return "", "", nil, fmt.Errorf("%s: %w", path, err)
	}
	return kind, text, imports, nil
}

// protoImports tolerates a missing import unless a field needs it. Many only define options, and are
// fetched by a build tool.
func protoImports(path, text string, dirs []string) (imports []schema.Import, err error) {
	var missing []string
	seen := map[string]bool{text: true} // by text, because a file can have several names
	var add func(path, text string) error
	add = func(path, text string) error {
		names, err := protobuf.ListImports(text)
		if err != nil {
			return err
		}
		for _, name := range names {
			found := remote.FindImport(schema.Protobuf, name, path, dirs)
			if found == "" {
				missing = append(missing, name)
				continue
			}
			other, err := remote.ReadSchemaFile(found)
			if err != nil {
				return err
			}
			if seen[other] {
				continue
			}
			seen[other] = true
			if err := add(found, other); err != nil {
				return fmt.Errorf("%s: %w", found, err)
			}
			imports = append(imports, schema.Import{Name: name, Text: other})
		}
		return nil
	}
	if err := add(path, text); err != nil {
		return nil, err
	}
	if _, err = (protobuf.Format{}).Parse(text, imports); err != nil && len(missing) > 0 {
		err = fmt.Errorf("%w; cannot find %s: add an import directory", err, strings.Join(missing, ", "))
	}
	return imports, err
}

// avroImports adds the files that define the types that a schema uses without defining them. Avro has
// no import statement.
func avroImports(text string, dirs []string) (imports []schema.Import, err error) {
	seen := map[string]bool{text: true}
	var add func(text string) error
	add = func(text string) error {
		for _, name := range remote.UndefinedAvroNames(text) {
			path, _, err := remote.FindAvroFile(name, dirs)
			if err != nil {
				return err
			}
			if path == "" {
				continue // Parse reports it
			}
			other, err := remote.ReadSchemaFile(path)
			if err != nil {
				return err
			}
			if seen[other] {
				continue
			}
			seen[other] = true
			if err := add(other); err != nil {
				return err
			}
			imports = append(imports, schema.Import{Name: name, Text: other})
		}
		return nil
	}
	if err := add(text); err != nil {
		return nil, err
	}
	_, err = avro.Parse(text, imports)
	return imports, err
}

// ReadSchemaFile is [remote.ReadSchemaFile].
func ReadSchemaFile(path string) (string, error) { return remote.ReadSchemaFile(path) }

// FindImport is [remote.FindImport].
func FindImport(kind schema.Type, name, from string, dirs []string) string {
	return remote.FindImport(kind, name, from, dirs)
}

// FindAvroFile is [remote.FindAvroFile].
func FindAvroFile(name string, dirs []string) (file, first string, err error) {
	return remote.FindAvroFile(name, dirs)
}
