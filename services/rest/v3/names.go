package v3

import "strings"

// The longest names, in bytes.
const (
	maxEntryID   = 80
	maxTopicName = 249
)

// isName reports whether a name has at least one letter, digit or other allowed character, no
// further characters, and at most so many bytes.
func isName(name, others string, most int) bool {
	for _, c := range []byte(name) {
		isLetter := 'a' <= c|0x20 && c|0x20 <= 'z'
		isDigit := '0' <= c && c <= '9'
		if !isLetter && !isDigit && strings.IndexByte(others, c) < 0 {
			return false
		}
	}
	return name != "" && len(name) <= most
}
