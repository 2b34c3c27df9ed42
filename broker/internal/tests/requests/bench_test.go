package requests_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testheap"
)

func newWire(t testing.TB, b *testbed.Bed, r kmsg.Request) *testbed.Wire {
	w := &testbed.Wire{Conn: b.Dial(t), Request: testbed.Sized(testbed.Encode(r, 1)), Answer: make([]byte, 32<<20)}
	_ = w.Conn.SetDeadline(time.Time{})
	t.Cleanup(func() { w.Conn.Close() })
	return w
}

// producing returns a wire that produces one batch repeatedly.
func producing(t testing.TB, b *testbed.Bed, acks int16, records, size int) *testbed.Wire {
	b.Create(t, "bench")
	r := testbed.ProduceRequest(9, "bench", testbed.BatchOf(records, size))
	r.Acks = acks
	w := newWire(t, b, r)
	resp := r.ResponseKind().(*kmsg.ProduceResponse)
	if err := resp.ReadFrom(w.Exchange(t)[5:]); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%v, %+v", err, resp)
	}
	return w
}

// fetching returns a wire that fetches one batch repeatedly.
func fetching(t testing.TB, b *testbed.Bed, records, size int) *testbed.Wire {
	producing(t, b, 1, records, size)
	r := testbed.LongPoll("bench").(*kmsg.FetchRequest)
	r.MinBytes, r.Topics[0].Partitions[0].PartitionMaxBytes = 1, 1
	w := newWire(t, b, r)
	if n := len(w.Exchange(t)); n < records*size {
		t.Fatalf("%d bytes of %d records came", n, records)
	}
	return w
}

// benchBed starts a broker that keeps only a few segments.
func benchBed(t testing.TB) *testbed.Bed {
	b, log := testbed.StartBroker(t, nil, "message.max.bytes=20000000", "log.retention.bytes=100000000", "log.segment.bytes=67108864", "log.retention.check.interval.ms=1000")
	return &testbed.Bed{Network: "tcp", Addr: b.Addr(), Log: log}
}

func BenchmarkProduce(b *testing.B) {
	for _, c := range []struct {
		name          string
		acks          int16
		records, size int
	}{{"1000x1KiB", 1, 1000, 1024}, {"1000x1KiB-all", -1, 1000, 1024}, {"10000x100B", 1, 10_000, 100}, {"1x100B", 1, 1, 100}, {"1x100B-all", -1, 1, 100}} {
		b.Run(c.name, func(b *testing.B) {
			w := producing(b, benchBed(b), c.acks, c.records, c.size)
			b.SetBytes(int64(c.records * c.size))
			b.ReportAllocs()
			for b.Loop() {
				w.Exchange(b)
			}
		})
	}
}

func BenchmarkFetch(b *testing.B) {
	for _, c := range []struct {
		name          string
		records, size int
	}{{"1000x1KiB", 1000, 1024}, {"10000x100B", 10_000, 100}, {"1x100B", 1, 100}} {
		b.Run(c.name, func(b *testing.B) {
			w := fetching(b, benchBed(b), c.records, c.size)
			b.SetBytes(int64(c.records * c.size))
			b.ReportAllocs()
			for b.Loop() {
				w.Exchange(b)
			}
		})
	}
}

// allocsPerRun is testing.AllocsPerRun without what the broker allocates meanwhile for other
// reasons. The slower the machine, the more that is for each run.
func allocsPerRun(runs int, f func()) float64 {
	began := time.Now()
	all := testing.AllocsPerRun(runs, f)
	took := time.Since(began)
	idle := testheap.Allocated(func() { <-time.After(took) })
	return all - float64(idle.Objects/uint64(runs))
}

// TestAllocations checks that the allocations for a request do not depend on its number of records.
func TestAllocations(t *testing.T) {
	testbed.Long(t) // it writes 400 MB
	if testenv.RaceEnabled {
		t.Skip("the race detector allocates")
	}
	const produceMost, fetchMost = 15, 15
	bed := benchBed(t)
	for name, c := range map[string]struct {
		most float64
		wire func(records int) *testbed.Wire
	}{
		"produce":          {produceMost, func(records int) *testbed.Wire { return producing(t, bed, 1, records, 100) }},
		"produce acks=all": {produceMost, func(records int) *testbed.Wire { return producing(t, bed, -1, records, 100) }},
		"fetch":            {fetchMost, func(records int) *testbed.Wire { return fetching(t, benchBed(t), records, 100) }},
	} {
		var allocs []float64
		for _, records := range []int{10, 10_000} {
			w := c.wire(records)
			allocs = append(allocs, allocsPerRun(200, func() { w.Exchange(t) }))
		}
		t.Logf("%s: %v allocations for 10 and for 10,000 records", name, allocs)
		if allocs[1] > allocs[0]+5 || allocs[1] > c.most { // other goroutines allocate sometimes
			t.Errorf("%s: %v allocations for 10 and for 10,000 records, allowed are %v", name, allocs, c.most)
		}
	}
}
