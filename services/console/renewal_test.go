package console

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/brokertest"
	"weir/client"
	"weir/security/web"
	"weir/services/console/openid"
)

const tokenLifetime = 5 * time.Minute

// tokenSite is a console that passes tokens on to a broker, which closes a connection when its token expires.
type tokenSite struct {
	*visitor
	user      atomic.Value // of the next token
	failure   atomic.Pointer[error]
	refreshes atomic.Int32
}

func (s *tokenSite) token() string {
	claims := fmt.Sprintf(`{"sub":%q,"iat":%d,"exp":%d}`, s.user.Load(), time.Now().Unix(), time.Now().Add(tokenLifetime).Unix())
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none"}`)) + "." + encode([]byte(claims)) + "."
}

func (s *tokenSite) refresh(_ context.Context, t *openid.Tokens) error {
	s.refreshes.Add(1)
	if err := s.failure.Load(); err != nil {
		return *err
	}
	t.Token = s.token()
	return nil
}

func startTokenSite(t *testing.T) *tokenSite {
	base := &site{T: t, network: brokertest.NewNetwork(t)}
	b := brokertest.Start(t, brokertest.WithNetwork(base.network),
		brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("sasl.enabled.mechanisms", "OAUTHBEARER"), brokertest.Set("connections.max.reauth.ms", "3600000"),
		brokertest.Set("listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config",
			"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"))
	base.serve(Config{Dial: base.network.Dial,
		Client: client.Properties{"bootstrap.servers": b.ClientListeners()[0].Bound, "security.protocol": "SASL_PLAINTEXT"}})
	s := &tokenSite{visitor: base.newVisitor()}
	s.user.Store("ada")
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, callbackPath, nil)
	r.RemoteAddr = "127.0.0.1:1"
	if err := s.pages.startSession(w, r, web.Credentials{Token: s.token()}, s.pages.formCookie(r), &renewal{refresh: s.refresh}); err != nil {
		t.Fatal(err)
	}
	s.browser.Jar.SetCookies(must(url.Parse(s.url)), w.Result().Cookies())
	s.post("/create", "name=a")
	return s
}

func TestRenewalKeepsPagesWorking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startTokenSite(t)
		closed := regexp.MustCompile(`\bEOF\b|closed`) // a form's random token can contain those letters
		for i := range 3 * tokenLifetime / (10 * time.Second) {
			s.post("/topics/a/produce", fmt.Sprintf("value=v%d", i))
			for _, path := range []string{"/", "/brokers", "/groups", "/findings", "/topics/a/usage", "/topics/a"} {
				if page := string(must(io.ReadAll(s.open(path, 200)))); closed.MatchString(page) {
					t.Fatalf("%s shows a closed connection: %s", path, page)
				}
			}
			time.Sleep(10 * time.Second) // the connections never become idle
		}
		if n := s.refreshes.Load(); n != 4 {
			t.Errorf("%d refreshes in three lifetimes", n)
		}
	})
}

func TestRenewalKeepsStreamsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startTokenSite(t)
		live := s.open("/topics/a/follow?order=live", 200)
		time.Sleep(3 * tokenLifetime) // without another request
		s.post("/topics/a/produce", "value=latest")
		time.Sleep(time.Minute) // the page gets it
		s.post("/logout", "")
		text := string(must(io.ReadAll(live)))
		if !strings.Contains(text, "latest") || !strings.Contains(text, errLoggedOut.text) || strings.Contains(text, "did not respond") {
			t.Errorf("the stream has %q", text)
		}
		before := s.refreshes.Load()
		time.Sleep(tokenLifetime) // the next one would be due
		if s.refreshes.Load() != before {
			t.Error("tokens are refreshed after the logout")
		}
	})
}

func TestRenewalOutlastsOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startTokenSite(t)
		live := s.open("/topics/a/follow?order=live", 200)
		s.failure.Store(new(errors.New("connection refused")))
		time.Sleep(tokenLifetime - time.Second) // several attempts fail
		s.open("/", 200)
		time.Sleep(time.Minute) // the token expires
		if !has(s.open("/", 503), "cannot renew") || !has(live, errNotRenewed.text) {
			t.Error("the pages do not say why they fail")
		}
		s.failure.Store(nil)
		time.Sleep(2 * maxRenewalPause) // the next attempt
		s.open("/", 200)
		if n := s.refreshes.Load(); n > 15 {
			t.Errorf("%d attempts", n)
		}
	})
}

func TestRenewalEndsSession(t *testing.T) {
	for why, change := range map[*failure]func(*tokenSite){
		errProviderEnded: func(s *tokenSite) { s.failure.Store(&openid.ErrEnded) },
		errRevoked:       func(s *tokenSite) { s.user.Store("eve") },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startTokenSite(t)
			live := s.open("/topics/a/follow?order=live", 200)
			change(s)
			time.Sleep(tokenLifetime - time.Second) // the first token is still valid
			if !has(s.open("/", 401), why.text) || !has(live, why.text) || s.refreshes.Load() != 1 {
				t.Errorf("after %d refreshes, the pages do not say: %s", s.refreshes.Load(), why.text)
			}
		})
	}
}

func TestDeclinedRenewalAsksForLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startTokenSite(t)
		s.failure.Store(&openid.ErrDeclined)
		time.Sleep(tokenLifetime - time.Second) // the first token is still valid
		s.open("/", 200)
		time.Sleep(maxRenewalPause + 2*time.Second) // it expires, and the next attempt fails
		if !has(s.open("/", 401), errExpired.text) {
			t.Error("the page does not ask for a login")
		}
	})
}
