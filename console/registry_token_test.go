package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"weir/client"
)

func TestRegistryGetsConfiguredToken(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "[%q]", r.Header.Get("Authorization"))
	}))
	defer server.Close()
	s, err := New(Config{Client: client.Properties{"bootstrap.servers": server.Listener.Addr().String(),
		registryURL: server.URL, "schema.registry.bearer.auth.token": "t"}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got, err := s.config.schemas.GetSubjects(t.Context(), 1); fmt.Sprint(got) != "[Bearer t]" {
		t.Errorf("got %v, %v", got, err)
	}
}
