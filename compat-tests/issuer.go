package compat

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Issuer signs tokens for OAUTHBEARER, as an identity provider does.
type Issuer struct {
	Keys string // file with the public key, as a JSON Web Key Set
	key  *rsa.PrivateKey
}

// NewIssuer makes an issuer with a new key.
func NewIssuer(t testing.TB) *Issuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	x := &Issuer{Keys: filepath.Join(t.TempDir(), "keys.json"), key: key}
	set := map[string]any{"keys": []any{map[string]string{
		"kty": "RSA", "use": "sig", "alg": "RS256", "kid": "one",
		"n": base64.RawURLEncoding.EncodeToString(key.N.Bytes()),
		"e": base64.RawURLEncoding.EncodeToString(big.NewInt(int64(key.E)).Bytes()),
	}}}
	if err := os.WriteFile(x.Keys, encode(t, set), 0o600); err != nil {
		t.Fatal(err)
	}
	return x
}

// Settings make the SASL listeners of a Secured accept tokens of the issuer, and no others.
func (x *Issuer) Settings() []string {
	url := "file://" + x.Keys
	settings := []string{
		"sasl.oauthbearer.jwks.endpoint.url=" + url,
		"sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.expected.issuer=https://issuer.test",
		"KAFKA_OPTS=-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + url,
	}
	for _, prefix := range []string{"listener.name.sasl.oauthbearer.", "listener.name.sasltls.oauthbearer."} {
		settings = append(settings, prefix+"sasl.jaas.config="+serverLogin("OAUTHBEARER"),
			prefix+"sasl.server.callback.handler.class="+bearerPackage+"OAuthBearerValidatorCallbackHandler")
	}
	return settings
}

// Token returns a signed token of a user for the audience kafka. It is valid until end.
func (x *Issuer) Token(t testing.TB, user string, end time.Time) string {
	t.Helper()
	text := base64.RawURLEncoding
	token := text.EncodeToString(encode(t, map[string]string{"alg": "RS256", "kid": "one"})) + "." +
		text.EncodeToString(encode(t, map[string]any{
			"iss": "https://issuer.test", "aud": "kafka", "sub": user,
			"iat": end.Add(-2 * time.Hour).Unix(), "exp": end.Unix()}))
	hash := sha256.Sum256([]byte(token))
	signature, err := rsa.SignPKCS1v15(rand.Reader, x.key, crypto.SHA256, hash[:])
	if err != nil {
		t.Fatal(err)
	}
	return token + "." + text.EncodeToString(signature)
}

func encode(t testing.TB, v any) []byte {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
