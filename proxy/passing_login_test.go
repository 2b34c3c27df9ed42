package proxy

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	weir "weir/broker"
	"weir/broker/brokertest"
	"weir/protocol"
	"weir/proxy/filter"
	"weir/security"
	"weir/security/oauth"
	"weir/security/sasl"
	"weir/security/securitytest"
)

// withLogins starts a broker where ann and bob log in with PLAIN, and "a,b=c" with SCRAM. It
// accepts bearer tokens without a signature.
func withLogins(t *testing.T) *weir.Broker {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "users.jsonl"), []byte(`{"user": "a,b=c", "password": "secret"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	const own, module = "listener.name.sasl_plaintext.", "org.apache.kafka.common.security."
	return brokertest.Start(t, brokertest.Fixtures(dir),
		brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.mechanism.inter.broker.protocol", "PLAIN"),
		brokertest.Set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER"),
		brokertest.Set("connections.max.reauth.ms", "3600000"), brokertest.Set("delegation.token.secret.key", "hush"),
		brokertest.Set(own+"plain.sasl.jaas.config", module+`plain.PlainLoginModule required username="node" password="p" `+
			`user_node="p" user_ann="secret" user_bob="secret";`),
		brokertest.Set(own+"scram-sha-256.sasl.jaas.config", module+"scram.ScramLoginModule required;"),
		brokertest.Set(own+"oauthbearer.sasl.jaas.config", module+"oauthbearer.OAuthBearerLoginModule required;"))
}

// unsigned returns the first message of a login with a bearer token without a signature.
func unsigned(claims string) []byte {
	encode := base64.RawURLEncoding.EncodeToString
	return fmt.Appendf(nil, "n,,\x01auth=Bearer %s.%s.\x01\x01", encode([]byte(`{"alg":"none"}`)), encode([]byte(claims)))
}

// The filters know the users that log in at the broker. Nobody is taken for somebody else, however
// the login goes on.
func TestPassingLogins(t *testing.T) {
	b := withLogins(t)
	seen := make(chan filter.Exchange, 1000)
	watch := hooks{{Key: filter.EveryKey, After: func(x *filter.Exchange) { seen <- *x }}}
	p, _ := start(t, Cluster{
		Filters: []filter.Filter{watch}, PassingLogins: sasl.Readers{Token: oauth.Names{Groups: "groups"}.Read},
	}, b.Addr())
	// next returns the user of the next Metadata request.
	next := func() string {
		t.Helper()
		for {
			select {
			case x := <-seen:
				if x.Key == int16(kmsg.Metadata) {
					return x.Client.Principal
				}
			case <-time.After(time.Minute):
				t.Fatal("the filter sees no request")
			}
		}
	}
	user := func(c *client) string {
		t.Helper()
		c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
		return next()
	}
	for _, l := range []struct{ mechanism, name, password, want string }{
		{"PLAIN", "ann", "secret", "User:ann"}, {"SCRAM-SHA-256", "a,b=c", "secret", "User:a,b=c"},
	} {
		c := dial(t, p.Addr())
		for range 2 { // the second login is on the same connection (KIP-368)
			if err := c.login(l.mechanism, l.name, l.password); err != nil {
				t.Fatal(l, err)
			}
			if got := user(c); got != l.want {
				t.Errorf("%+v: %q", l, got)
			}
		}
		if err := c.login("PLAIN", "bob", "secret"); err == nil {
			t.Errorf("%s could log in again as bob", l.name)
		}
		bad := dial(t, p.Addr())
		if err := bad.login(l.mechanism, l.name, "wrong"); !errors.Is(err, protocol.SaslAuthenticationFailed) {
			t.Errorf("a wrong password: %v", err)
		}
	}

	c := dial(t, p.Addr())
	c.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	token := unsigned(fmt.Sprintf(`{"sub":"carl","exp":%d,"groups":["staff"]}`, time.Now().Add(time.Hour).Unix()))
	if r := c.ask(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: token}).(*kmsg.SASLAuthenticateResponse); r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	if got := user(c); got != "User:carl" {
		t.Errorf("with a token: %q", got)
	}

	// The broker refuses an expired token, and lets the client try another one.
	c = dial(t, p.Addr())
	c.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	c.ask(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: unsigned(`{"sub":"admin","exp":1}`)})
	c.ask(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: token})
	if got := user(c); got != "User:carl" {
		t.Errorf("with a second token: %q", got)
	}

	// A client can send all its requests before it reads the first answer.
	for v := range int16(2) {
		c := dial(t, p.Addr())
		plain := []byte("\x00ann\x00secret")
		all := requestFrame(&kmsg.SASLHandshakeRequest{Version: v, Mechanism: "PLAIN"}, 1, "test")
		if v == 0 {
			all = append(all, framed(plain)...)
		} else {
			all = append(all, requestFrame(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: plain}, 2, "test")...)
		}
		if _, err := c.Write(all); err != nil {
			t.Fatal(err)
		}
		c.next = 8
		if _, err := c.Write(requestFrame(version(kmsg.NewPtrMetadataRequest(), 12), 8, "test")); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if _, err := readFrame(c); err != nil {
				t.Fatalf("SaslHandshake v%d: %v", v, err)
			}
		}
		if first, second := next(), user(c); first != "User:ann" || second != first {
			t.Errorf("SaslHandshake v%d: %q, %q", v, first, second)
		}
	}
}

// The user of a certificate is the one that a broker would see. If the client then logs in at the
// broker, rules can have either name.
func TestCertificateUsers(t *testing.T) {
	b := withLogins(t)
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "server", "kafka.test", "*.kafka.test")
	own := security.TLSFiles{CA: ca.File}
	own.Cert, own.Key = ca.Issue(t, "Carl", "carl.test")
	rules, err := security.NewPrincipalMapper("RULE:^CN=([^,]+).*$/$1/L,DEFAULT")
	if err != nil {
		t.Fatal(err)
	}
	seen := make(chan filter.Client, 100)
	watch := hooks{{Key: int16(kmsg.ApiVersions), After: func(x *filter.Exchange) { seen <- x.Client }}}
	p, _ := start(t, Cluster{
		SNI: true, Advertise: "kafka.test", TLS: loadTLS(t, security.TLSFiles{Cert: cert, Key: key, CA: ca.File}),
		CertificateNames: rules, Filters: []filter.Filter{watch},
	}, b.Addr())
	c := secure(t, p.Addr(), "kafka.test", ca.File, loadTLS(t, own))
	if err := c.login("PLAIN", "ann", "secret"); err != nil { // it begins with ApiVersions
		t.Fatal(err)
	}
	if got := <-seen; got.Principal != "User:carl" {
		t.Errorf("before the login: %+v", got)
	}
	for len(seen) > 0 {
		<-seen
	}
	c.ask(version(kmsg.NewPtrApiVersionsRequest(), 2))
	got := <-seen
	if got.Principal != "User:ann" || !filter.AllowsUser([]string{"ann"}, &got) || !filter.AllowsUser([]string{"carl"}, &got) {
		t.Errorf("%+v", got)
	}

	// This proxy cannot read bearer tokens, so the user of the login can be anybody.
	c = secure(t, p.Addr(), "kafka.test", ca.File, loadTLS(t, own))
	c.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	token := unsigned(fmt.Sprintf(`{"sub":"bob","exp":%d}`, time.Now().Add(time.Hour).Unix()))
	c.ask(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: token})
	c.ask(version(kmsg.NewPtrApiVersionsRequest(), 2))
	got = <-seen
	if !filter.RestrictsUser([]string{"bob"}, &got) || !filter.AllowsUser([]string{"carl"}, &got) {
		t.Errorf("after a login that cannot be read: %+v", got)
	}
}

// Rules can have the parts of a subject in the order of the certificate, as a broker has them, or
// in Go's order.
func TestSpellingsOfSubject(t *testing.T) {
	parts := pkix.RDNSequence{
		{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: "ann"}},
		{{Type: asn1.ObjectIdentifier{2, 5, 4, 10}, Value: "Shop"}},
	}
	raw, err := asn1.Marshal(parts)
	if err != nil {
		t.Fatal(err)
	}
	shown := &x509.Certificate{RawSubject: raw}
	shown.Subject.FillFromRDNSequence(&parts)
	who, err := nameCertificate(shown, nil)
	if err != nil || who.User != "O=Shop,CN=ann" || !slices.Equal(who.OtherNames, []string{"CN=ann,O=Shop"}) {
		t.Errorf("%+v, error %v", who, err)
	}
}

// A client with a delegation token is the user to whom the token belongs, if the proxy may ask for
// that. Otherwise it is unknown.
func TestDelegationTokenUsers(t *testing.T) {
	b := withLogins(t)
	own, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.SASL(plain.Auth{User: "ann", Pass: "secret"}.AsMechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	token, err := kadm.NewClient(own).CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{MaxLifetime: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	for want, login := range map[string]*security.Credentials{
		"": nil, "User:ann": {Mechanism: "PLAIN", User: "ann", Password: "secret"},
	} {
		seen := make(chan filter.Client, 1000)
		watch := hooks{{Key: int16(kmsg.Metadata), After: func(x *filter.Exchange) { seen <- x.Client }}}
		v := Cluster{Filters: []filter.Filter{watch}}
		if login != nil {
			v.TokensMechanism = login
		}
		p, _ := start(t, v, b.Addr())
		client, err := kgo.NewClient(kgo.SeedBrokers(p.Addr()), kgo.SASL(scram.Auth{
			User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true,
		}.AsSha256Mechanism()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if err := client.Ping(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := <-seen; got.Principal != want {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}
