package share

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/machinetest"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

func testConfig() *Config {
	return &Config{UpdatesPerSnapshot: 7, ColdSnapshotMs: 300_000, PruneMs: 300_000}
}

// bed runs a machine in virtual time, as the runtime does. After each operation new machines must
// reach the same state from the log: the whole log, and the part that Prune leaves.
type bed struct {
	t      testing.TB
	m      *Machine
	topics map[protocol.UUID]int32
	now    int64
	log    machinetest.Log
	timers machinetest.Timers
	next   int64
	pruned int64
}

func newBed(t testing.TB) *bed {
	b := &bed{t: t, topics: map[protocol.UUID]int32{{1}: 3, {2}: 1}, now: 1_000_000, timers: machinetest.Timers{}}
	b.m = b.machine()
	b.apply(b.m.Elected(b.now))
	return b
}

func (b *bed) machine() *Machine {
	return New(testConfig(), func(id protocol.UUID) int32 { return b.topics[id] }, 0)
}

func (b *bed) apply(e coordinator.Effects) any {
	b.t.Helper()
	for _, r := range e.Records {
		b.log.Append(b.t, b.m, coordinator.Position{Offset: b.next, ProducerID: -1}, r)
		b.next++
	}
	b.timers.Set(e.Timers)
	for _, s := range e.Sends {
		b.pruned = s.Request.(Prune).Offset
		b.log = slices.DeleteFunc(b.log, func(e machinetest.Entry) bool { return e.At.Offset < b.pruned })
	}
	fresh := b.machine()
	b.log.Replay(b.t, fresh)
	if got, want := describe(fresh), describe(b.m); got != want {
		b.t.Fatalf("replayed from %d:\n%s\nlive:\n%s", b.pruned, got, want)
	}
	if len(e.Replies) > 0 {
		return e.Replies[0].Response
	}
	return nil
}

func describe(m *Machine) string {
	var b strings.Builder
	for _, id := range m.sortedIDs() {
		fmt.Fprintf(&b, "%x %+v\n", id, *m.states[id])
	}
	return b.String()
}

func (b *bed) write(k *Key, w *Write) protocol.Code {
	b.t.Helper()
	return b.apply(b.m.Write(b.now, 1, k, w)).(*Result).Code
}

// TestRefusals has one request for each error.
func TestRefusals(t *testing.T) {
	b := newBed(t)
	k := &Key{"g", protocol.UUID{1}, 0}
	code := func(r any) protocol.Code {
		switch r := r.(type) {
		case *Result:
			return r.Code
		case *State:
			return r.Code
		}
		return r.(*Summary).Code
	}
	expect := func(what string, got any, want protocol.Code) {
		t.Helper()
		if code(got) != want {
			t.Errorf("%s: %v, want %v", what, code(got), want)
		}
	}
	expect("write before initialize", b.apply(b.m.Write(b.now, 1, k, &Write{})), protocol.InvalidRequest)
	expect("read before initialize", b.apply(b.m.Read(b.now, 1, k, 0)), protocol.InvalidRequest)
	expect("summary before initialize", b.apply(b.m.Summarize(b.now, 1, k)), protocol.None)
	expect("delete before initialize", b.apply(b.m.Delete(b.now, 1, k)), protocol.None)
	expect("initialize", b.apply(b.m.Initialize(b.now, 1, k, 5, -1)), protocol.None)
	expect("initialize with an older epoch", b.apply(b.m.Initialize(b.now, 1, k, 4, -1)), protocol.FencedStateEpoch)
	expect("read", b.apply(b.m.Read(b.now, 1, k, 3)), protocol.None)
	expect("read by an older leader", b.apply(b.m.Read(b.now, 1, k, 2)), protocol.FencedLeaderEpoch)
	expect("write by an older leader", b.apply(b.m.Write(b.now, 1, k, &Write{StateEpoch: 5, LeaderEpoch: 2})), protocol.FencedLeaderEpoch)
	expect("write with an older state", b.apply(b.m.Write(b.now, 1, k, &Write{StateEpoch: 4, LeaderEpoch: 3})), protocol.FencedStateEpoch)
	expect("write", b.apply(b.m.Write(b.now, 1, k, &Write{StateEpoch: 5, LeaderEpoch: 3})), protocol.None)
	for _, p := range []int32{-1, 3} {
		bad, want := &Key{"g", protocol.UUID{1}, p}, protocol.InvalidRequest
		if p == 3 {
			want = protocol.UnknownTopicOrPartition
		}
		expect("initialize a partition that does not exist", b.apply(b.m.Initialize(b.now, 1, bad, 1, 0)), want)
		expect("summary of a partition that does not exist", b.apply(b.m.Summarize(b.now, 1, bad)), want)
		expect("delete a partition that does not exist", b.apply(b.m.Delete(b.now, 1, bad)), want)
	}
}

// TestWalk compares the machine with a map from offsets to states. Offsets are far apart or close,
// so that ranges overlap in every way.
func TestWalk(t *testing.T) {
	seed := testseed.Get(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	b := newBed(t)
	type model struct {
		start  int64
		states map[int64]Batch
	}
	keys := []*Key{{"g", protocol.UUID{1}, 0}, {"g", protocol.UUID{1}, 1}, {"h", protocol.UUID{2}, 0}}
	models := make([]model, len(keys))
	for i, k := range keys {
		b.apply(b.m.Initialize(b.now, 1, k, 1, 0))
		models[i].states = map[int64]Batch{}
	}
	for range 1500 {
		i := rng.IntN(len(keys))
		if rng.IntN(4) > 0 {
			i = 0 // the others are idle for long
		}
		x := &models[i]
		w := &Write{StateEpoch: 1, Start: x.start, Complete: int32(rng.IntN(5))}
		if rng.IntN(3) == 0 {
			w.Start += int64(rng.IntN(6))
		}
		x.start = w.Start
		for range rng.IntN(5) {
			first := x.start + int64(rng.IntN(30)) - 5
			n := Batch{First: first, Last: first + int64(rng.IntN(9)) - 1, State: int8(rng.IntN(3) * 2), Count: int16(1 + rng.IntN(4))}
			w.Batches = append(w.Batches, n)
			for o := n.First; o <= n.Last; o++ {
				if old, ok := x.states[o]; !ok || isNewer(n, old) {
					x.states[o] = n
				}
			}
		}
		if code := b.write(keys[i], w); code != protocol.None {
			t.Fatalf("write: %v", code)
		}
		s := b.apply(b.m.Read(b.now, 1, keys[i], 0)).(*State)
		got := map[int64]Batch{}
		for _, batch := range s.Batches {
			for o := batch.First; o <= batch.Last; o++ {
				got[o] = batch
			}
		}
		for o := x.start - 10; o < x.start+40; o++ {
			want, ok := x.states[o]
			if o < x.start {
				want, ok = Batch{}, false
			}
			if g, has := got[o]; has != ok || g.State != want.State || g.Count != want.Count {
				t.Fatalf("offset %d after start %d: %+v, want %+v", o, x.start, g, want)
			}
		}
		if rng.IntN(10) == 0 {
			b.timers.Advance(&b.now, b.now+int64(rng.IntN(200_000)), func(k coordinator.TimerKey) { b.apply(b.m.Expired(b.now, k)) })
		}
	}
	if b.pruned < b.next-500 {
		t.Errorf("the log still starts at %d of %d", b.pruned, b.next)
	}
	b.topics = map[protocol.UUID]int32{{2}: 1}
	b.apply(b.m.TopicsDeleted(b.now))
	if len(b.m.states) != 1 {
		t.Errorf("%d share partitions are left after their topic was deleted, want 1", len(b.m.states))
	}
}

// TestManyOverlaps has as many overlapping ranges as a large request.
func TestManyOverlaps(t *testing.T) {
	var list []Batch
	for i := range int64(50_000) {
		list = append(list, Batch{First: i, Last: i + 1<<40, Count: int16(i % 9), State: 2})
	}
	out := mergeBatches(nil, nil, list, 0)
	if len(out) > 20 || out[len(out)-1].Last != 49_999+1<<40 {
		t.Errorf("%d ranges, the last is %+v", len(out), out[len(out)-1])
	}
}

func TestDeletionLooksUpEachTopicOnce(t *testing.T) {
	lookups := 0
	m := New(&Config{}, func(protocol.UUID) int32 { lookups++; return 1 }, 0)
	for group := range 100 {
		m.setState(fmt.Sprint(group)+string(make([]byte, 20)), &state{})
	}
	if m.TopicsDeleted(0); lookups != 1 {
		t.Errorf("%d lookups for one topic", lookups)
	}
}
