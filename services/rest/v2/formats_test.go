package v2

import (
	"bytes"
	"encoding/json"
	"testing"
)

// FuzzCompactJSON compares the shortcut for JSON without spaces with json.Compact.
func FuzzCompactJSON(f *testing.F) {
	for _, text := range []string{
		`{"a":[1,"b c"]}`, `{"a": 1}`, "[1,\n2]", `"\" "`, `["\\", 1]`, `"\\" `, ` 1`, `{"a"`, `"\`, ``,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var want bytes.Buffer
		wantErr := json.Compact(&want, text)
		read, err := compactJSON(text)
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("%q: got the error %v, want %v", text, err, wantErr)
		}
		if err != nil {
			return
		}
		if got := read.(json.RawMessage); !bytes.Equal(got, want.Bytes()) {
			t.Errorf("%q is read as %q, want %q", text, got, &want)
		}
	})
}
