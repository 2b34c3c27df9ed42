package file

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/proxy"
	"weir/security"
	"weir/security/connect"
	"weir/security/securitytest"
)

const kafka = "org.apache.kafka.common.security.oauthbearer."

// properties writes a properties file.
func properties(t *testing.T, lines ...string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "kafka.properties")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// The proxy checks the tokens of its clients, and logs in to the brokers with tokens of its own.
// All tokens are short-lived: client and proxy log in again on their open connections.
func TestBearerTokens(t *testing.T) {
	t.Parallel()
	people := securitytest.NewIssuer(t, "alice", "hush")
	machines := securitytest.NewIssuer(t, "gateway", "hush")
	machines.Live(10 * time.Second) // a busy machine has two seconds to log in again
	const own = "listener.name.sasl_plaintext."
	checks := func(x *securitytest.Issuer) []string {
		return []string{"sasl.oauthbearer.jwks.endpoint.url=" + x.KeysURL(), "sasl.oauthbearer.expected.audience=kafka",
			"sasl.oauthbearer.expected.issuer=" + x.URL}
	}
	fetches := func(x *securitytest.Issuer) []string {
		return []string{"sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=" + x.TokenURL(),
			"sasl.login.callback.handler.class=" + kafka + "OAuthBearerLoginCallbackHandler",
			"sasl.jaas.config=" + kafka + `OAuthBearerLoginModule required clientId="` + x.ID + `" clientSecret="hush";`}
	}
	settings := []brokertest.Option{brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.enabled.mechanisms", "OAUTHBEARER"),
		brokertest.Set("sasl.mechanism.inter.broker.protocol", "OAUTHBEARER"),
		brokertest.Set(own+"oauthbearer.sasl.jaas.config", kafka+"OAuthBearerLoginModule required;"),
		brokertest.Set(own+"oauthbearer.sasl.server.callback.handler.class", kafka+"OAuthBearerValidatorCallbackHandler")}
	for _, s := range checks(machines) {
		name, value, _ := strings.Cut(s, "=")
		settings = append(settings, brokertest.Set(name, value))
	}
	b := brokertest.Start(t, settings...)
	f, err := Read(write(t, "clusters:\n- upstream: [\""+b.Addr()+"\"]\n  listen: 127.0.0.1:0\n"+
		"  sasl: {mechanisms: [OAUTHBEARER], settings-file: "+properties(t, checks(people)...)+"}\n"+
		"  upstream-sasl: {settings-file: "+properties(t, fetches(machines)...)+"}\n"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	log := &strings.Builder{}
	p, err := proxy.Start(proxy.Config{Clusters: f.Clusters, Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	dialer := func(x *securitytest.Issuer) connect.Dial {
		t.Helper()
		client := map[string]string{"security.protocol": "SASL_PLAINTEXT"}
		for _, s := range fetches(x) {
			name, value, _ := strings.Cut(s, "=")
			client[name] = value
		}
		dial, err := connect.New(func(name string) (string, bool) { v, ok := client[name]; return v, ok }, nil)
		if err != nil {
			t.Fatal(err)
		}
		return dial
	}
	nc, err := dialer(people)(t.Context(), "tcp", p.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if c, ok := nc.(interface{ RenewAt() time.Time }); !ok || time.Until(c.RenewAt()) > time.Hour {
		t.Error("the client's login does not end with its token")
	}
	send := connect.Requests(nc, "test")
	deadline := time.After(2 * time.Minute)
	for tick, renewed := time.Tick(50*time.Millisecond), false; !renewed; {
		select {
		case <-tick:
		case <-deadline:
			t.Fatal("the proxy does not log in again")
		}
		if r, err := send(kmsg.NewPtrMetadataRequest()); err != nil || len(r.(*kmsg.MetadataResponse).Brokers) != 1 {
			t.Fatalf("metadata %+v, error %v", r, err)
		}
		n, _ := machines.Seen()
		renewed = n > 2
	}
	if _, err := dialer(machines)(t.Context(), "tcp", p.Addr()); err == nil || !strings.Contains(err.Error(), "invalid_token") {
		t.Errorf("a token of another issuer: error %v", err)
	}
	p.Close()
	if !strings.Contains(log.String(), "rejected a client's bearer token") || strings.Contains(log.String(), "hush") {
		t.Errorf("log:\n%s", log)
	}
}

// Mistakes in the settings of a mechanism are reported with their line.
func TestMechanismProblems(t *testing.T) {
	empty := properties(t, "sasl.mechanism=OAUTHBEARER")
	for text, want := range map[string]string{
		"sasl: {mechanisms: [OAUTHBEARER]}":                            "needs settings-file",
		"sasl: {mechanisms: [PLAIN], settings-file: " + empty + "}":    "only for the mechanisms OAUTHBEARER",
		"sasl: {mechanisms: [OAUTHBEARER], settings-file: /no/file}":   "/no/file",
		"sasl: {ldap: {url: 'ldaps://127.0.0.1', user-dn: 'uid=%s'}}":  "add tls",
		"sasl: {ldap: {url: 'http://127.0.0.1', user-dn: 'uid=%s'}}":   "ldaps://host:port",
		"upstream-sasl: {settings-file: " + empty + "}":                "KafkaClient",
		"upstream-sasl: {settings-file: " + empty + ", user: someone}": "replaces all other keys",
	} {
		_, err := Read(write(t, "clusters:\n- upstream: [\"127.0.0.1:1\"]\n  listen: 127.0.0.1:0\n  "+text+"\n"))
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), ":4: ") {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
	}
}

// A user of the directory never gets the name of a user in the file, also not with another
// spelling.
func TestUsersOfFileAndDirectory(t *testing.T) {
	users, err := security.NewUsers([]security.User{{Name: "admin", Password: "in-file"}}, "PLAIN")
	if err != nil {
		t.Fatal(err)
	}
	check := newPasswordCheck(users, func(name, _ string) (string, error) { return strings.ToLower(name), nil })
	for _, c := range []struct{ name, password, want string }{
		{"admin", "in-file", "admin"}, {"admin", "in-directory", ""}, {"ADMIN", "in-directory", ""}, {"Bob", "in-directory", "bob"},
	} {
		if user, err := check(c.name, c.password); (err == nil) != (c.want != "") || err == nil && user != c.want {
			t.Errorf("%+v: user %q, error %v", c, user, err)
		}
	}
}
