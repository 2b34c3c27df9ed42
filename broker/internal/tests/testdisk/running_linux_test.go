package testdisk

import (
	"log/slog"
	"testing"

	"weir/broker/datadir"
	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/protocol"
	"weir/wal/vfs"
)

func TestBrokerTellsKillFromPowerLoss(t *testing.T) {
	d := newDisk(t)
	logs := func() []partition.DirInfo { return []partition.DirInfo{{Path: d.Dir() + "/d"}} }
	settings, _, err := config.Resolve(config.FromMap("test", map[string]string{"log.dirs": t.TempDir()}))
	must(t, err)
	// With vfs.OS, the mark survives every crash.
	dirs, err := datadir.Inspect(datadir.Config{Settings: settings, FS: vfs.OS, HasSeeds: func() bool { return false },
		NewID: func() protocol.UUID { return protocol.UUID{1} }, Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	if dirs.MarkRunning(logs(), 7); dirs.StoppedEpoch(logs()) != 7 {
		t.Skip("the kernel does not identify the mount")
	}
	for _, want := range []int64{7, 7, -1, -1, -1} {
		must(t, d.Crash(want < 0))
		if got := dirs.StoppedEpoch(logs()); got != want {
			t.Fatalf("epoch %d, want %d", got, want)
		}
	}
}
