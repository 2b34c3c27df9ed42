package tests_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/internal/net/httpmemory"
)

func TestRecordsWithinMemoryLimit(t *testing.T) {
	api := brokertest.Start(t).Control()
	post := func(limit int64, operation, body string, status int) {
		t.Helper()
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodPost, api.Path()+operation, strings.NewReader(body))
		httpmemory.New(limit).Serve(api).ServeHTTP(w, r)
		if w.Code != status || status != http.StatusOK && !strings.Contains(w.Body.String(), "128 MiB") {
			t.Errorf("%s: status %d, want %d: %.300s", operation, w.Code, status, w.Body)
		}
	}
	records := func(n int) string {
		return `{"topic": "t", "records": [` + strings.Repeat(`{"value": "v"},`, n)[:15*n-1] + `]}`
	}
	const small, topic = 128 << 20, `{"topic": "t"}`
	post(small, "/records/write", records(1000), http.StatusOK)
	post(small, "/records/read", topic, http.StatusOK)
	post(small, "/records/write", records(40_000), http.StatusRequestEntityTooLarge)
	post(0, "/records/write", records(40_000), http.StatusOK)
	post(small, "/records/read", topic, http.StatusRequestEntityTooLarge)
	post(0, "/records/read", topic+strings.Repeat(" ", 24<<20), http.StatusOK)
}
