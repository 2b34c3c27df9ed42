package protobuf

import "weir/schema"

// SolePublicImport returns the imported file's name if a schema consists of one public import, and otherwise "".
func SolePublicImport(text string) string {
	f, err := parseAny(text)
	if err != nil || len(f.publicImports) != 1 || len(f.imports)+len(f.messages)+len(f.enums)+len(f.services)+len(f.extends) > 0 {
		return ""
	}
	return f.publicImports[0]
}

// IndexedText returns the text whose messages the index of a record counts. As in Confluent's registry,
// a file that consists of one public import stands for the imported file, but a chain of them does not.
func IndexedText(text string, imports []schema.Import) string {
	name := SolePublicImport(text)
	for _, other := range imports {
		if name != "" && other.Name == name {
			return other.Text
		}
	}
	return text
}
