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

	isInstant bool
	instant   time.Time
}

// scalar is the type of a field that can be compared.
type scalar uint8

const (
	aString scalar = iota
	aNumber
	aKeyword // true, false or null
)

func (c *condition) isMetBy(text string, kind scalar) bool {
	switch c.operator {
	case "~":
		return ContainsString(text, c.value)
	case "=":
		return c.equals(text, kind)
	case "!=":
		return !c.equals(text, kind)
	}
	switch order, ok := c.order(text, kind); {
	case !ok:
		return false
	case order == 0:
		return strings.HasSuffix(c.operator, "=")
	default:
		return order < 0 == (c.operator[0] == '<')
	}
}

// equals takes the string "12.50" for the number 12.5, but identifiers such as "007" and "1e3" for text.
func (c *condition) equals(text string, kind scalar) bool {
	if order, ok := c.orderInTime(text); ok && !c.isQuoted {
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
	if c.isNumber {
		if n, ok := parseNumber(text); ok {
			return n.compare(&c.number), true
		}
		if digits, _ := cutDigits(text); digits == "" && !c.isQuoted {
			return 0, false
		}
	}
	return strings.Compare(text, c.value), kind == aString || text == c.value
}

// isNotNull reports whether c is "!= null", which objects and arrays meet too. c can be nil.
func (c *condition) isNotNull() bool {
	return c != nil && c.operator == "!=" && c.value == "null"
}
