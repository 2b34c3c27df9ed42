package protobuf

import "slices"

// ListImports returns the files that a schema imports, except the well-known ones.
func ListImports(text string) ([]string, error) {
	f, err := parseAny(text)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Concat(f.imports, f.publicImports), isKnownFile), nil
}
