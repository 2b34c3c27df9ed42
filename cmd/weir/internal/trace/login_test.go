package trace

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/security"
	"weir/security/securitytest"
)

func TestTraceProtectsCredentials(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	store := ca.KeyStore(t)
	trust := "ssl.truststore.type=PEM\nssl.truststore.location=" + filepath.ToSlash(ca.File) + "\n"
	key := trust + "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location=" + filepath.ToSlash(store)
	const module = "security.protocol=SASL_SSL\nsasl.jaas.config=org.apache.kafka.common.security."
	const password = module + "plain.PlainLoginModule required username=\"a\" password=\"b\";\n"
	const token = module + "oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"a\";\n" +
		"sasl.mechanism=OAUTHBEARER\n"
	const other, advice = "broker.test:8092", "--at http://broker.test:8092"
	for _, x := range []struct {
		name, properties, address string
		clientAuth                string // "" for plain HTTP
		status                    int    // without a session
		events, err               string
	}{
		{"password", trust + password, "localhost:1", "requested", 200, "Basic;", ""},
		{"token", trust + token, "localhost:1", "requested", 200, "Bearer;", ""},
		{"certificate", key, "localhost:1", "requested", 200, "certificate;", ""},
		{"rejected certificate", key, "localhost:1", "requested", 401, "certificate;", "the certificate in"},
		{"key behind a reverse proxy", key, "localhost:1", "none", 401, ";/login;;/logout;", ""},
		{"key without consent", key, "localhost:1", "none", 401, ";", "--send-key"},
		{"unknown CA", password, "localhost:1", "none", 200, "", "ssl.truststore.location"},
		{"wrong host", trust + password, other, "none", 200, "", "host name"},
		{"redirect", trust + password, "localhost:1", "none", 307, "Basic;", "redirects"},
		{"no downgrade of a password", password, other, "", 200, "", advice},
		{"no downgrade of a token", token, other, "", 200, "", advice},
		{"no downgrade of a key", key, other, "", 401, "", advice},
		{"explicit HTTPS", password, "https://localhost:1", "", 200, "", "HTTP response"},
		{"explicit HTTP", password, "http://" + other, "", 200, "warning;Basic;", ""},
		{"loopback", token, "localhost:1", "", 200, "warning;Bearer;", ""},
		{"SASL_PLAINTEXT", password + "security.protocol=SASL_PLAINTEXT", other, "", 200, "warning;Basic;", ""},
		{"anonymous", trust + "security.protocol=SSL", other, "", 200, ";", ""},
		{"rejected password", password, "localhost:1", "", 401, "warning;Basic;", "the user name or password"},
		{"password behind a reverse proxy", password, "proxy:secret@localhost:1", "", 401, "warning;Basic;/login;Basic;/logout;", ""},
		{"key in clear text", key, "http://" + other, "", 401, ";warning;/login;;/logout;", ""},
	} {
		t.Run(x.name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			var seen strings.Builder
			events := &lockedWriter{out: &seen}
			server := httptest.NewUnstartedServer(fakeConsole(events, x.status))
			defer server.Close()
			if x.clientAuth == "" {
				server.Start()
			} else {
				ssl, err := security.OptionsSSL(map[string]string{"ssl.keystore.type": "PEM", "ssl.keystore.location": store,
					"ssl.truststore.type": "PEM", "ssl.truststore.location": ca.File, "ssl.client.auth": x.clientAuth})
				check(err)
				server.TLS, err = ssl.Server()
				check(err)
				server.StartTLS()
			}
			file := filepath.Join(t.TempDir(), "client.properties")
			check(os.WriteFile(file, []byte(x.properties), 0o600))
			user, err := loadWebUser(file)
			check(err)
			user.sendsKey = x.err != "--send-key"
			c, err := newConsoleClient(user, x.address, events)
			check(err)
			// Every address leads to the test's server.
			transport := c.http.Transport.(*http.Transport)
			transport.Proxy = nil
			transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
				return net.Dial("tcp", server.Listener.Addr().String())
			}
			err = runTrace(t.Context(), io.Discard, c, "")
			if want := cmp.Or(x.err, "the broker ended the trace: Logged out."); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got the error %v, want %s", err, want)
			}
			server.Close()
			if got := regexp.MustCompile(`: sending .*\n`).ReplaceAllString(seen.String(), ";"); got != x.events {
				t.Errorf("got %q, want %q", got, x.events)
			}
		})
	}
}

// fakeConsole records the credentials of each request, or the path of a form.
func fakeConsole(events io.Writer, status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			fmt.Fprint(events, r.URL.Path+";")
			http.SetCookie(w, &http.Cookie{Name: "session", Value: "1"})
			http.Redirect(w, r, "/", http.StatusSeeOther)
			return
		}
		kind, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
			kind += "certificate"
		}
		fmt.Fprint(events, kind+";")
		if status == http.StatusTemporaryRedirect {
			w.Header().Set("Location", "http://"+r.Host)
		}
		if len(r.Cookies()) == 0 {
			w.WriteHeader(status)
		}
		fmt.Fprint(w, "data: {}\n\nevent: end\ndata:Logged out.\n\n")
	}
}
