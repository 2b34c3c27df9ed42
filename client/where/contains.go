package where

import (
	"encoding/binary"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
	"unsafe"
)

// asString returns data as a string without a copy. The caller must not change data while the
// string is in use.
func asString(data []byte) string { return unsafe.String(unsafe.SliceData(data), len(data)) }

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// maxBuffer is the size of the largest buffer that is reused.
const maxBuffer = 1 << 20

// scratch is a buffer that is taken from the pool on first use.
type scratch struct{ buffer *[]byte }

// get returns the buffer, emptied.
func (s *scratch) get() *[]byte {
	if s.buffer == nil {
		s.buffer = buffers.Get().(*[]byte)
	}
	*s.buffer = (*s.buffer)[:0]
	return s.buffer
}

func (s *scratch) release() {
	if s.buffer != nil && cap(*s.buffer) <= maxBuffer {
		buffers.Put(s.buffer)
	}
}

// Contains reports whether data contains a text in any case, literally or with JSON's escapes. The
// caller passes the text in lower case.
func Contains(data []byte, lower string) bool { return ContainsString(asString(data), lower) }

// ContainsString is Contains for a string.
func ContainsString(text, lower string) bool {
	var s scratch
	defer s.release()
	buffer := s.get()
	*buffer = appendLower(*buffer, text)
	return strings.Contains(asString(*buffer), lower) ||
		strings.IndexByte(text, '\\') >= 0 && strings.Contains(asString(unescape(*buffer, unicode.ToLower)), lower)
}

// appendLower appends what strings.ToLower returns.
func appendLower(dst []byte, text string) []byte {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	for text != "" {
		if len(text) >= 8 {
			if x := binary.LittleEndian.Uint64([]byte(text[:8])); x&highBits == 0 {
				// Eight ASCII characters. The sums have a byte's high bit set from A on, and after Z.
				upper := (x + (0x80-'A')*ones) &^ (x + (0x7f-'Z')*ones) & highBits
				dst, text = binary.LittleEndian.AppendUint64(dst, x|upper>>2), text[8:]
				continue
			}
		}
		r, length := utf8.DecodeRuneInString(text)
		dst, text = utf8.AppendRune(dst, unicode.ToLower(r)), text[length:]
	}
	return dst
}
