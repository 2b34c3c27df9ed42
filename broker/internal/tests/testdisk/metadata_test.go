//go:build unix

package testdisk

import (
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
)

// Libraries write the snapshots and truncate the log. No crash around them may look like damage,
// and no failed start may leave a goroutine.
func TestMetadataWithSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seed := testseed.Get(t)
		rnd := rand.New(rand.NewPCG(seed, 1))
		d, err := New(t.TempDir(), seed)
		must(t, err)
		settings, _, err := config.Resolve()
		must(t, err)
		var acknowledged int64
		for round := range testenv.Rounds(15, 100) {
			powerLoss := rnd.IntN(2) == 0
			if round > 0 { // the first one makes the log long enough to be truncated
				d.CrashAfter(1+rnd.IntN(70), powerLoss, func() {})
			}
			n, err := raft.Start(raft.Config{Dir: d.Dir() + "/m", FS: d.FS(), NodeID: 1, ClusterID: "cluster",
				Settings: controller.ConfigOf(settings), Logger: slog.New(slog.DiscardHandler)})
			for i := 0; err == nil && i < 1100; i++ {
				if round > 0 && rnd.IntN(3) == 0 {
					err = n.TakeSnapshot()
				} else {
					err = n.Propose(t.Context(), controller.Vote{State: controller.VoteChosen}.Records(1)...)
				}
				acknowledged = max(acknowledged, n.Image().Offset)
			}
			if must(t, d.Crash(powerLoss)); n != nil {
				_ = n.Close() // its disk is gone
			}
			if damage, err := raft.Check(d.Dir() + "/m"); err != nil || len(damage) > 0 {
				t.Fatalf("round %d: %v, %v", round, damage, err)
			}
			img, err := raft.ReadImage(d.Dir() + "/m")
			if must(t, err); img.Offset < max(acknowledged, 1100) {
				t.Fatalf("round %d: offset %d, but %d was acknowledged", round, img.Offset, acknowledged)
			}
		}
		time.Sleep(time.Hour) // for the last timeouts
	})
}
