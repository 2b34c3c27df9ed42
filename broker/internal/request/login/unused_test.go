package login

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/security/securitytest"
)

const stores = "../../../../security/keystore/testdata/"

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	data, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTrustStoreWithoutTrustedCertificates(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	pair, err := tls.LoadX509KeyPair(ca.Issue(t, "client"))
	if err != nil {
		t.Fatal(err)
	}
	for remedy, store := range map[string]string{
		"keytool -importcert":         "stores/openssl-nokeys.p12 ssl.truststore.password=changeit",
		"set ssl.truststore.password": "trust.p12",
	} {
		sets := "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0 ssl.keystore.type=PEM ssl.keystore.location=" +
			ca.KeyStore(t) + " ssl.truststore.location=" + stores + store
		if _, _, err := open(t, "", sets, "inter.broker.listener.name=SSL"); err == nil || !strings.Contains(err.Error(), remedy) {
			t.Errorf("%s between brokers: %v", store, err)
		}
		x, log, err := open(t, "", sets)
		if err != nil || !strings.Contains(log, remedy) {
			t.Fatalf("%s: error %v, log %q", store, err, log)
		}
		l := x.Listener("SSL")
		if _, err := shake(t, l, &tls.Config{}); err != nil {
			t.Errorf("%s: %v", store, err)
		}

		if err := l.alterTLS(&config.Layers{Static: x.cfg.Settings, Broker: map[string]string{"ssl.client.auth": "required"}}); err != nil {
			t.Fatal(err)
		}
		for _, shown := range [][]tls.Certificate{nil, {pair}} {
			if _, err := shake(t, l, &tls.Config{Certificates: shown}); err == nil {
				t.Errorf("%s: a client with %d certificates is connected", store, len(shown))
			}
		}
		if trustsAny(t, l) {
			t.Errorf("%s: the system's authorities are trusted", store)
		}
	}
}

func trustsAny(t *testing.T, l *Listener) bool {
	t.Helper()
	c, err := l.TLS().GetConfigForClient(nil)
	if err != nil {
		t.Fatal(err)
	}
	return !c.ClientCAs.Equal(x509.NewCertPool())
}

func TestReloadFillsButNeverEmptiesTrustStore(t *testing.T) {
	file := filepath.Join(t.TempDir(), "trust.p12")
	copyFile(t, stores+"stores/openssl-nokeys.p12", file)
	x, _, err := open(t, "", "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0 ssl.keystore.location="+stores+"keys.p12 "+
		"ssl.keystore.password=changeit ssl.truststore.password=changeit", "ssl.truststore.location="+file)
	if err != nil {
		t.Fatal(err)
	}
	for _, next := range []string{"trust.p12", "stores/openssl-nokeys.p12"} {
		copyFile(t, stores+next, file)
		if !trustsAny(t, x.Listener("SSL")) {
			t.Errorf("no authority is trusted after a change to %s", next)
		}
	}
}

func TestClientListenerWithoutKeyStore(t *testing.T) {
	x, log, err := open(t, "", "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0")
	if err != nil || !strings.Contains(log, "admits no client") {
		t.Fatalf("error %v, log %q", err, log)
	}
	if _, err := shake(t, x.Listener("SSL"), &tls.Config{}); err == nil {
		t.Error("a client is connected")
	}
}

func TestMechanismWithoutLoginModule(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(file, []byte("KafkaServer { "+plainModule+" };"), 0o600); err != nil {
		t.Fatal(err)
	}
	const sets = "process.roles=broker,controller listeners=PLAINTEXT://127.0.0.1:0,C://127.0.0.1:0,OUT://127.0.0.1:0 " +
		"controller.listener.names=C listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT " +
		"sasl.enabled.mechanisms=OAUTHBEARER,PLAIN,GSSAPI,DIGEST-MD5 listener.name.out.sasl.enabled.mechanisms=OAUTHBEARER " +
		"sasl.mechanism.controller.protocol="
	if _, _, err := open(t, file, sets+"OAUTHBEARER"); err == nil {
		t.Error("the node starts without the controllers' mechanism")
	}
	x, log, err := open(t, file, sets+"PLAIN")
	if err != nil {
		t.Fatal(err)
	}
	l := x.Listener("C")
	for _, name := range []string{"OAUTHBEARER", "GSSAPI", "DIGEST-MD5"} {
		if l.Begin(name) != nil || !strings.Contains(log, "does not offer the SASL mechanism "+name) {
			t.Errorf("%s is offered, or missing in the log %q", name, log)
		}
	}
	if out := x.Listener("OUT"); !out.HasSASL() || len(out.Mechanisms()) > 0 {
		t.Error("a listener without usable mechanisms admits clients")
	}
	for _, change := range []struct {
		key, value string
		isRejected bool
		offered    []string
	}{
		{"plain.sasl.jaas.config", plainModule, false, []string{"PLAIN"}},
		{"sasl.enabled.mechanisms", "PLAN,SCRAM-SHA-256", true, []string{"PLAIN"}},
		{"sasl.enabled.mechanisms", "GSSAPI", true, []string{"PLAIN"}},
		{"oauthbearer.sasl.jaas.config", moduleOf["OAUTHBEARER"] + " required;", false, []string{"OAUTHBEARER", "PLAIN"}},
	} {
		err := l.alterSASL(&config.Layers{Static: x.cfg.Settings, Broker: map[string]string{"listener.name.c." + change.key: change.value}})
		if (err != nil) != change.isRejected || !slices.Equal(l.Mechanisms(), change.offered) {
			t.Errorf("%s: error %v, mechanisms %q", change.key, err, l.Mechanisms())
		}
	}
}

func TestUnknownIdentificationAlgorithm(t *testing.T) {
	const sets = "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0 ssl.keystore.location=" + stores + "keys.p12 " +
		"ssl.keystore.password=changeit ssl.endpoint.identification.algorithm=none"
	if _, log, err := open(t, "", sets); err != nil || !strings.Contains(log, "algorithm=none") {
		t.Errorf("error %v, log %q", err, log)
	}
	if _, _, err := open(t, "", sets, "inter.broker.listener.name=SSL"); err == nil {
		t.Error("it is accepted between brokers")
	}
}
