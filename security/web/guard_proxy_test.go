package web

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOriginWithReplacedHost(t *testing.T) {
	for _, c := range []struct {
		origin, site string
		want         bool
	}{
		{"https://localhost:8443", "same-origin", true},
		{"https://127.0.0.1:8443", "same-origin", true},
		{"https://localhost:8443", "same-site", false},
		{"https://rebound.example", "same-origin", false},
	} {
		r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1:8092/", nil)
		r.Header.Set("Sec-Fetch-Site", c.site)
		if sameOrigin(c.origin, r, map[string]bool{"localhost": true}) != c.want {
			t.Errorf("%+v", c)
		}
	}
}
