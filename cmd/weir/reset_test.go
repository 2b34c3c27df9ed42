package main

import (
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The console of a broker shows the schemas of the broker's own registry, and a reset restores
// those of the fixtures.
func TestResetSchemas(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "schemas.jsonl"), []byte(`{"subject": "orders-value", "schema": "\"long\""}`), 0o600); err != nil {
		t.Fatal(err)
	}
	_, ready, _ := start(t, t.TempDir(), "fixtures="+folder, "reset.enable=true", "http.listeners=127.0.0.1:0", "schema.registry.listeners=127.0.0.1:0")
	address := regexp.MustCompile(`http://[^,\s]+`).FindString(ready)
	read := func(resp *http.Response, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("status %d, %v: %s", resp.StatusCode, err, text)
		}
		return string(text)
	}
	for range 2 {
		page := read(http.Get(address + "/schemas"))
		if !strings.Contains(page, "orders-value") || strings.Contains(page, "returns-value") {
			t.Fatalf("the page has other schemas than the fixtures:\n%s", page)
		}
		form := url.Values{"subject": {"returns-value"}, "schema": {`"int"`}, "action": {"register"}}
		if page := read(http.PostForm(address+"/subject/new", form)); !strings.Contains(page, "The schema was registered.") {
			t.Fatal(page)
		}
		read(http.Post(address+"/reset", "", nil))
	}
}
