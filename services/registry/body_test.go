package registry

import (
	"strings"
	"testing"
	"unicode/utf16"
)

// widen returns a text in UTF-16, little endian.
func widen(text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}

// Bodies can have the encodings of Windows. Bytes that are no text are refused, because a guess
// could damage a schema.
func TestEncodings(t *testing.T) {
	const text = `{"schema":"é"}`
	for name, body := range map[string]string{
		"UTF-8": text, "mark": "\ufeff" + text, "UTF-16 with a mark": widen("\ufeff" + text),
	} {
		var b submitted
		if err := decodeBody([]byte(body), &b); err != nil || b.Text != "é" {
			t.Errorf("%s: %q, %v", name, b.Text, err)
		}
	}
	var b submitted
	if err := decodeBody([]byte("{\"schema\":\"caf\xe9\"}"), &b); err == nil {
		t.Errorf("ISO 8859-1 is accepted: %q", b.Text)
	}
}

// Errors name the member of the body, and no type of Go.
func TestBodyErrors(t *testing.T) {
	for body, want := range map[string]string{
		`{"schema":{}}`:                          "schema must be a string, but has the type object",
		`{"schema":"x","references":{}}`:         "references must be a list, but has the type object",
		`{"schema":"x","metadata":[]}`:           "metadata must be an object, but has the type array",
		`{"schema":"x","id":99999999999}`:        "id must be a 32-bit integer, but has the type number",
		`{"schema":"x","version":"one"}`:         "version must be a 32-bit integer, but has the type string",
		`[]`:                                     "the body must be an object, but has the type array",
		`{"schema":"x",}`:                        "invalid character '}'",
		`{"schema":"x","id":"7","version":"-1"}`: "",
	} {
		var b submitted
		err := decodeBody([]byte(body), &b)
		if want == "" && (err != nil || b.ID != 7 || b.Number != -1) {
			t.Errorf("%s: %+v, %v", body, b, err)
		}
		if want != "" && (err == nil || !strings.HasSuffix(err.Error(), want) && !strings.Contains(err.Error(), want+" ")) {
			t.Errorf("%s: %v, want %s", body, err, want)
		}
	}
}
