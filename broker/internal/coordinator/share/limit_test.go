package share

import (
	"reflect"
	"testing"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

func TestLimitedState(t *testing.T) {
	batches := []Batch{{12, 14, stateAcknowledged, 1}, {15, 16, 0, 2}, {18, 25, stateArchived, 1}}
	for _, c := range []struct {
		end, start int64
		batches    []Batch
		complete   int32
	}{
		{26, 10, batches, 11},
		{20, 10, []Batch{batches[0], batches[1], {18, 19, stateArchived, 1}}, 5},
		{12, 10, nil, 0},
		{4, 4, nil, 0},
	} {
		b, k := newBed(t), &Key{Group: "g", Topic: protocol.UUID{1}}
		b.apply(b.m.Initialize(b.now, 1, k, 0, 10))
		if code := b.write(k, &Write{Start: 10, Complete: 11, Batches: batches}); code != protocol.None {
			t.Fatal(code)
		}

		known := false
		b.m.UseLimit(func(int32, protocol.UUID, int32) (int64, bool) { return c.end, known })
		if got := b.apply(b.m.Read(b.now, 1, k, 1)).(*State); got.Code != protocol.CoordinatorLoadInProgress {
			t.Errorf("Read returns %+v while the end is unknown", got)
		}
		if code := b.write(k, &Write{Start: 10}); code != protocol.FencedLeaderEpoch {
			t.Errorf("a write that would make the state count as new returns %v", code)
		}
		known = true
		if got := b.apply(b.m.Summarize(b.now, 1, k)).(*Summary); got.Start != c.start || got.Complete != c.complete {
			t.Errorf("end %d: the summary is %+v", c.end, got)
		}
		read := b.apply(b.m.Read(b.now, 1, k, 1)).(*State)
		_, stored := b.m.findState(k)
		if read.Start != c.start || !reflect.DeepEqual(read.Batches, c.batches) || stored.startOffset != c.start || len(stored.batches) != len(c.batches) {
			t.Errorf("end %d: Read returns %+v, and stores %+v", c.end, read, stored)
		}
	}
}

func TestLeaderReplacesLostState(t *testing.T) {
	b, k := newBed(t), &Key{Group: "g", Topic: protocol.UUID{1}}
	b.m.ExpectLostStates()
	if code := b.write(k, &Write{LeaderEpoch: 2, StateEpoch: 5, Start: 10}); code != protocol.None {
		t.Fatal(code)
	}
	for group, want := range map[string]int64{"g": 10, "idle": -1} {
		k.Group = group
		if got := b.apply(b.m.Read(b.now, 1, k, 3)).(*State); got.Code != protocol.None || got.Start != want {
			t.Errorf("group %s reads %+v, want the start %d", group, got, want)
		}
		if code := b.write(k, &Write{LeaderEpoch: 2, Start: 20}); code != protocol.FencedLeaderEpoch {
			t.Errorf("the write of an earlier leader returns %v", code)
		}
	}
}

// A machine without limits, like Kafka's, loads the limited state from the results of LimitRecord.
func TestLimitRecord(t *testing.T) {
	b, k := newBed(t), &Key{Group: "g", Topic: protocol.UUID{1}}
	limiter, loaded := newBed(t).m, newBed(t).m
	limiter.UseLimit(func(int32, protocol.UUID, int32) (int64, bool) { return 14, true })
	export := func(e coordinator.Effects, wantChange bool) {
		t.Helper()
		r, isChanged := limiter.LimitRecord(coordinator.Position{}, e.Records[0])
		if err := loaded.Replay(coordinator.Position{}, r); err != nil || isChanged != wantChange {
			t.Errorf("the record has changed: %v; error %v", isChanged, err)
		}
		b.apply(e)
	}
	export(b.m.Initialize(b.now, 1, k, 0, 10), false)
	export(b.m.Write(b.now, 1, k, &Write{Start: 10, Complete: 5, Batches: []Batch{{12, 16, stateAcknowledged, 1}}}), true)
	export(b.m.Write(b.now, 1, k, &Write{Start: 11, Complete: 5}), true)
	want := []Batch{{12, 13, stateAcknowledged, 1}}
	if _, s := loaded.findState(k); s.startOffset != 11 || s.completeCount != 2 || !reflect.DeepEqual(s.batches, want) {
		t.Errorf("the loaded state is %+v", s)
	}
}
