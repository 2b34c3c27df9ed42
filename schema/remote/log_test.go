package remote

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/schema"
)

type fixedResponse struct {
	status int
	body   string
}

func (r fixedResponse) RoundTrip(*http.Request) (*http.Response, error) {
	if r.status == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return &http.Response{StatusCode: r.status, Body: io.NopCloser(strings.NewReader(r.body))}, nil
}

func TestFailuresAreLogged(t *testing.T) {
	const denied = `{"error_code":40301,"message":"denied"}`
	for _, c := range []struct {
		response          fixedResponse
		forUser, isLogged bool
	}{
		{fixedResponse{}, false, true},
		{fixedResponse{}, true, true},
		{fixedResponse{200, "{}"}, false, false},
		{fixedResponse{200, "<html>"}, false, true},
		{fixedResponse{404, "<html>"}, false, true},
		{fixedResponse{404, `{"error_code":40403,"message":"no such id"}`}, false, false},
		{fixedResponse{404, `{"error_code":404,"message":"HTTP 404 Not Found"}`}, false, true}, // the URL has a wrong path
		{fixedResponse{401, ""}, false, true},
		{fixedResponse{403, denied}, false, true},
		{fixedResponse{403, denied}, true, false},
		{fixedResponse{503, ""}, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var text strings.Builder
			shared := New(Config{URLs: []string{"http://ann:hush@registry.invalid"}, Transport: c.response,
				Log: slog.New(slog.NewTextHandler(&text, nil))})
			for range 2 {
				for range 3 {
					client := shared
					if c.forUser {
						client = shared.ForUser(c.response)
					}
					_, _ = client.GetSchema(t.Context(), 1, "") // only the log counts
				}
				time.Sleep(logInterval)
			}
			want := 0
			if c.isLogged {
				want = 2
			}
			if strings.Count(text.String(), "level=WARN") != want || strings.Contains(text.String(), "hush") {
				t.Errorf("%+v: want %d lines, got:\n%s", c, want, &text)
			}
		})
	}
}

// Resolve ends at its first request if a gateway responds instead of the registry.
func TestFailedListOfContextsIsLogged(t *testing.T) {
	var text strings.Builder
	c := New(Config{URLs: []string{"http://registry.invalid"}, Transport: fixedResponse{401, "<html>"},
		Log: slog.New(slog.NewTextHandler(&text, nil))})
	if _, err := c.Resolve(t.Context(), schema.ID{Number: 1}, "t-value"); err == nil || !strings.Contains(text.String(), "status 401") {
		t.Errorf("error %v, log %q", err, &text)
	}
}
