package config

import (
	"errors"
	"strings"
	"time"
)

// timeLayouts are the forms of a time, after spaces became a T. Each can end with a zone.
var timeLayouts = [...]string{
	"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02",
}

// zoneLayouts are the forms of a zone: Z, +01:00, +0100 and +01.
var zoneLayouts = [...]string{"Z07:00", "Z0700", "Z07"}

// ParseTime parses a time as people type it: a date, perhaps with a time of the day, in the forms
// of ISO 8601 or with spaces. Seconds can have a fraction. Without a zone, the time is local.
func ParseTime(text string, local *time.Location) (time.Time, error) {
	text = isoTime(text)
	for _, layout := range timeLayouts {
		if t, err := time.ParseInLocation(layout, text, local); err == nil {
			return t, nil
		}
		for _, zone := range zoneLayouts {
			if t, err := time.Parse(layout+zone, text); err == nil {
				return t, nil
			}
		}
	}
	return time.Time{}, errors.New("want a time such as 2026-01-31T12:00")
}

// isoTime returns a time in the form of ISO 8601.
func isoTime(text string) string {
	fields := strings.Fields(strings.ToUpper(text))
	for i, f := range fields {
		if f == "UTC" || f == "GMT" {
			fields[i] = "Z"
		}
	}
	if len(fields) > 1 && strings.Contains(fields[1], ":") && !strings.ContainsAny(fields[1], "+-") {
		fields[1] = "T" + fields[1]
	}
	return strings.Join(fields, "")
}
