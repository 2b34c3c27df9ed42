package wal

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// TestCleanLargeBatches compacts batches that are larger than the buffers, and have more keys than
// the map holds.
func TestCleanLargeBatches(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 1))
	for _, codec := range []record.Codec{record.Uncompressed, record.Snappy, record.LZ4, record.Zstd, record.Gzip} {
		l := logOf(t, open(t, t.TempDir(), Options{FS: vfs.Unsynced}), "t-0")
		var all []kv
		for _, n := range []int{4000, 3, 4000, 500} {
			for i := range n {
				all = append(all, kv{int64(len(all)), 1, fmt.Sprint(i), fmt.Sprint(rnd.Perm(40))})
			}
			appendKV(t, l, codec, all[len(all)-n:]...)
		}
		noError(t, FinishLastSegment(l, l.End()))
		c, rounds := NewCleaner(1, 0.9, 1), 0
		for left := int64(1); left > 0 && rounds < 10; rounds++ {
			stats, err := l.Clean(c, Cleaning{CleanBounds: CleanBounds{Upto: l.End()}})
			noError(t, err)
			left = stats.Left
		}
		if got := recordsOf(t, l); rounds != 5 || !slices.Equal(got, all[len(all)-4000:]) {
			t.Errorf("%v: %d records after %d rounds, want the last 4000 after 5", codec, len(got), rounds)
		}
	}
}

func TestMapGrowsWithinLimit(t *testing.T) {
	const size, extra = 1 << 20, 100 << 10
	c := NewCleaner(size, 0.9, 1)
	c.LimitGrowth(extra)
	m, keys := c.keys, int64(0)
	for old := 0; m.setOffset(fmt.Append(nil, keys), keys); keys, old = keys+1, len(m.slots) {
		if n := len(m.slots); n != old && (n+old)*offsetSlotBytes > size+extra {
			t.Fatalf("the table grows from %d to %d slots", old, n)
		}
	}
	for i := range keys {
		if m.newestOffset(fmt.Append(nil, i)) != i || m.newestOffset(fmt.Append(nil, keys+i)) != -1 {
			t.Fatalf("wrong offset of key %d or %d", i, keys+i)
		}
	}
}
