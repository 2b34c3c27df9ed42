package services

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/config"
)

// A web page under test often comes from another port of the same host. It must not empty the
// broker.
func TestForeignPagesCannotReset(t *testing.T) {
	b := &Embedded{started: make(chan struct{})}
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

func TestResetWarnsOfOptionsWithoutEffect(t *testing.T) {
	settings, _, err := config.Resolve(config.FromMap("test", map[string]string{"reset.enable": "true"}))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ query, body, want string }{
		{"?members=all", "{}", ""}, {"?member=all", "", "parameters=member"}, {"", `{"members":"all"}`, "the body"},
	} {
		var log strings.Builder
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/reset"+c.query, strings.NewReader(c.body))
		new(Embedded).reset(settings, slog.New(slog.NewTextHandler(&log, nil)))(httptest.NewRecorder(), r)
		if got := log.String(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: the log has %q", c, got)
		}
	}
}
