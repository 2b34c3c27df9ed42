package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// A broker that never runs long enough for a whole pass still verifies each segment once a week.
func TestScrubContinuesAfterRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newWALBed(t, t.TempDir(), "log.scrub.bytes.per.second=10000", "fsync.enable=false")
		var size int64
		for _, name := range []string{"a", "b"} {
			id := partition.ID{Topic: b.topic(name, one, 0)}
			b.set(name, "segment.bytes", "1048576")
			b.set(name, "retention.ms", "-1")
			for seq := range int32(5) {
				wantCode(t, "append", b.append(id, 1, sequenced(7, seq, 1, 600<<10)).Code, protocol.None)
			}
			size += b.m.replicas.get(id).log.Size()
		}
		// runFor restarts the broker the next day, and returns how much it has verified then.
		runFor := func(d time.Duration) int64 {
			b.close()
			time.Sleep(24*time.Hour - d) // in the virtual time of synctest
			b.open()
			time.Sleep(d) // in the virtual time of synctest
			synctest.Wait()
			return b.m.Repairs().ScrubbedBytes
		}
		const session = 9 * time.Minute // for half of the segments
		if first := runFor(session); first < size/4 || first > size*3/4 {
			t.Errorf("the first session has verified %d of %d bytes", first, size)
		}
		began := b.m.Repairs().ScrubbedAt
		if rest := runFor(session) + runFor(session); rest < size/4 || rest >= size {
			t.Errorf("the next sessions have verified %d of %d bytes", rest, size)
		}
		for day := 3; day < 7; day++ {
			if n := runFor(session); n != 0 || !b.m.Repairs().ScrubbedAt.Equal(began) {
				t.Errorf("day %d: %d bytes were verified, and the scrub is from %v", day, n, b.m.Repairs().ScrubbedAt)
			}
		}
		if runFor(session) == 0 {
			t.Error("no scrub has begun after a week")
		}
		b.close()
	})
}
