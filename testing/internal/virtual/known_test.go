//go:build synctests

package virtual

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// The scenarios in this file state what Weir should do, and does not yet. Random schedules leave out
// their triggers.

// knownFailure is Run for a story whose first failure must contain a text.
func knownFailure(t *testing.T, text string, o Options, story func(*Cluster)) {
	t.Helper()
	if os.Getenv("WEIR_VIRTUAL_SOAK") == "" {
		t.Skip("known failures run only with WEIR_VIRTUAL_SOAK")
	}
	for range 3 { // some depend on the order of goroutines
		switch r := play(t, o, story); {
		case len(r.failures) == 0:
		case strings.Contains(r.failures[0], text):
			t.Skip("known failure:", r.failures[0]) // the soak's table lists skipped tests
		default:
			r.report(t)
			return
		}
	}
	t.Error("this no longer fails: use Run, and add its trigger to the random schedules")
}

// The restored voter reuses a term, so the other node takes the new entries for those that it has.
func TestKnownRestoreOfOnlyVoter(t *testing.T) {
	knownFailure(t, "the metadata has forked", Options{Nodes: 2}, func(c *Cluster) {
		c.Stop(1)
		restore := c.Backup(1)
		for _, topic := range []string{"abandoned", "new"} {
			c.Stop(1)
			restore()
			c.Start(1)
			c.AwaitReady(1)
			for i := range 10 {
				c.CreateTopic(fmt.Sprint(topic, i), []int32{1})
			}
		}
		c.Sleep(time.Minute)
		if first, second := c.Topics(1), c.Topics(2); !slices.Equal(first, second) {
			c.Fatalf("the metadata has forked: node 1 has %v, and node 2 %v", first, second)
		}
		c.Check()
	})
}

// The nodes with the older backups reuse a term that the newest backup has too.
func TestKnownRestoreOfBackupsTakenInTurn(t *testing.T) {
	knownFailure(t, "in sync, but: node 3: broker 3 is", Options{}, func(c *Cluster) {
		var restores []func()
		for _, id := range c.Nodes() {
			c.CreateTopic(fmt.Sprint("before-", id), []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
			c.Stop(id)
			restores = append(restores, c.Backup(id))
			c.Start(id)
			c.AwaitInSync()
		}
		c.Stop(1, 2, 3)
		for _, restore := range restores {
			restore()
		}
		c.Start(1, 2)
		c.Sleep(10 * time.Second)
		c.Start(3)
		c.Check()
	})
}
