package where

import (
	"math"
	"strconv"
	"strings"
	"time"

	"weir/internal/text/timestamp"
)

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

// compareTimes compares a timestamp or a number with a time, or a timestamp with a number.
func (c *condition) compareTimes(field *operand) (int, fit) {
	value, at := &c.value, field.time.Time
	switch {
	case field.kind == aNumber:
		var ok bool
		if at, ok = parseEpoch(field.text); !ok {
			return c.compareBy(byGuess, field)
		}
	case value.kind == aNumber && value.time.IsZero():
		if digits, _ := cutDigits(value.text); len(value.text) == 5 && digits == value.text && len(field.text) == timestamp.DateLength {
			days, _ := strconv.ParseInt(digits, 10, 64) // the standard form of an Avro date
			return at.Compare(time.Unix(days*86400, 0)), typed
		}
		if c.isEquality() {
			return 0, mismatch
		}
		return c.compareBy(byNotation, field)
	case value.kind == aTimestamp && !(value.time.HasOffset && field.time.HasOffset) && c.hasNotationOf(field):
		// As strings, what Weir prints can be copied in any time zone.
		asText := strings.Compare(field.text, value.text)
		if !c.noteLaterTime(field, time.Time{}) && c.accepts(asText) != c.accepts(at.Compare(value.time.Time)) {
			c.noteNotation(field)
		}
		return asText, typed
	}
	c.noteLaterTime(field, at)
	return at.Compare(value.time.Time), typed
}

// hasNotationOf reports whether the value and a field with a time are ordered correctly as strings.
func (c *condition) hasNotationOf(field *operand) bool {
	const n = timestamp.DateLength
	a, b := field.text, c.value.text
	switch {
	case c.value.kind == aNumber: // a year or an hour
		digits, _ := cutDigits(a)
		own, rest := cutDigits(b)
		return len(own) == len(digits) && rest == ""
	case c.value.kind == aClock:
		return strings.IndexByte(a, ':') == strings.IndexByte(b, ':')
	case c.value.kind == aDateText && !isPartialDate(b):
		return false
	}
	return len(a) <= n || len(b) <= n || a[n] == b[n]
}
