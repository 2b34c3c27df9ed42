package client

import (
	"strings"
	"time"

	"weir/config"
)

// ParseTime parses a time that a person has typed: a duration before now such as 10m or 2d, a time
// of today such as 14:30, or a date with an optional time. The default zone is now's.
func ParseTime(text string, now time.Time) (t time.Time, ok bool) {
	if ago, err := config.ParsePeriod(text); err == nil {
		return now.Add(-ago), ago >= 0
	}
	if strings.Contains(text, ":") && !strings.Contains(text, "-") {
		text = now.Format(time.DateOnly) + "T" + text
	}
	text = strings.Replace(text, " ", "T", 1)
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}
