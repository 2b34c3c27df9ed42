package cluster_test

import (
	"strings"
	"testing"

	"weir/broker/internal/tests/testbed"
	"weir/controller"
	"weir/internal/report/status"
)

// After an upgrade, each active controller logs once how to raise the features, and the status of
// the cluster lists them. An up-to-date cluster says nothing.
func TestUnusedFeatures(t *testing.T) {
	t.Parallel()
	c, log := testbed.StartCluster(t, 3)
	const hint = "kafka-features --bootstrap-server 127.0.0.1:"
	check := func(what string, features string, isHinted bool) {
		t.Helper()
		// broker 2 may hear of them late
		testbed.Eventually(t, what+": the status lists "+features, func() bool {
			s, err := status.Read(t.Context(), c.Broker(2).Addr())
			if err != nil {
				t.Fatal(err)
			}
			return strings.Join(s.Unused, " ") == features
		})
		hints := map[string]int{}
		for line := range strings.Lines(log.String()) {
			if strings.Contains(line, hint) {
				_, after, _ := strings.Cut(line, " node.id=")
				node, _, _ := strings.Cut(after, " ")
				hints[node]++
			}
		}
		if len(hints) > 0 != isHinted {
			t.Errorf("%s: hints %v, want some: %t", what, hints, isHinted)
		}
		for node, n := range hints {
			if n > 1 && node != "3" { // which starts again
				t.Errorf("%s: %d hints of node %s", what, n, node)
			}
		}
	}
	check("a new cluster", "", false)
	for _, name := range []string{controller.ShareVersion, controller.StreamsVersion} {
		testbed.Eventually(t, "the active controller lowers "+name, func() bool {
			return testbed.NodeOf(c.Broker(testbed.LeaderOf(t, c.Broker(1)))).Finalize(t.Context(), name, 0) == nil
		})
	}
	for range 2 {
		if err := c.Stop(3); err != nil {
			t.Fatal(err)
		}
		if err := c.Restart(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		check("old features", "share.version streams.version", true)
	}
}
