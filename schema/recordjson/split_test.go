package recordjson

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"weir/internal/text/textfile"
)

func splitAll(in io.Reader) string {
	var s Splitter
	var found []string
	scanner := bufio.NewScanner(in)
	scanner.Split(s.Split)
	for scanner.Scan() {
		found = append(found, fmt.Sprintf("%d:%s", s.At.Line, scanner.Bytes()))
	}
	if err := scanner.Err(); err != nil {
		found = append(found, fmt.Sprintf("%s: %v", s.At, err))
	}
	return strings.Join(found, " ")
}

func wide(order binary.AppendByteOrder, text string) (out []byte) {
	for _, u := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, u)
	}
	return out
}

// The result depends neither on the encoding nor on where the reads end.
func TestSplit(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "",
		" \r\n":                              "",
		"{\"a\":\"ü\u0a0a😀\"}\r\n\n {} \n\n": "1:{\"a\":\"ü\u0a0a😀\"} 3:{}",
		"{}\n[1]":                            "1:{} 2:[1]",
		"{\n  \"a\": [\n    {}\n  ]\n}\r\n{\"b\": 1,\n \"c\": \"}\"}\n{}": `1:{"a":[{}]} 6:{"b":1,"c":"}"} 8:{}`,
		"{},\n{}":       "1:{}, 2:{}",
		"{}\n{\n{}\n{}": "1:{} line 2: the JSON that begins on this line is invalid: invalid character '{' looking for beginning of object key string",
		"[]":            "",
		"\n[{\"a\": \"]\\\"}\"},\n{\n\"b\": [1, {}]\n}, 3\n]\n": `2:{"a":"]\"}"} 3:{"b":[1,{}]} 5:3`,
		"[{},\n{}":        "1:{} 2:{} line 2, element 2: the JSON array is not closed",
		"[{}\n{}]":        "1:{} line 2, element 1: the JSON array is invalid: want a comma or ] after an element",
		"[{},]":           "1:{} line 1, element 2: the JSON array is invalid: it has an extra comma",
		"[{}]\n[{}]":      "1:{} line 2, element 1: there is more text after the JSON array",
		"[{\"a\":\"x}\n]": `line 1, element 1: the JSON array is invalid: invalid character '\n' in string`,
	} {
		for name, data := range map[string][]byte{
			"UTF-8": []byte(text), "UTF-8 with a mark": []byte("\ufeff" + text),
			"UTF-16LE with a mark": wide(binary.LittleEndian, "\ufeff"+text),
			"UTF-16BE with a mark": wide(binary.BigEndian, "\ufeff"+text),
		} {
			for _, in := range []io.Reader{bytes.NewReader(data), iotest.OneByteReader(bytes.NewReader(data))} {
				if got := splitAll(textfile.NewReader(in)); got != want {
					t.Errorf("%q in %s:\n got %s\nwant %s", text, name, got, want)
				}
			}
		}
	}
}

func FuzzSplit(f *testing.F) {
	f.Add("{\n \"value\": [\n{}],\n \"form\": \"readable\", \"decoded\": 1\n}\n{}")
	f.Add(`[{"key":1,"keySchemaGuid":"a"}]`)
	f.Fuzz(func(t *testing.T, text string) {
		whole, bytewise := splitAll(strings.NewReader(text)), splitAll(iotest.OneByteReader(strings.NewReader(text)))
		if whole != bytewise && len(text) < 4096 {
			t.Errorf("in one read: %q\nbyte by byte: %q", whole, bytewise)
		}
		if r, err := Parse([]byte(text)); err == nil && r.Value.Encode && r.Value.JSON == nil {
			t.Error("there is no JSON to encode")
		}
	})
}
