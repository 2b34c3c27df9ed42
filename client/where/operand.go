package where

import (
	"strings"
	"time"

	"weir/internal/text/timestamp"
)

// kind is the type of an operand, or a set of types.
type kind uint16

const (
	aNull kind = 1 << iota
	aBoolean
	aNumber
	aTimestamp // 2026-01-31, with an optional time and UTC offset
	aClock     // 14:30
	aDuration  // 10m; only in a condition, where it is a time before now

	// These are text, but resemble another type.
	aDateText   // 2026-01, or 2026-01-31 12:00 CET
	aNumberText // 1,000 or $5
	aDigitText  // 12b
	aText

	aTime   = aTimestamp | aClock | aDuration
	anyKind = ^kind(0)
)

// operand is a field, or the value of a condition.
type operand struct {
	text     string
	kind     kind
	isString bool // in quotation marks, or not in JSON at all; its content still has a type
	number   number
	time     timestamp.Time // of a field only if it is aTimestamp
}

// parse finds the type of o.text. A time without a UTC offset is in zone.
func (o *operand) parse(zone *time.Location) {
	var ok bool
	digits, rest := cutDigits(o.text)
	if o.number, ok = parseNumber(o.text); ok {
		o.kind = aNumber
	} else if o.time, ok = timestamp.Parse(o.text, zone); ok {
		o.kind = aTimestamp
	} else {
		switch {
		case o.text == "null" && !o.isString:
			o.kind = aNull
		case strings.EqualFold(o.text, "true"), strings.EqualFold(o.text, "false"):
			o.kind = aBoolean
		case timestamp.HasDate(o.text), isPartialDate(o.text):
			o.kind = aDateText
		case digits != "" && len(digits) <= 2 && len(rest) >= len(":30") && rest[0] == ':':
			o.kind = aClock
		case isNumberText(o.text):
			o.kind = aNumberText
		case digits != "":
			o.kind = aDigitText
		default:
			o.kind = aText
		}
	}
}

// parseValue is parse for the value of a condition, which can also be a time relative to now, a time
// since 1970, or null as SQL, Python and Go spell it. "none" is text, because many enums have it.
func (o *operand) parseValue(now time.Time) {
	o.parse(now.Location())
	switch {
	case o.text == "null", !o.isString && (strings.EqualFold(o.text, "null") || o.text == "None" || o.text == "nil"):
		o.kind = aNull
	case o.text == "0" && !o.isString: // in every unit; it often stands for a time that is not set
		o.time.Time = time.Unix(0, 0).UTC()
	case o.kind == aNumber:
		o.time.Time, _ = parseEpoch(o.text)
	default:
		var isTime bool
		switch o.time.Time, isTime = timestamp.ParseTyped(o.text, now); {
		case isTime && o.kind&aTime == 0:
			o.kind = aDuration
		case !isTime && o.kind == aTimestamp:
			o.kind = aDateText
		case !isTime && o.kind == aClock:
			o.kind = aDigitText
		}
	}
}

// isPartialDate reports whether a text is the beginning of a timestamp, such as 2026-01 or 2026-01-31T12.
func isPartialDate(text string) bool {
	const shape = "0000-00-00T00"
	if len(text) < len("0000-00") || len(text) > len(shape) || len(text) == len("0000-00-0") ||
		len(text) == timestamp.DateLength || len(text) == len(shape)-1 {
		return false
	}
	for i, c := range []byte(text) {
		if c != shape[i] && (shape[i] != '0' || c < '0' || c > '9') && (shape[i] != 'T' || c != ' ') {
			return false
		}
	}
	return true
}

// isNumberText reports whether a text is a number with separators or a currency.
func isNumberText(text string) bool {
	hasDigit, hasMark := false, false
	for i, r := range text {
		switch {
		case '0' <= r && r <= '9':
			hasDigit = true
		case strings.ContainsRune(",_' \u00a0$€£¥%", r):
			hasMark = true
		case r != '.' && (r != '-' || i > 0):
			return false
		}
	}
	return hasDigit && hasMark
}
