package tools

import "unicode/utf8"

// appendJavaText appends text as Java reads and writes it: bytes that are not UTF-8 become U+FFFD.
// Java replaces each longest beginning of a character, and Go each byte.
func appendJavaText(out, text []byte) []byte {
	if utf8.Valid(text) {
		return append(out, text...)
	}
	for len(text) > 0 {
		r, n := utf8.DecodeRune(text)
		if r == utf8.RuneError && n <= 1 {
			n = brokenRune(text)
		}
		out = utf8.AppendRune(out, r)
		text = text[n:]
	}
	return out
}

// brokenRune returns the length of the broken character at the beginning of text.
func brokenRune(text []byte) int {
	want := 1
	low := byte(0x80)
	high := byte(0xbf)
	switch b := text[0]; {
	case b >= 0xc2 && b <= 0xdf:
		want = 2
	case b >= 0xe0 && b <= 0xef:
		want = 3
		if b == 0xe0 {
			low = 0xa0
		}
		if b == 0xed {
			high = 0x9f
		}
	case b >= 0xf0 && b <= 0xf4:
		want = 4
		if b == 0xf0 {
			low = 0x90
		}
		if b == 0xf4 {
			high = 0x8f
		}
	}
	n := 1
	for ; n < want && n < len(text) && text[n] >= low && text[n] <= high; n++ {
		low = 0x80
		high = 0xbf
	}
	return n
}
