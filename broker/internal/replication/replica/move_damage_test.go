package replica

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// TestMoveCopiesDamageAgain loses the segment of a copy while the broker is stopped. The copy must
// not replace the log until it has the records again.
func TestMoveCopiesDamageAgain(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	inMovers(t, 2, func(x *movers) {
		x.close()
		x.stores, x.cfg.OpenStore = nil, nil
		x.cfg.Dirs[0].Path, x.cfg.Dirs[1].Path = from, to
		x.open()
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		x.ok(id, 10)
		before := x.all(id)
		wantCode(x.t, "move", x.m.MoveLog(id, to), protocol.None)
		idle(time.Second)
		x.close()
		name := logName("t", id)
		segments, err := filepath.Glob(filepath.Join(to, name+futureSuffix, "wal", "*"))
		if err != nil || len(segments) != 1 {
			x.t.Fatalf("the copy has the segments %v: %v", segments, err)
		}
		if err := os.Truncate(segments[0], 0); err != nil {
			x.t.Fatal(err)
		}
		x.open()
		x.pass(3 * time.Second)
		if _, err := os.Stat(filepath.Join(to, name)); err != nil {
			x.t.Fatalf("the move has not finished: %v", err)
		}
		if !bytes.Equal(x.all(id), before) {
			x.t.Error("the move changed the records")
		}
	})
}
