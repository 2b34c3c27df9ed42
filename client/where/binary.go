package where

import (
	"encoding/binary"
	"unicode/utf8"
)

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

// Integer returns the value of four or eight bytes that are not text, as Kafka's IntegerSerializer and
// LongSerializer write it. The console shows such data as a number, so filters compare it as one.
func Integer(data []byte) (n int64, ok bool) {
	switch {
	case len(data) != 4 && len(data) != 8 || IsText(data):
		return 0, false
	case len(data) == 4:
		return int64(int32(binary.BigEndian.Uint32(data))), true
	}
	return int64(binary.BigEndian.Uint64(data)), true
}
