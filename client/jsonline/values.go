package jsonline

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"encoding/json/jsontext"
	"math"
	"unicode/utf8"
)

// This file appends JSON values exactly as encoding/json writes them without its escapes for HTML.

// appendStringField omits an empty field. name includes the comma and the colon.
func appendStringField(out []byte, name, value string) []byte {
	if value == "" {
		return out
	}
	return appendString(append(out, name...), []byte(value))
}

// appendBase64Field omits an empty field. name includes the comma and the colon.
func appendBase64Field(out []byte, name string, data []byte) []byte {
	if len(data) == 0 {
		return out
	}
	out = append(append(out, name...), '"')
	return append(base64.StdEncoding.AppendEncode(out, data), '"')
}

var compactOptions = []jsontext.Options{json.DefaultOptionsV1(), jsontext.EscapeForHTML(false)}

func appendCompact(out, text []byte) ([]byte, error) {
	return jsontext.AppendFormat(out, text, compactOptions...)
}

// appendString replaces each byte that is not UTF-8 with U+FFFD.
func appendString(out, data []byte) []byte {
	if !utf8.Valid(data) {
		return appendText(out, []byte(string(bytes.Runes(data))))
	}
	return appendText(out, data)
}

// appendText appends valid UTF-8 as a string. U+2028 and U+2029 are escaped, because some tools end a line there.
func appendText(out, text []byte) []byte {
	out = append(out, '"')
	for {
		at := indexSeparator(text)
		if at < 0 {
			return append(appendEscaped(out, text), '"')
		}
		out = append(append(appendEscaped(out, text[:at]), `\u202`...), '8'+text[at+2]&1)
		text = text[at+len("\u2028"):]
	}
}

// indexSeparator returns the index of the first U+2028 or U+2029 in valid UTF-8, or -1.
func indexSeparator(text []byte) int {
	for at := 0; ; at++ {
		n := bytes.IndexByte(text[at:], "\u2028"[0])
		if n < 0 {
			return -1
		}
		if at += n; text[at+1] == "\u2028"[1] && text[at+2]&^1 == "\u2028"[2] {
			return at
		}
	}
}

// escapes has the spelling of each byte in a string, in little-endian order, and its length in the highest byte.
var escapes = func() (table [256]uint64) {
	for c := range table {
		spelling := [8]byte{0: byte(c), 7: 1}
		if quoted, err := jsontext.AppendQuote(nil, spelling[:1]); err == nil { // ASCII
			spelling[7] = byte(copy(spelling[:], quoted[1:len(quoted)-1]))
		}
		table[c] = binary.LittleEndian.Uint64(spelling[:])
	}
	return table
}()

// appendEscaped has no branch that depends on the text. Values are often JSON themselves, with a quotation mark
// every few bytes, and jsontext.AppendQuote copies the run before each separately.
func appendEscaped(out, text []byte) []byte {
	const chunkSize = math.MaxUint8 / len(`\u0000`)
	var buffer [math.MaxUint8 + 8]byte // any uint8 is a valid index, which saves the bounds checks
	for len(text) > 0 {
		chunk, n := text[:min(len(text), chunkSize)], uint8(0)
		for _, c := range chunk {
			spelling := escapes[c]
			binary.LittleEndian.PutUint64(buffer[n:], spelling)
			n += uint8(spelling >> 56)
		}
		out, text = append(out, buffer[:n]...), text[len(chunk):]
	}
	return out
}
