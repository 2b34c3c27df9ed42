package install

import (
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	compat "weir/compat-tests"
	"weir/internal/testkit/testwait"
)

// index is a package index on loopback that accepts uploads only by trusted publishing. A real server stores the
// packages. It has no trusted publishing, so a proxy plays that part of PyPI and npm, and GitHub's token service.
type index struct {
	url string
	ca  string
	env []string // of a job that has the permission id-token, and trusts the proxy's certificate
}

const (
	jobToken    = "of-the-job"
	uploadToken = "of-the-index"
)

// identity is the job's OpenID Connect token. For a public repository, npm would also contact Sigstore.
var identity = "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"repository_visibility":"private"}`)) + ".c2ln"

// startIndex starts a server that listens on address, and a proxy for it.
func startIndex(t *testing.T, address string, server *exec.Cmd) index {
	t.Helper()
	compat.Begin(t, server)
	testwait.Condition(t, "the index listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})

	files := compat.NewCertificates(t, t.TempDir())
	proxy := httptest.NewUnstartedServer(trustedPublishing(&url.URL{Scheme: "http", Host: address}))
	proxy.TLS = files.Config(t, files.Server)
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	return index{proxy.URL, files.CA, []string{
		"GITHUB_ACTIONS=true", "GITHUB_SERVER_URL=https://git.example.com", "GITHUB_REPOSITORY=you/weir",
		"ACTIONS_ID_TOKEN_REQUEST_URL=" + proxy.URL + "/identity?api-version=2.0", "ACTIONS_ID_TOKEN_REQUEST_TOKEN=" + jobToken,
		"SSL_CERT_FILE=" + files.CA, "NODE_EXTRA_CA_CERTS=" + files.CA, "no_proxy=127.0.0.1",
	}}
}

func trustedPublishing(server *url.URL) http.Handler {
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(server)
		r.SetXForwarded()
		r.Out.Host = r.In.Host
		r.Out.Header.Del("Authorization")
	}}
	respond := func(field, value string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, "{%q: %q}", field, value) // the client reports a failure
		})
	}
	require := func(token string, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, password, _ := r.BasicAuth()
			_, bearer, _ := strings.Cut(r.Header.Get("Authorization"), " ")
			if password != token && bearer != token {
				http.Error(w, "wrong token", http.StatusForbidden)
				return
			}
			next.ServeHTTP(w, r)
		})
	}
	mux := http.NewServeMux()
	mux.Handle("GET /identity", require(jobToken, respond("value", identity)))
	mux.Handle("GET /_/oidc/audience", respond("audience", "pypi"))
	mux.Handle("POST /_/oidc/mint-token", respond("token", uploadToken))
	mux.Handle("POST /-/npm/v1/oidc/token/exchange/package/", require(identity, respond("token", uploadToken)))
	mux.Handle("GET /", forward)
	mux.Handle("/", require(uploadToken, forward))
	return mux
}
