package fieldpath

import "strings"

// Match says how well a name, which can contain dots, matches the start of a path.
type Match struct {
	Steps      int  // 0 if it does not match
	IsExact    bool // the case is the same
	IsJSONName bool // the path has the name in lowerCamelCase
}

// IsAtLeast reports whether m is as good as another match, or better.
func (m Match) IsAtLeast(other Match) bool {
	return m.Steps > other.Steps || m.Steps == other.Steps && (m.IsExact || !other.IsExact)
}

// MatchName compares the name of a field with the first steps, regardless of letter case.
func MatchName(name string, steps []Step) Match {
	isExact := true
	for i := range steps {
		wanted := steps[i].Name
		n := len(wanted)
		if len(name) < n || len(name) > n && name[n] != '.' || !strings.EqualFold(name[:n], wanted) {
			break
		}
		if isExact = isExact && name[:n] == wanted; len(name) == n {
			return Match{Steps: i + 1, IsExact: isExact}
		}
		name = name[n+1:]
	}
	if len(steps) > 0 && isJSONName(steps[0].Name, name) {
		return Match{Steps: 1, IsJSONName: true}
	}
	return Match{}
}

// isJSONName reports whether Protobuf's JSON mapping prints a field's name as typed. That mapping omits
// fields with default values, so the standard form alone would not find a 0.
func isJSONName(typed, name string) bool {
	if len(typed) >= len(name) {
		return false
	}
	for i := range len(name) {
		c := name[i]
		if c == '_' {
			continue
		}
		if i > 0 && name[i-1] == '_' && 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		if typed == "" || typed[0] != c {
			return false
		}
		typed = typed[1:]
	}
	return typed == ""
}
