package readable

import (
	"math/big"
	"strconv"
	"strings"
)

// maxDecimal limits the bytes and the scale of a decimal that is written as a number.
const maxDecimal = 1000

// A decimal is unscaled divided by 10 to the power of scale.
type decimal struct {
	unscaled *big.Int
	scale    int
}

// decodeDecimal reads big-endian two's complement. It reports whether the decimal is within the limits.
func decodeDecimal(b []byte, scale int64) (decimal, bool) {
	if len(b) > maxDecimal || scale > maxDecimal || scale < -maxDecimal {
		return decimal{}, false
	}
	n := new(big.Int).SetBytes(b)
	if len(b) > 0 && b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	return decimal{n, int(scale)}, true
}

// encode returns the shortest big-endian two's complement of at least size bytes.
func (d decimal) encode(size int) []byte {
	n := d.unscaled
	if n.Sign() < 0 {
		n = new(big.Int).Not(n)
	}
	b := n.FillBytes(make([]byte, max(size, n.BitLen()/8+1)))
	if d.unscaled.Sign() < 0 {
		for i := range b {
			b[i] = ^b[i]
		}
	}
	return b
}

// parseDecimal reads a number, with the scale that it is written in.
func parseDecimal(s string) (d decimal, ok bool) {
	if len(s) > 3*maxDecimal {
		return d, false
	}
	if i := strings.IndexAny(s, "eE"); i >= 0 {
		exponent, err := strconv.ParseInt(s[i+1:], 10, 16)
		if err != nil {
			return d, false
		}
		s, d.scale = s[:i], -int(exponent)
	}
	whole, fraction, _ := strings.Cut(s, ".")
	d.scale += len(fraction)
	d.unscaled, ok = new(big.Int).SetString(whole+fraction, 10)
	return d, ok && whole != "" && max(d.scale, -d.scale) <= maxDecimal
}

// rescale reports false if the number cannot have the scale without rounding.
func (d decimal) rescale(scale int) (decimal, bool) {
	n := big.NewInt(10)
	n.Exp(n, big.NewInt(int64(max(scale-d.scale, d.scale-scale))), nil)
	if scale >= d.scale {
		return decimal{n.Mul(n, d.unscaled), scale}, true
	}
	quotient, rest := new(big.Int).QuoRem(d.unscaled, n, new(big.Int))
	return decimal{quotient, scale}, rest.Sign() == 0
}

func (d decimal) digits() string { return strings.TrimPrefix(d.unscaled.String(), "-") }

// appendTo writes a JSON number from which parseDecimal recovers the scale.
func (d decimal) appendTo(out []byte) []byte {
	if d.unscaled.Sign() < 0 {
		out = append(out, '-')
	}
	digits := d.digits()
	switch {
	case d.scale == 0:
		return append(out, digits...)
	case d.scale < 0:
		return strconv.AppendInt(append(append(out, digits...), 'e'), int64(-d.scale), 10)
	}
	digits = strings.Repeat("0", max(0, d.scale+1-len(digits))) + digits
	point := len(digits) - d.scale
	return append(append(append(out, digits[:point]...), '.'), digits[point:]...)
}
