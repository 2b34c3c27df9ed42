package login

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/config"
	"weir/controller"
	"weir/internal/testkit/testenv"
	"weir/security/securitytest"
)

// open reads settings, which have spaces between them, and then those in more.
func open(t *testing.T, file, sets string, more ...string) (*Logins, string, error) {
	t.Helper()
	source, err := config.FromSets(append(testenv.Fields(sets), more...))
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	log := &strings.Builder{}
	x, err := Open(t.Context(), Config{Settings: static, File: file, Log: slog.New(slog.NewTextHandler(log, nil)), Now: time.Now})
	return x, log.String(), err
}

const plainModule = `org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="hush" user_u="hush";`

// An error at start names the listener, the setting and the file, and holds no secret.
func TestOpenRefuses(t *testing.T) {
	dir := t.TempDir()
	noModule := filepath.Join(dir, "jaas.conf")
	if err := os.WriteFile(noModule, []byte("KafkaServer { "+plainModule+" };"), 0o600); err != nil {
		t.Fatal(err)
	}
	const saslListener = "listeners=SASL_PLAINTEXT://127.0.0.1:1 security.inter.broker.protocol=SASL_PLAINTEXT "
	const jaas = "listener.name.sasl_plaintext.plain.sasl.jaas.config="
	for _, test := range []struct {
		name, file, sets string
		more             []string
		want             []string
	}{
		{"Kerberos by default", "", saslListener, nil, []string{"listener SASL_PLAINTEXT", "GSSAPI", "sasl.enabled.mechanisms"}},
		{"no login module", "", saslListener + "sasl.enabled.mechanisms=PLAIN", nil, []string{jaas[:len(jaas)-1], "KAFKA_OPTS"}},
		{"no such file", filepath.Join(dir, "none"), saslListener + "sasl.enabled.mechanisms=PLAIN", nil, []string{"java.security.auth.login.config", filepath.Join(dir, "none")}},
		{"not in the file", noModule, saslListener + "sasl.enabled.mechanisms=OAUTHBEARER", nil, []string{noModule, "OAuthBearerLoginModule"}},
		{"another mechanism's module", "", saslListener + "sasl.enabled.mechanisms=SCRAM-SHA-256",
			[]string{"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=" + plainModule}, []string{"SCRAM-SHA-256 needs ScramLoginModule"}},
		{"a class of the operator's", "", saslListener + "sasl.enabled.mechanisms=PLAIN sasl.server.callback.handler.class=com.example.LDAP", []string{jaas + plainModule}, []string{"com.example.LDAP"}},
		{"no certificate", "", "listeners=SSL://127.0.0.1:1 security.inter.broker.protocol=SSL", nil, []string{"listener SSL", "ssl.keystore.location"}},
		{"no such key store", "", "listeners=SSL://127.0.0.1:1 security.inter.broker.protocol=SSL ssl.keystore.type=PEM ssl.keystore.location=" + filepath.Join(dir, "none"), nil,
			[]string{"ssl.keystore.location", filepath.Join(dir, "none")}},
	} {
		_, log, err := open(t, test.file, test.sets, test.more...)
		if err == nil {
			t.Errorf("%s: no error", test.name)
			continue
		}
		for _, want := range test.want {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q lacks %q", test.name, err, want)
			}
		}
		if strings.Contains(err.Error()+log, "hush") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %q, log %q", test.name, err, log)
		}
	}
}

// The login configuration file of a Kafka broker often has the module of one mechanism only. Users
// of SCRAM are in the metadata.
func TestFileWithoutScramLoginModule(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(file, []byte("KafkaServer { "+plainModule+" };"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, err := open(t, file, "listeners=SASL_PLAINTEXT://127.0.0.1:1 security.inter.broker.protocol=SASL_PLAINTEXT "+
		"sasl.mechanism.inter.broker.protocol=PLAIN sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256")
	if err != nil {
		t.Error(err)
	}
}

// The listeners of this node do not need the login configuration file, so its mistakes do not
// matter. Kafka does not read it either.
func TestFileThatNoListenerNeeds(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	for _, text := range []string{"KafkaServer { };", "KafkaServer {"} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		const plain = "listeners=SASL_PLAINTEXT://127.0.0.1:1 security.inter.broker.protocol=SASL_PLAINTEXT sasl.mechanism.inter.broker.protocol=PLAIN sasl.enabled.mechanisms=PLAIN"
		if _, _, err := open(t, file, plain, "listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainModule); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		if _, _, err := open(t, file, plain); err == nil || !strings.Contains(err.Error(), file) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// Settings of a SASL listener do not matter where there is none.
func TestKerberosIsOnlyRefusedWhereItIsUsed(t *testing.T) {
	if _, _, err := open(t, "/no/such/file", "sasl.enabled.mechanisms=GSSAPI"); err != nil {
		t.Error(err)
	}
}

func TestOpenWarnsOfUnsignedTokens(t *testing.T) {
	x, log, err := open(t, "", "listeners=SASL_PLAINTEXT://127.0.0.1:1 security.inter.broker.protocol=SASL_PLAINTEXT sasl.enabled.mechanisms=OAUTHBEARER sasl.mechanism.inter.broker.protocol=OAUTHBEARER",
		"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;")
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	if !strings.Contains(log, "any client can authenticate as any user") {
		t.Errorf("log: %s", log)
	}
}

// As in Kafka, ssl.client.auth needs the prefix of a SASL_SSL listener to apply to it (KIP-684).
func TestClientAuthOfSASL(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	both := ca.KeyStore(t)
	sets := "listeners=SASL_SSL://127.0.0.1:1 security.inter.broker.protocol=SASL_SSL sasl.enabled.mechanisms=PLAIN sasl.mechanism.inter.broker.protocol=PLAIN ssl.keystore.type=PEM ssl.keystore.location=" + both
	for own, want := range map[string]string{"ssl.client.auth": "none", "listener.name.sasl_ssl.ssl.client.auth": "required"} {
		x, _, err := open(t, "", sets, "listener.name.sasl_ssl.plain.sasl.jaas.config="+plainModule, own+"=required")
		if err != nil {
			t.Fatal(err)
		}
		l := x.Listener("SASL_SSL")
		if got, _ := l.sslSettings(&config.Layers{Static: x.cfg.Settings})("ssl.client.auth"); got != want {
			t.Errorf("%s=required: %s, want %s", own, got, want)
		}
	}
}

// An earlier release, or Kafka, may have stored a class. Only a running broker can remove it.
func TestStoredSecurityClassIsReported(t *testing.T) {
	x, _, err := open(t, "", "listeners=PLAINTEXT://127.0.0.1:1 authorizer.class.name=a")
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	x.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	img := controller.NewImage()
	store := func(key, value string) string {
		log.Reset()
		record := &controller.ConfigRecord{ResourceType: controller.BrokerConfig, ResourceName: "1", Name: key, Value: &value}
		next, _, err := controller.Merge(img, []controller.Record{record}, img.Offset+1, 1)
		if err != nil {
			t.Fatal(err)
		}
		x.Follow(1)(nil, next, controller.FullDelta(next)) // as at a start
		img = next
		return log.String()
	}
	if got := store("log.retention.ms", "1000"); got != "" {
		t.Errorf("a harmless config logs %s", got)
	}
	store("listener.name.plaintext.principal.builder.class", "com.example.Own")
	const want = "--entity-name 1 --alter --delete-config listener.name.plaintext.principal.builder.class,principal.builder.class"
	if got := store("principal.builder.class", "com.example.Other"); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestKeysNeedValidator(t *testing.T) {
	const own, java = "listener.name.sasl_plaintext.oauthbearer.", "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
	const url = "sasl.oauthbearer.jwks.endpoint.url=file:///keys.json"
	for more, fails := range map[string]bool{
		"": false, url: true, own + url: true, "listener.name.other." + url: false,
		url + " " + own + "sasl.server.callback.handler.class=" + java + "UnsecuredValidatorCallbackHandler": false,
	} {
		x, _, err := open(t, "", "listeners=SASL_PLAINTEXT://127.0.0.1:0 security.inter.broker.protocol=SASL_PLAINTEXT "+
			"sasl.enabled.mechanisms=OAUTHBEARER sasl.mechanism.inter.broker.protocol=OAUTHBEARER "+more,
			own+"sasl.jaas.config="+java+`LoginModule required unsecuredLoginStringClaim_sub="broker";`)
		if more == "" {
			altered := &config.Layers{Static: x.cfg.Settings, Broker: map[string]string{own + "sasl.oauthbearer.jwks.endpoint.url": "file:///k"}}
			if x.Check(altered) == nil {
				t.Error("the URL can be added without a validator")
			}
		}
		if err == nil {
			x.Close()
		}
		if fails != (err != nil) || fails && !strings.Contains(err.Error(), "set "+own+"sasl.server.callback.handler.class=") {
			t.Errorf("%q: got %v, want it to fail: %t", more, err, fails)
		}
	}
}
