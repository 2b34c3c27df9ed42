package protobuf

import (
	"cmp"
	"strconv"
	"strings"
)

// maxExponent limits the zeros that normalizeNumber writes. It is beyond all numbers of a double.
const maxExponent = 400

// normalizeNumber writes the number of an option as a plain decimal: 1000 for 1e3, and 100 for
// 100.0. Other words stay as they are.
func normalizeNumber(text string) string {
	digits, isNegative := strings.CutPrefix(text, "-")
	if digits == "" || digits[0] < '0' || digits[0] > '9' {
		return text
	}
	if digits[0] == '0' && len(digits) > 1 && digits[1] != '.' {
		n, err := strconv.ParseInt(text, 0, 64) // hexadecimal or octal
		if err != nil {
			return text
		}
		return strconv.FormatInt(n, 10)
	}
	exponent := 0
	if at := strings.IndexAny(digits, "eE"); at >= 0 {
		var err error
		exponent, err = strconv.Atoi(digits[at+1:])
		if err != nil || exponent > maxExponent || exponent < -maxExponent {
			return text
		}
		digits = digits[:at]
	}
	whole, fraction, _ := strings.Cut(digits, ".")
	if strings.Trim(whole+fraction, "0123456789") != "" {
		return text
	}
	whole, fraction = movePoint(whole, fraction, exponent)
	plain := cmp.Or(strings.TrimLeft(whole, "0"), "0")
	if fraction = strings.TrimRight(fraction, "0"); fraction != "" {
		plain += "." + fraction
	}
	if isNegative {
		return "-" + plain
	}
	return plain
}

// movePoint moves the point of a decimal number to the right, or to the left if by is negative.
func movePoint(whole, fraction string, by int) (newWhole, newFraction string) {
	if missing := by - len(fraction); missing > 0 {
		fraction += strings.Repeat("0", missing)
	}
	if missing := -by - len(whole); missing > 0 {
		whole = strings.Repeat("0", missing) + whole
	}
	digits := whole + fraction
	point := len(whole) + by
	return digits[:point], digits[point:]
}
