package schema

import "testing"

func TestAppendQuoted(t *testing.T) {
	for text, want := range map[string]string{
		"":                      `""`,
		"a é/\x7f":              "\"a é/\x7f\"",
		"\"a\\\nbc\x1f\td\b\fe": `"\"a\\\nbc\u001F\td\b\fe"`,
	} {
		if got := string(AppendQuoted([]byte("x"), text)); got != "x"+want {
			t.Errorf("%q gives %s, want x%s", text, got, want)
		}
	}
}
