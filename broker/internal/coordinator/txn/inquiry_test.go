package txn

import (
	"math/rand/v2"
	"slices"
	"testing"

	"weir/broker/internal/coordinator"
)

var here, elsewhere = []partition{{"t", 0}}, []partition{{"t", 1}}

// inquire returns the verdict for epoch 5 of producer 7. The records in later were written after the recovery.
func inquire(t *testing.T, o Open, log, later []value) Verdict {
	t.Helper()
	o.Topic, o.ProducerID, o.Epoch = "t", 7, 5
	q := NewInquiry([]Open{o}, 1)
	for i, v := range slices.Concat(log, later) {
		at := coordinator.Position{Offset: int64(i)}
		if i >= len(log) {
			at.LeaderEpoch = 1
		}
		q.Record(at, coordinator.Record{Key: appendKey(nil, "id"), Value: appendValue(nil, &v, 1)})
	}
	if q.Err != nil {
		t.Fatal(q.Err)
	}
	return q.Verdicts()[0]
}

func recordV1(s state, epoch int16, startedAt, updatedAt int64, p []partition) value {
	return value{producerID: 7, nextID: -1, state: s, epoch: epoch, startedAt: startedAt, updatedAt: updatedAt, partitions: p}
}

func recordV2(s state, epoch int16, p []partition) value {
	v := recordV1(s, epoch, 110_000, 110_005, p)
	v.clientVersion = 2
	return v
}

// wholeV1 returns the records of a transaction in epoch 5. Its markers take 4 ms.
func wholeV1(outcome state, from, to int64, p []partition) []value {
	decided := recordV1(outcome, 5, from, to, p)
	return []value{recordV1(ongoing, 5, from, from, p), decided, decided.completed(to + 4)}
}

func TestInquiryVersion2(t *testing.T) {
	v2 := recordV2
	for _, c := range []struct {
		name string
		log  []value
		want Fate
	}{
		{"unknown producer", nil, Untracked},
		{"ongoing", []value{v2(ongoing, 5, here)}, Tracked},
		{"ongoing after AddOffsetsToTxn", []value{v2(completeCommit, 5, nil), recordV1(ongoing, 5, 110_010, 110_010, here)}, Tracked},
		{"before the partition was added", []value{v2(ongoing, 5, elsewhere)}, Untracked},
		{"the coordinator has only the previous transaction", []value{v2(prepareCommit, 5, here)}, Untracked},
		{"an earlier transaction is ongoing", []value{v2(ongoing, 4, here)}, Untracked},
		{"committed, and compacted", []value{v2(completeCommit, 6, nil)}, Committed},
		{"aborted before a commit", []value{v2(ongoing, 5, here), v2(prepareAbort, 6, here), v2(prepareCommit, 7, here)}, Aborted},
		{"compaction has kept an abort that may have fenced version 1", []value{v2(prepareAbort, 6, here)}, Untracked},
		{"compaction has kept only a later outcome", []value{v2(completeCommit, 7, nil)}, Untracked},
		{"the producer has restarted after a commit", []value{v2(completeCommit, 5, nil), v2(empty, 6, nil)}, Untracked},
	} {
		if got := inquire(t, Open{AfterMs: 100_000, AfterCommit: true, MaxEarlier: 1000}, c.log, nil); got.Fate != c.want {
			t.Errorf("%s: got %+v, want fate %d", c.name, got, c.want)
		}
	}
}

func TestInquiryVersion1(t *testing.T) {
	type log = [][]value
	commit := func(from, to int64) []value { return wholeV1(prepareCommit, from, to, here) }
	abort := func(from, to int64) []value { return wholeV1(prepareAbort, from, to, here) }
	begin := func(at int64) []value { return commit(at, at)[:1] }
	marker := func(skew int64) Open { return Open{AfterMs: 100_002 + skew, AfterCommit: true, MaxEarlier: 1000} }
	noMarker := func(earlier int64) Open { return Open{AfterMs: -1, MaxEarlier: earlier} }
	start, previous := []value{recordV1(empty, 5, -1, 0, nil)}, commit(90_000, 100_000)
	fence, fenceV2 := []value{recordV1(prepareAbort, 6, 110_000, 130_000, here)}, []value{recordV2(prepareAbort, 6, here)}
	restart := []value{recordV1(empty, 6, -1, 200_000, nil)}
	var busy []value
	for at := int64(100_010); at < 110_000; at += 100 {
		busy = append(busy, commit(at, at+90)...)
	}
	committed, aborted, tracked := Verdict{Fate: Committed}, Verdict{Fate: Aborted}, Verdict{Fate: Tracked}
	untracked, ambiguous := Verdict{}, Verdict{Ambiguous: true}
	for _, c := range []struct {
		name  string
		open  Open
		log   log
		later []value
		want  Verdict
	}{
		{"only the previous transaction", marker(0), log{previous}, nil, untracked},
		{"only the previous transaction, and the leader's clock is behind", marker(-1000), log{previous}, nil, untracked},
		{"committed", marker(0), log{previous, wholeV1(prepareAbort, 100_010, 100_020, elsewhere), commit(110_000, 120_000)}, nil, committed},
		{"aborted before a commit", marker(0), log{previous, abort(110_000, 115_000), commit(120_000, 125_000)}, nil, aborted},
		{"the leader's clock is ahead", marker(50), log{previous, abort(100_020, 110_000), commit(110_020, 120_000)}, nil, aborted},
		{"ongoing", marker(0), log{previous, begin(110_000)}, nil, tracked},
		{"the ongoing transaction may be the previous one", marker(0), log{previous, begin(100_010)}, nil, ambiguous},
		{"fenced", marker(0), log{previous, begin(110_000), fence}, nil, aborted},
		{"being aborted after the recovery", marker(0), log{previous, begin(110_000)}, fence, tracked},
		{"aborted after the recovery", marker(0), log{previous, begin(110_000)}, append(fence, recordV1(completeAbort, 6, 110_000, 200_000, nil)), aborted},
		{"a later transaction is fenced by version 2", marker(0), log{previous, commit(100_010, 105_000), begin(110_000), fenceV2}, nil, committed},
		{"a commit after the recovery is another transaction", marker(0), log{previous}, commit(200_000, 210_000), untracked},
		{"compaction may have removed it", marker(0), log{commit(120_000, 125_000)[1:]}, nil, untracked},
		{"compaction may have removed one like it", marker(0), log{commit(99_000, 100_000), commit(110_000, 120_000)}, nil, ambiguous},
		{"a busy producer", marker(700), log{previous, busy, begin(110_010)}, nil, committed},
		{"a busy producer aborts once", marker(0), log{previous, abort(100_005, 100_005), busy}, nil, ambiguous},
		{"the log ends too early to have it for certain", marker(0), log{previous, busy[:6]}, nil, ambiguous},
		{"the first of its epoch", noMarker(0), log{start, previous, abort(110_000, 120_000)}, nil, committed},
		{"the first of its epoch is ongoing", noMarker(0), log{start, begin(0)}, nil, tracked},
		{"the first of its epoch may be compacted", noMarker(0), log{previous}, nil, ambiguous},
		{"no marker, but few offsets", noMarker(1), log{start, previous, commit(110_000, 120_000), begin(130_000)}, nil, committed},
		{"no marker, and the epoch has ended", noMarker(1000), log{start, previous, commit(110_000, 120_000), restart}, nil, committed},
		{"no marker, and the log may be older", noMarker(1000), log{start, previous}, restart, ambiguous},
		{"no marker, and the next one is ongoing", noMarker(1), log{start, previous, begin(110_000)}, nil, ambiguous},
		{"no marker, and the next one commits", noMarker(1), log{start, abort(0, 10), commit(110_000, 120_000)[:2]}, nil, ambiguous},
	} {
		c.want.TransactionalID = "id"
		if got := inquire(t, c.open, slices.Concat(c.log...), c.later); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// Whatever the skew, the compaction and the age of the coordinator's backup, a fate is the true one.
func TestInquiryNeverGuesses(t *testing.T) {
	seen := map[Fate]int{}
	for seed := range uint64(20_000) {
		r := rand.New(rand.NewPCG(seed, 0))
		log, now := []value{recordV1(empty, 5, -1, 0, nil)}, int64(10_000)
		pace, aborts := []int64{10, 1000, 10_000}[r.IntN(3)], r.IntN(3)
		o, position := Open{AfterMs: -1, MaxEarlier: []int64{0, 1, 1000}[r.IntN(3)]}, r.IntN(8)
		var outcome Fate
		var begins int // the index of the open transaction's first record
		for n := range 12 {
			from := now + r.Int64N(pace)
			now = from + r.Int64N(pace)
			decision, fate, partitions := prepareCommit, Committed, here
			if r.IntN(4) < aborts {
				decision, fate = prepareAbort, Aborted
			}
			switch {
			case n == position:
				outcome, begins = fate, len(log)
			case r.IntN(4) == 0:
				partitions = elsewhere
			case n < position:
				o.AfterMs, o.AfterCommit = now+r.Int64N(5)+r.Int64N(2*maxSkewMs+1)-maxSkewMs, fate == Committed
				o.MaxEarlier++
			}
			log = append(log, wholeV1(decision, from, now, partitions)...)
			now += 4
		}
		if r.IntN(4) == 0 {
			o.AfterMs = -1
		}
		end := 1 + r.IntN(len(log))
		want := Untracked
		if end == begins+1 {
			want = Tracked
		} else if end > begins {
			want = outcome
		}
		got := inquire(t, o, log[r.IntN(2)*r.IntN(end):end], nil).Fate
		if got != Untracked && got != want {
			t.Fatalf("seed %d: got fate %d, want %d", seed, got, want)
		}
		seen[got]++
	}
	if min(seen[Tracked], seen[Aborted], seen[Committed]) < 100 {
		t.Errorf("too few transactions have a fate: %v", seen)
	}
}
