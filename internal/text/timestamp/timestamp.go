package timestamp

import (
	"strings"
	"time"
)

// DateLength is the length of a date without a time.
const DateLength = len(time.DateOnly)

// Time is a parsed timestamp.
type Time struct {
	time.Time
	HasOffset bool
	Offset    int    // seconds east of UTC
	Rest      string // follows the offset, such as the zone's name that Java and Go append
}

// HasDate reports whether a text begins like a date.
func HasDate(text string) bool {
	return len(text) >= DateLength && text[4] == '-' && text[7] == '-' && '0' <= text[0] && text[0] <= '9'
}

// layouts has the forms of a time with seconds, by the character after the date.
var layouts = map[byte]string{'T': "2006-01-02T15:04:05", 't': "2006-01-02t15:04:05", ' ': time.DateTime}

// Parse parses a date with an optional time and UTC offset. Without an offset, the time is in zone. Parse
// allocates nothing for a valid time: it chooses the layout first, because an error of package time would.
func Parse(text string, zone *time.Location) (t Time, ok bool) {
	if !HasDate(text) {
		return t, false
	}
	if at := DateLength + strings.IndexAny(text[DateLength:], "+-ZzUuGg"); at > DateLength {
		if t.Offset, t.Rest, t.HasOffset = cutOffset(text[at:]); !t.HasOffset {
			return t, false
		}
		text, zone = strings.TrimSuffix(text[:at], " "), time.UTC
	}
	layout := time.DateOnly
	if len(text) > DateLength {
		if layout = layouts[text[DateLength]]; layout == "" {
			return t, false
		}
		if strings.Count(text, ":") == 1 {
			layout = strings.TrimSuffix(layout, ":05")
		}
	}
	at, err := time.ParseInLocation(layout, text, zone)
	t.Time = at.Add(-time.Duration(t.Offset) * time.Second)
	return t, err == nil
}

// cutOffset parses Z, UTC, GMT, +1, +01, +0100, +01:00 or UTC+1 at the start of a text.
func cutOffset(text string) (seconds int, rest string, ok bool) {
	if end := strings.IndexAny(text, "[ "); end >= 0 {
		text, rest = text[:end], text[end:]
	}
	if len(text) >= 3 && (strings.EqualFold(text[:3], "UTC") || strings.EqualFold(text[:3], "GMT")) {
		text = text[3:]
	}
	if text == "" || text == "Z" || text == "z" {
		return 0, rest, true
	}
	hours, minutes, hasColon := strings.Cut(text[1:], ":")
	if !hasColon {
		if minutes = "00"; len(hours) == 4 {
			hours, minutes = hours[:2], hours[2:]
		}
	}
	h, m := smallNumber(hours), smallNumber(minutes)
	if seconds = (h*60 + m) * 60; text[0] == '-' {
		seconds = -seconds
	}
	return seconds, rest, (text[0] == '+' || text[0] == '-') && h < 24 && m < 60 && len(minutes) == 2
}

// smallNumber returns the value of one or two digits, and 100 for any other text.
func smallNumber(text string) (n int) {
	if text == "" || len(text) > 2 || strings.Trim(text, "0123456789") != "" {
		return 100
	}
	for _, digit := range text {
		n = 10*n + int(digit-'0')
	}
	return n
}
