package secured

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// The tests of franz-go's client pass over TLS.
func TestSuite(t *testing.T) {
	b := compat.StartSecured(t, compat.SuiteSettings...)
	env := append(b.SuiteLogin(), "KGO_TEST_TLS=ca:"+b.Files.CA)
	compat.SuiteRun{Seeds: b.TLS, Replicas: 1, Tests: compat.SuiteTests(t, true), Env: env}.MustPass(t)
}

// They also pass on three brokers, with certificates of the clients.
func TestSuiteOfThree(t *testing.T) {
	c := compat.StartSecuredCluster(t, 3, 1, compat.SuiteSettings...)
	env := "KGO_TEST_TLS=ca:" + c.Files.CA + ",cert:" + c.Files.Client + ",key:" + c.Files.Client
	compat.SuiteRun{Seeds: c.Brokers.Seeds(), Replicas: 3, Tests: compat.SuiteTests(t, false), Env: []string{env}}.MustPass(t)
}

// Clients need neither TLS nor a login if the proxy logs in for them. A second listener of the
// proxy has users of its own.
func TestSuiteThroughProxy(t *testing.T) {
	c := compat.StartSecuredCluster(t, 3, 1, compat.SuiteSettings...)
	upstream := fmt.Sprintf("  upstream: [%q]\n  listen: 127.0.0.1:0\n  upstream-tls: {ca: %s}\n  upstream-sasl: {mechanism: SCRAM-SHA-256, user: %s, password: %s}\n",
		c.Brokers[0].Outside, c.Files.CA, compat.SecuredUser, compat.SecuredPassword)
	text := "clusters:\n- name: open\n" + upstream + "- name: closed\n" + upstream + "  sasl: {users: [{name: alice, password: wonderland}]}\n"
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	at := compat.StartProxy(t, "--config", file)
	// The proxy's users have passwords, not tokens.
	tests := slices.DeleteFunc(compat.SuiteTests(t, true), func(name string) bool { return name == "TestOAuthAuth" })
	compat.SuiteRun{Seeds: at["open"], Replicas: 3, Tests: tests, Env: []string{
		"KGO_TEST_SCRAM_SEEDS=" + at["closed"], "KGO_TEST_SCRAM=alice:wonderland"}}.MustPass(t)
}

// They pass through a proxy that masks the records for all users but the one of the suite. The
// proxy reads the user from the login at the broker. A second proxy in front of it logs in for the
// suite.
func TestSuiteThroughMaskingProxy(t *testing.T) {
	b := compat.StartSecured(t, compat.SuiteSettings...)
	start := func(upstream, settings string) string {
		file := filepath.Join(t.TempDir(), "proxy.yaml")
		text := fmt.Sprintf("clusters:\n- upstream: [%q]\n  listen: 127.0.0.1:0\n  %s\n", upstream, settings)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return compat.StartProxy(t, "--config", file)[""]
	}
	login := fmt.Sprintf("upstream-sasl: {mechanism: SCRAM-SHA-256, user: %s, password: %s}", compat.SecuredUser, compat.SecuredPassword)
	rule := "filters: [{mask: {unreadable: error, rules: [{topics: ['*'], except-users: [%s], remove: [x]}]}}]"
	masking := start(b.SASL, fmt.Sprintf(rule, compat.SecuredUser))
	compat.SuiteRun{Seeds: start(masking, login), Replicas: 1, Tests: compat.SuiteTests(t, false)}.MustPass(t)
}
