package commands

import (
	"io"
	"strings"
	"testing"
)

func TestReadLines(t *testing.T) {
	for text, want := range map[string]string{
		"\xff\xfea\x00\xfc\x00\r\x00\n\x00b\x00": "aü\r\nb",
		"\xff\xfea\x00\n":                        "\xff\xfea\x00\n",
		"\xff\xfea\x00b\n\x00":                   "\xff\xfea\x00b\n\x00",
		"\xff\xfe":                               "\xff\xfe",
		"\xff\n":                                 "\xff\n",
		"a\n":                                    "a\n",
		"":                                       "",
	} {
		lines, isWide := readLines(strings.NewReader(text))
		got, err := io.ReadAll(lines)
		if string(got) != want || err != nil || isWide != (text != want) {
			t.Errorf("%q: %q, %v, UTF-16: %v", text, got, err, isWide)
		}
	}
}
