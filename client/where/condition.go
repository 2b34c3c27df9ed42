package where

import (
	"strings"
	"time"
)

// condition compares a field with a text, a number or a time.
type condition struct {
	path     *Path
	operator string
	value    string // in lower case for ~
	isQuoted bool
	isNumber bool
	number   number

	timeKind timeKind
	instant  time.Time
}

// scalar is the type of a field that can be compared.
type scalar uint8

const (
	aString scalar = iota
	aNumber
	aKeyword // true, false or null
)

// isMetBy also reports whether the field's type allows the comparison. A null does.
func (c *condition) isMetBy(text string, kind scalar) (met, isComparable bool) {
	switch c.operator {
	case "~":
		return ContainsString(text, c.value), true
	case "=":
		if met = c.equals(text, kind); !met && c.isNumber && !c.isQuoted && hasDate(text) {
			_, isTime := c.orderInTime(text)
			return false, isTime
		}
		return met, met || kind != aNumber || c.isNumber || c.isQuoted || c.value == "null" || c.canOrder(text, kind)
	case "!=":
		return !c.equals(text, kind), true
	}
	switch order, ok := c.order(text, kind); {
	case !ok:
		return false, kind == aKeyword && text == "null"
	case order == 0:
		return strings.HasSuffix(c.operator, "="), true
	default:
		// As a string, "yesterday" follows every date.
		isWord := hasDate(text) && c.value != "" && c.value[0] > '9'
		return order < 0 == (c.operator[0] == '<'), !isWord
	}
}

func (c *condition) canOrder(text string, kind scalar) bool {
	_, ok := c.order(text, kind)
	return ok
}

// equals takes the string "12.50" for the number 12.5, but identifiers such as "007" and "1e3" for text.
func (c *condition) equals(text string, kind scalar) bool {
	if order, ok := c.orderInTime(text); ok && (!c.isQuoted || kind == aNumber) {
		return order == 0
	}
	if text == c.value || !c.isNumber {
		return text == c.value
	}
	n, ok := parseNumber(text)
	return ok && (kind == aNumber || !c.isQuoted && n.isPlain && c.number.isPlain) && n.compare(&c.number) == 0
}

// order compares a field with the condition's value, if they are comparable. Neither null nor "n/a"
// is greater than 250, but "2026-05-01" is greater than 2026.
func (c *condition) order(text string, kind scalar) (order int, ok bool) {
	if order, ok := c.orderInTime(text); ok {
		return order, true
	}
	if c.timeKind == relative && hasDate(text) { // as a string, every date of this century follows 1h
		return 0, false
	}
	if c.isNumber {
		if n, ok := parseNumber(text); ok {
			return n.compare(&c.number), true
		}
		// Only a year or an hour is the beginning of a time.
		digits, rest := cutDigits(text)
		isTime := hasDate(text) || len(digits) == 2 && len(rest) >= len(":30:00") && rest[0] == ':' && rest[3] == ':'
		if !c.isQuoted && (digits == "" || isTime && len(c.value) > len(digits)) {
			return 0, false
		}
	}
	return strings.Compare(text, c.value), kind == aString || text == c.value
}

// isNotNull reports whether c is "!= null", which objects and arrays meet too. c can be nil.
func (c *condition) isNotNull() bool {
	return c != nil && c.operator == "!=" && c.value == "null"
}
