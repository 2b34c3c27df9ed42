package where

import (
	"cmp"
	"strings"
)

// number is a decimal number of any precision: sign × 0.digits × 10^exponent.
type number struct {
	sign int
	// head and tail are parts of the parsed text, and together the digits. The first digit is not 0.
	head, tail string
	exponent   int64
	isPlain    bool // written without a plus sign, leading zeros or an exponent
}

// maxExponentDigits keeps exponents within an int64.
const maxExponentDigits = 18

func parseNumber(text string) (n number, ok bool) {
	sign, rest := cutSign(text)
	n.head, rest = cutDigits(rest)
	if rest != "" && rest[0] == '.' {
		n.tail, rest = cutDigits(rest[1:])
	}
	if n.head == "" && n.tail == "" {
		return n, false
	}
	n.isPlain = rest == "" && text[0] != '+' && (len(n.head) <= 1 || n.head[0] != '0')
	if rest != "" {
		exponentSign, unsigned := cutSign(rest[1:])
		digits, after := cutDigits(unsigned)
		if rest[0] != 'e' && rest[0] != 'E' || digits == "" || after != "" || len(digits) > maxExponentDigits {
			return n, false
		}
		for _, d := range digits {
			n.exponent = 10*n.exponent + int64(exponentSign)*int64(d-'0')
		}
	}
	if n.head = strings.TrimLeft(n.head, "0"); n.head == "" {
		n.exponent -= int64(len(n.tail))
		n.head, n.tail = strings.TrimLeft(n.tail, "0"), ""
	}
	n.exponent += int64(len(n.head))
	if n.head != "" {
		n.sign = sign
	}
	return n, true
}

func cutSign(text string) (sign int, rest string) {
	if rest, ok := strings.CutPrefix(text, "-"); ok {
		return -1, rest
	}
	return 1, strings.TrimPrefix(text, "+")
}

func cutDigits(text string) (digits, rest string) {
	n := 0
	for n < len(text) && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return text[:n], text[n:]
}

func (n *number) compare(other *number) int {
	if n.sign != other.sign {
		return cmp.Compare(n.sign, other.sign)
	}
	order := cmp.Compare(n.exponent, other.exponent)
	for i := 0; order == 0 && i < max(len(n.head)+len(n.tail), len(other.head)+len(other.tail)); i++ {
		order = cmp.Compare(n.digit(i), other.digit(i))
	}
	return n.sign * order
}

func (n *number) digit(i int) byte {
	switch {
	case i < len(n.head):
		return n.head[i]
	case i < len(n.head)+len(n.tail):
		return n.tail[i-len(n.head)]
	}
	return '0'
}
