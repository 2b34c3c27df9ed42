package readable

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"weir/schema"
)

func appendText(out []byte, s string) []byte {
	return schema.AppendQuoted(out, strings.ToValidUTF8(s, "\uFFFD"))
}

// appendComma separates an item from the previous one, if there is one.
func appendComma(out []byte) []byte {
	if last := out[len(out)-1]; last != '[' && last != '{' {
		return append(out, ',')
	}
	return out
}

func appendName(out []byte, name string) []byte {
	return append(appendText(appendComma(out), name), ':')
}

const hexPrefix = "0x"

// appendBytes shows bytes as text if they are text that cannot be mistaken for hexadecimal.
func appendBytes(out, b []byte) []byte {
	if utf8.Valid(b) && !hasControl(b) && !bytes.HasPrefix(b, []byte(hexPrefix)) {
		return appendText(out, string(b))
	}
	return appendHex(out, b)
}

func hasControl(b []byte) bool { return slices.ContainsFunc(b, func(c byte) bool { return c < ' ' }) }

func appendHex(out, b []byte) []byte {
	return append(hex.AppendEncode(append(out, `"`+hexPrefix...), b), '"')
}

func isHex(v *node) bool { return v.shape == text && strings.HasPrefix(v.text, hexPrefix) }

func readBytes(v *node) ([]byte, error) {
	if v.shape != text {
		return nil, expected(`text or hexadecimal bytes such as "0x01ff"`, v)
	}
	if !isHex(v) {
		return []byte(v.text), nil
	}
	b, err := hex.DecodeString(v.text[len(hexPrefix):])
	if err != nil {
		return nil, expected("pairs of hexadecimal digits after 0x", v)
	}
	return b, nil
}

// appendFloat shows infinities and NaN as text, because JSON has no numbers for them.
func appendFloat(out []byte, f float64, bits int) []byte {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return appendText(out, strconv.FormatFloat(f, 'g', -1, bits))
	}
	if size := math.Abs(f); size >= 1e-6 && size < 1e21 {
		return strconv.AppendFloat(out, f, 'f', -1, bits)
	}
	return strconv.AppendFloat(out, f, 'g', -1, bits)
}

// readFloat returns the IEEE 754 representation of a number of 32 or 64 bits.
func readFloat(v *node, bits int) (uint64, error) {
	f, err := strconv.ParseFloat(v.text, bits)
	if err != nil {
		return 0, expected(fmt.Sprintf("a %d-bit floating-point number", bits), v)
	}
	if math.IsNaN(f) {
		f = math.Float64frombits(0x7FF8 << 48) // Java's NaN
	}
	if bits == 32 {
		return uint64(math.Float32bits(float32(f))), nil
	}
	return math.Float64bits(f), nil
}

// integerText returns the digits of a number such as 5.0 or 1e3, and other values as they are.
func integerText(v *node) string {
	if strings.ContainsAny(v.text, ".eE") {
		if d, ok := parseDecimal(v.text); ok {
			if d, ok = d.rescale(0); ok {
				return d.unscaled.String()
			}
		}
	}
	return v.text
}

func readInt(v *node, bits int) (int64, error) {
	n, err := strconv.ParseInt(integerText(v), 10, bits)
	if err != nil {
		return 0, expected(fmt.Sprintf("a %d-bit integer", bits), v)
	}
	return n, nil
}

func readUint(v *node, bits int) (uint64, error) {
	n, err := strconv.ParseUint(integerText(v), 10, bits)
	if err != nil {
		return 0, expected(fmt.Sprintf("an unsigned %d-bit integer", bits), v)
	}
	return n, nil
}

// parseTime is time.Parse, except that it rejects fractions of a nanosecond instead of dropping them.
func parseTime(layout, s string) (time.Time, error) {
	fraction := s[strings.IndexAny(s, ".,")+1:]
	fraction = strings.TrimSuffix(fraction, strings.TrimLeft(fraction, "0123456789"))
	if len(strings.TrimRight(fraction, "0")) > 9 {
		return time.Time{}, strconv.ErrRange
	}
	return time.Parse(layout, s)
}

func readBool(v *node) (uint64, error) {
	switch {
	case v.shape != boolean:
		return 0, expected("true or false", v)
	case v.text == "true":
		return 1, nil
	}
	return 0, nil
}
