//go:build synctests

package virtual

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// A restore that the ledger does not know of looks like a violation of both invariants.
func TestRaftInvariantsAreChecked(t *testing.T) {
	r := play(t, Options{Nodes: 1}, func(c *Cluster) {
		c.Stop(1)
		disk := c.node(1).disk
		backup, err := disk.Backup()
		c.Must(err)
		for _, topic := range []string{"first", "second"} {
			c.Must(disk.Restore(backup))
			c.Start(1)
			c.AwaitReady(1)
			c.CreateTopic(topic, []int32{1})
			c.Sleep(time.Second)
			c.Stop(1)
		}
	})
	for _, want := range []string{"the term of node 1 falls", "have different entries"} {
		if !slices.ContainsFunc(r.failures, func(f string) bool { return strings.Contains(f, want) }) {
			t.Errorf("the failures are %q, want one with %q", r.failures, want)
		}
	}
}
