package serializer

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"weir/internal/text/lazyregexp"
)

// Format names a serializer. "" is none.
type Format string

// The formats. Numbers are big-endian, and a UUID is text in lower case.
const (
	Long   Format = "long"
	Int    Format = "int"
	Double Format = "double"
	UUID   Format = "uuid"
)

// Formats lists the formats.
var Formats = []Format{Long, Int, Double, UUID}

// Names lists the formats for a message.
const Names = "long, int, double or uuid"

// javaNaN has the bits of Double.doubleToLongBits. Go's differ, and would make another key.
const javaNaN = 0x7ff8 << 48

var uuid = lazyregexp.New(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// IsValid reports whether f is one of Formats.
func (f Format) IsValid() bool { return slices.Contains(Formats, f) }

// Encode returns the bytes for a text, which can be in quotation marks, as in JSON.
func (f Format) Encode(text string) ([]byte, error) {
	if text = strings.TrimSpace(text); len(text) >= 2 && text[0] == '"' && text[len(text)-1] == '"' {
		text = text[1 : len(text)-1]
	}
	want := "a UUID, such as 123e4567-e89b-42d3-a456-426614174000"
	switch f {
	case Long:
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return binary.BigEndian.AppendUint64(nil, uint64(n)), nil
		}
		want = "a long: an integer of at most 64 bits"
	case Int:
		if n, err := strconv.ParseInt(text, 10, 32); err == nil {
			return binary.BigEndian.AppendUint32(nil, uint32(n)), nil
		}
		want = "an int: an integer of at most 32 bits"
	case Double:
		if x, err := strconv.ParseFloat(text, 64); math.IsNaN(x) {
			return binary.BigEndian.AppendUint64(nil, javaNaN), nil
		} else if err == nil {
			return binary.BigEndian.AppendUint64(nil, math.Float64bits(x)), nil
		}
		want = "a double, such as 12.5"
	case UUID:
		if uuid().MatchString(text) {
			return []byte(strings.ToLower(text)), nil
		}
	}
	return nil, fmt.Errorf("%.60q is not %s", text, want)
}

// Append appends the text for data. It reports false if the serializer cannot have written data.
func (f Format) Append(text, data []byte) ([]byte, bool) {
	switch {
	case f == Long && len(data) == 8:
		return strconv.AppendInt(text, int64(binary.BigEndian.Uint64(data)), 10), true
	case f == Int && len(data) == 4:
		return strconv.AppendInt(text, int64(int32(binary.BigEndian.Uint32(data))), 10), true
	case f == Double && len(data) == 8:
		x, notation := math.Float64frombits(binary.BigEndian.Uint64(data)), byte('f')
		if size := math.Abs(x); size != 0 && (size < 1e-6 || size >= 1e21) {
			notation = 'e'
		}
		return strconv.AppendFloat(text, x, notation, -1, 64), true
	case f == UUID && uuid().Match(data):
		return append(text, data...), true
	}
	return text, false
}

// Guess returns Int or Long for four or eight bytes that are not text, and otherwise "". Nothing tells
// a double from a long.
func Guess(data []byte) Format {
	switch {
	case len(data) != 4 && len(data) != 8 || IsText(data):
		return ""
	case len(data) == 4:
		return Int
	}
	return Long
}

// IsText reports whether data is UTF-8 and mostly made of characters that can be seen.
func IsText(data []byte) bool {
	if !utf8.Valid(data) {
		return false
	}
	control := 0
	for _, b := range data {
		if b < ' ' && b != '\n' && b != '\r' && b != '\t' {
			control++
		}
	}
	return control*8 <= len(data)
}
