package inflight

import (
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol"
)

func testConfig() *Config {
	return &Config{MaxInFlight: 2000, MaxDeliveries: 5, LockMs: 30_000, Renew: true}
}

// batches returns n fetched batches of size records each.
func batches(first int64, n, size int64) (out []Range) {
	for i := range n {
		out = append(out, Range{first + i*size, first + (i+1)*size - 1})
	}
	return out
}

func ack(first, last int64, types ...int8) []Acknowledgement {
	return []Acknowledgement{{Range{first, last}, types}}
}

// accept acknowledges records, and stores the change.
func accept(t *testing.T, p *Partition, member string, list []Acknowledgement) []Batch {
	t.Helper()
	var c Change
	if err := p.Acknowledge(0, member, list, &c); err != nil {
		t.Fatalf("acknowledge %v: %v", list, err)
	}
	p.Complete(0, &c, true)
	return c.Batches
}

// TestDelivery follows records from their first delivery to their last.
func TestDelivery(t *testing.T) {
	p, _ := Load(testConfig(), 0, nil)
	q := &Request{Member: "a", BatchSize: 10, Max: 25, Fetched: batches(0, 10, 10)}
	if got, want := p.Acquire(0, q, nil), []AcquiredRange{{Range{0, 9}, 1}, {Range{10, 19}, 1}, {Range{20, 29}, 1}}; !reflect.DeepEqual(got, want) {
		t.Fatalf("acquired %v, want %v", got, want)
	}
	if at, ok := p.FetchOffset(); at != 30 || !ok {
		t.Errorf("the next offset is %d, want 30", at)
	}
	if got, want := accept(t, p, "a", ack(0, 9, Accept)), []Batch{{0, 9, Acknowledged, 1}}; !reflect.DeepEqual(got, want) || p.Start() != 10 {
		t.Errorf("stored %v, start %d", got, p.Start())
	}
	types := []int8{Accept, Accept, Release, Reject, Gap, Accept, Accept, Accept, Accept, Accept}
	accept(t, p, "a", ack(10, 19, types...))
	if at, _ := p.FetchOffset(); at != 12 || p.Start() != 12 {
		t.Errorf("after a release the next offset is %d and the start %d, want 12", at, p.Start())
	}
	q = &Request{Member: "b", BatchSize: 10, Max: 25, Offset: 12, Fetched: batches(10, 2, 10)}
	if got, want := p.Acquire(0, q, nil), []AcquiredRange{{Range{12, 12}, 2}}; !reflect.DeepEqual(got, want) {
		t.Errorf("acquired again %v, want %v", got, want)
	}
	if p.Expire(29_999, new(Change)); p.InFlight() != 18 {
		t.Errorf("%d records in flight, want 18", p.InFlight())
	}
	var c Change
	if p.Expire(30_000, &c); !reflect.DeepEqual(c.Batches, []Batch{{12, 12, Available, 2}, {20, 29, Available, 1}}) {
		t.Errorf("after the time-out: %v", c.Batches)
	}
}

// TestRefusals has one bad acknowledgement for each rule. None may change anything.
func TestRefusals(t *testing.T) {
	p, _ := Load(testConfig(), 100, nil)
	p.Acquire(0, &Request{Member: "a", BatchSize: 500, Max: 10, Offset: 100, Fetched: batches(100, 1, 10)}, nil)
	p.Acquire(0, &Request{Member: "b", BatchSize: 500, Max: 10, Offset: 110, Fetched: batches(110, 1, 10)}, nil)
	accept(t, p, "a", ack(105, 105, Accept))
	for _, x := range []struct {
		what   string
		member string
		list   []Acknowledgement
		want   protocol.Code
	}{
		{"done before the start", "a", ack(0, 99, Accept), protocol.None},
		{"another member's", "a", ack(110, 111, Accept), protocol.InvalidRecordState},
		{"a billion wide", "a", ack(100, 1_000_000_000, Accept), protocol.InvalidRequest},
		{"never acquired", "a", ack(120, 130, Accept), protocol.InvalidRequest},
		{"twice", "a", ack(105, 105, Accept), protocol.InvalidRecordState},
		{"good and bad", "a", append(ack(100, 104, Accept), ack(105, 106, Accept)...), protocol.InvalidRecordState},
	} {
		before := append([]run(nil), p.runs...)
		var c Change
		err := p.Acknowledge(0, x.member, x.list, &c)
		code := protocol.None
		if err != nil {
			code = err.Code
		}
		if code != x.want || len(c.Batches) != 0 {
			t.Errorf("%s: %v and %d changes, want %v", x.what, err, len(c.Batches), x.want)
		}
		a, b := states(before), states(p.runs)
		if !reflect.DeepEqual(a, b) {
			t.Errorf("%s changed %v to %v", x.what, a, b)
		}
	}
}

// TestRefusalAfterTimeout has a refused acknowledgement of records that were delivered for the last
// time, and whose lock has just ended. Expire still returns all of them for the dead-letter topic.
func TestRefusalAfterTimeout(t *testing.T) {
	cfg := testConfig()
	cfg.MaxDeliveries, cfg.DeadLetters = 1, true
	p, _ := Load(cfg, 0, nil)
	p.Acquire(0, &Request{Member: "a", BatchSize: 500, Max: 10, Fetched: batches(0, 1, 10)}, nil)
	if err := p.Acknowledge(cfg.LockMs, "a", append(ack(0, 4, Release), ack(5, 10, Release)...), new(Change)); err == nil {
		t.Fatal("a record that was never acquired is acknowledged")
	}
	dead, n := p.Expire(cfg.LockMs, new(Change)), int64(0)
	for _, b := range dead {
		n += b.Last - b.First + 1
	}
	if n != 10 {
		t.Errorf("%d records are copied, want 10: %v", n, dead)
	}
}

type record struct {
	state State
	count int16
	owner string
}

func states(runs []run) map[int64]record {
	m := map[int64]record{}
	for _, r := range runs {
		for o := r.first; o <= r.last; o++ {
			m[o] = record{r.state, r.count, r.owner}
		}
	}
	return m
}

// TestManyAcknowledgements has one change of type for each of 200,000 records, and one
// acknowledgement for each second record.
func TestManyAcknowledgements(t *testing.T) {
	const n = 200_000
	p, _ := Load(testConfig(), 0, nil)
	p.Acquire(0, &Request{Member: "a", BatchSize: 500, Max: 500, Fetched: batches(0, 1, n)}, nil)
	types := make([]int8, n)
	for i := range types {
		types[i] = Accept + int8(i%2)
	}
	accept(t, p, "a", ack(0, n-1, types...))
	if p.NumComplete() != n/2-1 {
		t.Errorf("%d records are done, want %d", p.NumComplete(), n/2-1)
	}
	var list []Acknowledgement
	p, _ = Load(testConfig(), 0, nil)
	p.Acquire(0, &Request{Member: "a", BatchSize: 500, Max: 500, Fetched: batches(0, 1, n)}, nil)
	for i := int64(0); i < n; i += 2 {
		list = append(list, ack(i, i, Accept)...)
	}
	if accept(t, p, "a", list); p.NumComplete() != n/2-1 {
		t.Errorf("%d records are done, want %d", p.NumComplete(), n/2-1)
	}
}

// TestWalk runs random operations beside a model that keeps each record for itself. Members
// acquire, acknowledge, fall silent and go, the share coordinator fails, the log loses its
// beginning, and the leader changes. Each record must be delivered until a member accepts or
// rejects it, to one member at a time, and at most MaxDeliveries times.
func TestWalk(t *testing.T) {
	seed := testseed.Get(t)
	for i := range uint64(20) {
		w := &walk{t: t, rng: rand.New(rand.NewPCG(seed, i)), held: map[string][]AcquiredRange{}, log: batches(0, 60, 1+int64(i%7))}
		w.end = w.log[len(w.log)-1].Last + 1
		w.records, w.stored = make([]record, w.end), make([]Batch, w.end)
		cfg := testConfig()
		cfg.MaxInFlight, cfg.LockMs, cfg.DeadLetters = 40, 1000, i%2 == 0
		w.p, _ = Load(cfg, 0, nil)
		w.run()
	}
}

type walk struct {
	t       *testing.T
	rng     *rand.Rand
	p       *Partition
	log     []Range
	end     int64
	now     int64
	held    map[string][]AcquiredRange
	records []record // state is Acknowledged or Archived when the record must not come again
	stored  []Batch  // what the share coordinator has, by offset
	start   int64    // likewise
	dead    []Batch
}

func (w *walk) run() {
	for range 3000 {
		if w.p.Start() == w.end {
			return
		}
		w.step()
	}
	w.t.Fatalf("the start is %d of %d after 3000 operations: %+v", w.p.Start(), w.end, w.p.runs)
}

func (w *walk) step() {
	member := string(rune('a' + w.rng.IntN(3)))
	switch k := w.rng.IntN(100); {
	case k < 40:
		w.acquire(member)
	case k < 85:
		w.acknowledge(member)
	case k < 90:
		w.now += int64(w.rng.IntN(700))
		var c Change
		w.dead = append(w.dead, w.p.Expire(w.now, &c)...)
		w.store(&c)
		w.p.AdvanceStart()
	case k < 93:
		var c Change
		w.p.ReleaseMember(member, &c)
		w.finish(&c)
		delete(w.held, member)
	case k < 97:
		for _, b := range w.dead {
			var c Change
			w.p.Archive(b, &c)
			w.store(&c)
			w.p.AdvanceStart()
		}
		w.dead = nil
	default: // a new leader loads what was stored
		var list []Batch
		for o := w.start; o < w.end; o++ {
			if b := w.stored[o]; b.Last > 0 {
				list = append(list, Batch{o, o, b.State, b.Count})
			}
		}
		w.p, w.dead = Load(w.p.Config, w.start, list)
		clear(w.held)
		for o := range w.records {
			if w.records[o].owner != "" {
				w.records[o].owner = ""
				w.records[o].count = w.stored[o].Count
			}
		}
	}
}

func (w *walk) acquire(member string) {
	at, ok := w.p.FetchOffset()
	if !ok || at == w.end {
		return
	}
	q := &Request{Member: member, Strict: w.rng.IntN(3) == 0, BatchSize: int64(1 + w.rng.IntN(20)), Max: int64(1 + w.rng.IntN(20)), Offset: at}
	for _, b := range w.log {
		if b.Last >= at && len(q.Fetched) < 8 {
			q.Fetched = append(q.Fetched, b)
		}
	}
	out := w.p.Acquire(w.now, q, nil)
	if len(out) == 0 {
		w.t.Fatalf("nothing was acquired at %d: %+v", at, w.p.runs)
	}
	total := int64(0)
	for _, x := range out {
		total += x.Last - x.First + 1
		for o := x.First; o <= x.Last; o++ {
			r := &w.records[o]
			if r.owner != "" && w.p.ownerOf(o) != member || r.state.isComplete() {
				w.t.Fatalf("%s got %d, which is %+v", member, o, *r)
			}
			if x.Count > w.p.Config.MaxDeliveries {
				w.t.Fatalf("%d is delivered for the %dth time", o, x.Count)
			}
			r.owner, r.count = member, x.Count
		}
	}
	if q.Strict && total > q.Max {
		w.t.Fatalf("%d records for a limit of %d", total, q.Max)
	}
	w.held[member] = append(w.held[member], out...)
}

func (p *Partition) ownerOf(offset int64) string {
	if i := p.runIndex(offset); i < len(p.runs) && p.runs[i].first <= offset {
		return p.runs[i].owner
	}
	return ""
}

// acknowledge acknowledges the oldest records of a member, unless they were taken from it.
func (w *walk) acknowledge(member string) {
	if len(w.held[member]) == 0 {
		return
	}
	x := w.held[member][0]
	w.held[member] = w.held[member][1:]
	a := Acknowledgement{x.Range, []int8{Accept + int8(w.rng.IntN(3))}}
	if w.rng.IntN(2) == 0 {
		a.Types = nil
		for range x.Last - x.First + 1 {
			a.Types = append(a.Types, int8(w.rng.IntN(4)))
		}
	}
	var c Change
	if err := w.p.Acknowledge(w.now, member, []Acknowledgement{a}, &c); err != nil {
		if err.Code != protocol.InvalidRecordState && err.Code != protocol.InvalidRequest {
			w.t.Fatalf("acknowledge: %v", err)
		}
		return
	}
	w.finish(&c)
}

// finish stores a change, or fails to.
func (w *walk) finish(c *Change) {
	ok := w.rng.IntN(6) > 0
	if ok {
		w.store(c)
	}
	w.dead = append(w.dead, w.p.Complete(w.now, c, ok)...)
}

func (w *walk) store(c *Change) {
	w.start = max(w.start, w.p.Start())
	for _, b := range c.Batches {
		for o := b.First; o <= b.Last; o++ {
			w.stored[o] = Batch{o, 1, b.State, b.Count}
			if w.records[o].state = b.State; b.State.isComplete() {
				continue
			}
			w.records[o].owner = ""
		}
	}
}

// Records that compaction has removed do not keep the window full.
func TestCompactedWindow(t *testing.T) {
	cfg := testConfig()
	cfg.MaxInFlight = 3
	p, _ := Load(cfg, 0, nil)
	p.Acquire(0, &Request{Member: "a", BatchSize: 500, Max: 1, Fetched: batches(0, 1, 1)}, nil)
	p.Acquire(0, &Request{Member: "b", BatchSize: 500, Max: 2, Offset: 1, Fetched: batches(1, 1, 2)}, nil)
	accept(t, p, "b", ack(1, 2, Accept))
	p.ReleaseMember("a", new(Change))
	p.Acquire(0, &Request{Member: "b", BatchSize: 500, Max: 1, Fetched: batches(10, 1, 1)}, nil)
	if at, ok := p.FetchOffset(); !ok || at < 3 {
		t.Errorf("the next read is at offset %d, %t; want at least 3", at, ok)
	}
}

// After half of the deliveries, records that are always released are delivered in smaller groups.
// The size of the batch decides how small, not what is left of it.
func TestThrottledDelivery(t *testing.T) {
	for _, x := range []struct {
		size       int64
		deliveries int16
		want       map[int16]string // records of each response, by number of deliveries
	}{
		{64, 5, map[int16]string{1: "64", 3: "64", 4: "32 32"}},
		{10, 5, map[int16]string{3: "10", 4: "5 5", 5: "1 1 1 1 1 1 1 1 1 1"}},
		{9, 10, map[int16]string{5: "9", 6: "4 4 1", 7: "2 2 2 2 1", 8: "1 1 1 1 1 1 1 1 1"}},
		{7, 3, map[int16]string{2: "7", 3: "1 1 1 1 1 1 1"}},
		{16, 2, map[int16]string{1: "16", 2: "16"}},
	} {
		cfg := testConfig()
		cfg.MaxDeliveries = x.deliveries
		p, _ := Load(cfg, 0, nil)
		got := map[int16]string{}
		for {
			at, _ := p.FetchOffset()
			if at == x.size {
				break
			}
			out := p.Acquire(0, &Request{Member: "a", BatchSize: 500, Max: 1, Offset: at, Fetched: batches(0, 1, x.size)}, nil)
			if len(out) != 1 {
				t.Fatalf("%d records, %d deliveries: acquired %v", x.size, x.deliveries, out)
			}
			got[out[0].Count] = strings.TrimSpace(got[out[0].Count] + " " + strconv.FormatInt(out[0].Last-out[0].First+1, 10))
			accept(t, p, "a", ack(out[0].First, out[0].Last, Release))
		}
		for count, want := range x.want {
			if got[count] != want {
				t.Errorf("%d records, delivery %d of %d: %s, want %s", x.size, count, x.deliveries, got[count], want)
			}
		}
	}
}

// A limit of records does not divide the rest of a batch, unless the request is strict.
func TestRestOfBatch(t *testing.T) {
	for _, strict := range []bool{false, true} {
		p, _ := Load(testConfig(), 0, nil)
		q := &Request{Member: "a", BatchSize: 500, Max: 10, Fetched: batches(0, 2, 10)}
		p.Acquire(0, q, nil)
		accept(t, p, "a", ack(0, 9, Release, Release, Accept, Release, Release, Release, Release, Release, Release, Release))
		q.Max, q.Strict = 1, strict
		want := []AcquiredRange{{Range{0, 1}, 2}, {Range{3, 9}, 2}}
		if strict {
			want = []AcquiredRange{{Range{0, 0}, 2}}
		}
		if x, _ := p.NextRange(0, 1, 5, strict); x != (Range{0, want[len(want)-1].Last}) {
			t.Errorf("strict %t: wants %v", strict, x)
		}
		if got := p.Acquire(0, q, nil); !reflect.DeepEqual(got, want) {
			t.Errorf("strict %t: acquired %v, want %v", strict, got, want)
		}
	}
}
