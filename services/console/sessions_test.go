package console

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/brokertest"
	"weir/client"
	"weir/security/web"
)

// site is the console of a secured broker in virtual time. The user bob may trace, and read the topic a.
type site struct {
	*testing.T
	pages   *Console
	network *brokertest.Network
	url     string
	admin   *visitor
	running atomic.Int32 // handlers
}

// expiring lets bob's credentials expire.
type expiring struct {
	web.Authenticator
	at time.Time
}

func (e expiring) Authenticate(ctx context.Context, c web.Credentials) (*web.Caller, error) {
	who, err := e.Authenticator.Authenticate(ctx, c)
	if err == nil && c.User == "bob" {
		who.Expires = e.at
	}
	return who, err
}

const (
	bobsLifetime = 5 * time.Minute
	deleteBob    = "name=bob&mechanisms=SCRAM-SHA-256,+SCRAM-SHA-512"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func startSite(t *testing.T) *site {
	s := &site{T: t, network: brokertest.NewNetwork(t)}
	b := brokertest.Start(t, append(withPermissions(), brokertest.WithNetwork(s.network))...)
	c := Config{Client: client.Properties{"bootstrap.servers": b.Addr(), "security.protocol": "SASL_PLAINTEXT"},
		Dial: s.network.Dial, Trace: b.Trace, Traffic: b.Traffic}
	c.Gate = must(newGate(c))
	c.Gate.Authenticator = expiring{c.Gate.Authenticator, time.Now().Add(bobsLifetime)}
	s.serve(c)
	s.admin = s.logIn("admin")
	s.admin.post("/users/new", "name=bob&password=hush")
	s.admin.post("/create", "name=a&settings=max.message.bytes%3D20000000")
	s.changeACLs("add")
	return s
}

func (s *site) serve(c Config) {
	s.pages = must(New(c))
	l := must(s.network.Listen("tcp", "127.0.0.1:0"))
	s.url = "http://" + l.Addr().String()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.running.Add(1)
		defer s.running.Add(-1)
		s.pages.ServeHTTP(w, r)
	})}
	go func() { _ = server.Serve(l) }()
	s.Cleanup(func() { server.Close(); s.pages.Close() })
}

func (s *site) changeACLs(action string) {
	for _, rule := range []string{"operation=alter&resource=cluster", "operation=read&resource=topic&name=a"} {
		s.admin.post("/acls", rule+"&permission=allow&principal=bob&pattern=literal&action="+action)
	}
}

type visitor struct {
	*site
	browser *http.Client
}

func (s *site) newVisitor() *visitor {
	return &visitor{s, &http.Client{Jar: must(cookiejar.New(nil)),
		Transport:     &http.Transport{DialContext: s.network.Dial, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

func (s *site) logIn(user string) *visitor {
	v := s.newVisitor()
	v.post("/login", "password=hush&user="+user)
	return v
}

func (v *visitor) post(path, form string) {
	v.Helper()
	resp := must(v.browser.Post(v.url+path, formType, strings.NewReader(form)))
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusSeeOther {
		v.Fatalf("%s: %s: %.3000s", path, resp.Status, must(io.ReadAll(resp.Body)))
	}
}

func (v *visitor) open(path string, want int) io.Reader {
	v.Helper()
	resp := must(v.browser.Get(v.url + path))
	v.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != want {
		v.Fatalf("%s: %s, want %d", path, resp.Status, want)
	}
	return resp.Body
}

func has(r io.Reader, text string) bool { return strings.Contains(string(must(io.ReadAll(r))), text) }

// produceLarge writes more than the buffers of a connection hold.
func (s *site) produceLarge() { s.admin.post("/topics/a/produce", "value="+strings.Repeat("x", 6<<20)) }

func TestRevocationEndsStreams(t *testing.T) {
	for name, c := range map[string]struct {
		revoke func(bob *visitor)
		why    string
		status int
	}{
		"logout":   {func(v *visitor) { v.post("/logout", "") }, "You have logged out", 401},
		"deletion": {func(v *visitor) { v.admin.post("/users", deleteBob) }, errRevoked.text, 401},
		"password": {func(v *visitor) { v.admin.post("/users/new", "name=bob&password=new&replace=1") }, errRevoked.text, 401},
		"ACL":      {func(v *visitor) { v.changeACLs("delete") }, "", 403},
		"expiry":   {func(*visitor) {}, errExpired.text, 401},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSite(t)
				s.produceLarge()
				bob := s.logIn("bob")
				idle := []io.Reader{bob.open("/trace/events?client=none", 200), bob.open("/topics/a/follow", 200)}
				blocked := []io.Reader{bob.open("/topics/a/file", 200), bob.open("/topics/a/0/0/value", 200)}
				time.Sleep(time.Minute) // several checks pass
				if n := s.running.Load(); n != 4 {
					t.Fatalf("%d of 4 responses are open", n)
				}
				if c.revoke(bob); name == "expiry" {
					time.Sleep(bobsLifetime - time.Minute) // the rest of it
				}
				time.Sleep(time.Minute) // the promised limit
				if n := s.running.Load(); n != 0 {
					t.Fatalf("%d responses are still open", n)
				}
				for _, stream := range idle {
					if !has(stream, "\n:\n\nevent: end\ndata:"+c.why) {
						t.Error("a stream lacks heartbeats, or the reason for its end")
					}
				}
				for _, file := range blocked {
					if _, err := io.Copy(io.Discard, file); err == nil {
						t.Error("an incomplete download looks complete")
					}
				}
				if !has(bob.open("/topics/a", c.status), c.why) && name != "logout" {
					t.Error("the next page does not say why")
				}
			})
		})
	}
}

func TestIdleSessionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSite(t)
		bob := s.logIn("bob")
		s.admin.post("/users", deleteBob)
		time.Sleep(time.Minute) // the promised limit
		s.admin.post("/users/new", "name=bob&password=hush")
		bob.open("/", 401)
	})
}

func TestLimitsArePerUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSite(t)
		s.produceLarge()
		oldest, bob := s.logIn("bob"), s.logIn("bob")
		for range userSessions - 1 {
			s.logIn("bob")
		}
		oldest.open("/", 401)
		for path, limit := range map[string]int{"/trace/events": userTraces, "/topics/a/follow?order=live": followingPages,
			"/topics/a/file": savingFiles} {
			for range limit {
				bob.open(path, 200)
			}
			bob.open(path, 503)
			s.admin.open(path, 200)
		}
	})
}

func TestTrafficNeedsDescribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSite(t)
		s.admin.post("/users/new", "name=eve&password=hush")
		s.admin.post("/acls", "operation=read&resource=topic&name=a&permission=allow&principal=eve&pattern=literal")
		if !has(s.admin.open("/", 200), "Bytes out") || has(s.logIn("eve").open("/", 200), "Bytes out") {
			t.Error("the broker's traffic must be visible exactly with Describe on the cluster")
		}
	})
}

// strict wants a password, a certificate and one address.
type strict struct{}

func (strict) Methods() web.Methods { return web.Methods{Password: true, NeedsCertificate: true} }

func (s strict) Authenticate(_ context.Context, c web.Credentials) (*web.Caller, error) {
	if c.Password != "hush" || c.Certificates == nil || c.Address != "127.0.0.1" {
		return nil, s.Methods().Reject("")
	}
	return &web.Caller{Principal: "User:bob", Bootstrap: "127.0.0.1:1"}, nil
}

func TestCookieAloneGainsNothing(t *testing.T) {
	pages := must(New(Config{URL: "/kafka", Gate: web.NewGate(web.GateConfig{Authenticator: strict{}})}))
	defer pages.Close()
	certified := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{Raw: []byte("bob")}}}
	for _, c := range []struct {
		address string
		tls     *tls.ConnectionState
		want    int
	}{{"127.0.0.1:1", certified, 200}, {"127.0.0.2:1", certified, 401}, {"127.0.0.1:1", nil, 401}} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/login", nil)
		r.RemoteAddr, r.TLS, r.PostForm = "127.0.0.1:1", certified, url.Values{"password": {"hush"}}
		r.Header.Set("Origin", "https://example.com")
		pages.ServeHTTP(w, r)
		cookie := w.Result().Cookies()[0]
		if !cookie.Secure || cookie.Path != "/kafka" {
			t.Errorf("cookie %v", cookie)
		}
		w, r = httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/trace", nil)
		r.RemoteAddr, r.TLS = c.address, c.tls
		r.AddCookie(cookie)
		if pages.ServeHTTP(w, r); w.Code != c.want || w.Header().Get("WWW-Authenticate") != "" {
			t.Errorf("%+v: status %d, %v", c, w.Code, w.Header())
		}
	}
}
