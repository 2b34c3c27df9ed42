package console

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A read-only console shows everything, and refuses every form, also one that no page offers.
func TestReadOnly(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	s.produce(&kgo.Record{Topic: "orders", Value: []byte("tea")})
	s.pages.config.ReadOnly = true
	s.contains(s.get("/", 200), "(read-only)", "orders")
	s.contains(s.get("/topics/orders", 200), "tea")
	for _, path := range []string{"/create", "/topics/orders/produce", "/topics/orders/delete"} {
		s.contains(s.get(path, 403), "This console is read-only")
	}
	for _, path := range []string{"/create", "/topics/orders/produce", "/topics/orders/delete", "/topics/orders/settings",
		"/group?id=g", "/users", "/acls", "/no-such-page"} {
		s.contains(s.post(path, 403, "name", "other", "value", "milk"), "This console is read-only")
	}
	s.contains(s.get("/topics/orders?text=tea", 200), "Found 1 record among 1 record.")
	s.lacks(s.get("/", 200), "other")
}

// Users of a read-only console can still log in and out.
func TestReadOnlyLogin(t *testing.T) {
	for path, want := range map[string]bool{"/login": false, "/logout": false, "/create": true} {
		if got := changesCluster(httptest.NewRequest(http.MethodPost, path, nil)); got != want {
			t.Errorf("%s: %v, want %v", path, got, want)
		}
	}
}
