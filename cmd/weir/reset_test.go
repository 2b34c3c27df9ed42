package main

import (
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/config"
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

// A web page under test often comes from another port of the same host. It must not empty the
// broker.
func TestForeignPagesCannotReset(t *testing.T) {
	b := &running{started: make(chan struct{})}
	settings, _, err := config.Resolve(config.FromMap("test", map[string]string{
		"http.listeners": "127.0.0.1:0",
		"reset.enable":   "true",
	}))
	if err != nil {
		t.Fatal(err)
	}
	s, err := serveBroker(settings, b, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	address := s.URLs()[0]
	for origin, want := range map[string]int{
		"":                      http.StatusServiceUnavailable, // the broker has not started
		address:                 http.StatusServiceUnavailable,
		"http://127.0.0.1:3000": http.StatusForbidden,
		"http://localhost:3000": http.StatusForbidden,
	} {
		q, err := http.NewRequest(http.MethodPost, address+"/reset", nil)
		if err != nil {
			t.Fatal(err)
		}
		if origin != "" {
			q.Header.Set("Origin", origin)
		}
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("origin %q: status %d, want %d", origin, resp.StatusCode, want)
		}
	}
}
