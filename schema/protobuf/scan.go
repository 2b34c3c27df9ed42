package protobuf

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
)

// scanner reads words, strings and punctuation. After the first error, it is at the end of the
// text, and the methods that look for the end of a block report that it is there. So callers need
// to check for an error only once.
type scanner struct {
	text string
	at   int // the offset of the next character
	err  error
}

// fail records an error at a position of the text, unless there is one already.
func (s *scanner) fail(at int, format string, arguments ...any) {
	if s.err == nil {
		s.stop(fmt.Errorf("Could not parse Protobuf - Syntax error in %s: %s", s.describePosition(at),
			fmt.Sprintf(format, arguments...)))
	}
}

// stop ends the text with an error.
func (s *scanner) stop(err error) {
	s.err = err
	s.at = len(s.text)
}

// describePosition returns a line and a column, which both begin with 1. A column is a character
// of Java.
func (s *scanner) describePosition(at int) string {
	before := s.text[:min(at, len(s.text))]
	line := strings.Count(before, "\n") + 1
	column := len(utf16.Encode([]rune(before[strings.LastIndexByte(before, '\n')+1:]))) + 1
	return fmt.Sprintf(":%d:%d", line, column)
}

// skipSpace moves to the next character that is no white space and not in a comment.
func (s *scanner) skipSpace() {
	for s.at < len(s.text) {
		switch s.text[s.at] {
		case ' ', '\t', '\r', '\n':
			s.at++
		case '/':
			s.skipComment()
		default:
			return
		}
	}
}

func (s *scanner) skipComment() {
	rest := s.text[s.at:]
	if strings.HasPrefix(rest, "//") {
		length := strings.IndexByte(rest, '\n')
		if length < 0 {
			length = len(rest)
		}
		s.at += length
		return
	}
	if !strings.HasPrefix(rest, "/*") {
		s.fail(s.at+2, "unexpected '/'")
		return
	}
	length := strings.Index(rest[2:], "*/")
	if length < 0 {
		s.fail(len(s.text), "unterminated comment")
		return
	}
	s.at += length + 4
}

// isAtEnd reports whether the text has no more declarations.
func (s *scanner) isAtEnd() bool {
	s.skipSpace()
	return s.at == len(s.text)
}

// peekByte returns the next character without reading it. It returns 0 after an error.
func (s *scanner) peekByte() byte {
	if s.isAtEnd() {
		s.fail(s.at, "unexpected end of file")
		return 0
	}
	return s.text[s.at]
}

// readByte returns the next character, or 0 after an error.
func (s *scanner) readByte() byte {
	c := s.peekByte()
	if s.err == nil {
		s.at++
	}
	return c
}

// accept reads the next character if it is c. It also returns true after an error, so that loops
// end which look for the end of a block.
func (s *scanner) accept(c byte) bool {
	next := s.peekByte()
	if s.err != nil {
		return true
	}
	if next != c {
		return false
	}
	s.at++
	return true
}

// expect reads a character that must be c.
func (s *scanner) expect(c byte) {
	if next := s.readRune(); next != rune(c) {
		s.fail(s.at, "expected '%c' but was '%c'", c, next)
	}
}

// readRune is readByte for messages, which must not cut a character in pieces.
func (s *scanner) readRune() rune {
	s.peekByte()
	for _, r := range s.text[s.at:] {
		s.at += len(string(r))
		return r
	}
	return 0
}

func isWordByte(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || isDigit(c) || c == '_' || c == '-' || c == '.'
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// readWord reads a name or a number. A name can have dots.
func (s *scanner) readWord() string {
	s.skipSpace()
	start := s.at
	for s.at < len(s.text) && isWordByte(s.text[s.at]) {
		s.at++
	}
	if s.at == start {
		s.fail(s.at, "expected a word")
		return ""
	}
	return s.text[start:s.at]
}

// readFieldName reads the name of a field or of an enum's value.
func (s *scanner) readFieldName() string {
	name := s.readName()
	if name != "" && isDigit(name[0]) {
		s.fail(s.at-len(name), "field and constant names cannot start with a digit")
	}
	return name
}

// readName reads a name, which can be in parentheses or brackets.
func (s *scanner) readName() string {
	end := byte(')')
	switch s.peekByte() {
	case '(':
	case '[':
		end = ']'
	default:
		return s.readWord()
	}
	s.at++
	name := s.readWord()
	if s.readByte() != end {
		s.fail(s.at, "expected '%c'", end)
	}
	return name
}

// readNumber reads an integer with 32 bits, which can be hexadecimal.
func (s *scanner) readNumber() int32 {
	word := s.readWord()
	digits, base := word, 10
	if hex, ok := strings.CutPrefix(strings.ToLower(word), "0x"); ok {
		digits, base = hex, 16
	}
	n, err := strconv.ParseInt(digits, base, 32)
	if err != nil {
		s.fail(s.at, "expected an integer but was %s", word[len(word)-len(digits):])
	}
	return int32(n)
}

// readString reads a string in quotes. Strings that follow each other are one string.
func (s *scanner) readString() string {
	quote := s.readByte()
	if quote != '"' && quote != '\'' {
		s.fail(s.at-1, "expected a string")
		return ""
	}
	var b strings.Builder
	for s.at < len(s.text) {
		c := s.text[s.at]
		s.at++
		switch c {
		case quote:
			if next := s.peekByte(); next != '"' && next != '\'' {
				return b.String()
			}
			quote = s.readByte()
		case '\\':
			s.readEscape(&b)
		default:
			b.WriteByte(c)
		}
	}
	s.fail(s.at, "unterminated string")
	return ""
}

// escapes maps the letters after a backslash to their characters.
var escapes = map[byte]byte{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// readEscape reads what follows a backslash in a string.
func (s *scanner) readEscape(b *strings.Builder) {
	if s.at == len(s.text) {
		s.fail(s.at, "unexpected end of file")
		return
	}
	c := s.text[s.at]
	switch {
	case escapes[c] != 0:
		b.WriteByte(escapes[c])
		s.at++
	case c == 'x' || c == 'X':
		s.at++
		s.readCode(b, 16, 2)
	case c >= '0' && c <= '7':
		s.readCode(b, 8, 3)
	default:
		b.WriteByte(c)
		s.at++
	}
}

// readCode reads the number of a character.
func (s *scanner) readCode(b *strings.Builder, base, maxDigits int) {
	code, start := 0, s.at
	for s.at < len(s.text) && s.at < start+maxDigits {
		digit := strings.IndexByte("0123456789abcdef", s.text[s.at]|0x20) // in lower case
		if digit < 0 || digit >= base {
			break
		}
		code = code*base + digit
		s.at++
	}
	if s.at == start {
		s.fail(s.at, `expected a digit after \x or \X`)
		return
	}
	b.WriteRune(rune(code))
}
