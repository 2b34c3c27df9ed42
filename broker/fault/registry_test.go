package fault

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
)

// testRegistry counts the requests that reach it.
type testRegistry struct {
	*Set
	*httptest.Server
	served atomic.Int32
}

func startRegistry(t *testing.T, spec Spec) (*testRegistry, *Fault) {
	r := &testRegistry{Set: NewSet()}
	r.Server = httptest.NewServer(r.AroundRegistry(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		r.served.Add(1)
		_, _ = io.WriteString(w, "done") // the client checks it
	})))
	t.Cleanup(r.Close)
	f, err := r.Add(spec)
	if err != nil {
		t.Fatal(err)
	}
	return r, f
}

// send returns the status and the body, or "closed".
func (r *testRegistry) send(ctx context.Context, route string) string {
	method, path, _ := strings.Cut(route, " ")
	q, _ := http.NewRequestWithContext(ctx, method, r.URL+path, nil)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(q)
	if err != nil {
		return "closed"
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.Status[:4] + string(body)
}

func TestRegistryActions(t *testing.T) {
	const unavailable = `503 {"error_code":503,"message":"Service Unavailable (injected by fault 1)"}`
	for _, c := range []struct {
		spec   Spec
		second string
		served int32
	}{
		{Spec{Status: 503}, unavailable, 2},
		{Spec{Status: 503, After: true}, unavailable, 3},
		{Spec{Disconnect: true}, "closed", 2},
		{Spec{LoseResponse: true}, "closed", 3},
		{Spec{Delay: time.Nanosecond}, "200 done", 3},
	} {
		c.spec.Registry, c.spec.Skip = "/", 1
		r, f := startRegistry(t, c.spec)
		if r.Load().Claim(&Request{Body: kmsg.NewPtrMetadataRequest()}) != nil || r.Load().HasFault(kmsg.Fetch) {
			t.Errorf("%s concerns Kafka requests", &c.spec)
		}
		for i, want := range []string{"200 done", c.second, "200 done"} {
			if got := r.send(t.Context(), "POST /subjects/a"); got != want {
				t.Errorf("%s, request %d: got %s, want %s", &c.spec, i, got, want)
			}
		}
		if r.served.Load() != c.served || f.Status().Hits != 1 {
			t.Errorf("%s; %d requests were served", f.Status().Description, r.served.Load())
		}
	}
}

func TestRegistryHangs(t *testing.T) {
	for want, end := range map[string]func(*Set, *Fault){"200 done": (*Set).Remove, "closed": func(s *Set, _ *Fault) { s.Reset() }} {
		r, f := startRegistry(t, Spec{Registry: "/", Delay: time.Hour})
		result := make(chan string)
		go func() { result <- r.send(t.Context(), "GET /subjects") }()
		testwait.Condition(t, "the request hangs", func() bool { return f.Status().Hits == 1 })
		served := r.served.Load()
		end(r.Set, f)
		if got := <-result; got != want || served != 0 {
			t.Errorf("got %s, want %s; served during the delay: %d", got, want, served)
		}
	}
}

func TestRegistryRoutes(t *testing.T) {
	for _, c := range []struct{ selector, hit, missed string }{
		{"GET /schemas/ids", "GET /contexts/.c/schemas/ids/1?format=serialized", "POST /schemas/ids/1"},
		{"/schemas/ids/1", "GET //schemas/ids/1/schema", "GET /schemas/ids/12"},
		{"POST /subjects/*/versions", "POST /subjects/a%2Fb/versions", "POST /subjects/a"},
		{"/subjects/:.c:a", "GET /subjects/%3A.c%3Aa/versions", "GET /subjects/a"},
		{"/contexts/.c", "GET /contexts/.c/subjects", "GET /subjects"},
	} {
		r, f := startRegistry(t, Spec{Registry: c.selector, Count: true})
		for i, route := range []string{c.missed, c.hit} {
			if r.send(t.Context(), route); f.Status().Hits != i {
				t.Errorf("after %s: %s", route, f.Status().Description)
			}
		}
	}
}

func TestInvalidRegistryFaults(t *testing.T) {
	for want, spec := range map[string]Spec{
		"status requires registry": {Status: 503},
		"use a path":               {Registry: "subjects", Status: 503},
		"registry excludes":        {Registry: "/", Topic: "orders", Status: 503},
		"from 400 to 599":          {Registry: "/", Status: 200},
		"status replaces error":    {Registry: "/", Status: 503, Disconnect: true},
		"serves no schema":         {Registry: "/", Status: 503},
	} {
		if _, err := NewSet().Add(spec); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", &spec, err, want)
		}
	}
}
