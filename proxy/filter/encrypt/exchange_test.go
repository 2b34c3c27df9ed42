package encrypt

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

// The text of an error is the same for each connection that a server resets.
func TestResetConnections(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		_ = c.(*net.TCPConn).SetLinger(0)
		c.Close()
	}))
	defer server.Close()
	texts := map[string]bool{}
	for range 3 {
		q, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = exchangeJSON(server.Client(), q)
		texts[fmt.Sprint(err)] = true
	}
	if len(texts) != 1 || texts["<nil>"] {
		t.Errorf("the errors differ: %v", texts)
	}
}
