package textfile

import (
	"bytes"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// InvalidError says why bytes are not text.
type InvalidError string

// Error implements error.
func (e InvalidError) Error() string { return string(e) + ": save it as UTF-8" }

// ErrNotUTF8 is the error for other encodings, such as the code pages of Windows.
const ErrNotUTF8 InvalidError = "the text is not UTF-8"

const (
	errNotUTF16 InvalidError = "the text has the byte-order mark of UTF-16, but an incomplete character"
	errNUL      InvalidError = "the text has NUL bytes, like UTF-32 or UTF-16 without a byte-order mark"
)

// Mark is the byte-order mark of an input. It is empty if the input has none.
type Mark []byte

// MarkOf returns the mark with which an input begins.
func MarkOf(input []byte) Mark {
	_, size, _ := unicode.BOMOverride(transform.Nop).Transform(nil, input, true) // only the mark needs no output
	return bytes.Clone(input[:size])
}

// IsUTF16 reports whether the input needs a conversion.
func (m Mark) IsUTF16() bool { return len(m) == 2 }

// Size returns how many bytes of the input a decoded text had.
func (m Mark) Size(text []byte) (size int) {
	if !m.IsUTF16() {
		return len(text)
	}
	for _, r := range string(text) {
		size += 2 * utf16.RuneLen(r)
	}
	return size
}

// Decode returns a part of the input after the mark as UTF-8, in the part's memory if possible. Unless
// the part is the last, an incomplete character at its end is left for the next. With an error, Decode
// returns the text before the invalid character.
func (m Mark) Decode(part []byte, isLast bool) (text []byte, err error) {
	if m.IsUTF16() {
		text, err = m.convert(part, isLast)
	} else {
		text, err = validPrefix(part, isLast)
	}
	if at := bytes.IndexByte(text, 0); at >= 0 {
		return text[:at], errNUL
	}
	return text, err
}

// convert decodes UTF-16. The library writes U+FFFD for what is invalid, so each must be in the part too.
func (m Mark) convert(part []byte, isLast bool) ([]byte, error) {
	text, decoder := make([]byte, len(part)*3/2+utf8.UTFMax), unicode.BOMOverride(transform.Nop)
	_, _, _ = decoder.Transform(nil, m, true)        // chooses the byte order
	n, _, _ := decoder.Transform(text, part, isLast) // fails only for an incomplete end
	for checked := 0; ; {
		before, _, found := bytes.Cut(text[checked:n], []byte("\ufffd"))
		if !found {
			return text[:n], nil
		}
		part = part[m.Size(before):]
		if !bytes.HasPrefix(part, []byte("\xfd\xff")) && !bytes.HasPrefix(part, []byte("\xff\xfd")) {
			return text[:checked+len(before)], errNotUTF16
		}
		part, checked = part[2:], checked+len(before)+len("\ufffd")
	}
}

// validPrefix returns the UTF-8 with which part begins.
func validPrefix(part []byte, isLast bool) ([]byte, error) {
	at := max(0, len(part)-utf8.UTFMax) // only the end needs a closer look, if all before it is valid
	for at > 0 && !utf8.RuneStart(part[at]) {
		at--
	}
	if !utf8.Valid(part[:at]) {
		at = 0
	}
	for at < len(part) {
		r, size := utf8.DecodeRune(part[at:])
		switch {
		case r != utf8.RuneError || size > 1:
			at += size
		case isLast || utf8.FullRune(part[at:]):
			return part[:at], ErrNotUTF8
		default:
			return part[:at], nil
		}
	}
	return part, nil
}
