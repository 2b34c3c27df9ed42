package replica

import (
	"math"
	"math/rand"
	"slices"
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
)

// TestOlderWalk appends, deletes and expires records of a partition with an older part, in random
// order and with restarts. After every step, a consumer must get exactly the records that exist,
// and ListOffsets the first of them from a time on.
func TestOlderWalk(t *testing.T) {
	seed := int64(testseed.Get(t))
	for i := range int64(20) {
		w := newOlderWalk(t, rand.New(rand.NewSource(seed+i)))
		for range 60 {
			w.step()
			w.check()
		}
		w.b.close()
	}
}

type olderWalk struct {
	t    *testing.T
	r    *rand.Rand
	b    *bed
	id   partition.ID
	part *remotelogtest.Part
	// all are the offsets of all records that were ever written. Each is also the timestamp of its
	// record.
	all []int64
}

func newOlderWalk(t *testing.T, r *rand.Rand) *olderWalk {
	w := &olderWalk{t: t, r: r, part: &remotelogtest.Part{}}
	next := int64(r.Intn(3) * 100)
	w.part.SetEnd(next)
	w.part.DeleteTo(next)
	for range r.Intn(8) {
		next += int64(r.Intn(2) * r.Intn(10)) // a gap
		n := 1 + r.Intn(9)
		w.part.Add(olderBatch(next, 0, n))
		w.all = append(w.all, offsetRange(next, next+int64(n))...)
		next += int64(n)
	}
	w.part.SetEnd(next + int64(r.Intn(2)*r.Intn(10)))
	w.b = newOlderBed(t, w.part)
	w.id = partition.ID{Topic: w.b.topic("t", one, 0)}
	w.b.set("t", "retention.ms", "-1")
	return w
}

func (w *olderWalk) step() {
	m := w.b.m
	end := m.ListOffset(w.id, latest, partition.ReadUncommitted, -1, true).Offset
	switch x := w.r.Intn(20); {
	case x < 10:
		n := 1 + w.r.Intn(9)
		b := record.Builder{LeaderEpoch: -1}
		for i := range int64(n) {
			b.Add(end+i, nil, []byte("local"))
		}
		if res := w.b.append(w.id, 1, b.Bytes()); res.BaseOffset != end {
			w.t.Fatalf("append at %d: %+v", end, res)
		}
		w.all = append(w.all, offsetRange(end, end+int64(n))...)
	case x < 13:
		w.b.set("t", "retention.bytes", []string{"-1", "0", "200", "1000"}[w.r.Intn(4)])
		m.deleteAllOldSegments()
	case x < 15: // the place of the older records expires some
		w.part.DeleteTo(w.r.Int63n(w.part.End() + 1))
	case x < 17:
		start := m.ListOffset(w.id, earliest, partition.ReadUncommitted, -1, true).Offset
		to := start + w.r.Int63n(end-start+1)
		if res := m.DeleteRecords(w.id, to); res.Code != protocol.None || res.LowWatermark < to {
			w.t.Fatalf("delete to %d: %+v", to, res)
		}
	case x < 18:
		w.b.close()
		w.b.open()
	}
}

// check compares what clients see with the records that exist: those of the older part from its
// start on, and those of the log from its start on.
func (w *olderWalk) check() {
	w.t.Helper()
	m := w.b.m
	find := func(ms int64) partition.OffsetResult {
		r := m.ListOffset(w.id, ms, partition.ReadUncommitted, -1, true)
		if r.InOlder {
			r = m.ListOlder(w.t.Context(), w.id, ms, partition.ReadUncommitted, -1, true)
		}
		wantCode(w.t, "list", r.Code, protocol.None)
		return r
	}
	local := find(earliestLocal).Offset
	start := find(earliest).Offset
	end := find(latest).Offset
	want := slices.DeleteFunc(slices.Clone(w.all), func(o int64) bool {
		return o < w.part.Start() || o >= w.part.End() && o < local
	})
	if start > local || len(want) > 0 && want[0] < start {
		w.t.Fatalf("the records %v exist, but the log start offset is %d, and the local one %d", want, start, local)
	}
	from := start + w.r.Int63n(end-start+1)
	rest := want[sortedIndex(want, from):]
	if got := w.b.consume(w.id, from); !slices.Equal(got, rest) {
		w.t.Fatalf("a consumer got %v from %d on, want %v", got, from, rest)
	}
	first, last := int64(-1), int64(-1)
	if len(rest) > 0 {
		first = rest[0]
	}
	if len(want) > 0 {
		last = want[len(want)-1]
	}
	if r := find(from); r.Offset != first {
		w.t.Fatalf("the first record at time %d is at %d, want %d", from, r.Offset, first)
	}
	if r := find(maxTimestamp); r.Offset != last {
		w.t.Fatalf("the newest record is at %d, want %d", r.Offset, last)
	}
	if r := find(math.MaxInt64); r.Offset != -1 {
		w.t.Fatalf("found a record at %d after all", r.Offset)
	}
}

func sortedIndex(all []int64, from int64) int {
	i, _ := slices.BinarySearch(all, from)
	return i
}
