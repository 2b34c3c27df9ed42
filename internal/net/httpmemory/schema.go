package httpmemory

import "strings"

// partCost is how many bytes of memory a parsed schema needs for each value, name or field.
const partCost = 300

// SchemaCost returns how much memory a schema needs while it is parsed, beside its text. A list of
// short names needs many times as much as its text.
func SchemaCost(text string) int {
	parts := 0
	for _, mark := range []string{",", "{", "[", ";"} {
		parts += strings.Count(text, mark)
	}
	return partCost * parts
}
