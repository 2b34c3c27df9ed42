package textfile

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"
)

// Decode returns b as UTF-8 without a byte-order mark. An error names the line.
func Decode(b []byte) (string, error) {
	text, err := DecodeBytes(b)
	return string(text), err
}

// DecodeBytes is like Decode, but uses the memory of b if possible.
func DecodeBytes(b []byte) ([]byte, error) {
	mark := MarkOf(b)
	text, err := mark.Decode(b[len(mark):], true)
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", 1+bytes.Count(text, []byte("\n")), err)
	}
	return text, nil
}

// Secret is Decode for a file with a password. Without a byte-order mark, it may be no text, and
// stays as it is.
func Secret(b []byte) (string, error) {
	if len(MarkOf(b)) == 0 {
		return string(b), nil
	}
	return Decode(b)
}

// ReadSecret returns the Secret in a file, without surrounding white space.
func ReadSecret(path string) (string, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	text, err := Secret(b)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return strings.TrimSpace(text), nil
}

// Properties is Decode for a properties file, which can also be ISO 8859-1, as Java expects.
func Properties(b []byte) (string, error) {
	if len(MarkOf(b)) == 0 && isLatin1(b) {
		var converted []byte
		for _, c := range b {
			converted = utf8.AppendRune(converted, rune(c))
		}
		b = converted
	}
	return Decode(b)
}

// isLatin1 is false for UTF-8, even with a stray byte, and for the code pages of Windows, which have
// letters and quotes where ISO 8859-1 has control characters.
func isLatin1(b []byte) bool {
	for i, c := range b {
		isControl := 0x80 <= c && c < 0xa0
		if _, size := utf8.DecodeRune(b[i:]); size > 1 || isControl {
			return false
		}
	}
	return true
}
