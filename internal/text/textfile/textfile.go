package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

var errCut = errors.New("the file is UTF-16 and ends in the middle of a character")

// Decode returns b as UTF-8 without a byte-order mark. It accepts UTF-8 and UTF-16. Other bytes are
// read as ISO 8859-1, the encoding that Java expects of properties files. Where that would be a
// guess, the error names the line.
func Decode(b []byte) (string, error) {
	switch order, mark := wide(b); {
	case order != nil:
		text, err := decodeWide(b[mark:], order)
		return string(text), err
	case len(b) >= 3 && string(b[:3]) == byteOrderMark:
		b = b[3:]
	}
	if utf8.Valid(b) {
		return string(b), nil
	}
	return decodeLatin(b)
}

// Secret returns the contents of a file that holds a password, as UTF-8 where a byte-order mark
// shows how the editor saved it. Other bytes stay as they are, for they may be no text.
func Secret(b []byte) string {
	if order, mark := wide(b); mark > 0 {
		if text, err := decodeWide(b[mark:], order); err == nil {
			return string(text)
		}
	}
	return strings.TrimPrefix(string(b), byteOrderMark)
}

// decodeLatin decodes ISO 8859-1. It refuses UTF-8 with a stray byte, and the code pages of
// Windows, which have letters and quotes where ISO 8859-1 has control characters.
func decodeLatin(b []byte) (string, error) {
	for rest := b; len(rest) > 0; {
		r, n := utf8.DecodeRune(rest)
		if n > 1 || r == utf8.RuneError && rest[0] < 0xa0 {
			return "", fmt.Errorf("line %d: the text is not UTF-8: save the file as UTF-8",
				1+bytes.Count(b[:firstInvalid(b)], []byte("\n")))
		}
		rest = rest[n:]
	}
	runes := make([]rune, len(b))
	for i, c := range b {
		runes[i] = rune(c)
	}
	return string(runes), nil
}

// firstInvalid returns the index of the first byte that is not UTF-8.
func firstInvalid(b []byte) int {
	i := 0
	for i < len(b) {
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n == 1 {
			break
		}
		i += n
	}
	return i
}

// wide returns the byte order of UTF-16 and the length of its mark; nil for other text. Without a
// mark, the first character gives it away: it is nearly always ASCII, so that one of its bytes is
// zero.
func wide(b []byte) (order binary.ByteOrder, mark int) {
	switch {
	case len(b) < 2:
		return nil, 0
	case b[0] == 0xff && b[1] == 0xfe:
		return binary.LittleEndian, 2
	case b[0] == 0xfe && b[1] == 0xff:
		return binary.BigEndian, 2
	case b[0] != 0 && b[1] == 0:
		return binary.LittleEndian, 0
	case b[0] == 0 && b[1] != 0:
		return binary.BigEndian, 0
	}
	return nil, 0
}

func decodeWide(b []byte, order binary.ByteOrder) ([]byte, error) {
	if len(b)%2 != 0 {
		return nil, errCut
	}
	text := make([]byte, 0, len(b)/2)
	for i := 0; i < len(b); i += 2 {
		r := rune(order.Uint16(b[i:]))
		if utf16.IsSurrogate(r) && i+3 < len(b) {
			if pair := utf16.DecodeRune(r, rune(order.Uint16(b[i+2:]))); pair != utf8.RuneError {
				r = pair
				i += 2
			}
		}
		text = utf8.AppendRune(text, r) // half a pair becomes U+FFFD
	}
	return text, nil
}
