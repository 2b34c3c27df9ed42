package testbed

import (
	"testing"

	"weir/broker"
	"weir/internal/report/nodehealth"
	"weir/wal/vfs/vfstest"
)

// Main is the TestMain of packages that inject disk faults or look at a broker's files. It is
// vfstest.Main, and stops the clock by which brokers judge their disks. So no disk is probed, counts as
// slow or hung, or recovers, until a test calls ProbeDisks or HangDisk.
func Main(m *testing.M) int {
	nodehealth.UseManualTicks()
	return vfstest.Main(m)
}

// ProbeDisks lets time pass until a broker has probed each of its disks, and has judged the result. The
// broker sees no latency, however long the operations take. A single broker probes only a full disk.
func ProbeDisks(t testing.TB, b *broker.Broker) {
	t.Helper()
	for _, d := range NodeOf(b).Disks() {
		for range nodehealth.ProbeTicks + 1 {
			Eventually(t, "the disk is idle", d.Idle)
			d.Tick()
		}
		Eventually(t, "the probe has ended", d.Idle)
	}
}

// HangDisk lets time pass for one directory of a broker until it counts as hung. The test must block its
// writes or syncs.
func HangDisk(t testing.TB, b *broker.Broker, dir string) {
	t.Helper()
	d := NodeOf(b).Disks().Of(dir)
	Eventually(t, dir+" is hung", func() bool {
		d.Tick()
		return d.State() == nodehealth.Hung
	})
}
