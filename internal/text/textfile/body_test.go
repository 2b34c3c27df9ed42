package textfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestDecodeBody(t *testing.T) {
	const want = `{"a":"ü𝄞"}`
	wide := "{\x00\"\x00a\x00\"\x00:\x00\"\x00\xfc\x00\x34\xd8\x1e\xdd\"\x00}\x00"
	for name, body := range map[string]string{
		"UTF-8":              want,
		"a mark":             "\ufeff" + want,
		"UTF-16":             wide,
		"UTF-16 with a mark": "\xff\xfe" + wide,
		"UTF-16, big endian": "\xfe\xff\x00{\x00\"\x00a\x00\"\x00:\x00\"\x00\xfc\xd8\x34\xdd\x1e\x00\"\x00}",
	} {
		if got, err := DecodeBody([]byte(body)); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		for _, in := range []io.Reader{strings.NewReader(body), iotest.OneByteReader(strings.NewReader(body))} {
			if got, err := io.ReadAll(NewBodyReader(in)); err != nil || string(got) != want {
				t.Errorf("%s, read in parts: %q, %v", name, got, err)
			}
		}
	}
	for _, body := range []string{"M\xfcller", "{}\x80", "\xef\xbb"} {
		if got, err := DecodeBody([]byte(body)); !errors.Is(err, errNoText) {
			t.Errorf("%q: %q, %v", body, got, err)
		}
		if got, err := io.ReadAll(NewBodyReader(strings.NewReader(body))); !errors.Is(err, errNoText) {
			t.Errorf("%q, read in parts: %q, %v", body, got, err)
		}
	}
	for _, body := range []string{"", "1"} {
		if got, err := io.ReadAll(NewBodyReader(strings.NewReader(body))); err != nil || string(got) != body {
			t.Errorf("%q, read in parts: %q, %v", body, got, err)
		}
	}
}
