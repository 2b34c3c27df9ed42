package web

import (
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestForwardedAddresses(t *testing.T) {
	proxies, err := ParseProxies([]string{"10.0.0.0/24", "::1"})
	if _, invalid := ParseProxies([]string{"nginx"}); err != nil || invalid == nil {
		t.Fatal(err, invalid)
	}
	for _, x := range []struct {
		peer    string
		headers []string
		want    string // "" if the request is rejected
	}{
		{"192.0.2.9:1", []string{"127.0.0.1"}, "192.0.2.9"},
		{"10.0.0.1:1", nil, "10.0.0.1"},
		{"10.0.0.1:1", []string{"127.0.0.1, 192.0.2.1"}, "192.0.2.1"},
		{"10.0.0.1:1", []string{"junk", "192.0.2.1:4711,10.0.0.2"}, "192.0.2.1"},
		{"[::1]:1", []string{"[2001:db8::1]:4711"}, "2001:db8::1"},
		{"[::1]:1", []string{"::ffff:192.0.2.1"}, "192.0.2.1"},
		{"10.0.0.1:1", []string{"127.0.0.1, unknown"}, ""},
	} {
		r := httptest.NewRequest(http.MethodGet, "https://localhost/", nil)
		r.RemoteAddr, r.Header["X-Forwarded-For"], r.TLS.PeerCertificates = x.peer, x.headers, []*x509.Certificate{{}}
		var got Credentials
		proxies.resolve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = CredentialsOf(r) })).ServeHTTP(httptest.NewRecorder(), r)
		if isDirect := x.want == "192.0.2.9"; got.Address != x.want || (got.Certificates != nil) != isDirect {
			t.Errorf("%s %q: address %q with %d certificates, want %q", x.peer, x.headers, got.Address, len(got.Certificates), x.want)
		}
	}
}
