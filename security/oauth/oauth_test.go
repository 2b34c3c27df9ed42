package oauth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

const now = 1_000_000_000_000 // Unix milliseconds

func settings(words ...string) Setting {
	m := map[string]string{}
	for _, w := range words {
		k, v, _ := strings.Cut(w, "=")
		m["sasl.oauthbearer."+k] = v
	}
	return func(name string) (string, bool) { v, ok := m[name]; return v, ok }
}

// issuer signs tokens.
type issuer struct {
	id  string
	key *ecdsa.PrivateKey
}

func newIssuer(t *testing.T, id string) *issuer {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &issuer{id, k}
}

func keySetJSON(t *testing.T, keys ...jose.JSONWebKey) []byte {
	t.Helper()
	b, err := json.Marshal(jose.JSONWebKeySet{Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (i *issuer) public() jose.JSONWebKey {
	return jose.JSONWebKey{Key: &i.key.PublicKey, KeyID: i.id, Use: "sig"}
}

func (i *issuer) sign(t *testing.T, claims string) string {
	t.Helper()
	return sign(t, jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: i.key, KeyID: i.id}}, claims)
}

func sign(t *testing.T, key jose.SigningKey, claims string) string {
	t.Helper()
	s, err := jose.NewSigner(key, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := s.Sign([]byte(claims))
	if err != nil {
		t.Fatal(err)
	}
	text, err := signed.CompactSerialize()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func unsigned(header, claims string) string {
	e := base64.RawURLEncoding
	return e.EncodeToString([]byte(header)) + "." + e.EncodeToString([]byte(claims)) + "."
}

// openKeys opens the keys that the settings name. Warnings go to log.
func openKeys(t *testing.T, log io.Writer, words ...string) (Keys, error) {
	t.Helper()
	return OpenKeys(t.Context(), Source{Get: settings(words...), Log: slog.New(slog.NewTextHandler(log, nil))})
}

// fileKeys writes a set of keys and opens it.
func fileKeys(t *testing.T, file string, data []byte) Keys {
	t.Helper()
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := openKeys(t, io.Discard, "jwks.endpoint.url=file://"+file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	return k
}

const good = `{"sub":"alice","iss":"https://id.test","aud":["kafka","x"],"iat":999999990,"exp":1000000100}`

func TestValidator(t *testing.T) {
	us, other := newIssuer(t, "k1"), newIssuer(t, "k1")
	keys := fileKeys(t, filepath.Join(t.TempDir(), "keys.json"), keySetJSON(t, us.public()))
	v, err := NewValidator(settings("expected.audience=kafka,more", "expected.issuer=https://id.test"), keys, func() int64 { return now })
	if err != nil {
		t.Fatal(err)
	}
	if who, err := v.Check(us.sign(t, good)); err != nil || who.Name != "alice" || who.ExpiresMs != 1_000_000_100_000 {
		t.Errorf("%+v, %v", who, err)
	}
	with := func(old, new string) string { return us.sign(t, strings.Replace(good, old, new, 1)) }
	tokens := map[string]string{
		"signed by another":        other.sign(t, good),
		"unknown key id":           newIssuer(t, "k2").sign(t, good),
		"another issuer":           with("https://id.test", "https://evil.test"),
		"no issuer":                with(`"iss":"https://id.test",`, ""),
		"another audience":         with("kafka", "shop"),
		"no audience":              with(`"aud":["kafka","x"],`, ""),
		"expired":                  with("1000000100", "999999970"),
		"no expiry":                with(`,"exp":1000000100`, ""),
		"expiry is a text":         with("1000000100", `"1000000100"`),
		"no issued-at time":        with(`"iat":999999990,`, ""),
		"not valid yet":            with(`"sub"`, `"nbf":1000000031,"sub"`),
		"nbf is a text":            with(`"sub"`, `"nbf":"1000000031","sub"`),
		"no name":                  with(`"sub":"alice",`, ""),
		"blank name":               with("alice", " "),
		"the name is a number":     with(`"alice"`, "5"),
		"a scope twice":            with(`"sub"`, `"scope":["a","a"],"sub"`),
		"a scope that is a number": with(`"sub"`, `"scope":[1],"sub"`),
		"no JSON":                  us.sign(t, "x"),
		"null":                     us.sign(t, "null"),
		"no token":                 "",
		"two parts":                "a.b",
		"a signature cut off":      strings.Join(strings.Split(us.sign(t, good), ".")[:2], ".") + ".",
	}
	for what, token := range tokens {
		if who, err := v.Check(token); err == nil || who != nil {
			t.Errorf("%s: %+v", what, who)
		}
	}
	for what, token := range map[string]string{
		"within the clock skew":   with("1000000100", "999999971"),
		"valid a moment from now": with(`"sub"`, `"nbf":1000000030,"sub"`),
		"scopes":                  with(`"sub"`, `"scope":["a","b"],"sub"`),
		"the audience as a text":  with(`["kafka","x"]`, `"more"`),
	} {
		if _, err := v.Check(token); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// A listener with signed tokens must not take one that names no signature, nor one that is signed
// with the public key as if it were a shared secret.
func TestUnsignedTokensAreRefused(t *testing.T) {
	us := newIssuer(t, "k1")
	keys := fileKeys(t, filepath.Join(t.TempDir(), "keys.json"), keySetJSON(t, us.public()))
	v, err := NewValidator(settings("allow.unverified.audience=true", "allow.unverified.issuer=true"), keys, func() int64 { return now })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := v.Check(us.sign(t, good)); err != nil {
		t.Fatal(err)
	}
	secret, err := us.key.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{
		unsigned(`{"alg":"none"}`, good), unsigned(`{"alg":"None","kid":"k1"}`, good), unsigned(`{}`, good), unsigned(`{"alg":"ES256","kid":"k1"}`, good),
		sign(t, jose.SigningKey{Algorithm: jose.HS256, Key: jose.JSONWebKey{Key: secret, KeyID: "k1"}}, good),
	} {
		if who, err := v.Check(token); err == nil {
			t.Errorf("%s is taken: %+v", token, who)
		}
	}
}

// CVE-2026-110952 and CVE-2026-110985: a broker must not accept tokens of which it cannot tell who
// made them, for whom, or whether they are signed.
func TestValidatorNeedsIssuerAudienceAndKeys(t *testing.T) {
	keys := fileKeys(t, filepath.Join(t.TempDir(), "keys.json"), keySetJSON(t, newIssuer(t, "k").public()))
	for want, c := range map[string]struct {
		get  Setting
		keys Keys
	}{
		"sasl.oauthbearer.expected.audience": {settings("expected.issuer=x", "expected.audience= ,"), keys},
		"sasl.oauthbearer.expected.issuer":   {settings("expected.audience=x"), keys},
		"sasl.oauthbearer.jwks.endpoint.url": {settings("expected.audience=x", "expected.issuer=x"), nil},
	} {
		if _, err := NewValidator(c.get, c.keys, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %s", err, want)
		}
	}
	if _, err := openKeys(t, io.Discard); err == nil {
		t.Error("no URL of keys")
	}
}

func TestUnsecured(t *testing.T) {
	u, err := NewUnsecured(map[string]string{}, func() int64 { return now })
	if err != nil {
		t.Fatal(err)
	}
	const none = `{"alg":"none"}`
	if who, err := u.Check(unsigned(none, `{"sub":"alice","iat":999999999,"exp":1000000001.5}`)); err != nil || who.Name != "alice" || who.ExpiresMs != 1_000_000_001_500 {
		t.Errorf("%+v, %v", who, err)
	}
	for _, token := range []string{
		unsigned(none, `{"sub":"alice","exp":1000000000}`), unsigned(none, `{"sub":"alice"}`), unsigned(none, `{"exp":1000000001}`),
		unsigned(none, `{"sub":"alice","iat":1000000001,"exp":1000000002}`), unsigned(none, `{"sub":"alice","iat":"x","exp":1000000002}`),
		unsigned(`{"alg":"RS256"}`, `{"sub":"alice","exp":1000000001}`), unsigned(none, `{"sub":"alice","exp":1000000001}`) + "x", "", "..", "a.b.c",
	} {
		if who, err := u.Check(token); err == nil {
			t.Errorf("%s is taken: %+v", token, who)
		}
	}
	scoped, err := NewUnsecured(map[string]string{
		"unsecuredValidatorPrincipalClaimName": "name", "unsecuredValidatorScopeClaimName": "scp", "unsecuredValidatorRequiredScope": "a b", "unsecuredValidatorAllowableClockSkewMs": "3000",
	}, func() int64 { return now })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := scoped.Check(unsigned(none, `{"name":"alice","exp":999999998,"scp":["b","a","c"]}`)); err != nil {
		t.Error(err)
	}
	if _, err := scoped.Check(unsigned(none, `{"name":"alice","exp":999999998,"scp":"a"}`)); err == nil || !strings.Contains(err.Error(), "scope b") {
		t.Error(err)
	}
	for k, v := range map[string]string{"unsecuredValidatorRequiredScope": `a"`, "unsecuredValidatorAllowableClockSkewMs": "-1"} {
		if _, err := NewUnsecured(map[string]string{k: v}, nil); err == nil {
			t.Errorf("%s=%s is taken", k, v)
		}
	}
}
