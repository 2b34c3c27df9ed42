package console

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/client"
	"weir/internal/report/audit"
	"weir/schema/remote"
)

func TestRegistryWithSharedUser(t *testing.T) {
	other, admin := startWithSchemas(t), secured(t)
	for _, topic := range []string{"orders", "payroll"} {
		admin.post("/create", 200, "name", topic)
		other.register(topic+"-value", remote.Schema{Text: orderV1})
	}
	admin.post("/users/new", 200, "name", "bob", "password", "hush")
	admin.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "read", "resource", "topic",
		"name", "orders", "pattern", "literal")
	var log bytes.Buffer
	trail := audit.New(slog.New(slog.NewTextHandler(&log, nil)))
	defer trail.Close()
	s := show(t, Config{Audit: trail, Client: client.Properties{"security.protocol": "SASL_PLAINTEXT",
		registryURL: other.pages.config.Client[registryURL]}}, admin.brokers()...)
	send := func(user, method, path string) string {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader("level=NONE"))
		r.Header.Set("Content-Type", formType)
		r.SetBasicAuth(user, "hush")
		s.pages.ServeHTTP(w, r)
		return w.Body.String()
	}
	s.contains(send("admin", http.MethodGet, "/schemas"), "payroll-value")
	list := send("bob", http.MethodGet, "/schemas")
	s.contains(list, "orders-value")
	s.lacks(list, "payroll")
	for _, page := range []string{"/subject", "/subject/new", "/subject/delete"} {
		s.contains(send("bob", http.MethodGet, page+"?name=payroll-value"), "needs Describe on its topic")
	}
	s.contains(send("bob", http.MethodPost, "/subject?name=orders-value"), "needs Alter on the cluster")
	send("admin", http.MethodPost, "/subject?name=orders-value")
	s.pages.config.ReadOnly = true
	send("admin", http.MethodPost, "/create")
	s.contains(log.String(), "User:bob", "ReadSubject", "ChangeSubject", "SetCompatibility", "Page:/create")
}
