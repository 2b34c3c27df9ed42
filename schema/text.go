package schema

import (
	"strings"
	"unicode/utf8"
)

// AppendQuoted appends a string as JSON, and escapes only what JSON insists on, as Confluent's
// registry does.
func AppendQuoted(out []byte, s string) []byte {
	const hex = "0123456789ABCDEF"
	out = append(out, '"')
	copied := 0
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		out, copied = append(out, s[copied:i]...), i+1
		if short := strings.IndexByte("\b\t\n\f\r\"\\", c); short >= 0 {
			out = append(out, '\\', `btnfr"\`[short])
		} else {
			out = append(out, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	return append(append(out, s[copied:]...), '"')
}

// CompareText compares strings as Java does, by their code in UTF-16.
func CompareText(a, b string) int {
	for a != "" && b != "" {
		x, xSize := utf8.DecodeRuneInString(a)
		y, ySize := utf8.DecodeRuneInString(b)
		if x != y {
			// Characters beyond 16 bits begin with a code between 0xD800 and 0xDBFF.
			if (x > 0xFFFF) != (y > 0xFFFF) && x >= 0xE000 && y >= 0xE000 {
				return int(y - x)
			}
			return int(x - y)
		}
		a = a[xSize:]
		b = b[ySize:]
	}
	return len(a) - len(b)
}
