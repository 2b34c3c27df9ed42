package textfile

import (
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	const want = "a=Zürich 𝄞\n"
	for _, test := range []struct{ name, bytes, want string }{
		{"UTF-8", want, want},
		{"UTF-8 with a mark", "\ufeff" + want, want},
		{"UTF-16, little endian", "\xff\xfea\x00=\x00\xfc\x00\x34\xd8\x1e\xdd", "a=ü𝄞"},
		{"UTF-16, big endian", "\xfe\xff\x00a\x00=\x00\xfc\xd8\x34\xdd\x1e", "a=ü𝄞"},
		{"UTF-16 without a mark", "a\x00=\x00\xfc\x00", "a=ü"},
		{"UTF-16 without a mark, big endian", "\x00a\x00=", "a="},
		{"ISO 8859-1", "a=Z\xfcrich\n", "a=Zürich\n"},
		{"only a mark", "\ufeff", ""},
		{"one byte", "a", "a"},
		{"nothing", "", ""},
	} {
		if got, err := Decode([]byte(test.bytes)); err != nil || got != test.want {
			t.Errorf("%s: %q, %v, want %q", test.name, got, err, test.want)
		}
	}
	for name, text := range map[string]string{
		"half a character": "\xff\xfea\x00=", "a stray byte in UTF-8": "a=ü\nb=\xfc\n", "a code page of Windows": "a=1\nb=\x80\n",
	} {
		got, err := Decode([]byte(text))
		if err == nil || text[0] == 'a' && !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestSecret(t *testing.T) {
	for text, want := range map[string]string{
		"hush": "hush", "\ufeffhush": "hush", "\xff\xfeh\x00u\x00": "hu", "h\xfcsh": "h\xfcsh", "h\x00": "h\x00", "\xff\xfeh": "\xff\xfeh",
	} {
		if got := Secret([]byte(text)); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
