package web

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"weir/internal/net/httpmemory"
)

// start serves a page /page that says "here".
func start(t *testing.T, c Config) *Server {
	t.Helper()
	c.Log = slog.New(slog.DiscardHandler)
	s, err := Start(c, []Page{{Pattern: "/page", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "here") })}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func get(t *testing.T, url, host, origin string) (int, string) {
	t.Helper()
	r, err := http.NewRequest(http.MethodPost, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = host
	if host == "" {
		r.Host = r.URL.Host
	}
	if origin != "" {
		r.Header.Set("Origin", origin)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func TestForeignPages(t *testing.T) {
	url := start(t, Config{Addresses: []string{"127.0.0.1:0"}, Hosts: []string{"Kafka.example", "one"},
		HostsAre: "the option"}).URLs()[0]
	port := url[strings.LastIndexByte(url, ':'):]
	for _, x := range []struct {
		host, origin string
		want         int
	}{
		{"", "", 200},
		{"localhost" + port, "", 200},
		{"LOCALHOST." + port, "", 200},
		{"[::1]" + port, "", 200},
		{"10.0.0.7", "", 200},
		{"kafka.example:80", "", 200},
		{"one", "", 200},
		{"evil.example" + port, "", http.StatusMisdirectedRequest},
		{"localhost.evil.example", "", http.StatusMisdirectedRequest},
		{"evil.example" + port, "http://evil.example" + port, http.StatusMisdirectedRequest},
		{"", url, 200},
		{"localhost" + port, "http://localhost" + port, 200},
		{"localhost" + port, "https://kafka.example", 200}, // through a proxy
		{"", "http://evil.example", http.StatusForbidden},
		{"", "http://localhost:3000", http.StatusForbidden},
		{"", "http://127.0.0.1:1", http.StatusForbidden},
		{"", "null", http.StatusForbidden},
		{"", "%zz", http.StatusForbidden},
	} {
		code, body := get(t, url+"/page", x.host, x.origin)
		if code != x.want || (code == 200) != (body == "here") {
			t.Errorf("host %q, origin %q: %d %q, want %d", x.host, x.origin, code, body, x.want)
		}
		if code == http.StatusMisdirectedRequest && !strings.Contains(body, "Add it to the option") {
			t.Errorf("the response does not say where to add the host name: %s", body)
		}
	}
}

func TestAnyHost(t *testing.T) {
	next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {})
	for any, want := range map[bool]int{true: 200, false: http.StatusMisdirectedRequest} {
		w := &status{header: http.Header{}, code: 200}
		guard(Config{AnyHost: any}, next).ServeHTTP(w, &http.Request{Host: "proxy.monitoring.svc", Header: http.Header{}})
		if w.code != want {
			t.Errorf("any host %v: %d", any, w.code)
		}
	}
	url := start(t, Config{Addresses: []string{"127.0.0.1:0"}, AnyHost: true}).URLs()[0]
	if code, _ := get(t, url+"/page", "evil.example", ""); code != http.StatusMisdirectedRequest {
		t.Errorf("on loopback: %d", code)
	}
}

func TestChecksBrowsers(t *testing.T) {
	c := Config{AnyHost: true, ChecksBrowsers: true, Hosts: []string{"known.example"}, Origins: []string{"http://ui.example"}}
	handler := allowOrigins(c, guard(c, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
	chromium := http.Header{"User-Agent": {"Mozilla/5.0 (X11) AppleWebKit/537.36 (KHTML, like Gecko)"}}
	for _, x := range []struct {
		name, host string
		header     http.Header
		want       int
	}{
		{"Chromium", "evil.example:8081", chromium, 421},
		{"disguised Firefox", "evil.example", http.Header{"User-Agent": {"curl"}, "Accept-Language": {""}}, 421},
		{"change", "evil.example", http.Header{"Origin": {"http://evil.example"}}, 421},
		{"HTTPS", "evil.example", http.Header{"Sec-Fetch-Site": {"same-origin"}, "Sec-Fetch-Mode": {"cors"}}, 421},
		{"known name", "Known.example.:8081", chromium, 200},
		{"container", "registry:8081", chromium, 200},
		{"address", "192.0.2.1:8081", chromium, 200},
		{"allowed origin", "registry.example", http.Header{"Origin": {"http://ui.example"}, "Accept-Language": {"en"}}, 200},
		{"curl", "registry.example", http.Header{"User-Agent": {"curl/8"}}, 200},
		{"PowerShell", "registry.example", http.Header{"User-Agent": {"Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4"}}, 200},
		{"Node.js", "registry.example", http.Header{"Accept-Language": {"*"}, "Sec-Fetch-Mode": {"cors"}}, 200},
	} {
		w := &status{header: http.Header{}, code: 200}
		handler.ServeHTTP(w, &http.Request{Host: x.host, Header: x.header})
		if w.code != x.want {
			t.Errorf("%s: got status %d, want %d", x.name, w.code, x.want)
		}
	}
}

// status is a response whose body nobody reads.
type status struct {
	header http.Header
	code   int
}

func (s *status) Header() http.Header         { return s.header }
func (s *status) WriteHeader(code int)        { s.code = code }
func (s *status) Write(b []byte) (int, error) { return len(b), nil }

func TestTakenPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	address := l.Addr().String()
	_, err = Start(Config{Addresses: []string{"127.0.0.1:0", address}, Log: slog.New(slog.DiscardHandler)}, nil)
	if err == nil || !strings.Contains(err.Error(), address) {
		t.Errorf("an address that was asked for: %v", err)
	}
	s := start(t, Config{Addresses: []string{address}, AnyPort: true})
	if len(s.URLs()) != 1 || !strings.HasPrefix(s.URLs()[0], "http://127.0.0.1:") || s.URLs()[0] == "http://"+address {
		t.Fatalf("%v, and %s is taken", s.URLs(), address)
	}
	if code, _ := get(t, s.URLs()[0]+"/page", "", ""); code != 200 {
		t.Error(code)
	}
	// An address that this machine does not have must not stop a broker.
	if s := start(t, Config{Addresses: []string{"192.0.2.1:0"}, AnyPort: true}); len(s.URLs()) != 0 {
		t.Error(s.URLs())
	}
}

// A handler for all paths gets them unchanged, and no client is redirected.
func TestOnlyHandler(t *testing.T) {
	pages := []Page{{Pattern: "/", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "//a/../b" {
			w.WriteHeader(http.StatusNotFound)
		}
	})}}
	s, err := Start(Config{Addresses: []string{"127.0.0.1:0"}, Log: slog.New(slog.DiscardHandler)}, pages)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if code, _ := get(t, s.URLs()[0]+"//a/../b", "", ""); code != 200 {
		t.Error(code)
	}
}

// TestMemoryIsCounted checks that requests to every server take their memory from the budget of the
// process.
func TestMemoryIsCounted(t *testing.T) {
	counted := make(chan bool, 1)
	s, err := Start(Config{Addresses: []string{"127.0.0.1:0"}, Log: slog.New(slog.DiscardHandler)},
		[]Page{{Pattern: "/", Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			counted <- httpmemory.FromContext(r.Context()) != nil
		})}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	if get(t, s.URLs()[0], "", ""); !<-counted {
		t.Error("the memory of the request is not counted")
	}
}

// localhost includes ::1, unless another address of the server names it.
func TestLocalhostBesideIPv6(t *testing.T) {
	var opened []string
	start(t, Config{
		Addresses: []string{"localhost:8092", "[::1]:8092"},
		Listen: func(network, address string) (net.Listener, error) {
			opened = append(opened, address)
			return net.Listen(network, "127.0.0.1:0")
		},
	})
	if got := strings.Join(opened, " "); got != "127.0.0.1:8092 [::1]:8092" {
		t.Errorf("listens on %s", got)
	}
}
