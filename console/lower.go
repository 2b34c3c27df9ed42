package console

import (
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
	"unsafe"
)

// asString returns data as a string without a copy. The caller must not change data while the
// string is in use.
func asString(data []byte) string { return unsafe.String(unsafe.SliceData(data), len(data)) }

// lowerBuffers has the memory for texts in lower case, so that a search need not allocate it.
var lowerBuffers = sync.Pool{New: func() any { return new([]byte) }}

// maxLowerBuffer is the size of the largest buffer that is used again.
const maxLowerBuffer = 1 << 20

// containsInLowerCase reports whether the lower case of a text contains part.
func containsInLowerCase(text, part string) bool {
	buffer := lowerBuffers.Get().(*[]byte)
	*buffer = appendLower((*buffer)[:0], text)
	found := strings.Contains(asString(*buffer), part)
	if cap(*buffer) <= maxLowerBuffer {
		lowerBuffers.Put(buffer)
	}
	return found
}

// appendLower appends what strings.ToLower returns.
func appendLower(dst []byte, text string) []byte {
	dst = append(dst, text...)
	added := dst[len(dst)-len(text):]
	for i, b := range added {
		if b >= utf8.RuneSelf { // the lower case of such a letter can have another length
			return appendLowerRunes(dst[:len(dst)-len(text)+i], text[i:])
		}
		if 'A' <= b && b <= 'Z' {
			added[i] = b + 'a' - 'A'
		}
	}
	return dst
}

func appendLowerRunes(dst []byte, text string) []byte {
	for _, r := range text {
		dst = utf8.AppendRune(dst, unicode.ToLower(r))
	}
	return dst
}
