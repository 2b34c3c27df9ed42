package textfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

var inputs = []struct {
	name, bytes, text string
	err               error // after text
}{
	{"UTF-8", "a=ü𝄞\ufffd\ufeff\n", "a=ü𝄞\ufffd\ufeff\n", nil},
	{"UTF-8 with a mark", "\ufeffa=ü𝄞", "a=ü𝄞", nil},
	{"UTF-16, little endian", "\xff\xfe\x0a\x4e\xfc\x00\x34\xd8\x1e\xdd\xfd\xff", "上ü𝄞\ufffd", nil},
	{"UTF-16, big endian", "\xfe\xff\x4e\x0a\x00\xfc\xd8\x34\xdd\x1e\xff\xfd", "上ü𝄞\ufffd", nil},
	{"only a mark", "\xff\xfe", "", nil},
	{"one byte", "a", "a", nil},
	{"nothing", "", "", nil},
	{"ISO 8859-1", "a\nZ\xfcrich", "a\nZ", ErrNotUTF8},
	{"ISO 8859-1 after a mark", "\ufeffZ\xfcrich", "Z", ErrNotUTF8},
	{"half a mark", "\xef\xbb", "", ErrNotUTF8},
	{"an odd last byte", "\xff\xfea\x00=", "a", errNotUTF16},
	{"a lone surrogate", "\xff\xfe\xfd\xff\x34\xd8a\x00", "\ufffd", errNotUTF16},
	{"a surrogate at the end", "\xfe\xff\x00a\xd8\x34", "a", errNotUTF16},
	{"UTF-16 without a mark", "a\x00=\x00\xfc\x00", "a", errNUL},
	{"UTF-32, little endian", "\xff\xfe\x00\x00a\x00\x00\x00", "", errNUL},
	{"UTF-32, big endian", "\x00\x00\xfe\xff\x00\x00\x00a", "", errNUL},
}

func TestDecode(t *testing.T) {
	for _, c := range inputs {
		if got, err := Decode([]byte(c.bytes)); !errors.Is(err, c.err) || err == nil && got != c.text {
			t.Errorf("%s: %q, %v", c.name, got, err)
		}
		for _, cut := range []func(io.Reader) io.Reader{iotest.DataErrReader, iotest.OneByteReader, iotest.HalfReader} {
			if got, err := io.ReadAll(NewReader(cut(strings.NewReader(c.bytes)))); !errors.Is(err, c.err) || string(got) != c.text {
				t.Errorf("%s, as a stream: %q, %v", c.name, got, err)
			}
		}
	}
}

// Secrets and record lines are text only if they have a mark.
func TestBytesWithoutMark(t *testing.T) {
	for _, c := range inputs {
		if len(MarkOf([]byte(c.bytes))) == 0 {
			c.text, c.err = c.bytes, nil
		}
		if got, err := Secret([]byte(c.bytes)); !errors.Is(err, c.err) || err == nil && got != c.text {
			t.Errorf("%s, as a secret: %q, %v", c.name, got, err)
		}
		got, err := io.ReadAll(NewLineReader(iotest.OneByteReader(strings.NewReader(c.bytes))))
		if !errors.Is(err, c.err) || string(got) != c.text {
			t.Errorf("%s, as lines: %q, %v", c.name, got, err)
		}
	}
}

func TestProperties(t *testing.T) {
	for text, want := range map[string]string{
		"a=Z\xfcrich":      "a=Zürich",
		"a=Zürich":         "a=Zürich",
		"a=ü\nb=\xfc\n":    "line 2: " + ErrNotUTF8.Error(),
		"a=1\nb=\x80\n":    "line 2: " + ErrNotUTF8.Error(),
		"\ufeffa=\xfc":     "line 1: " + ErrNotUTF8.Error(),
		"\xfc\x00=\x00":    "line 1: " + errNUL.Error(),
		"\xff\xfe\xfc\x00": "ü",
	} {
		got, err := Properties([]byte(text))
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// A terminal or a pipe may never send more than a short line.
func TestReaderDoesNotWait(t *testing.T) {
	for line, want := range map[string]string{"\n": "\n", "a\n": "a\n", "\xff\n": "\xff\n", "\xff\xfe\n\x00": "\n"} {
		in := strings.NewReader(line + "later")
		p := make([]byte, len(line))
		if n, err := NewLineReader(in).Read(p); string(p[:n]) != want || err != nil || in.Len() != len("later") {
			t.Errorf("%q: %q, %v, with %d bytes left", line, p[:n], err, in.Len())
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, c := range inputs {
		f.Add(c.bytes)
	}
	f.Fuzz(func(t *testing.T, input string) {
		text, err := DecodeBytes([]byte(input))
		streamed, streamErr := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(input))))
		if !errors.Is(err, streamErr) || err == nil && string(text) != string(streamed) {
			t.Errorf("whole: %q, %v; as a stream: %q, %v", text, err, streamed, streamErr)
		}
		if mark := MarkOf([]byte(input)); err == nil && len(mark)+mark.Size(text) != len(input) {
			t.Errorf("%q is not all of the input", text)
		}
	})
}

func TestReadSecret(t *testing.T) {
	for content, want := range map[string]string{"\xff\xfea\x00\r\x00\n\x00": "a", "\xef\xbb\xbfa\n": "a", "\xe4\n": "\xe4", "\xff\xfea": ""} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadSecret(path); got != want || (err != nil) != (want == "") {
			t.Errorf("%q is read as %q, %v", content, got, err)
		}
	}
}
