package weburl

import (
	"net/url"
	"os"
	"path/filepath"
	"testing"
)

func TestFilePath(t *testing.T) {
	dir := filepath.ToSlash(t.TempDir()) + "/with space"
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/a%20b", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"file://" + dir + "/a%20b": dir + "/a%20b", // exists
		"file://" + dir + "/c%20d": dir + "/c d",
		"file:keys.json":           "",
		"file://keys.json":         "",
		"http://localhost/keys":    "",
	} {
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := FilePath(u); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestWindowsPath(t *testing.T) {
	for text, want := range map[string]string{
		"file:///C:/kafka/keys.json":          "C:/kafka/keys.json",
		`file:///C:\kafka\keys.json`:          `C:\kafka\keys.json`,
		"file://localhost/C:/kafka/keys.json": "C:/kafka/keys.json",
		"file://server/share/keys.json":       "//server/share/keys.json",
		"file:///kafka/keys.json":             "/kafka/keys.json",
		"file://C:/kafka/keys.json":           "",
		"file:C:/kafka/keys.json":             "",
	} {
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := windowsPathIn(u.Host, u.Path); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
