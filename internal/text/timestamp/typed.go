package timestamp

import (
	"strconv"
	"strings"
	"time"
	"unicode"
)

// ParseTyped parses a time that a person has typed: a duration before now such as 10m or 2 days ago, a time
// of today such as 14:30, a date with an optional time, or milliseconds since 1970. The default zone is now's.
func ParseTyped(text string, now time.Time) (t time.Time, ok bool) {
	// Shorter numbers may be seconds, or durations without a unit.
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= 1e11 && ms < 1e13 {
		return time.UnixMilli(ms), true
	}
	if ago, ok := ParseDuration(strings.TrimSuffix(text, " ago")); ok {
		return now.Add(-ago), ago >= 0
	}
	if strings.Contains(text, ":") && !HasDate(text) {
		text = now.Format(time.DateOnly) + "T" + text
	}
	parsed, ok := Parse(text, now.Location())
	switch {
	case !ok || !isZoneName(parsed.Rest):
		return time.Time{}, false
	case parsed.HasOffset && parsed.Offset != 0:
		return parsed.In(time.FixedZone("", parsed.Offset)), true
	}
	return parsed.Time, true
}

// isZoneName reports whether the text after a UTC offset can be ignored, unlike " PM" or " - 1h".
func isZoneName(text string) bool {
	return text == "" || text[0] == '[' && strings.IndexByte(text, ']') == len(text)-1 ||
		len(text) > len(" PM") && strings.TrimFunc(text[1:], unicode.IsUpper) == ""
}
