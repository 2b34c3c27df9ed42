package where

import (
	"math"
	"strconv"
	"strings"
	"time"

	"weir/client"
)

const dateLength = len(time.DateOnly)

// timeKind says how a condition's value specifies a time.
type timeKind uint8

const (
	noTime     timeKind = iota
	withOffset          // 2026-01-31T12:00:00Z
	localDate           // 2026-01-31, or with a time of the user's zone
	relative            // 14:30 or 10m
	epoch               // 1767355200000
)

// readTime parses the value as --since does. A number can be a time since 1970.
func (c *condition) readTime(now time.Time) {
	var ok bool
	if c.value == "0" && !c.isQuoted { // in every unit; it often stands for a time that is not set
		c.instant, c.timeKind = time.Unix(0, 0).UTC(), epoch
		return
	}
	if c.isNumber {
		if c.instant, ok = parseEpoch(c.value); ok {
			c.timeKind = epoch
		}
		return
	}
	switch c.instant, ok = client.ParseTime(c.value, now); {
	case !ok:
	case hasOffset(c.value):
		c.timeKind = withOffset
	case hasDate(c.value):
		c.timeKind = localDate
	default:
		c.timeKind = relative
	}
}

func hasDate(text string) bool { return len(text) >= dateLength && text[4] == '-' && text[7] == '-' }

func hasOffset(text string) bool {
	_, _, found := cutOffset(text)
	return found
}

// cutOffset removes Z, +01, +0100 or +01:00 from a timestamp, and the zone's name that Java or Go append.
func cutOffset(text string) (local string, seconds int, found bool) {
	if !hasDate(text) {
		return text, 0, false
	}
	at := dateLength + strings.IndexAny(text[dateLength:], "Z+-")
	if at <= dateLength {
		return text, 0, false
	}
	local, offset := strings.TrimSuffix(text[:at], " "), text[at:]
	if end := strings.IndexAny(offset, "[ "); end >= 0 {
		offset = offset[:end]
	}
	if offset == "Z" {
		return local, 0, true
	}
	hours, minutes := offset[1:], "00"
	if len(hours) > 2 {
		hours, minutes = hours[:2], strings.TrimPrefix(hours[2:], ":")
	}
	if offset[0] == 'Z' || !isTwoDigits(hours) || !isTwoDigits(minutes) {
		return text, 0, false
	}
	h, _ := strconv.Atoi(hours)
	m, _ := strconv.Atoi(minutes)
	if seconds = (h*60 + m) * 60; offset[0] == '-' {
		seconds = -seconds
	}
	return local, seconds, true
}

func isTwoDigits(text string) bool {
	digits, rest := cutDigits(text)
	return len(digits) == 2 && rest == ""
}

// parseDate reads a field with a date and an optional time. It chooses the layout first, because an error
// of Parse would allocate.
func parseDate(text string, zone *time.Location) (time.Time, bool) {
	if !hasDate(text) {
		return time.Time{}, false
	}
	text, offset, found := cutOffset(text)
	if found {
		zone = time.UTC
	}
	layout := "2006-01-02T15:04:05"
	if len(text) > dateLength && text[dateLength] == ' ' {
		layout = time.DateTime
	}
	if len(text) == dateLength || len(text) == len(layout)-len(":05") {
		layout = layout[:len(text)]
	}
	at, err := time.ParseInLocation(layout, text, zone)
	return at.Add(-time.Duration(offset) * time.Second), err == nil
}

// parseEpoch reads seconds, milliseconds, microseconds or nanoseconds since 1970. Their magnitude tells
// them apart in the years 1973 to 2286, so other numbers are not times.
func parseEpoch(text string) (time.Time, bool) {
	digits, fraction := cutDigits(text)
	if len(digits) < 9 || len(digits) > 19 || len(digits)%3 == 2 || digits[0] == '0' {
		return time.Time{}, false
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return time.Time{}, false
	}
	perSecond := int64(math.Pow10(len(digits)/3*3 - 9))
	nanoseconds := n % perSecond * (1e9 / perSecond)
	if fraction != "" {
		part, err := strconv.ParseFloat(fraction, 64)
		if err != nil || fraction[0] != '.' || part >= 1 {
			return time.Time{}, false
		}
		nanoseconds += int64(math.Round(part * float64(1e9/perSecond)))
	}
	return time.Unix(n/perSecond, nanoseconds).UTC(), true
}

// orderInTime reports false unless the field and the condition's value are compared as times.
func (c *condition) orderInTime(text string) (order int, ok bool) {
	if c.isNumber && len(c.value) == 5 && len(text) == dateLength { // the standard form of an Avro date
		if at, ok := parseDate(text, time.UTC); ok {
			days, err := strconv.ParseInt(c.value, 10, 64)
			return at.Compare(time.Unix(days*86400, 0)), err == nil
		}
	}
	if c.timeKind == noTime {
		return 0, false
	}
	at, ok := parseDate(text, c.instant.Location())
	switch {
	case !ok && c.timeKind != epoch:
		at, ok = parseEpoch(text)
	case ok && c.isWrittenLike(text):
		_, own, found := cutOffset(text)
		if _, users := c.instant.Zone(); own != users && c.timeKind == localDate && found &&
			c.operator != "=" && c.operator != "!=" && at.Before(c.instant) != (text < c.value) {
			c.path.noteZone(c, text)
		}
		return 0, false
	}
	return at.Compare(c.instant), ok
}

// isWrittenLike reports whether the value has the notation of a field with a date, and one of them has no
// UTC offset. They are then compared as strings, so that what Weir prints can be copied in any time zone.
func (c *condition) isWrittenLike(text string) bool {
	if !hasDate(c.value) || c.timeKind == withOffset && hasOffset(text) {
		return false
	}
	return len(text) == dateLength || len(c.value) == dateLength || text[dateLength] == c.value[dateLength]
}
