package httpmemory

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestExpected reserves memory by the size of earlier answers.
func TestExpected(t *testing.T) {
	b := New(0)
	var e Expected
	for _, x := range []struct {
		size  int // of the answer
		needs int // reserved before
	}{
		{10, expectedCost * firstAnswer}, {mib, expectedCost * 10}, {10, expectedCost * mib}, {10, expectedCost * mib / 2},
		{100 * mib, expectedCost * mib / 4}, {10, b.pool.Largest() / 4},
	} {
		b.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := e.Reserve(r.Context()); err != nil || b.pool.Used() != x.needs {
				t.Errorf("%d bytes are reserved, %v, want %d", b.pool.Used(), err, x.needs)
			}
			_, _ = w.Write(make([]byte, x.size))
			e.Learn(r.Context())
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
	}
}
