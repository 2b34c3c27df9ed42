package login

import (
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"weir/config"
	"weir/controller"
	"weir/security/securitytest"
)

// shake does a TLS handshake with a listener. It returns what the client sees, and the error of
// either side.
func shake(t *testing.T, l *Listener, client *tls.Config) (tls.ConnectionState, error) {
	t.Helper()
	near, far := net.Pipe()
	defer near.Close()
	server := make(chan error, 1)
	go func() {
		defer far.Close()
		s := tls.Server(far, l.TLS())
		err := s.HandshakeContext(t.Context())
		if err == nil {
			_, err = s.Write([]byte("x"))
		}
		server <- err
	}()
	client.InsecureSkipVerify = true // the test looks at the certificate itself
	c := tls.Client(near, client)
	err := c.HandshakeContext(t.Context())
	if err == nil {
		// With TLS 1.3, the server refuses a certificate after the client's handshake.
		_, err = c.Read(make([]byte, 1))
	}
	state := c.ConnectionState()
	near.Close()
	if e := <-server; e != nil {
		err = e
	}
	return state, err
}

// Altered TLS settings apply to the next connection. broker/internal/replication/replica has the list of all dynamic
// settings.
func TestTLSSettingsAreDynamic(t *testing.T) {
	ca, other := securitytest.NewCA(t, t.TempDir(), "ca"), securitytest.NewCA(t, t.TempDir(), "other")
	x, _, err := open(t, "", "listeners=SSL://127.0.0.1:0 security.inter.broker.protocol=SSL ssl.keystore.type=PEM ssl.truststore.type=PEM "+
		"ssl.keystore.location="+ca.KeyStore(t)+" ssl.truststore.location="+ca.File)
	if err != nil {
		t.Fatal(err)
	}
	l := x.Listener("SSL")
	set := map[string]string{}
	alter := func(name, value string) {
		t.Helper()
		set[name] = value
		if err := alterAll(l, &config.Layers{Static: x.cfg.Settings, Broker: maps.Clone(set)}); err != nil {
			t.Fatalf("%s=%s: %v", name, value, err)
		}
	}
	of := func(ca *securitytest.CA) *tls.Config {
		cert, key := ca.Issue(t, "client")
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			t.Fatal(err)
		}
		return &tls.Config{Certificates: []tls.Certificate{pair}}
	}
	before, err := shake(t, l, &tls.Config{})
	if err != nil {
		t.Fatal(err)
	}

	set["ssl.keystore.location"] = filepath.Join(t.TempDir(), "none")
	if err := x.Check(&config.Layers{Static: x.cfg.Settings, Broker: set}); err == nil || !strings.Contains(err.Error(), "listener SSL: ssl.keystore.location") {
		t.Errorf("a key store that does not exist: %v", err)
	}
	alter("ssl.keystore.location", ca.KeyStore(t))
	if now, err := shake(t, l, &tls.Config{}); err != nil || now.PeerCertificates[0].Equal(before.PeerCertificates[0]) {
		t.Errorf("ssl.keystore.location: the old certificate is in use, error %v", err)
	}
	alter("ssl.enabled.protocols", "TLSv1.2")
	if now, err := shake(t, l, &tls.Config{}); err != nil || now.Version != tls.VersionTLS12 {
		t.Errorf("ssl.enabled.protocols: version %x, error %v", now.Version, err)
	}
	const suite = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256"
	alter("ssl.cipher.suites", suite+",TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256")
	if now, err := shake(t, l, &tls.Config{}); err != nil || !strings.Contains(tls.CipherSuiteName(now.CipherSuite), "CHACHA20") {
		t.Errorf("ssl.cipher.suites: %s, error %v", tls.CipherSuiteName(now.CipherSuite), err)
	}
	alter("ssl.client.auth", "required")
	if _, err := shake(t, l, &tls.Config{}); err == nil {
		t.Error("ssl.client.auth=required: a client without a certificate is connected")
	}
	if _, err := shake(t, l, of(ca)); err != nil {
		t.Errorf("ssl.client.auth=required: %v", err)
	}
	alter("ssl.truststore.location", other.File)
	if _, err := shake(t, l, of(ca)); err == nil {
		t.Error("ssl.truststore.location: a client of the old authority is connected")
	}
	if _, err := shake(t, l, of(other)); err != nil {
		t.Errorf("ssl.truststore.location: %v", err)
	}

	// A change of any setting that was read makes the listener read all of them again.
	for _, name := range []string{
		"ssl.key.password", "ssl.keystore.certificate.chain", "ssl.keystore.key", "ssl.keystore.password", "ssl.keystore.type",
		"ssl.protocol", "ssl.truststore.certificates", "ssl.truststore.password", "ssl.truststore.type",
	} {
		if _, ok := (*l.sslRead.Load())[name]; !ok {
			t.Errorf("a change of %s is not noticed", name)
		}
	}
}

// Altered mechanisms and login modules apply to the next login.
func TestSASLSettingsAreDynamic(t *testing.T) {
	const key = "listener.name.sasl_plaintext.plain.sasl.jaas.config"
	x, _, err := open(t, "", "listeners=SASL_PLAINTEXT://127.0.0.1:0 security.inter.broker.protocol=SASL_PLAINTEXT sasl.enabled.mechanisms=PLAIN "+
		"sasl.mechanism.inter.broker.protocol=PLAIN", key+"="+plainModule)
	if err != nil {
		t.Fatal(err)
	}
	l := x.Listener("SASL_PLAINTEXT")
	login := func(password string) bool {
		_, who, err := l.Begin("PLAIN").Step([]byte("\x00u\x00" + password))
		return err == nil && who != nil
	}
	if !login("hush") || login("new") {
		t.Fatal("the first login module is not in use")
	}
	set := map[string]string{
		key:                       strings.ReplaceAll(plainModule, "hush", "new"),
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
	}
	if err := alterAll(l, &config.Layers{Static: x.cfg.Settings, Broker: set}); err != nil {
		t.Fatal(err)
	}
	if login("hush") || !login("new") {
		t.Error("sasl.jaas.config: the old login module is in use")
	}
	if !slices.Contains(l.Mechanisms(), "SCRAM-SHA-256") || l.Begin("SCRAM-SHA-256") == nil {
		t.Errorf("sasl.enabled.mechanisms: %q", l.Mechanisms())
	}
}

// Changed rules for the names of Kerberos users are read at once: wrong ones are refused, and with
// others the broker looks for its keys.
func TestKerberosSettingsAreDynamic(t *testing.T) {
	realms := filepath.Join(t.TempDir(), "krb5.conf")
	if err := os.WriteFile(realms, []byte("[libdefaults]\n default_realm = EXAMPLE.COM\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KRB5_CONFIG", realms)
	x, _, err := open(t, "", "listeners=SASL_PLAINTEXT://127.0.0.1:0 security.inter.broker.protocol=SASL_PLAINTEXT sasl.enabled.mechanisms=PLAIN "+
		"sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainModule)
	if err != nil {
		t.Fatal(err)
	}
	for rules, want := range map[string]string{"RULE:broken": "sasl.kerberos.principal.to.local.rules", "DEFAULT": "/no/such/keytab"} {
		err := alterAll(x.Listener("SASL_PLAINTEXT"), &config.Layers{Static: x.cfg.Settings, Broker: map[string]string{
			"sasl.enabled.mechanisms":                              "PLAIN,GSSAPI",
			"listener.name.sasl_plaintext.gssapi.sasl.jaas.config": `com.sun.security.auth.module.Krb5LoginModule required keyTab="/no/such/keytab";`,
			"sasl.kerberos.principal.to.local.rules":               rules,
		}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one about %s", rules, err, want)
		}
	}
}

// A client with ALTER_CONFIGS can enable OAUTHBEARER, but only with the keys that the operator of
// the broker has named. Otherwise the broker would send requests and read files for that client
// (CVE-2025-27817).
func TestClientsCannotNameTheURLOfKeys(t *testing.T) {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	defer server.Close()
	x, _, err := open(t, "", "listeners=SASL_PLAINTEXT://127.0.0.1:0 security.inter.broker.protocol=SASL_PLAINTEXT sasl.enabled.mechanisms=PLAIN "+
		"sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainModule)
	if err != nil {
		t.Fatal(err)
	}
	const own = "listener.name.sasl_plaintext."
	for _, key := range []string{"", own, own + "oauthbearer."} {
		err := alterAll(x.Listener("SASL_PLAINTEXT"), &config.Layers{Static: x.cfg.Settings, Broker: map[string]string{
			own + "sasl.enabled.mechanisms":                        "PLAIN,OAUTHBEARER",
			own + "oauthbearer.sasl.jaas.config":                   "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
			own + "oauthbearer.sasl.server.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
			key + "sasl.oauthbearer.jwks.endpoint.url":             server.URL,
		}})
		if err == nil || !strings.Contains(err.Error(), "jwks.endpoint.url") || asked.Load() > 0 {
			t.Errorf("%q: the server got %d requests, error %v", key, asked.Load(), err)
		}
	}
}

// A token issuer that does not answer must not delay the metadata of the broker.
func TestSilentIssuer(t *testing.T) {
	release, gaveUp := make(chan struct{}), atomic.Bool{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-release:
		case <-r.Context().Done():
			gaveUp.Store(true)
		}
		_, _ = io.WriteString(w, `{"keys":[]}`)
	}))
	defer server.Close()
	const own = "listener.name.sasl_plaintext."
	x, _, err := open(t, "", "listeners=SASL_PLAINTEXT://127.0.0.1:0 security.inter.broker.protocol=SASL_PLAINTEXT sasl.enabled.mechanisms=PLAIN "+
		"sasl.mechanism.inter.broker.protocol=PLAIN sasl.oauthbearer.expected.audience=a sasl.oauthbearer.expected.issuer=i sasl.oauthbearer.jwks.endpoint.url="+server.URL,
		own+"plain.sasl.jaas.config="+plainModule,
		own+"oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
		own+"oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler")
	if err != nil {
		t.Fatal(err)
	}
	both := "PLAIN,OAUTHBEARER"
	img, delta, err := controller.Merge(controller.NewImage(), []controller.Record{
		&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: own + "sasl.enabled.mechanisms", Value: &both},
	}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	x.Follow(1)(nil, img, delta)
	if gaveUp.Load() {
		t.Error("the metadata waited until the request to the issuer timed out")
	}
	close(release)
	x.altering[1].Lock() // the change is complete
	defer x.altering[1].Unlock()
	x.Close()
}

func alterAll(l *Listener, layers *config.Layers) error {
	return errors.Join(l.alterTLS(layers), l.alterSASL(layers))
}
