package registry

import (
	"log/slog"
	"net/http/httptest"
	"testing"

	"weir/schema/state"
)

// TestMetadata asks for what a registry says of itself. A client can have a context in the address
// of the registry.
func TestMetadata(t *testing.T) {
	server := httptest.NewServer(New(Config{
		Store: &memory{state: state.New(nil)}, Log: slog.New(slog.DiscardHandler),
	}))
	defer server.Close()
	for path, want := range map[string]string{
		"/v1/metadata/deployment":                 `{"attributes":[]}`,
		"/contexts/.other/v1/metadata/deployment": `{"attributes":[]}`,
		"/contexts":                 `["."]`,
		"/contexts/.other/contexts": `["."]`,
	} {
		status, answer := sendAs(t, server, "", [3]string{"GET", path})
		if status != 200 || answer != want {
			t.Errorf("%s: got %d %s, want %s", path, status, answer, want)
		}
	}
}
