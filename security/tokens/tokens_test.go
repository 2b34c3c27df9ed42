package tokens

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/security/jaas"
	"weir/security/securitytest"
)

const handler = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"

type options = map[string]string

// open opens a source with settings and options of the login module.
func open(t *testing.T, settings, module options) (*Source, error) {
	t.Helper()
	get := func(name string) (string, bool) { v, ok := settings[name]; return v, ok }
	return Open(Config{Get: get, Module: jaas.Module{Name: jaas.OAuthBearer, Options: module}})
}

// keyFile writes a private key as openssl does, and returns its public key.
func keyFile(t *testing.T, key crypto.Signer) (string, crypto.PublicKey) {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	return file(t, string(text)), key.Public()
}

func file(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// Each way in which Kafka's clients get a token.
func TestSources(t *testing.T) {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	ecKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	issuer := securitytest.NewIssuer(t, "app", "hush&hush")
	template := file(t, `{"header": {"kid": "k"}, "payload": {"aud": "`+issuer.URL+`"}}`)
	claims := options{"sasl.oauthbearer.assertion.claim.iss": "app", "sasl.oauthbearer.assertion.claim.aud": issuer.URL}
	for name, c := range map[string]struct {
		settings, module options
		key              crypto.Signer
		scope            string
	}{
		"secret in the login module": {module: options{"clientId": "app", "clientSecret": "hush&hush", "scope": "a b"}, scope: "a b"},
		"secret in the settings": {settings: options{"sasl.oauthbearer.client.credentials.client.id": "app",
			"sasl.oauthbearer.client.credentials.client.secret": "hush&hush", "oauthbearer.sasl.oauthbearer.scope": "c"}, scope: "c"},
		"assertion": {key: rsaKey, settings: claims},
		"JWT bearer": {key: ecKey, settings: options{"sasl.oauthbearer.assertion.algorithm": "ES256",
			"sasl.oauthbearer.assertion.claim.iss": "app", "sasl.oauthbearer.assertion.template.file": template,
			"sasl.oauthbearer.jwt.retriever.class": "org.apache.kafka.common.security.oauthbearer.JwtBearerJwtRetriever"}},
		"file": {settings: options{endpointURL: "file://" + file(t, issuer.Token("app", time.Hour)+"\n")}},
	} {
		t.Run(name, func(t *testing.T) {
			settings := options{endpointURL: issuer.TokenURL(), "sasl.login.callback.handler.class": handler}
			maps.Copy(settings, c.settings)
			if c.key != nil {
				settings[privateKeyFile], issuer.Key = keyFile(t, c.key)
			}
			s, err := open(t, settings, c.module)
			if err != nil {
				t.Fatal(err)
			}
			first, err := s.Token(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got, err := parseClaims(first); err != nil || got["sub"] != "app" {
				t.Errorf("claims %v, error %v", got, err)
			}
			if again, err := s.Token(t.Context()); again != first {
				t.Errorf("a new token each time, error %v", err)
			}
			if _, scope := issuer.Seen(); scope != c.scope && c.scope != "" {
				t.Errorf("scope %q, want %q", scope, c.scope)
			}
		})
	}
}

// A server that refuses the client is asked once, and a server that is overloaded again.
func TestServerErrors(t *testing.T) {
	t.Parallel()
	issuer := securitytest.NewIssuer(t, "app", "hush")
	for _, c := range []struct {
		status   int
		secret   string
		want     string
		requests int // at least; 1 means exactly
	}{
		{0, "hush-hush", "invalid_client: wrong client or secret", 1},
		{403, "hush", "403 Forbidden", 1},
		{302, "hush", "302 Found", 1},
		{503, "hush", "503 Service Unavailable", 2},
	} {
		issuer.Answer(c.status)
		// On a busy machine, the first request can take all the time for further ones.
		for ms := 50; !failsOnce(t, issuer, c.secret, ms, c.want, c.requests); ms *= 2 {
			if ms > 60_000 {
				t.Fatalf("%d: the server is not asked again", c.status)
			}
		}
	}
}

// failsOnce tries to get a token within some milliseconds. The error must have a text. It returns
// false if there were fewer requests than wanted. If one is wanted, more are an error.
func failsOnce(t *testing.T, issuer *securitytest.Issuer, secret string, ms int, text string, requests int) bool {
	t.Helper()
	settings := options{endpointURL: strings.Replace(issuer.TokenURL(), "//", "//u:hush@", 1),
		"sasl.login.callback.handler.class": handler, "sasl.login.retry.backoff.ms": "1", "sasl.login.retry.backoff.max.ms": strconv.Itoa(ms)}
	s, err := open(t, settings, options{"clientId": "app", "clientSecret": secret})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	s.now = func() time.Time { return now } // a failure is remembered for a second
	before, _ := issuer.Seen()
	_, err = s.Token(t.Context())
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "hush") {
		t.Errorf("error %v, want %q", err, text)
	}
	after, _ := issuer.Seen()
	if n := after - before; requests == 1 && n != 1 {
		t.Errorf("%s: %d requests, want 1", text, n)
	}
	if _, err := s.Token(t.Context()); err == nil {
		t.Error("a second login got a token")
	}
	if again, _ := issuer.Seen(); again != after {
		t.Errorf("%s: the server was asked again at once", text)
	}
	return after-before >= requests
}

// answer is a fetch that a test controls.
type answer struct {
	token func() (string, error)
	asked int
}

func (a *answer) fetch(context.Context) (string, error) {
	a.asked++
	return a.token()
}

// A token is replaced before it expires. If that fails, the old one stays in use, and the log says
// so once.
func TestRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		valid := func() (string, error) { return unsignedToken(claims{"sub": "u"}, time.Now(), time.Hour) }
		down := func() (string, error) { return "", os.ErrDeadlineExceeded }
		a := &answer{token: valid}
		var log strings.Builder
		s := &Source{fetch: a.fetch, now: time.Now, log: slog.New(slog.NewTextHandler(&log, nil)),
			rules: refreshRules{factor: 0.8, minPeriod: time.Minute, buffer: 5 * time.Minute}}
		get := func(asked int, changes bool) {
			t.Helper()
			old := ""
			if s.current != nil {
				old = s.current.text
			}
			got, err := s.Token(t.Context())
			if err != nil || a.asked != asked || (got != old) != changes {
				t.Fatalf("asked %d times, want %d; changed %v; error %v", a.asked, asked, got != old, err)
			}
		}
		get(1, true)
		time.Sleep(47 * time.Minute) // in the virtual time of synctest
		get(1, false)
		time.Sleep(2 * time.Minute)
		a.token = down
		get(2, false)
		get(2, false) // not again at once
		time.Sleep(laterRetry)
		get(3, false)
		if n := strings.Count(log.String(), "cannot refresh"); n != 1 {
			t.Errorf("%d lines in the log:\n%s", n, &log)
		}
		time.Sleep(laterRetry)
		a.token = valid
		get(4, true)
		time.Sleep(2 * time.Hour)
		a.token = down
		if _, err := s.Token(t.Context()); err == nil {
			t.Error("an expired token is used")
		}
	})
}

// A server that does not answer holds a connection only as long as the connection may wait.
func TestSlowServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Source{now: time.Now, log: slog.New(slog.DiscardHandler), fetch: func(ctx context.Context) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun := time.Now()
		if _, err := s.Token(ctx); err == nil || time.Since(begun) != time.Second {
			t.Errorf("error %v after %v", err, time.Since(begun))
		}
		time.Sleep(maxFetch)
	})
}

func TestRefreshTime(t *testing.T) {
	now := time.Unix(1e9, 0)
	r := refreshRules{factor: 0.8, minPeriod: time.Minute, buffer: 5 * time.Minute}
	for _, c := range []struct{ issued, expires, want time.Duration }{
		{0, time.Hour, 48 * time.Minute},
		{0, 10 * time.Minute, 5 * time.Minute},         // the buffer at the end
		{0, 5 * time.Minute, 4 * time.Minute},          // too short for a buffer
		{-time.Hour, time.Hour, 36 * time.Minute},      // a part of the whole lifetime
		{-99 * time.Hour, 11 * time.Hour, time.Minute}, // not at once
	} {
		if got := r.refreshTime(now, now.Add(c.issued), now.Add(c.expires)).Sub(now); got != c.want {
			t.Errorf("issued %v, expires %v: refresh after %v, want %v", c.issued, c.expires, got, c.want)
		}
	}
}

// Mistakes in the settings are errors before the first login, and say what to change.
func TestOpenRefuses(t *testing.T) {
	url := options{"sasl.login.callback.handler.class": handler, endpointURL: "http://127.0.0.1:1/token"}
	client := options{"clientId": "app", "clientSecret": "hush"}
	with := func(more ...string) options {
		out := maps.Clone(url)
		for i := 0; i < len(more); i += 2 {
			out[more[i]] = more[i+1]
		}
		return out
	}
	for want, c := range map[string]struct{ settings, module options }{
		"unsecuredLoginStringClaim_sub":                 {nil, client},
		"sasl.oauthbearer.token.endpoint.url is not":    {with(endpointURL, ""), client},
		"must begin with http":                          {with(endpointURL, "ftp://hush"), client},
		"com.example.Mine: Java classes":                {with("sasl.login.callback.handler.class", "com.example.Mine"), client},
		"client.secret is not set":                      {url, options{"clientId": "app"}},
		"client.id is not set":                          {url, options{"clientSecret": "hush"}},
		"no such file":                                  {with(endpointURL, "file:///no/token"), nil},
		"window.factor=2 must be":                       {with("sasl.login.refresh.window.factor", "2"), client},
		"backoff.ms=x is not":                           {with("sasl.login.retry.backoff.ms", "x"), client},
		"extension_a1":                                  {url, options{"clientId": "app", "clientSecret": "hush", "extension_a1": "x"}},
		"needs sasl.oauthbearer.assertion.private.key":  {with(assertionIssuer, "app"), nil},
		"algorithm=HS256: use RS256":                    {with(assertionIssuer, "app", "sasl.oauthbearer.assertion.algorithm", "HS256"), nil},
		"no private key":                                {with(assertionIssuer, "app", privateKeyFile, file(t, "hush")), nil},
		"JwtBearerJwtRetriever needs http":              {with("sasl.oauthbearer.jwt.retriever.class", "JwtBearerJwtRetriever", endpointURL, "file:///x"), nil},
		"cannot set the claim exp":                      {nil, options{"unsecuredLoginStringClaim_sub": "u", "unsecuredLoginNumberClaim_exp": "1"}},
		"unsecuredLoginNumberClaim_n is not a number":   {nil, options{"unsecuredLoginStringClaim_sub": "u", "unsecuredLoginNumberClaim_n": "x"}},
		"unsecuredLoginLifetimeSeconds is not a number": {nil, options{"unsecuredLoginStringClaim_sub": "u", "unsecuredLoginLifetimeSeconds": "x"}},
	} {
		if _, err := open(t, c.settings, c.module); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// A system property can limit which URLs the settings may name.
func TestAllowedURLs(t *testing.T) {
	const url = "http://127.0.0.1:1/token"
	settings := options{"sasl.login.callback.handler.class": handler, endpointURL: url}
	for list, allowed := range map[string]bool{"": false, "http://other," + url: true, url + "/x": false} {
		_, err := Open(Config{
			Get:     func(name string) (string, bool) { v, ok := settings[name]; return v, ok },
			Module:  jaas.Module{Options: options{"clientId": "app", "clientSecret": "x"}},
			Allowed: func(name string) (string, bool) { return list, name == AllowedURLs },
		})
		if (err == nil) != allowed {
			t.Errorf("%q: %v", list, err)
		}
	}
}

func FuzzClaims(f *testing.F) {
	f.Add("e30.e30.")
	f.Add("a.eyJleHAiOjFlOTk5fQ.b")
	f.Add("a.eyJleHAiOi0xLCJzdWIiOltdfQ==.b")
	f.Fuzz(func(_ *testing.T, token string) {
		s := &Source{subClaim: "sub", now: time.Now}
		_, _ = s.read(token)
	})
}
