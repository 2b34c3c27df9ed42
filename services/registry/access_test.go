package registry

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"weir/schema"
	"weir/schema/avro"
	"weir/schema/state"
	"weir/security/acl"
)

// grants are the permissions of a user, such as "READ TOPIC a".
type grants []string

func (g grants) May(op acl.Operation, kind acl.Resource, name string) bool {
	return slices.Contains(g, op.String()+" "+kind.String()+" "+name)
}

// userNames maps the names in the Authorization header to permissions.
var userNames = map[string]grants{
	"reader": {"READ TOPIC a", "DESCRIBE TOPIC a", "DESCRIBE_CONFIGS TOPIC a"},
	"writer": {"WRITE TOPIC a", "DESCRIBE TOPIC a", "WRITE TOPIC new"},
	"owner": {
		"READ TOPIC a", "WRITE TOPIC a", "DELETE TOPIC a", "DESCRIBE TOPIC a",
		"ALTER_CONFIGS TOPIC a", "DESCRIBE_CONFIGS TOPIC a",
	},
	"admin":  {"ALTER_CONFIGS CLUSTER kafka-cluster"},
	"alias":  {"READ TOPIC also"},
	"nobody": {},
}

func logInForTest(r *http.Request) (User, error) {
	name := r.Header.Get("Authorization")
	if name == "slow" {
		return nil, errors.New("the broker is starting")
	}
	user, known := userNames[name]
	if !known {
		return nil, ErrLogin
	}
	return user, nil
}

// startProtected starts a registry with the subjects a, secret and :.c:a, of which a has the alias
// also.
func startProtected(t *testing.T) *httptest.Server {
	t.Helper()
	store := &memory{state: state.New(map[schema.Type]schema.Format{schema.Avro: avro.Format{}})}
	open := httptest.NewServer(New(Config{Store: store, Log: slog.New(slog.DiscardHandler)}))
	defer open.Close()
	for _, request := range [][3]string{
		{"POST", "/subjects/a/versions", `{"schema":"\"string\""}`},
		{"POST", "/subjects/secret/versions", `{"schema":"\"long\""}`},
		{"POST", "/subjects/:.c:a/versions", `{"schema":"\"int\""}`},
		{"PUT", "/config/also", `{"alias":"secret"}`},
	} {
		if status, answer := sendAs(t, open, "", request); status != http.StatusOK {
			t.Fatalf("%v: %d %s", request, status, answer)
		}
	}
	protected := httptest.NewServer(New(Config{
		Store: store,
		LogIn: logInForTest,
		Realm: "weir",
		Log:   slog.New(slog.DiscardHandler),
	}))
	t.Cleanup(protected.Close)
	return protected
}

func sendAs(t *testing.T, s *httptest.Server, user string, request [3]string) (int, string) {
	t.Helper()
	q := httptest.NewRequest(request[0], request[1], strings.NewReader(request[2]))
	q.Header.Set("Authorization", user)
	answer := httptest.NewRecorder()
	s.Config.Handler.ServeHTTP(answer, q)
	if answer.Code == http.StatusUnauthorized && answer.Header().Get("WWW-Authenticate") !=
		`Basic realm="weir"` {
		t.Errorf("%s does not say how to log in: %v", request[1], answer.Header())
	}
	return answer.Code, strings.TrimSpace(answer.Body.String())
}

// TestPermissions sends requests of users who have few permissions. The owner deletes a subject at
// the end.
func TestPermissions(t *testing.T) {
	s := startProtected(t)
	const text = `{"schema":"\"string\""}`
	for _, c := range []struct {
		user, method, path, body string
		want                     int
		contains                 string
	}{
		{"", "GET", "/subjects", "", 401, `"error_code":40101`},
		{"slow", "GET", "/subjects", "", 503, "the broker is starting"},
		{"nobody", "GET", "/", "", 200, "{}"},
		{"nobody", "GET", "/subjects", "", 200, "[]"},
		{"nobody", "GET", "/schemas", "", 200, "[]"},
		{"nobody", "GET", "/contexts", "", 200, `["."]`},
		{"reader", "GET", "/contexts", "", 200, `[".",".c"]`},
		{"reader", "GET", "/subjects", "", 200, `[":.c:a","a"]`},
		{"reader", "GET", "/subjects/a/versions/1", "", 200, "string"},
		{"reader", "GET", "/subjects/:.c:a/versions/1", "", 200, "int"},
		{"reader", "GET", "/contexts/c/subjects/a/versions/1", "", 200, "int"},
		{"reader", "GET", "/subjects/secret/versions/1", "", 403,
			`{"error_code":40301,"message":"User is denied operation READ on subject secret"}`},
		{"reader", "GET", "/subjects/also/versions/1", "", 403, "READ on subject also"},
		{"reader", "GET", "/schemas/ids/1", "", 200, "string"},
		{"reader", "GET", "/schemas/ids/2", "", 403, `READ on the subjects of this schema"`},
		{"reader", "GET", "/schemas/ids/2/versions", "", 403, `READ on the subjects of this schema"`},
		{"writer", "GET", "/schemas/ids/1", "", 403, "READ on subject a"},
		{"reader", "GET", "/schemas/ids/99", "", 404, "40403"},
		{"reader", "POST", "/subjects/a/versions", text, 403, "WRITE on subject a"},
		{"reader", "DELETE", "/subjects/a", "", 403, "DELETE on subject a"},
		{"reader", "GET", "/config/a?defaultToGlobal=true", "", 200, "BACKWARD"},
		{"reader", "GET", "/config", "", 200, "BACKWARD"},
		{"reader", "PUT", "/config/a", `{"compatibility":"NONE"}`, 403, "ALTER_CONFIGS on subject a"},
		{"reader", "PUT", "/mode/a", `{"mode":"READONLY"}`, 403, "ALTER_CONFIGS on subject a"},
		{"writer", "GET", "/subjects/a/versions/1", "", 403, "READ on subject a"},
		{"writer", "GET", "/subjects", "", 200, `[":.c:a","a"]`},
		{"writer", "POST", "/subjects/a", text, 200, `"id":1`},
		{"writer", "POST", "/compatibility/subjects/a/versions", text, 200, "true"},
		{"writer", "POST", "/subjects/a/versions", text, 200, `{"id":1}`},
		{"writer", "POST", "/subjects/new/versions",
			`{"schema":"\"string\"","references":[{"name":"x","subject":"secret","version":1}]}`,
			403, "READ on subject secret"},
		{"owner", "PUT", "/config/a", `{"compatibility":"FULL"}`, 200, "FULL"},
		{"owner", "PUT", "/config/a", `{"alias":"secret"}`, 403, "READ on subject secret"},
		{"owner", "PUT", "/config", `{"compatibility":"NONE"}`, 403, "ALTER_CONFIGS on the cluster"},
		{"owner", "PUT", "/config/:.c:", `{"compatibility":"NONE"}`, 403, "on the cluster"},
		{"admin", "PUT", "/config", `{"compatibility":"NONE"}`, 200, "NONE"},
		{"admin", "PUT", "/contexts/c/mode", `{"mode":"READWRITE"}`, 200, "READWRITE"},
		{"owner", "DELETE", "/subjects/a", "", 200, "[1]"},
	} {
		status, answer := sendAs(t, s, c.user, [3]string{c.method, c.path, c.body})
		if status != c.want || !strings.Contains(answer, c.contains) {
			t.Errorf("%s: %s %s %s: got %d %s, want %d %s", c.user, c.method, c.path, c.body, status,
				answer, c.want, c.contains)
		}
	}
}

// TestAliasNeedsBothPermissions reads a subject by an alias that the user may read.
func TestAliasNeedsBothPermissions(t *testing.T) {
	s := startProtected(t)
	for _, path := range []string{"/subjects/also/versions/latest", "/subjects/also/versions"} {
		status, answer := sendAs(t, s, "alias", [3]string{"GET", path, ""})
		if status != http.StatusForbidden || !strings.Contains(answer, `the target of alias also"`) {
			t.Errorf("%s: got %d %s", path, status, answer)
		}
	}
}

// A reference without a context is resolved in the context of its schema, and so is its alias.
func TestReferenceToAliasInContext(t *testing.T) {
	store := &memory{state: state.New(map[schema.Type]schema.Format{schema.Avro: avro.Format{}})}
	open := httptest.NewServer(New(Config{Store: store}))
	defer open.Close()
	for _, request := range [][3]string{
		{"POST", "/subjects/:.c:secret/versions", `{"schema":"\"long\""}`},
		{"PUT", "/config/:.c:link", `{"alias":"secret"}`},
	} {
		if status, body := sendAs(t, open, "", request); status != http.StatusOK {
			t.Fatalf("%v: %d %s", request, status, body)
		}
	}
	protected := httptest.NewServer(New(Config{Store: store, LogIn: func(*http.Request) (User, error) {
		return grants{"WRITE TOPIC new", "READ TOPIC link"}, nil
	}}))
	defer protected.Close()
	status, body := sendAs(t, protected, "", [3]string{"POST", "/subjects/:.c:new/versions",
		`{"schema":"\"string\"","references":[{"name":"x","subject":"link","version":1}]}`})
	if status != http.StatusForbidden || !strings.Contains(body, "READ on the target of alias :.c:link") {
		t.Errorf("got %d %s", status, body)
	}
}

// TestFixedModes refuses changes of modes with mode.mutability=false.
func TestFixedModes(t *testing.T) {
	s := httptest.NewServer(New(Config{Store: &memory{state: state.New(nil)}, FixedModes: true}))
	defer s.Close()
	for _, method := range []string{"PUT", "DELETE"} {
		status, answer := sendAs(t, s, "", [3]string{method, "/mode", `{"mode":"READONLY"}`})
		if status != http.StatusUnprocessableEntity || !strings.Contains(answer, "42205") {
			t.Errorf("%s: got %d %s", method, status, answer)
		}
	}
}

func TestRejectsSensitive(t *testing.T) {
	s := httptest.NewServer(New(Config{Store: &memory{state: state.New(map[schema.Type]schema.Format{schema.Avro: avro.Format{}})}, RejectsSensitive: true}))
	defer s.Close()
	const secret, named, plain = `{"properties":{"pin":"1"},"sensitive":["pin"]}`, `{"sensitive":["pin"]}`, `{"properties":{"pin":"1"}}`
	for _, step := range []struct {
		request [3]string
		want    int
	}{
		{[3]string{"POST", "/subjects/a/versions", `{"schema":"\"int\"","metadata":` + secret + `}`}, 422},
		{[3]string{"PUT", "/config/a", `{"overrideMetadata":` + secret + `}`}, 422},
		{[3]string{"PUT", "/config/a", `{"defaultMetadata":` + named + `}`}, 200},
		{[3]string{"PUT", "/config/a", `{"overrideMetadata":` + plain + `}`}, 422},
		{[3]string{"POST", "/subjects/a/versions", `{"schema":"\"int\"","metadata":` + plain + `}`}, 422},
		{[3]string{"GET", "/subjects/a/versions", ""}, 404},
		{[3]string{"POST", "/subjects/b/versions", `{"schema":"\"int\"","metadata":` + plain + `}`}, 200},
	} {
		status, answer := sendAs(t, s, "", step.request)
		if status != step.want || status == 422 && !strings.Contains(answer, "metadata.encoder.secret") {
			t.Errorf("%s: got %d %s, want %d", step.request, status, answer, step.want)
		}
	}
}

// TestForwardedLogin checks that the leader gets the login of the client, and the client the answer
// of the leader.
func TestForwardedLogin(t *testing.T) {
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "owner" || r.Header.Get("X-Tenant") != "blue" ||
			r.Header.Get("X-Other") != "" || r.Header.Get(forwardedHeader) == "" {
			t.Errorf("the leader gets the headers %v", r.Header)
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="leader"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer leader.Close()
	follower := New(Config{
		Store:            &memory{state: state.New(nil), leader: leader.URL},
		LogIn:            logInForTest,
		ForwardedHeaders: []string{"X-Tenant"},
	})
	q := httptest.NewRequest("PUT", "/config/a", strings.NewReader(`{"compatibility":"NONE"}`))
	for name, value := range map[string]string{
		"Authorization": "owner", "X-Tenant": "blue", "X-Other": "x",
	} {
		q.Header.Set(name, value)
	}
	answer := httptest.NewRecorder()
	follower.ServeHTTP(answer, q)
	if answer.Code != http.StatusUnauthorized ||
		answer.Header().Get("WWW-Authenticate") != `Basic realm="leader"` {
		t.Errorf("the client gets status %d and %v", answer.Code, answer.Header())
	}
}
