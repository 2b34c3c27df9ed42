package replica

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// firstSegment is the suffix of the name of a log's first segment.
const firstSegment = "00000000000000000001"

// kill continues with a copy of the log directory, as a killed process leaves it.
func (b *bed) kill() {
	b.t.Helper()
	synctest.Wait()
	image := filepath.Join(b.t.TempDir(), "d")
	if err := os.CopyFS(image, os.DirFS(b.cfg.Dirs[0].Path)); err != nil {
		b.t.Fatal(err)
	}
	b.close()
	b.cfg.Dirs = []DirConfig{{Path: image, ID: dirID(0)}}
	b.open()
}

func TestIdleLogIsNotReadAfterAKill(t *testing.T) {
	for name, killsFirst := range map[string]bool{"idle": false, "verified": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, g := newGatedBed(t, 1, firstSegment)
				defer b.close()
				id := partition.ID{Topic: b.topic("t", one, 0)}
				b.set("t", "retention.ms", "-1")
				for seq := range int32(40) {
					wantCode(t, "append", b.append(id, 1, sequenced(1, seq, 1, 10_000)).Code, protocol.None)
				}
				load := func() int64 {
					b.kill()
					g.read.Store(0)
					if res := b.append(id, 1, sequenced(1, 39, 1, 10_000)); res.Code != protocol.None || res.BaseOffset != 39 {
						t.Fatalf("duplicate after a kill: %+v", res)
					}
					return g.read.Load()
				}
				if !killsFirst {
					time.Sleep(36 * time.Second) // virtual: idleAfterMs, and the next checkpoint
				} else if n := load(); n < 400_000 {
					t.Fatalf("only %d bytes were verified", n)
				} else {
					time.Sleep(6 * time.Second) // virtual: a loaded log is saved at the next checkpoint
				}
				if n := load(); n != 0 {
					t.Errorf("the load has read %d bytes of the segment", n)
				}
				g.n.Store(0)
				time.Sleep(6 * time.Second) // virtual: one more checkpoint
				if syncs, due := g.n.Load(), b.m.dirs[0].scheduler.list(taskIdle); syncs > 0 || len(due) > 0 {
					t.Errorf("a saved log was synced %d times; still visited: %v", syncs, len(due) > 0)
				}
			})
		})
	}
}

func TestIdleSyncsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, g := newGatedBed(t, 1, firstSegment)
		defer b.close()
		const logs = idleRoundLogs + 3
		topic := b.topic("t", one, make([]int, logs)...)
		b.set("t", "retention.ms", "-1")
		expect := func(when string, after time.Duration, want int32) {
			t.Helper()
			time.Sleep(after) // virtual: the checkpoint timer must fire
			if n := g.n.Load(); n != want {
				t.Errorf("%s: %d syncs, want %d", when, n, want)
			}
		}
		for n := range int32(logs) {
			b.append(partition.ID{Topic: topic, Partition: n}, 1, sequenced(1, 0, 1, idleMinBytes))
		}
		expect("not idle yet", 31*time.Second, 0)
		expect("first round", 5*time.Second, idleRoundLogs)
		expect("second round", 5*time.Second, logs)
		for range 3 {
			b.ok(partition.ID{Topic: topic}, 1)
			expect("trickle", time.Minute, logs)
		}
	})
}
