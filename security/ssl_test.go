package security

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/security/securitytest"
)

// settings makes a Setting of name=value words.
func settings(words ...string) Setting {
	m := map[string]string{}
	for _, w := range words {
		k, v, _ := strings.Cut(w, "=")
		m[k] = v
	}
	return func(name string) (string, bool) { v, ok := m[name]; return v, ok }
}

func mustSSL(t *testing.T, words ...string) *SSL {
	t.Helper()
	s, err := NewSSL(settings(words...))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mustServer(t *testing.T, s *SSL) *tls.Config {
	t.Helper()
	c, err := s.Server()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// javaStores are stores that keytool made, for the host kafka.test.
func javaStores(kind, suffix, keyPassword string) []string {
	out := []string{
		"ssl.keystore.type=" + kind, "ssl.keystore.location=keystore/testdata/keys." + suffix, "ssl.keystore.password=changeit",
		"ssl.truststore.type=" + kind, "ssl.truststore.location=keystore/testdata/trust." + suffix, "ssl.truststore.password=changeit",
	}
	if keyPassword != "" {
		out = append(out, "ssl.key.password="+keyPassword)
	}
	return out
}

func TestSSLWithJavaStores(t *testing.T) {
	for _, stores := range [][]string{javaStores("PKCS12", "p12", ""), javaStores("JKS", "jks", "secret2")} {
		for _, version := range []string{"TLSv1.2", "TLSv1.3", "TLSv1.2,TLSv1.3"} {
			server := mustSSL(t, append(stores, "ssl.client.auth=required", "ssl.enabled.protocols="+version)...)
			client := mustSSL(t, stores...).Client("kafka.test")
			if name, s, c := talk(t, mustServer(t, server), client); s != nil || c != nil || name != "one" {
				t.Errorf("%s %s: %q, %v, %v", stores[0], version, name, s, c)
			}
		}
	}
}

func TestClientAuth(t *testing.T) {
	dir := t.TempDir()
	ca, other := securitytest.NewCA(t, dir, "ca"), securitytest.NewCA(t, dir, "other")
	pem := func(c *securitytest.CA, name string, hosts ...string) string {
		cert, key := c.Issue(t, name, hosts...)
		return "ssl.keystore.location=" + joined(t, cert, key)
	}
	trust := []string{"ssl.keystore.type=PEM", "ssl.truststore.type=PEM", "ssl.truststore.location=" + ca.File}
	server, alice, mallory := pem(ca, "server", "kafka.test"), pem(ca, "alice"), pem(other, "mallory")
	for _, c := range []struct {
		auth, client, want string
		ok                 bool
	}{
		{"none", alice, "", true}, {"none", "", "", true}, {"none", mallory, "", true},
		{"requested", alice, "alice", true}, {"requested", "", "", true},
		{"required", alice, "alice", true}, {"required", "", "", false},
	} {
		name, s, cl := talk(t, mustServer(t, mustSSL(t, append(trust, server, "ssl.client.auth="+c.auth)...)), mustSSL(t, append(trust, c.client)...).Client("kafka.test"))
		if (s == nil && cl == nil) != c.ok || c.ok && name != c.want {
			t.Errorf("%s, client %q: %q, %v, %v", c.auth, c.client, name, s, cl)
		}
	}
	// A client that shows a certificate of another authority is refused, also where none is needed.
	for _, auth := range []string{"requested", "required"} {
		forced := mustSSL(t, append(trust, mallory)...).Client("kafka.test")
		cert := mustSSL(t, append(trust, mallory)...).state.Load().keys[0]
		forced.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
		if _, s, c := talk(t, mustServer(t, mustSSL(t, append(trust, server, "ssl.client.auth="+auth)...)), forced); s == nil && c == nil {
			t.Errorf("%s: a certificate of another authority is taken", auth)
		}
	}
}

// joined writes certificate and key into one file, as Kafka wants PEM.
func joined(t *testing.T, files ...string) string {
	t.Helper()
	var all []byte
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	name := files[0] + ".store"
	if err := os.WriteFile(name, all, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestClientChecksHostName(t *testing.T) {
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	trust := []string{"ssl.keystore.type=PEM", "ssl.truststore.type=PEM", "ssl.truststore.location=" + ca.File}
	for _, c := range []struct {
		cn, san, host, algorithm string
		ok                       bool
	}{
		{"server", "kafka.test", "kafka.test", "https", true},
		{"server", "kafka.test", "evil.test", "https", false},
		// The common name counts only without alternative names.
		{"server", "kafka.test", "server", "https", false},
		{"kafka.test", "", "kafka.test", "https", true},
		{"kafka.test", "", "evil.test", "https", false},
		{"server", "kafka.test", "evil.test", "", true},
	} {
		var hosts []string
		if c.san != "" {
			hosts = []string{c.san}
		}
		cert, key := ca.Issue(t, c.cn, hosts...)
		server := mustServer(t, mustSSL(t, append(trust, "ssl.keystore.location="+joined(t, cert, key))...))
		client := mustSSL(t, append(trust, "ssl.endpoint.identification.algorithm="+c.algorithm)...).Client(c.host)
		if _, s, cl := talk(t, server, client); (s == nil && cl == nil) != c.ok {
			t.Errorf("%+v: %v, %v", c, s, cl)
		}
	}
}

// Stores that are replaced are used from the next connection on. Stores that cannot be read leave
// the old ones in use.
func TestSSLReloads(t *testing.T) {
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	store := filepath.Join(dir, "store")
	replace := func(name, host string) {
		cert, key := ca.Issue(t, name, host)
		if err := os.Rename(joined(t, cert, key), store); err != nil {
			t.Fatal(err)
		}
	}
	replace("server", "kafka.test")
	server := mustSSL(t, "ssl.keystore.type=PEM", "ssl.keystore.location="+store)
	var reloads []error
	server.Reloaded = func(err error) { reloads = append(reloads, err) }
	config := mustServer(t, server)
	serial := func() string {
		var got string
		client := mustSSL(t, "ssl.truststore.type=PEM", "ssl.truststore.location="+ca.File).Client("kafka.test")
		check := client.VerifyConnection
		client.VerifyConnection = func(s tls.ConnectionState) error { got = s.PeerCertificates[0].SerialNumber.String(); return check(s) }
		if _, s, c := talk(t, config, client); s != nil || c != nil {
			t.Fatal(s, c)
		}
		return got
	}
	first := serial()
	if serial() != first || len(reloads) > 0 {
		t.Fatal("read again without a change", reloads)
	}
	replace("server", "kafka.test")
	second := serial()
	if second == first || len(reloads) != 1 || reloads[0] != nil {
		t.Errorf("the new certificate is not used: %v", reloads)
	}
	if err := os.WriteFile(store, []byte("half a file"), 0o600); err != nil {
		t.Fatal(err)
	}
	if first, again := serial(), serial(); first != second || again != second || len(reloads) != 2 || reloads[1] == nil || !strings.Contains(reloads[1].Error(), store) {
		t.Errorf("a store that cannot be read: %v", reloads)
	}
	replace("another", "kafka.test")
	if serial() != second || len(reloads) != 3 || !strings.Contains(reloads[2].Error(), "ssl.allow.dn.changes") {
		t.Errorf("a certificate of another name: %v", reloads)
	}
	allowed := settings("ssl.keystore.type=PEM", "ssl.keystore.location="+store, "ssl.allow.dn.changes=true")
	if err := server.Alter(allowed); err != nil || serial() == second {
		t.Errorf("a new name that is allowed: %v", err)
	}
	if err := server.Alter(settings()); err == nil {
		t.Error("the key store was removed")
	}
}

func TestSSLSettingsRefused(t *testing.T) {
	for words, want := range map[string]string{
		"ssl.keystore.location=/none/k":                                                "ssl.keystore.password",
		"ssl.keystore.location=/none/k ssl.keystore.password=hush":                     "ssl.keystore.location",
		"ssl.keystore.password=hush":                                                   "without ssl.keystore.location",
		"ssl.truststore.password=hush":                                                 "without ssl.truststore.location",
		"ssl.truststore.location=/none/t":                                              "/none/t",
		"ssl.keystore.type=BKS":                                                        "ssl.keystore.type",
		"ssl.keystore.key=hush":                                                        "together",
		"ssl.keystore.key=hush ssl.keystore.certificate.chain=x":                       "ssl.keystore.type=PEM",
		"ssl.keystore.type=PEM ssl.keystore.key=hush ssl.keystore.certificate.chain=x": "no certificate",
		"ssl.keystore.type=PEM ssl.keystore.password=hush":                             "ssl.key.password",
		"ssl.client.auth=maybe":                                                        "none, requested or required",
		"ssl.enabled.protocols=TLSv1.4":                                                "TLSv1.4",
		"ssl.enabled.protocols=TLSv1.1,SSLv3":                                          "none of them is secure; use",
		"ssl.protocol=GOST":                                                            "ssl.protocol",
		"ssl.cipher.suites=AES":                                                        `"AES"`,
		"ssl.cipher.suites=TLS_DHE_RSA_WITH_AES_256_GCM_SHA384":                        "allows none of these",
		"ssl.cipher.suites=TLS_AES_128_GCM_SHA256 ssl.enabled.protocols=TLSv1.2":       "allows none of these",
		"ssl.endpoint.identification.algorithm=LDAPS":                                  "LDAPS",
	} {
		_, err := NewSSL(settings(strings.Fields(words)...))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v; want %q", words, err, want)
		}
	}
	if _, err := mustSSL(t).Server(); err == nil {
		t.Error("a listener without a certificate")
	}
}

func TestCipherSuites(t *testing.T) {
	const old, modern = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_AES_128_GCM_SHA256"
	for _, c := range []struct {
		suites   string
		min, max uint16
		notes    string
	}{
		{"", tls.VersionTLS12, tls.VersionTLS13, ""},
		{old, tls.VersionTLS12, tls.VersionTLS12, ""},
		{modern, tls.VersionTLS13, tls.VersionTLS13, "always offers all three"},
		{old + "," + modern + ",TLS_DHE_RSA_WITH_AES_256_GCM_SHA384", tls.VersionTLS12, tls.VersionTLS13, "not supported by Weir: TLS_DHE"},
		{"SSL_RSA_WITH_3DES_EDE_CBC_SHA", tls.VersionTLS12, tls.VersionTLS12, ""},
	} {
		s := mustSSL(t, "ssl.cipher.suites="+c.suites)
		v := s.state.Load().version
		if v.min != c.min || v.max != c.max || !strings.Contains(strings.Join(s.Notes(), "\n"), c.notes) || c.notes == "" && len(s.Notes()) > 0 {
			t.Errorf("%s: %+v, %q", c.suites, v, s.Notes())
		}
	}
	if got := mustSSL(t, "ssl.enabled.protocols=TLSv1.1,TLSv1.2").Notes(); len(got) != 1 {
		t.Errorf("%q", got)
	}
}
