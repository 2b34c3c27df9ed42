package web

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/internal/report/audit"
)

func TestAuditedNamesRequestServiceAndTopic(t *testing.T) {
	for path, topic := range map[string]string{"/topics/a/partitions/0": " topic=a", "/v3/clusters/c/topics/a": " topic=a",
		"/v3/clusters/c/topics": "", "/consumers/topics/instances": ""} {
		var line strings.Builder
		log := audit.New(slog.New(slog.NewTextHandler(&line, nil)))
		Audited(log, audit.Event{Listener: "rest"}, true, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).
			ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, path+"?secret=1", nil))
		if want := ` request="POST ` + path + `" service=rest` + topic + "\n"; !strings.HasSuffix(line.String(), want) {
			t.Errorf("got %q, want %q at its end", line.String(), want)
		}
	}
}
