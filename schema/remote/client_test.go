package remote

import (
	"net/http"
	"slices"
	"testing"
)

// hosts responds only for the host that is up, and records the attempts.
type hosts struct {
	up    string
	tried []string
}

func (h *hosts) RoundTrip(r *http.Request) (*http.Response, error) {
	if h.tried = append(h.tried, r.URL.Host); r.URL.Host == "gateway" {
		return fixedResponse{http.StatusNotFound, "no backend"}.RoundTrip(r)
	} else if r.URL.Host != h.up {
		return fixedResponse{}.RoundTrip(r)
	}
	return fixedResponse{http.StatusOK, "[]"}.RoundTrip(r)
}

func TestRemembersTheAddress(t *testing.T) {
	h := &hosts{}
	shared := New(Config{URLs: []string{"http://a", "http://b"}, Transport: h})
	for _, h.up = range []string{"b", "b", "a", "a"} {
		if err := shared.ForUser(h).get(t.Context(), "/subjects", new([]string)); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"a", "b", "b", "b", "a", "a"}; !slices.Equal(h.tried, want) {
		t.Errorf("tried %v, want %v", h.tried, want)
	}
}

func TestForgetsAGateway(t *testing.T) {
	h := &hosts{}
	c := New(Config{URLs: []string{"http://a", "http://gateway"}, Transport: h})
	for _, h.up = range []string{"", "a"} {
		if err := c.get(t.Context(), "/subjects", new([]string)); (err == nil) != (h.up == "a") {
			t.Errorf("got %v after trying %v", err, h.tried)
		}
	}
}
