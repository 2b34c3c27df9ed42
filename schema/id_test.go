package schema

import (
	"bytes"
	"testing"
)

func FuzzReadID(f *testing.F) {
	for _, seed := range []string{"", "\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x07\x00", "\x010123456789abcdef\x02\x02", "\x01short"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, header []byte) {
		id, rest, ok := ReadID(header)
		if ok && !bytes.Equal(id.Encode(rest), header) {
			t.Errorf("%s is encoded as %q", id, id.Encode(rest))
		}
		if parsed, err := ParseGUID(id.String()); id.Number == 0 && (err != nil || parsed != id) {
			t.Errorf("%s is parsed as %s, %v", id, parsed, err)
		}
	})
}
