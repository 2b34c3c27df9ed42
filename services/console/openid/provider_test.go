package openid

import (
	"crypto/ed25519"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"

	"weir/config"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// startProvider starts a provider whose codes are the queries of their authorization requests.
func startProvider(t *testing.T, isDown *atomic.Bool) map[string]string {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	var newest atomic.Int32 // only this refresh token is valid
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		issuer, asked := "https://"+r.Host, must(url.ParseQuery(r.PostFormValue("code")))
		w.Header().Set("Content-Type", "application/json")
		switch {
		case isDown.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/keys":
			fmt.Fprintf(w, `{"keys":[%s]}`, must(json.Marshal(jose.JSONWebKey{Key: key.Public()})))
		case r.URL.Path != "/token":
			fmt.Fprintf(w, `{"issuer":"%s","authorization_endpoint":"%[1]s/auth","token_endpoint":"%[1]s/token",
				"jwks_uri":"%[1]s/keys","id_token_signing_alg_values_supported":["EdDSA"]}`, issuer)
		case r.Header.Get("Authorization") == "": // only client_secret_basic is allowed
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"error":"invalid_client","error_description":"hush"}`)
		case r.PostFormValue("refresh_token") == "claimed":
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error":"invalid_request"}`)
		case r.PostForm.Has("refresh_token") && r.PostFormValue("refresh_token") != fmt.Sprint(newest.Load()):
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error":"invalid_grant"}`)
		case r.PostForm.Has("refresh_token"):
			fmt.Fprintf(w, `{"access_token":"access %d","refresh_token":"%[1]d"}`, newest.Add(1))
		case oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier")) != asked.Get("code_challenge"):
			http.Error(w, "hush", http.StatusBadRequest)
		default:
			claims := fmt.Appendf(nil, `{"iss":%q,"aud":%q,"nonce":%q,"sub":"ada","exp":%d}`, issuer,
				asked.Get("client_id"), asked.Get("nonce"), time.Now().Add(time.Hour).Unix())
			signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil))
			fmt.Fprintf(w, `{"access_token":"access","refresh_token":"0","id_token":%q}`, must(must(signer.Sign(claims)).CompactSerialize()))
		}
	}))
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return map[string]string{"issuer.url": server.URL, "client.id": "weir", "client.secret": "hush", "ssl.truststore.location": ca}
}

func TestLogin(t *testing.T) {
	var isDown atomic.Bool
	configs := startProvider(t, &isDown)
	get := func(name string) (string, bool) {
		if config.Lookup(config.BrokerScope, name) == nil {
			t.Errorf("a broker has no config %s", name)
		}
		value, ok := configs[strings.TrimPrefix(name, prefix)]
		return value, ok
	}
	isDown.Store(true)
	p := must(New(get))
	if _, _, err := p.Begin(t.Context(), "", "/"); err == nil {
		t.Error("a login begins while the provider is down")
	}
	isDown.Store(false)
	for changed, want := range map[string]string{"nothing": "access /groups <nil>", "state": "another tab", "ticket": "another tab",
		"age": "expired", "nonce": "nonce differs", "client_id": "audience", "code_challenge": "issued no token", "error": "denied"} {
		location, ticket, err := p.Begin(t.Context(), "", "/groups")
		if err != nil {
			t.Fatal(err)
		}
		query := must(url.Parse(location)).Query()
		switch query.Set(changed, "other"); changed {
		case "ticket":
			ticket += "x"
		case "age":
			ticket = "at=1"
			query.Set("state", p.derive("state", ticket))
		}
		query.Set("code", query.Encode())
		tokens, page, err := p.Finish(t.Context(), "", ticket, query)
		if got := fmt.Sprintln(tokens.Token, page, err); !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("changed %s: %s", changed, got)
		}
	}
	delete(configs, "ssl.truststore.location")
	if _, _, err := must(New(get)).Begin(t.Context(), "", "/"); err == nil {
		t.Error("an unknown CA is trusted")
	}
}

func TestRefresh(t *testing.T) {
	var isDown atomic.Bool
	configs := startProvider(t, &isDown)
	p := must(New(func(name string) (string, bool) {
		value, ok := configs[strings.TrimPrefix(name, prefix)]
		return value, ok
	}))
	location, ticket, _ := p.Begin(t.Context(), "", "/")
	query := must(url.Parse(location)).Query()
	query.Set("code", query.Encode())
	tokens, _, err := p.Finish(t.Context(), "", ticket, query)
	if err != nil || !tokens.CanRefresh() {
		t.Fatalf("no refresh token: %v", err)
	}
	spent := tokens
	isDown.Store(true)
	if err := p.Refresh(t.Context(), &tokens); err == nil || errors.Is(err, ErrEnded) || errors.Is(err, ErrDeclined) {
		t.Errorf("an outage gives %v", err)
	}
	isDown.Store(false)
	p.usesIDToken = true
	if err := p.Refresh(t.Context(), &tokens); !errors.Is(err, ErrDeclined) || tokens.Token != "access" {
		t.Errorf("a response without an ID token gives %q, %v", tokens.Token, err)
	}
	p.usesIDToken = false
	for _, want := range []string{"access 2", "access 3"} {
		if err := p.Refresh(t.Context(), &tokens); err != nil || tokens.Token != want {
			t.Errorf("got %q, %v, want %q", tokens.Token, err, want)
		}
	}
	if err := p.Refresh(t.Context(), &spent); !errors.Is(err, ErrEnded) {
		t.Errorf("a spent refresh token gives %v", err)
	}
	spent.refresh = "claimed"
	if err := p.Refresh(t.Context(), &spent); !errors.Is(err, ErrDeclined) {
		t.Errorf("invalid_request gives %v", err)
	}
}
