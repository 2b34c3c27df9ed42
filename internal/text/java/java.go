package java

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
)

// HashCode returns String.hashCode of s, which is computed from UTF-16 code units.
func HashCode(s string) int32 {
	var h int32
	for _, r := range s {
		if r > 0xffff {
			high, low := utf16.EncodeRune(r)
			h, r = 31*h+high, low
		}
		h = 31*h + r
	}
	return h
}

// Bucket returns the bucket of a hash code in a HashMap with size buckets, a power of two. A HashMap
// iterates over its buckets in order, and over the keys of a bucket in the order of insertion.
func Bucket(hash int32, size int) int {
	h := uint32(hash)
	return int((h ^ h>>16) & uint32(size-1))
}

// FormatFloat returns Double.toString of f if bits is 64, and Float.toString if it is 32: for
// example, 100.0 and 1.0E-5.
func FormatFloat(f float64, bits int) string {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case size == 0 || size >= 1e-3 && size < 1e7:
		return withFraction(strconv.FormatFloat(f, 'f', -1, bits))
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, bits), "e")
	power, _ := strconv.Atoi(exponent) // strconv has just written it
	return withFraction(mantissa) + "E" + strconv.Itoa(power)
}

func withFraction(digits string) string {
	if strings.Contains(digits, ".") {
		return digits
	}
	return digits + ".0"
}
