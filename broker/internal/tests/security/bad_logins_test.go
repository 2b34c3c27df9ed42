package security_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// tokens is an issuer of signed tokens.
type tokens struct {
	t   *testing.T
	key *ecdsa.PrivateKey
}

func newTokens(t *testing.T) *tokens {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &tokens{t, key}
}

// file writes the issuer's public key for the broker, and returns its URL.
func (x *tokens) file() string {
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &x.key.PublicKey, KeyID: "k", Use: "sig"}}})
	if err != nil {
		x.t.Fatal(err)
	}
	file := filepath.Join(x.t.TempDir(), "keys.json")
	if err := os.WriteFile(file, set, 0o600); err != nil {
		x.t.Fatal(err)
	}
	return "file://" + file
}

// claims are those of alice's token, which is valid from an hour ago.
func claims(issuer string, validFor time.Duration) string {
	now := time.Now()
	return fmt.Sprintf(`{"sub":"alice","iss":%q,"aud":"weir","iat":%d,"exp":%d}`, issuer, now.Add(-time.Hour).Unix(), now.Add(validFor).Unix())
}

// login returns the first message of OAUTHBEARER with a signed token.
func (x *tokens) login(claims string) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: x.key, KeyID: "k"}}, nil)
	if err != nil {
		x.t.Fatal(err)
	}
	signed, err := signer.Sign([]byte(claims))
	if err != nil {
		x.t.Fatal(err)
	}
	text, err := signed.CompactSerialize()
	if err != nil {
		x.t.Fatal(err)
	}
	return bearer(text)
}

func bearer(token string) string { return "n,,\x01auth=Bearer " + token + "\x01\x01" }

// A client with a bad token or password gets Kafka's error, and the log has one line that says what
// is wrong. Clients that have logged in notice nothing.
func TestBadLoginsAreRefusedAndLogged(t *testing.T) {
	t.Parallel()
	us, other := newTokens(t), newTokens(t)
	log := &testbed.Lines{}
	const l = "listener.name.sasl_plaintext."
	c, err := broker.StartCluster(t.Context(), 1, broker.ClusterConfig{Config: broker.Config{Logger: slog.New(slog.NewTextHandler(log, nil))}, Dir: t.TempDir(), Set: []string{
		"listeners=SASL_PLAINTEXT://localhost:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
		"sasl.mechanism.inter.broker.protocol=PLAIN", l + "plain.sasl.jaas.config=" + testbed.PlainLogin,
		l + "oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
		l + "oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
		"sasl.oauthbearer.jwks.endpoint.url=" + us.file(), l + "oauthbearer.sasl.oauthbearer.expected.audience=weir", "sasl.oauthbearer.expected.audience=other", "sasl.oauthbearer.expected.issuer=https://id.test",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	good := claims("https://id.test", time.Hour)
	nc, r := logIn(t, c.Addrs()[0], "OAUTHBEARER", us.login(good))
	if r.ErrorCode != 0 || len(r.SASLAuthBytes) > 0 {
		t.Fatalf("a good token: %+v", r)
	}
	e := base64.RawURLEncoding
	for _, bad := range []struct{ name, mechanism, message, log string }{
		{"alg: none", "OAUTHBEARER", bearer(e.EncodeToString([]byte(`{"alg":"none"}`)) + "." + e.EncodeToString([]byte(good)) + "."), "its signature algorithm is not accepted"},
		{"another key", "OAUTHBEARER", other.login(good), "reason=\"OAUTHBEARER: the token's signature is invalid\""},
		{"another issuer", "OAUTHBEARER", us.login(claims("https://evil.test", time.Hour)), "issuer"},
		{"expired", "OAUTHBEARER", us.login(claims("https://id.test", -time.Minute)), "expired"},
		{"another user", "PLAIN", "alice\x00admin\x00hush-hush", "authorization id"},
		{"a wrong password", "PLAIN", "\x00admin\x00guess", "Invalid username or password"},
	} {
		before := strings.Count(log.String(), "authentication failed")
		conn, r := logIn(t, c.Addrs()[0], bad.mechanism, bad.message)
		// With a token, the client learns the reason first, and then that it failed.
		if bad.mechanism == "OAUTHBEARER" {
			if r.ErrorCode != 0 || string(r.SASLAuthBytes) != `{"status":"invalid_token"}` {
				t.Errorf("%s: first response %+v", bad.name, r)
			}
			r = authenticate(t, conn, "\x01")
		}
		if protocol.Code(r.ErrorCode) != protocol.SaslAuthenticationFailed || r.ErrorMessage == nil {
			t.Errorf("%s: %+v", bad.name, r)
		}
		if _, err := io.ReadFull(conn, make([]byte, 1)); err != io.EOF {
			t.Errorf("%s: the connection is not closed: %v", bad.name, err)
		}
		lines := slices.DeleteFunc(strings.Split(log.String(), "\n"), func(line string) bool { return !strings.Contains(line, "authentication failed") })
		if len(lines) != before+1 || !strings.Contains(lines[len(lines)-1], bad.log) {
			t.Errorf("%s: got %d more lines, want one with %q:\n%s", bad.name, len(lines)-before, bad.log, strings.Join(lines, "\n"))
		}
	}
	// Some clients, such as franz-go, close the connection as soon as they know that a token is
	// refused.
	conn, _ := logIn(t, c.Addrs()[0], "OAUTHBEARER", us.login(strings.Replace(good, `"weir"`, `"shop"`, 1)))
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(conn, make([]byte, 1)); err != io.EOF || !strings.Contains(log.String(), "audience") {
		t.Errorf("the log does not mention the audience, error %v:\n%s", err, log)
	}
	if secured, err := tls.Dial("tcp", c.Addrs()[0], &tls.Config{InsecureSkipVerify: true}); err == nil {
		secured.Close()
		t.Error("a listener without TLS does a TLS handshake")
	}
	if !strings.Contains(log.String(), "the client uses TLS, but this listener does not") {
		t.Errorf("the log does not mention the client with TLS:\n%s", log)
	}
	if _, err := testbed.Exchange(nc, kmsg.NewPtrMetadataRequest(), 9); err != nil {
		t.Errorf("the client with the good token: %v", err)
	}
}

// logIn opens a connection and sends the first message of a SASL mechanism.
func logIn(t *testing.T, addr, mechanism, message string) (net.Conn, *kmsg.SASLAuthenticateResponse) {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	if err := nc.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, mechanism
	if _, err := testbed.Exchange(nc, hello, 1); err != nil {
		t.Fatal(err)
	}
	return nc, authenticate(t, nc, message)
}

func authenticate(t *testing.T, nc net.Conn, message string) *kmsg.SASLAuthenticateResponse {
	t.Helper()
	q := kmsg.NewPtrSASLAuthenticateRequest()
	q.Version, q.SASLAuthBytes = 2, []byte(message)
	r, err := testbed.Exchange(nc, q, 2)
	if err != nil {
		t.Fatal(err)
	}
	return r.(*kmsg.SASLAuthenticateResponse)
}
