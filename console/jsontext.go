package console

import (
	"encoding/json"
	"strings"
)

// jsonText begins with a value in JSON. Its methods read the value in place, and do not check the
// syntax: with wrong syntax they return any parts of the text. A search uses them for each record.
// The library tidwall/gjson takes three times as long for that.
type jsonText string

func (t jsonText) isObject() bool { return t != "" && t[0] == '{' }
func (t jsonText) isList() bool   { return t != "" && t[0] == '[' }
func (t jsonText) isString() bool { return t != "" && t[0] == '"' }
func (t jsonText) isNumber() bool { return t != "" && (t[0] == '-' || '0' <= t[0] && t[0] <= '9') }

// cutValue returns the next value or name, and what follows. The value is "" at the end of an
// object or a list.
func (t jsonText) cutValue() (value, rest jsonText) {
	for t != "" && (t[0] <= ' ' || t[0] == ',' || t[0] == ':') {
		t = t[1:]
	}
	n := 0
	switch {
	case t.isString():
		n = t.skipString(0)
	case t.isObject(), t.isList():
		n = t.skipBrackets()
	default:
		for n < len(t) && t[n] > ' ' && t[n] != ',' && t[n] != '}' && t[n] != ']' {
			n++
		}
	}
	return t[:n], t[n:]
}

// skipString returns the position after the string that begins at a position.
func (t jsonText) skipString(at int) int {
	for i := at + 1; i < len(t); i++ {
		switch t[i] {
		case '"':
			return i + 1
		case '\\':
			i++
		}
	}
	return len(t)
}

// skipBrackets returns the position after the object or list with which the text begins.
func (t jsonText) skipBrackets() int {
	depth := 0
	for i := 0; i < len(t); i++ {
		switch t[i] {
		case '"':
			i = t.skipString(i) - 1
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
	return len(t)
}

// plain returns a string without its quotation marks and escapes, and other values as they are.
func (t jsonText) plain() string {
	if !t.isString() || len(t) < 2 {
		return string(t)
	}
	if strings.IndexByte(string(t), '\\') < 0 {
		return string(t[1 : len(t)-1])
	}
	var text string
	_ = json.Unmarshal([]byte(t), &text) // the search checks the syntax of a value that matches
	return text
}
