package recordjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Splitter finds the JSON values in a file that has one in each line, or is one array of them. The
// file is UTF-8 or UTF-16, with or without a byte order mark. Blank lines are skipped. An indented
// value, as jq prints it, can have several lines.
//
// The zero Splitter is at the start of a file. Its state is exported so that a caller can carry it
// from one HTTP request to the next.
type Splitter struct {
	Encoding encoding
	Layout   layout
	Newlines int      // in the consumed input
	At       Position // of the last value or error
}

// Position is where a value begins. Both numbers count from 1.
type Position struct {
	Line    int
	Element int // of the array, or 0 if the file is not an array
}

// String returns the position for an error message. An array can be a single line.
func (p Position) String() string {
	if p.Element > 0 {
		return fmt.Sprintf("line %d, element %d", p.Line, p.Element)
	}
	return fmt.Sprintf("line %d", p.Line)
}

type encoding int

const (
	undetected encoding = iota
	utf8Text
	utf16LE
	utf16BE
)

type layout int

const (
	undecided layout = iota
	// Lines is the Layout of a file that is not an array, even if its first line is one.
	Lines
	arrayStart
	afterElement
	afterComma
	arrayEnd
)

var errEncoding = errors.New("the text is not UTF-8: save the file as UTF-8")

// Split is a bufio.SplitFunc. A value is valid UTF-8, and can share its memory with data. An
// element of an array is also valid, compact JSON. After an error, At is its position.
func (s *Splitter) Split(data []byte, atEOF bool) (advance int, value []byte, err error) {
	if s.Encoding == undetected {
		if !atEOF && (len(data) < 2 || string(data) == "\xef\xbb") {
			return 0, nil, nil
		}
		advance = s.detect(data)
	}
	width := s.width()
	for ; advance+width <= len(data); advance += width {
		c := s.char(data[advance:])
		if c == '\n' {
			s.Newlines++
		}
		if c == '\n' || c == ' ' || c == '\t' || c == '\r' {
			continue
		}
		s.At.Line = s.Newlines + 1
		switch {
		case s.Layout == undecided && c == '[':
			s.Layout = arrayStart
		case s.Layout == afterElement && c == ',':
			s.Layout = afterComma
		case (s.Layout == afterElement || s.Layout == arrayStart) && c == ']':
			s.Layout = arrayEnd
		case s.Layout == afterElement:
			return advance, nil, errors.New("the JSON array is invalid: want a comma or ] after an element")
		case s.Layout == arrayEnd:
			return advance, nil, errors.New("there is more text after the JSON array")
		case s.Layout == arrayStart || s.Layout == afterComma:
			n, value, err := s.element(data[advance:], atEOF)
			return advance + n, value, err
		default:
			s.Layout = Lines
			n, value, err := s.line(data[advance:], atEOF)
			return advance + n, value, err
		}
	}
	switch {
	case atEOF && advance < len(data):
		s.At.Line = s.Newlines + 1
		err = errors.New("the file is UTF-16 and ends in the middle of a character")
	case atEOF && s.Layout > Lines && s.Layout != arrayEnd:
		err = errors.New("the JSON array is not closed")
	}
	return advance, nil, err
}

// detect sets the encoding, and returns the length of the byte order mark. JSON begins with ASCII,
// so a zero byte reveals UTF-16 without a mark.
func (s *Splitter) detect(data []byte) (mark int) {
	s.Encoding = utf8Text
	switch {
	case bytes.HasPrefix(data, []byte("\ufeff")):
		return 3
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		s.Encoding = utf16LE
		return 2
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		s.Encoding = utf16BE
		return 2
	case len(data) > 1 && data[0] != 0 && data[1] == 0:
		s.Encoding = utf16LE
	case len(data) > 1 && data[0] == 0 && data[1] != 0:
		s.Encoding = utf16BE
	}
	return 0
}

// width returns the size of a code unit in bytes.
func (s *Splitter) width() int {
	if s.Encoding == utf8Text {
		return 1
	}
	return 2
}

// char returns the first code unit of data.
func (s *Splitter) char(data []byte) rune {
	switch s.Encoding {
	case utf8Text:
		return rune(data[0])
	case utf16BE:
		return rune(data[0])<<8 | rune(data[1])
	default:
		return rune(data[1])<<8 | rune(data[0])
	}
}

// line returns the text before the next newline. n is 0 if it needs more data.
func (s *Splitter) line(data []byte, atEOF bool) (n int, value []byte, err error) {
	if s.Encoding == utf8Text {
		n = bytes.IndexByte(data, '\n')
	} else {
		for n+2 <= len(data) && s.char(data[n:]) != '\n' {
			n += 2
		}
	}
	if n < 0 || n+s.width() > len(data) {
		if !atEOF {
			return 0, nil, nil
		}
		n = len(data)
	}
	value, err = s.decode(data[:n])
	value = bytes.TrimRight(value, " \t\r")
	if len(value) > 0 && (value[0] == '{' || value[0] == '[') && strings.IndexByte("{[,", value[len(value)-1]) >= 0 {
		if _, _, ended := s.measure(data[:n]); !ended {
			return s.indented(data, atEOF)
		}
	}
	return n, value, err
}

// indented returns a value of several lines as compact JSON. n is 0 if it needs more data.
func (s *Splitter) indented(data []byte, atEOF bool) (n int, value []byte, err error) {
	n, newlines, ended := s.measure(data)
	if !ended && !atEOF {
		return 0, nil, nil
	}
	s.Newlines += newlines
	value, err = s.compact(data[:n], "the JSON that begins on this line")
	return n, value, err
}

// measure returns the length of the JSON value at the start of data, and whether it ends in data.
func (s *Splitter) measure(data []byte) (n, newlines int, ended bool) {
	depth, inString, escaped := 0, false, false
	for width := s.width(); n+width <= len(data) && !ended; n += width {
		switch c := s.char(data[n:]); {
		case c == '\n':
			newlines++
			ended = inString // invalid; without this, a missing quote would swallow the file
		case escaped:
			escaped = false
		case inString:
			escaped, inString = c == '\\', c != '"'
		case c == '"':
			inString = true
		case c == '{' && depth == 1 && s.Layout == Lines && s.char(data) == '{' && s.char(data[n-width:]) == '\n':
			ended = true // the next record; without this, a missing brace would swallow the file
		case c == '{' || c == '[':
			depth++
		case depth > 0 && (c == '}' || c == ']'):
			depth--
			ended = depth == 0
		case depth == 0 && (c == ',' || c == ']'):
			n -= width // not a part of the element
			ended = true
		}
	}
	return n, newlines, ended
}

// element returns the next element of the array. n is 0 if it needs more data.
func (s *Splitter) element(data []byte, atEOF bool) (n int, value []byte, err error) {
	n, newlines, ended := s.measure(data)
	if !ended && !atEOF {
		return 0, nil, nil
	}
	s.At.Element++
	s.Newlines += newlines
	s.Layout = afterElement
	if n == 0 {
		return n, nil, errors.New("the JSON array is invalid: it has an extra comma")
	}
	value, err = s.compact(data[:n], "the JSON array")
	return n, value, err
}

// compact converts JSON to UTF-8 without white space. what names it in an error.
func (s *Splitter) compact(text []byte, what string) ([]byte, error) {
	text, err := s.decode(text)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	if err := json.Compact(&out, text); err != nil {
		return nil, fmt.Errorf("%s is invalid: %w", what, err)
	}
	return out.Bytes(), nil
}

// decode converts text to UTF-8. Unlike most decoders, it never substitutes U+FFFD.
func (s *Splitter) decode(text []byte) ([]byte, error) {
	if s.Encoding == utf8Text {
		if !utf8.Valid(text) {
			return nil, errEncoding
		}
		return text, nil
	}
	out := make([]byte, 0, len(text)/2)
	for ; len(text) >= 2; text = text[2:] {
		r := s.char(text)
		if utf16.IsSurrogate(r) {
			if len(text) < 4 {
				break
			}
			if r = utf16.DecodeRune(r, s.char(text[2:])); r == utf8.RuneError {
				break
			}
			text = text[2:]
		}
		out = utf8.AppendRune(out, r)
	}
	if len(text) > 0 {
		return nil, errors.New("the text is not valid UTF-16: it has an unpaired surrogate")
	}
	return out, nil
}
