package config

import (
	"strings"
	"testing"
)

// The encoding of a file does not change its meaning.
func TestFileEncodings(t *testing.T) {
	const want = "log.dirs=/daten/zürich"
	utf16 := func(s string) string {
		s = strings.ReplaceAll(s, "ü", "\xfc")
		var b strings.Builder
		for i := range len(s) {
			b.Write([]byte{s[i], 0})
		}
		return b.String()
	}
	for name, text := range map[string]string{
		"UTF-8": want, "UTF-8 with a mark": "\ufeff" + want, "UTF-16": "\xff\xfe" + utf16(want),
		"ISO 8859-1": strings.ReplaceAll(want, "ü", "\xfc"), "escaped": strings.ReplaceAll(want, "ü", `\u00fc`),
	} {
		source, err := FromProperties("f", []byte(text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		s, warnings, err := Resolve(source)
		if err != nil || len(warnings) > 0 || s.String("log.dirs") != "/daten/zürich" {
			t.Errorf("%s: %q, %v, %v", name, s.String("log.dirs"), warnings, err)
		}
	}
	if _, err := FromProperties("f", []byte("\xff\xfea")); err == nil || !strings.HasPrefix(err.Error(), "f: ") {
		t.Errorf("half a character: %v", err)
	}
}

// TestContinuedLines checks lines that end in a backslash, in files of Windows and at the end of a
// file.
func TestContinuedLines(t *testing.T) {
	for text, want := range map[string]string{
		"super.users=a;\\\r\n  b\r\nnode.id=1\r\n": "a;b", "super.users=a;\\\n  b\nnode.id=1": "a;b", "node.id=1\nsuper.users=a;\\": "a;",
	} {
		s, err := FromProperties("f", []byte(text))
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		users, _ := s.Lookup("super.users")
		if id, _ := s.Lookup("node.id"); users != want || id != "1" {
			t.Errorf("%q: super.users=%q, node.id=%q", text, users, id)
		}
	}
}

// Any file is either parsed or refused with an error.
func FuzzProperties(f *testing.F) {
	for _, text := range []string{"a=1", "a : b\\\n c", "\\u00e9=\\u00e9", "log.dirs=/a,/b\n# c\n! d\nnode.id 3", "=", "\\", "${a}=${b}", "\xff"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		source, err := FromProperties("f", text)
		if err != nil {
			return
		}
		if s, _, err := Resolve(source); err == nil {
			s.All()
			(&Layers{Static: s}).DescribeBroker(nil, true, true)
		}
	})
}
