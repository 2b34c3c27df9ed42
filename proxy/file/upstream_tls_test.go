package file

import (
	"crypto/tls"
	"net"
	"os"
	"strings"
	"testing"

	"weir/security"
	"weir/security/securitytest"
)

const (
	oneCluster  = "clusters:\n- name: c\n  upstream: [\"127.0.0.1:1\"]\n  listen: 127.0.0.1:0\n"
	plainClient = "sasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
		`required username="u" password="p";`
)

// settingsFile returns the value of a key such as upstream-sasl.
func settingsFile(t *testing.T, lines ...string) string {
	return "{settings-file: " + properties(t, append(lines, plainClient)...) + "}"
}

// Each kind of upstream uses TLS if upstream-tls or a settings file asks for it, unless upstream-tls is false.
func TestRequestsForUpstreamTLS(t *testing.T) {
	secured := settingsFile(t, "security.protocol=sasl_ssl ")
	for keys, want := range map[string]bool{
		"":                          false,
		"upstream-tls:":             true,
		"upstream-tls: true":        true,
		`upstream-tls: "true"`:      true,
		"upstream-tls: {}":          true,
		"upstream-tls: false":       false,
		"upstream-sasl: " + secured: true,
		"upstream-tls: false, upstream-sasl: " + secured:                                                      false,
		"upstream-sasl: " + settingsFile(t, "ssl.truststore.location=missing"):                                false,
		"upstream-sasl: " + settingsFile(t, "security.protocol=SASL_PLAINTEXT", "ssl.keystore.location=none"): false,
	} {
		keys = strings.ReplaceAll(keys, "upstream-tls: false, ", "upstream-tls: false\n")
		indented := func(by string) string { return by + strings.ReplaceAll(keys, "\n", "\n"+by) + "\n" }
		f, err := Read(write(t, "state: "+t.TempDir()+"\n"+oneCluster+indented("  ")+
			"  standby:\n    upstream: [\"127.0.0.1:2\"]\n"+indented("    ")+
			"- name: routed\n  upstream: [\"127.0.0.1:1\"]\n  listen: 127.0.0.1:0\n  mode: single\n"+
			"  routes:\n  - topics: [t]\n    upstream: [\"127.0.0.1:3\"]\n"+indented("    ")))
		if err != nil {
			t.Errorf("%s: %v", keys, err)
			continue
		}
		for kind, got := range map[string]*security.TLS{"cluster": f.Clusters[0].UpstreamTLS,
			"standby": f.Clusters[0].Standby.UpstreamTLS, "route": f.Clusters[1].Routes[0].UpstreamTLS} {
			if (got != nil) != want {
				t.Errorf("%q: the %s has TLS: %t", keys, kind, got != nil)
			}
		}
		// server-name is valid only with TLS.
		err = Check(write(t, oneCluster+"  filters:\n  - shadow:\n      topics: [t]\n      upstream: [\"127.0.0.1:4\"]\n"+
			"      broker-addresses: [{advertised: \"a:1\", connect-to: \"127.0.0.1:4\", server-name: a}]\n"+indented("      ")))
		if (err == nil) != want || err != nil && !strings.Contains(err.Error(), "needs upstream-tls") {
			t.Errorf("%q in the shadow filter: %v", keys, err)
		}
	}
	for _, key := range []string{"switch-sasl", "tokens-sasl"} {
		f, err := Read(write(t, "state: "+t.TempDir()+"\n"+oneCluster+"  standby: {upstream: [\"127.0.0.1:2\"]}\n  "+key+": "+secured))
		if err != nil || f.Clusters[0].UpstreamTLS == nil || f.Clusters[0].Standby.UpstreamTLS == nil {
			t.Errorf("the password of %s is sent without TLS, or: %v", key, err)
		}
	}
}

// The ssl.* configs of a settings file apply, unless upstream-tls replaces them.
func TestStoresOfSettingsFile(t *testing.T) {
	ca, other := securitytest.NewCA(t, t.TempDir(), "ca"), securitytest.NewCA(t, t.TempDir(), "other")
	cert, key := ca.Issue(t, "broker", "broker.test")
	broker, err := security.LoadTLS(security.TLSFiles{Cert: cert, Key: key, CA: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	server, _ := broker.Server()
	store := ca.KeyStore(t)
	const pem, anyHost = "ssl.truststore.type=PEM\nssl.keystore.type=PEM\n", "\nssl.endpoint.identification.algorithm="
	trust, keys := "ssl.truststore.location="+ca.File, "\nssl.keystore.location="+store
	for _, x := range []struct{ upstreamTLS, configs, host, want string }{
		{"", trust + keys, "broker.test", ""},
		{"", trust + keys, "other.test", "other.test"},
		{"", trust + keys + anyHost, "other.test", ""},
		{"", trust, "broker.test", "provide a certificate"},
		{"", "ssl.truststore.location=" + other.File + keys + anyHost, "broker.test", "unknown authority"},
		{"true", trust + keys, "broker.test", ""},
		{"{server-name: broker.test}", trust + keys, "other.test", ""},
		{"{ca: " + ca.File + "}", "ssl.truststore.location=missing" + keys, "broker.test", ""},
		{"{ca: " + ca.File + "}", keys + anyHost, "other.test", "other.test"},
		{"{cert: " + cert + ", key: " + key + "}", trust + "\nssl.keystore.location=missing", "broker.test", ""},
	} {
		text := oneCluster + "  upstream-sasl: " + settingsFile(t, "security.protocol=SASL_SSL", pem+x.configs)
		if x.upstreamTLS != "" {
			text += "\n  upstream-tls: " + x.upstreamTLS
		}
		f, err := Read(write(t, text))
		if err != nil {
			t.Fatalf("%+v: %v", x, err)
		}
		if got := handshake(t, f.Clusters[0].UpstreamTLS.Client(x.host), server); (got == "") != (x.want == "") || !strings.Contains(got, x.want) {
			t.Errorf("%+v: the handshake has the error %q", x, got)
		}
	}
	f, err := Read(write(t, oneCluster+"  upstream-sasl: "+settingsFile(t, "security.protocol=SASL_SSL", pem+trust+keys)))
	if err != nil || os.WriteFile(store, nil, 0o600) != nil || f.CurrentState() == f.ReadState() {
		t.Errorf("a changed key store causes no reload, or: %v", err)
	}
}

// handshake returns the errors of both sides of a TLS handshake.
func handshake(t *testing.T, client, server *tls.Config) (failures string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	accepted := make(chan error)
	go func() {
		nc, err := l.Accept()
		if err == nil {
			defer nc.Close()
			err = tls.Server(nc, server).Handshake()
		}
		accepted <- err
	}()
	if nc, err := tls.Dial("tcp", l.Addr().String(), client); err != nil {
		failures = err.Error()
	} else {
		defer nc.Close()
	}
	if err := <-accepted; err != nil {
		failures += err.Error()
	}
	return failures
}

// A request for security that cannot take effect prevents the start.
func TestIncompleteSecurity(t *testing.T) {
	cert, key := securitytest.NewCA(t, t.TempDir(), "ca").Issue(t, "proxy", "proxy.test")
	listener := func(line string) string {
		return "sasl: {mechanisms: [OAUTHBEARER], settings-file: " + properties(t, line) + "}"
	}
	for keys, want := range map[string]string{
		"tls:":           "tls has no value",
		"sasl: null":     "sasl has no value",
		"upstream-sasl:": "upstream-sasl has no value",
		"switch-sasl:":   "switch-sasl has no value",
		"tokens-sasl:":   "tokens-sasl has no value",
		"sasl: {users: [{name: a, password: b}], ldap: }":                                                                     "ldap has no value",
		"standby: {upstream: [\"127.0.0.1:2\"], upstream-sasl: }":                                                             "upstream-sasl has no value",
		"routes: [{topics: [t], upstream: [\"127.0.0.1:2\"], upstream-sasl: }]":                                               "upstream-sasl has no value",
		"filters: [shadow: {topics: [t], upstream: [\"127.0.0.1:2\"], upstream-sasl: }]":                                      "upstream-sasl has no value",
		"sasl: {mechanisms: [OAUTHBEARER], settings-file: " + properties(t, "sasl.oauthbearer.jwt.validator.class=a.B") + "}": "cannot load Java",
		"sasl: {mechanisms: [OAUTHBEARER], settings-file: " + properties(t, "sasl.server.callback.handler.class=a.B") + "}":   "cannot load Java",
		listener("principal.builder.class=a.B"):                                                                               "cannot load Java",
		listener("listener.name.x.oauthbearer.sasl.server.callback.handler.class=a.B"):                                        "cannot load Java",
		listener("listener.name.x.oauthbearer.sasl.oauthbearer.expected.audience=kafka"):                                      "set sasl.oauthbearer.expected.audience",

		"upstream-tls: maybe": "want true, false, or a mapping",
		`upstream-tls: ""`:    "want true, false, or a mapping",
		"tls: {cert: " + cert + ", key: " + key + ", client-auth: required}":                                     "required needs ca",
		"upstream-sasl: " + settingsFile(t, "security.protocol=SASL_TLS"):                                        "SASL_TLS is invalid",
		"upstream-sasl: " + settingsFile(t, "security.protocol=SASL_SSL", "ssl.truststore.location=missing.jks"): "missing.jks",
	} {
		if _, err := Read(write(t, oneCluster+"  "+keys+"\n")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}
