package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// startRoutes starts a proxy that offers the topics of two clusters at one address. It returns the
// address.
func startRoutes(t *testing.T, home, other string, topics ...string) string {
	t.Helper()
	config := fmt.Sprintf("clusters:\n- upstream: [%q]\n  listen: 127.0.0.1:0\n  mode: single\n  routes:\n"+
		"  - upstream: [%q]\n    topics: ['%s']\n", home, other, strings.Join(topics, "', '"))
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return StartProxy(t, "--config", file)[""]
}

// notAcrossClusters lists the tests of franz-go's client that need all their topics in one cluster.
// Their brokers assign partitions, or write transactions. docs/operate/routing.md says so.
var notAcrossClusters = []string{
	"TestTxnEtl", "TestShareGroup", "TestShareGroupAckOnClose", "TestShareGroupETL", "TestShareGroupOffsetsAdmin",
	"Test848RegexBrokerResolves", "TestConsumeRegexShareSkipsInternal",
}

// The tests of franz-go's client pass if half of their topics live in another cluster than the
// rest, except those that cannot. All of them pass if their topics are at home.
func TestRoutesFranzSuite(t *testing.T) {
	long(t)
	home, other := Start(t, SuiteSettings...), Start(t, SuiteSettings...)
	across := slices.DeleteFunc(SuiteTests(t, false), func(name string) bool {
		return slices.Contains(notAcrossClusters, name)
	})
	// The names of the topics are hexadecimal numbers.
	half := strings.Split("0* 1* 2* 3* 4* 5* 6* 7*", " ")
	SuiteRun{
		Seeds: startRoutes(t, home.Addr, other.Addr, half...), Replicas: 1, Tests: across,
		Skip: "/848|//848", // these subtests use the new consumer protocol
	}.MustPass(t)
	SuiteRun{
		Seeds: startRoutes(t, home.Addr, other.Addr, "elsewhere.*"), Replicas: 1, Tests: SuiteTests(t, false),
	}.MustPass(t)
}
