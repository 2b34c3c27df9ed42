package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/security/securitytest"
)

const (
	plainUsers = `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="hush" ` +
		`user_admin="hush" username="admin" password="hush";`
	alice = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"alice\" " +
		"password=\"hush\";"
	stranger = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"alice\" " +
		"password=\"hush-hush\";"
	scram = "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"alice\" " +
		"password=\"hush\";"
)

// store issues a certificate for localhost and returns a PEM file with it and its key.
func store(t *testing.T, ca *securitytest.CA, host string) string {
	t.Helper()
	cert, key := ca.Issue(t, host, host)
	var all []byte
	for _, file := range []string{cert, key} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	file := filepath.Join(t.TempDir(), "store.pem")
	if err := os.WriteFile(file, all, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// secured starts a broker with a single listener, which has the name and the security protocol of
// its argument, and advertises localhost:9092.
func secured(t *testing.T, protocol string, set ...brokertest.Option) *broker.Broker {
	t.Helper()
	ca := securitytest.NewCA(t, t.TempDir(), "broker-ca")
	return brokertest.Start(t, append([]brokertest.Option{
		brokertest.Set("listeners", protocol+"://127.0.0.1:0"), brokertest.Set("advertised.listeners",
			protocol+"://localhost:9092"),
		brokertest.Set("security.inter.broker.protocol", protocol),
		brokertest.Set("ssl.keystore.type", "PEM"), brokertest.Set("ssl.keystore.location", store(t, ca, "localhost")),
		brokertest.Set("ssl.truststore.type", "PEM"), brokertest.Set("ssl.truststore.location", ca.File),
		brokertest.Set("sasl.enabled.mechanisms", "PLAIN"), brokertest.Set("sasl.mechanism.inter.broker.protocol",
			"PLAIN"),
		brokertest.Set("listener.name."+strings.ToLower(protocol)+".plain.sasl.jaas.config", plainUsers),
	}, set...)...)
}

func TestTLS(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	other := securitytest.NewCA(t, t.TempDir(), "other")
	start := func(host string, set ...brokertest.Option) view {
		return home(secured(t, "SSL", append([]brokertest.Option{
			brokertest.Set("ssl.keystore.location", store(t, ca, host)), brokertest.Set("ssl.truststore.location",
				ca.File),
			brokertest.Set("ssl.endpoint.identification.algorithm", ""),
		}, set...)...).Addr())
	}
	trusts := func(ca *securitytest.CA) string {
		return "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=" + ca.File
	}
	named := start("localhost")
	unnamed := start("kafka")
	picky := start("localhost", brokertest.Set("ssl.client.auth", "required"))
	for name, s := range map[string]setup{
		"the port is plain": {view: home(brokertest.Start(t).Addr()), properties: trusts(ca),
			want: TLSOnPlainPort, change: "security.protocol=PLAINTEXT"},
		"the client is plain": {view: named, want: PlainOnTLSPort, change: "security.protocol=SSL"},
		"another authority": {view: named, properties: trusts(other), want: Untrusted,
			change: "ssl.truststore.location"},
		"another name": {view: unnamed, properties: trusts(ca), want: CertificateName,
			change: "advertised.listeners"},
		"no certificate": {view: picky, properties: trusts(ca), want: ClientCertificate,
			change: "ssl.keystore.location"},
		"no TLS version in common": {view: start("localhost", brokertest.Set("ssl.enabled.protocols", "TLSv1.3")),
			properties: trusts(ca) + "\nssl.protocol=TLSv1.2\nssl.enabled.protocols=TLSv1.2",
			want:       TLSVersions, change: "ssl.enabled.protocols"},
	} {
		t.Run(name, func(t *testing.T) { s.check(t) })
	}
}

func TestLogins(t *testing.T) {
	v := home(secured(t, "SASL_PLAINTEXT").Addr())
	plain := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	for name, s := range map[string]setup{
		"none":             {view: v, want: LoginMissing, change: "security.protocol=SASL_PLAINTEXT"},
		"a wrong password": {view: v, properties: plain + stranger, want: LoginRefused, change: "sasl.jaas.config"},
		"another mechanism": {view: v, properties: "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n" +
			scram, want: LoginMechanism, change: "sasl.mechanism"},
		"to a port without": {view: home(brokertest.Start(t).Addr()), properties: plain + alice, want: LoginUnexpected,
			change: "security.protocol=PLAINTEXT"},
		"without TLS": {view: home(secured(t, "SASL_SSL").Addr()), properties: plain + alice, want: PlainOnTLSPort,
			change: "security.protocol=SASL_SSL"},
	} {
		t.Run(name, func(t *testing.T) { s.check(t) })
	}
}

// The doctor logs in with bearer tokens, and says why it gets none.
func TestBearer(t *testing.T) {
	issuer := securitytest.NewIssuer(t, "app", "hush")
	const kafka = "org.apache.kafka.common.security.oauthbearer."
	const module = "sasl.jaas.config=" + kafka + "OAuthBearerLoginModule required "
	const unsigned = `unsecuredLoginStringClaim_sub="admin";`
	b := secured(t, "SASL_PLAINTEXT", brokertest.Set("sasl.enabled.mechanisms", "PLAIN,OAUTHBEARER"),
		brokertest.Set("listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config", kafka+"OAuthBearerLoginModule required;"),
		brokertest.Set("listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class", kafka+"OAuthBearerValidatorCallbackHandler"),
		brokertest.Set("sasl.oauthbearer.jwks.endpoint.url", issuer.KeysURL()),
		brokertest.Set("sasl.oauthbearer.expected.audience", "kafka"),
		brokertest.Set("sasl.oauthbearer.expected.issuer", issuer.URL))
	client := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=" +
		issuer.TokenURL() + "\n"
	fetched := client + "sasl.login.callback.handler.class=" + kafka + "OAuthBearerLoginCallbackHandler\n"
	v := home(b.Addr())
	for name, s := range map[string]setup{
		"no token":       {view: v, properties: fetched + module + `clientId="app" clientSecret="hush-hush";`, want: LoginUnprepared, change: "sasl.*"},
		"unsigned token": {view: v, properties: client + module + unsigned, want: LoginRefused, change: "expected.audience"},
	} {
		t.Run(name, func(t *testing.T) { s.check(t) })
	}
}
