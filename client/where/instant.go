package where

import (
	"strings"
	"time"
)

// parseInstant reads a time with a UTC offset. Such times do not sort as text: 12:30:00.5Z would
// precede 12:30:00Z.
func parseInstant(text string) (time.Time, bool) {
	const date, seconds, offset = len(time.DateOnly), len(time.DateTime), len("+01:00")
	// An error of Parse would allocate.
	if len(text) <= seconds || text[4] != '-' || text[date] != 'T' ||
		!strings.HasSuffix(text, "Z") && strings.IndexByte("+-", text[len(text)-offset]) < 0 {
		return time.Time{}, false
	}
	at, err := time.Parse(time.RFC3339, text)
	return at, err == nil
}

// orderInTime reports false unless both the field and the condition's value are instants.
func (c *condition) orderInTime(text string) (order int, ok bool) {
	if !c.isInstant {
		return 0, false
	}
	at, ok := parseInstant(text)
	return at.Compare(c.instant), ok
}
