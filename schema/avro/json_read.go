package avro

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The limits of Confluent's registry for lists and objects inside each other, and for the digits of
// a number.
const (
	maxDepth  = 1000
	maxDigits = 1000
)

// jsonReader reads JSON in which comments are allowed.
type jsonReader struct {
	text     string
	document string // how errors call the text
	at       int    // position of the next byte
	depth    int    // of lists and objects around it
}

// StripComments returns a schema as standard JSON, or "" if its syntax is invalid.
func StripComments(source string) string {
	v, err := (&jsonReader{text: source}).readValue()
	if err != nil {
		return ""
	}
	return v.String()
}

// fail returns an error that says where the text is wrong.
func (r *jsonReader) fail(format string, args ...any) error {
	before := r.text[:min(r.at, len(r.text))]
	line := strings.Count(before, "\n") + 1
	column := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:]) + 1
	reason := fmt.Sprintf(format, args...)
	return refuse("The %s is not valid JSON at line %d, column %d: %s", r.document, line, column, reason)
}

// expected returns the error for a text that has something else than what should be there.
func (r *jsonReader) expected(what string) error {
	if r.at >= len(r.text) {
		return r.fail("it ends where %s is expected", what)
	}
	found, _ := utf8.DecodeRuneInString(r.text[r.at:])
	return r.fail("found %q instead of %s", found, what)
}

// skipSpace skips white space and comments, and returns the next byte, or 0 at the end.
func (r *jsonReader) skipSpace() byte {
	for r.at < len(r.text) {
		rest := r.text[r.at:]
		end := 0
		switch {
		case strings.IndexByte(" \t\r\n", rest[0]) >= 0:
			end = 1
		case strings.HasPrefix(rest, "//"):
			line, _, _ := strings.Cut(rest, "\n")
			end = len(line)
		case strings.HasPrefix(rest, "/*"):
			closed := strings.Index(rest[2:], "*/")
			if closed < 0 {
				return rest[0] // nothing may begin with it, so this is an error
			}
			end = closed + 4
		default:
			return rest[0]
		}
		r.at += end
	}
	return 0
}

// skipByte skips a byte, if it is the next.
func (r *jsonReader) skipByte(c byte) bool {
	if r.skipSpace() != c {
		return false
	}
	r.at++
	return true
}

// readValue reads any value.
func (r *jsonReader) readValue() (v Value, err error) {
	switch c := r.skipSpace(); {
	case c == '{' || c == '[':
		r.depth++
		if r.depth > maxDepth {
			return v, r.fail("lists and objects are nested deeper than %d levels", maxDepth)
		}
		if c == '{' {
			v, err = r.readObject()
		} else {
			v, err = r.readList()
		}
		r.depth--
		return v, err
	case c == '"':
		s, err := r.readText()
		return Value{kind: text, text: s}, err
	case c == '-' || isDigit(c):
		return r.readNumber()
	}
	for _, word := range []string{"null", "true", "false"} {
		if strings.HasPrefix(r.text[r.at:], word) {
			r.at += len(word)
			if word == "null" {
				return Value{kind: null, text: word}, nil
			}
			return Value{kind: boolean, text: word}, nil
		}
	}
	return v, r.expected("a value")
}

func (r *jsonReader) readList() (Value, error) {
	v := Value{kind: list}
	r.at++
	if r.skipByte(']') {
		return v, nil
	}
	for {
		item, err := r.readValue()
		if err != nil {
			return v, err
		}
		v.items = append(v.items, item)
		if r.skipByte(']') {
			return v, nil
		}
		if !r.skipByte(',') {
			return v, r.expected(`"," or "]"`)
		}
	}
}

func (r *jsonReader) readObject() (Value, error) {
	v := Value{kind: object}
	r.at++
	if r.skipByte('}') {
		return v, nil
	}
	for {
		if r.skipSpace() != '"' {
			return v, r.expected("the name of a member in double quotes")
		}
		name, err := r.readText()
		if err != nil {
			return v, err
		}
		if !r.skipByte(':') {
			return v, r.expected(`":"`)
		}
		member, err := r.readValue()
		if err != nil {
			return v, err
		}
		v.set(name, member)
		if r.skipByte('}') {
			return v, nil
		}
		if !r.skipByte(',') {
			return v, r.expected(`"," or "}"`)
		}
	}
}

// readText reads a string in double quotes.
func (r *jsonReader) readText() (string, error) {
	r.at++
	start := r.at
	var out []byte // what precedes start, if something was escaped
	for r.at < len(r.text) {
		c := r.text[r.at]
		switch {
		case c == '"':
			r.at++
			if out == nil {
				return r.text[start : r.at-1], nil
			}
			return string(append(out, r.text[start:r.at-1]...)), nil
		case c < ' ':
			return "", r.fail("the control character %U in a string must be escaped", c)
		case c == '\\':
			out = append(out, r.text[start:r.at]...)
			char, err := r.readEscape()
			if err != nil {
				return "", err
			}
			out = utf8.AppendRune(out, char)
			start = r.at
		default:
			r.at++
		}
	}
	return "", r.expected("the closing quote of a string")
}

// readEscape reads an escaped character.
func (r *jsonReader) readEscape() (rune, error) {
	if r.at+1 < len(r.text) {
		c := r.text[r.at+1]
		if c == 'u' {
			return r.readCode()
		}
		if short := strings.IndexByte(`btnfr"\/`, c); short >= 0 {
			r.at += 2
			return rune("\b\t\n\f\r\"\\/"[short]), nil
		}
	}
	return 0, r.fail("JSON has no such escape sequence")
}

// readCode reads a character that is escaped as its code, or as the codes of a pair of surrogates.
func (r *jsonReader) readCode() (rune, error) {
	first, ok := r.parseCode(r.at)
	if !ok {
		return 0, r.fail(`four hexadecimal digits must follow "\u"`)
	}
	r.at += 6
	if second, ok := r.parseCode(r.at); ok {
		if pair := utf16.DecodeRune(first, second); pair != utf8.RuneError {
			r.at += 6
			return pair, nil
		}
	}
	return first, nil // appending half of a pair writes the replacement character
}

// parseCode returns the code of a character that is escaped as \u and four digits.
func (r *jsonReader) parseCode(at int) (code rune, ok bool) {
	if at+6 > len(r.text) || r.text[at:at+2] != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(r.text[at+2:at+6], 16, 16)
	return rune(n), err == nil
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// skipDigits skips digits, and returns how many there were.
func (r *jsonReader) skipDigits() int {
	start := r.at
	for r.at < len(r.text) && isDigit(r.text[r.at]) {
		r.at++
	}
	return r.at - start
}

// skipAny skips one byte, if it is among those of set.
func (r *jsonReader) skipAny(set string) bool {
	if r.at == len(r.text) || strings.IndexByte(set, r.text[r.at]) < 0 {
		return false
	}
	r.at++
	return true
}

func (r *jsonReader) readNumber() (Value, error) {
	start := r.at
	r.skipAny("-")
	zero := r.skipAny("0")
	if digits := r.skipDigits(); zero && digits > 0 {
		return Value{}, r.fail("a number must not begin with 0")
	} else if !zero && digits == 0 {
		return Value{}, r.expected("a digit")
	}
	kind := integer
	if r.skipAny(".") {
		kind = float
		if r.skipDigits() == 0 {
			return Value{}, r.expected("a digit")
		}
	}
	if r.skipAny("eE") {
		kind = float
		r.skipAny("+-")
		if r.skipDigits() == 0 {
			return Value{}, r.expected("a digit")
		}
	}
	digits := r.text[start:r.at]
	if len(digits) > maxDigits {
		return Value{}, r.fail("a number has more than %d digits", maxDigits)
	}
	if kind == integer {
		if digits == "-0" {
			digits = "0"
		}
		return Value{kind: integer, text: digits}, nil
	}
	f, _ := strconv.ParseFloat(digits, 64) // the only possible error is infinity, as in Java
	return newFloat(f, 64), nil
}
