package registry

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/internal/report/audit"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/state"
)

func (grants) Principal() string { return "User:test" }

type auditFollower struct {
	Store
	leader string
}

func (f auditFollower) Leader(context.Context) (string, error) { return f.leader, nil }

func TestAuditTrail(t *testing.T) {
	for _, forwards := range []bool{false, true} {
		var store Store = &memory{state: state.New(map[schema.Type]schema.Format{schema.Avro: avro.Format{}})}
		if forwards {
			leader := httptest.NewServer(New(Config{Store: store}))
			t.Cleanup(leader.Close)
			store = auditFollower{store, leader.URL}
		}
		var out strings.Builder
		log := audit.New(slog.New(slog.NewJSONHandler(&out, nil)))
		log.Close() // so that repeated events show
		s := &httptest.Server{Config: &http.Server{Handler: New(Config{Store: store, LogIn: logInForTest, Audit: log})}}
		const text = `{"schema":"\"string\""}`
		for _, c := range []struct{ user, method, path, body, want string }{
			{"owner", "POST", "/subjects/a/versions", text, "RegisterSchema Subject:a ok"},
			{"owner", "POST", "/subjects/a/versions", text, ""},
			{"owner", "POST", "/subjects/a/versions", `{"schema":"\"int\""}`, "RegisterSchema Subject:a failed"},
			{"nobody", "GET", "/subjects", "", ""},
			{"nobody", "GET", "/schemas/ids/1", "", "READ Subject:a denied"},
			{"reader", "DELETE", "/subjects/a", "", "DELETE Subject:a denied"},
			{"admin", "PUT", "/config", `{"compatibility":"NONE"}`, "UpdateConfig Subject:<global> ok"},
			{"owner", "DELETE", "/subjects/a", "", "DeleteSubject Subject:a ok"},
		} {
			out.Reset()
			sendAs(t, s, c.user, [3]string{c.method, c.path, c.body})
			if c.want == "" && out.Len() == 0 {
				continue
			}
			var e audit.Event
			if err := json.Unmarshal([]byte(out.String()), &e); err != nil ||
				e.Operation+" "+e.Resource+" "+e.Result != c.want || e.Principal != "User:test" || e.Address == "" {
				t.Errorf("forwards=%t, %+v: got %q", forwards, c, out.String())
			}
		}
	}
}
