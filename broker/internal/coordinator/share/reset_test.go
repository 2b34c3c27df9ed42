package share

import (
	"testing"

	"weir/protocol"
)

func TestReset(t *testing.T) {
	b := newBed(t)
	topic := protocol.UUID{1}
	consumed, untouched, missing := Key{"g", topic, 0}, Key{"g", topic, 1}, Key{"h", topic, 0}
	added, ofDeletedGroup := Key{"g", topic, 2}, Key{"gone", topic, 0}
	for k, start := range map[Key]int64{consumed: 5, untouched: 0, added: 5, ofDeletedGroup: 5} {
		b.apply(b.m.Initialize(b.now, 1, &k, 3, start))
	}
	const epoch = 7
	left := &Survivors{
		Groups:      map[string]bool{"g": true, "h": true},
		Initialized: map[int32][]Key{0: {consumed, untouched, missing}, 1: {{"h", topic, 1}}},
		LeaderEpoch: func(_ protocol.UUID, partition int32) (int32, bool) { return epoch, partition < 2 },
	}
	if done := b.apply(b.m.Reset(b.now, 1, left)); done != true || len(b.m.states) != 3 {
		t.Fatalf("got the reply %v and these states, want 3:\n%s", done, describe(b.m))
	}
	if again := b.m.Reset(b.now, 1, left); len(again.Records) > 0 {
		t.Errorf("a repeated reset writes %d records", len(again.Records))
	}
	for _, k := range []Key{consumed, untouched, missing} {
		if code := b.write(&k, &Write{StateEpoch: 3, LeaderEpoch: epoch - 1, Start: 9}); code != protocol.FencedLeaderEpoch {
			t.Errorf("%v: a late write about the old log: %v", k, code)
		}
		if s := b.apply(b.m.Read(b.now, 1, &k, epoch)).(*State); s.Code != protocol.None || s.Start != 0 {
			t.Errorf("%v: got %+v, want the start offset 0", k, s)
		}
	}
}
