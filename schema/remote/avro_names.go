package remote

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/text/textfile"
	"weir/schema/avro"
)

// FindAvroFile returns the file that defines a type, in the first directory that has one, or "", and the
// file's first type. A file whose root is the type takes precedence over those that nest it.
func FindAvroFile(name string, dirs []string) (file, first string, err error) {
	for _, dir := range dirs {
		if file, first, err = findAvroFileIn(name, dir); file != "" || err != nil {
			break
		}
	}
	return file, first, err
}

// findAvroFileIn searches dirs as if they were one directory.
func findAvroFileIn(name string, dirs ...string) (file, first string, err error) {
	var roots, nested []string
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return "", "", err
		}
		for _, e := range entries {
			if e.IsDir() || !strings.EqualFold(filepath.Ext(e.Name()), ".avsc") {
				continue
			}
			path := filepath.Join(dir, e.Name())
			data, err := os.ReadFile(path)
			if err != nil {
				return "", "", fmt.Errorf("cannot read the schema file: %w", err)
			}
			text, err := textfile.Decode(data)
			if err != nil { // it is rejected only if a schema needs it, and names are ASCII
				text = string(data)
			}
			defined := listAvroNames(text).defined
			if i := slices.Index(defined, name); i == 0 {
				roots = append(roots, path)
			} else if i > 0 {
				nested, first = append(nested, path), defined[0]
			}
		}
	}
	if len(roots) == 0 {
		roots = nested
	} else {
		first = name
	}
	if len(roots) > 1 {
		return "", "", fmt.Errorf("type %s is defined in %s: add an import directory with only one of them", name,
			strings.Join(roots, " and "))
	}
	if len(roots) == 1 {
		return roots[0], first, nil
	}
	return "", "", nil
}

// avroNames has the full names of the types that a schema defines and uses.
type avroNames struct{ defined, used []string }

// listAvroNames finds no names in invalid JSON.
func listAvroNames(text string) *avroNames {
	var root any
	n := &avroNames{}
	if json.Unmarshal([]byte(avro.StripComments(text)), &root) == nil {
		n.add(root, "")
	}
	return n
}

// UndefinedAvroNames returns the types that a schema uses without defining them.
func UndefinedAvroNames(text string) []string {
	n := listAvroNames(text)
	return slices.DeleteFunc(n.used, func(name string) bool { return slices.Contains(n.defined, name) })
}

var avroKeywords = strings.Fields("null boolean int long float double bytes string array map record error enum fixed")

func (n *avroNames) add(node any, namespace string) {
	qualify := func(name string) string {
		if namespace == "" || strings.Contains(name, ".") {
			return name
		}
		return namespace + "." + name
	}
	switch node := node.(type) {
	case string:
		if !slices.Contains(avroKeywords, node) {
			n.used = append(n.used, qualify(node))
		}
	case []any:
		for _, element := range node {
			n.add(element, namespace)
		}
	case map[string]any:
		switch node["type"] {
		case "record", "error", "enum", "fixed":
			if own, ok := node["namespace"].(string); ok {
				namespace = own
			}
			name, _ := node["name"].(string)
			name = qualify(name)
			n.defined = append(n.defined, name)
			namespace = name[:max(0, strings.LastIndexByte(name, '.'))]
		}
		for _, member := range []string{"type", "fields", "items", "values"} {
			n.add(node[member], namespace)
		}
	}
}
