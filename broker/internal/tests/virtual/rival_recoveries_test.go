//go:build synctests

package virtual

import (
	"context"
	"testing"
	"time"

	"weir/broker"
)

// The same backups are recovered twice, and node 1 then returns to the first recovery.
// Each of the two remedies in the error must work.
func TestRivalRecoveries(t *testing.T) {
	t.Run("another recovery", func(t *testing.T) { testRivalRecoveries(t, false) })
	t.Run("empty directories", func(t *testing.T) { testRivalRecoveries(t, true) })
}

func testRivalRecoveries(t *testing.T, wipe bool) {
	Run(t, Options{Nodes: 3}, func(c *Cluster) {
		c.AwaitInSync()
		originals := []func(){c.Backup(1), c.Backup(2), c.Backup(3)}
		recoverFrom := func(o broker.RecoveryOptions, backups ...func()) {
			c.putBack(backups...)
			c.mustRestore(2, o)
			c.AllowRecoveryAdvice(false)
			c.Start(c.Nodes()...)
			c.AwaitInSync()
		}
		recoverFrom(broker.RecoveryOptions{}, originals...)
		rival := c.coldBackup(1)
		recoverFrom(broker.RecoveryOptions{}, originals...)
		c.putBack(rival)

		c.AllowRecoveryAdvice(true)
		c.Start(1, 2) // neither has a quorum
		c.AwaitAdvice(1, 2)
		c.Start(3)
		c.Await(InSyncWithin, "the majority starts", func(context.Context) error { return c.checkReady([]int32{2, 3}) })
		c.AwaitAdvice(1)
		if wipe {
			c.Stop(1)
			c.Wipe(1)
			c.AllowRecoveryAdvice(false)
			c.Start(1)
			c.AwaitInSync()
			c.Check()
			return
		}

		c.Stop(3)
		c.Sleep(time.Minute)
		if _, err := c.Broker(2); err != nil {
			c.Fatalf("the rival has stopped a running node that lost its quorum: %v", err)
		}
		recoverFrom(broker.RecoveryOptions{Prefer: new(int32(2))})
		c.Check()
	})
}
