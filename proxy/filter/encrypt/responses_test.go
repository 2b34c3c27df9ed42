package encrypt

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// respondWith makes the service send one response to all requests that match, until restore is called.
func (s scene) respondWith(matches func(*http.Request) bool, status int, body string) (restore func()) {
	client := s.f.keys.source.remote().client
	client.Transport = direct{http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if !matches(q) {
			s.ServeHTTP(w, q)
			return
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	})}
	return func() { client.Transport = direct{s.troubledService} }
}

func isLogin(q *http.Request) bool {
	return strings.HasSuffix(q.URL.Path, "/login") || strings.HasSuffix(q.URL.Path, "/token")
}

func isAboutKey(q *http.Request) bool { return !isLogin(q) }

// These responses have the status of a revocation or a success, but say nothing about the key.
func TestResponsesThatRevokeNothing(t *testing.T) {
	const invalidState = `{"__type": "KMSInvalidStateException", "message": %q}`
	for _, c := range []struct {
		service string
		status  int
		body    string
	}{
		{"vault", 200, `{}`}, {"kms", 200, `{}`}, {"azure", 200, `{"status": "maintenance"}`}, {"google", 200, `null`},
		{"vault", 404, `{"errors": ["no handler for route \"transit/decrypt/t\". route entry found, but backend is nil."]}`},
		{"vault", 400, `{"errors": ["missing client token"]}`},
		{"kms", 400, fmt.Sprintf(invalidState, "AWS KMS rejected the request because the external key store proxy did not respond in time.")},
		{"kms", 400, fmt.Sprintf(invalidState, "AWS KMS cannot communicate with the external key store proxy.")},
		{"kms", 400, fmt.Sprintf(invalidState, "The request was rejected due to a very high request rate.")},
	} {
		t.Run(c.service+c.body, func(t *testing.T) {
			runScene(t, c.service, func(s scene) {
				s.respondWith(isAboutKey, c.status, c.body)
				idle(2 * time.Hour)
				s.check("after the lease", true)
			})
		})
	}
	runScene(t, "kms", func(s scene) {
		s.respondWith(isAboutKey, 400, fmt.Sprintf(invalidState, "arn:aws:kms:eu-west-1:1:key/k is pending deletion."))
		idle(2 * time.Hour)
		s.check("with a deleted key", false)
	})
}

// Nobody could decrypt records whose data key has no wrapped form.
func TestDataKeyWithoutCiphertext(t *testing.T) {
	key := strings.Repeat("A", 43) + "="
	for _, service := range []string{"vault", "kms"} {
		t.Run(service, func(t *testing.T) {
			runScene(t, service, func(s scene) {
				s.respondWith(isAboutKey, 200, fmt.Sprintf(`{"data": {"plaintext": %q}, "Plaintext": %[1]q}`, key))
				if _, err := produce(s.f, "new"); err == nil {
					s.Error("the records are accepted")
				}
			})
		})
	}
}

// Vault can quote the secret id, and only errors about credentials count towards its lockout.
func TestErrorsOfAppRoleLogin(t *testing.T) {
	for text, retries := range map[string]bool{
		`invalid secret_id \"hush-secret\"`:                                          false,
		`source address \"127.0.0.1\" unauthorized by CIDR restrictions on the role`: true,
		`missing client token`:                                                       true,
	} {
		t.Run(text, func(t *testing.T) {
			runScene(t, "vault", func(s scene) { // it searches the log for secrets
				restore := s.respondWith(isLogin, 400, `{"errors": ["`+text+`"]}`)
				idle(2 * time.Hour)
				if _, err := produce(s.f, "new"); err == nil || strings.Contains(err.Error(), "hush") {
					s.Error("the producer gets", err)
				}
				restore()
				idle(time.Minute)
				if _, err := produce(s.f, "new"); (err == nil) != retries {
					s.Error("after Vault accepts the login again:", err)
				}
			})
		})
	}
}

// A topic name from a client is no part of the URL's syntax.
func TestInvalidTopicName(t *testing.T) {
	for _, service := range []string{"vault", "azure", "google"} {
		t.Run(service, func(t *testing.T) {
			runScene(t, service, func(s scene) {
				s.respondWith(func(q *http.Request) bool {
					if strings.Contains(q.URL.EscapedPath(), "/other") {
						s.Error("a request for", q.URL)
					}
					return false
				}, 0, "")
				_, _ = produce(s.f, "x/../../other")
				_, _ = produce(s.f, "%zz")
				mustProduce(s.T, s.f, "new")
			})
		})
	}
}

// Retries for a key that always gets a 5xx do not keep the calls for other keys paused.
func TestServerErrorForOneKey(t *testing.T) {
	runScene(t, "vault", func(s scene) {
		s.respondWith(func(q *http.Request) bool { return strings.HasSuffix(q.URL.Path, "/broken") }, 500, "")
		pass(time.Minute, time.Second, func() { _, _ = produce(s.f, "broken") })
		mustProduce(s.T, s.f, "new")
	})
}

// Requests that have given up leave a bounded number of calls behind.
func TestPendingCallsAreBounded(t *testing.T) {
	runScene(t, "vault", func(s scene) {
		s.set(func(x *trouble) { x.delay = time.Hour })
		ctx, cancel := context.WithCancel(s.Context())
		cancel()
		for i := range 2000 {
			_, _ = s.f.keys.sealingKey(ctx, fmt.Sprint("new", i))
		}
		s.f.keys.mu.RLock()
		defer s.f.keys.mu.RUnlock()
		if n := len(s.f.keys.pending); n > 1024 {
			s.Errorf("%d calls are pending", n)
		}
	})
}

func TestParseRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"": 0, "-1": 0, "soon": 0, "3": 3 * time.Second, "Mon, 02 Jan 2006 15:04:05 GMT": 0,
		"4294967296": maxRetryAfter, "99999999999999999999999": maxRetryAfter, "Fri, 31 Dec 9999 23:59:59 GMT": maxRetryAfter,
	} {
		if got := parseRetryAfter(value); got != want {
			t.Errorf("%q: %v, want %v", value, got, want)
		}
	}
}
