package partition

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
)

// copyOf is a replica with its log.
type copyOf struct {
	*Partition
	log *memlog.Log
}

// loadCopy returns a replica with the given batches, which are all committed.
func loadCopy(t *testing.T, batches []record.Batch, compact bool) copyOf {
	log := &memlog.Log{}
	for _, b := range batches {
		if err := log.Append(b, record.Set{Base: log.End(), Next: b.NextOffset()}); err != nil {
			t.Fatal(err)
		}
	}
	return reload(t, log, compact)
}

func reload(t *testing.T, log *memlog.Log, compact bool) copyOf {
	cfg := testTopic()
	cfg.CleanupCompact = compact
	p := New(ID{}, 1, log, &cfg, &Settings{}, nil)
	if err := p.Load(log.End()); err != nil {
		t.Fatal(err)
	}
	return copyOf{p, log}
}

func (c copyOf) read(from, limit int64) (recs []byte, err error) {
	var d record.Data
	err = c.log.Read(&d, from, limit, 300, true)
	for _, piece := range d.Pieces {
		recs = append(recs, piece.Bytes...)
	}
	return recs, err
}

// repairFrom repairs what it can, and returns the reasons for which sources were rejected.
func (c copyOf) repairFrom(t *testing.T, sources ...copyOf) map[int]string {
	t.Helper()
	var lost []Range
	for _, d := range c.log.AllDamage() {
		lost = append(lost, Range(d))
	}
	aborted, _ := c.log.Aborted(nil, 0, c.log.End(), math.MaxInt)
	r := c.NewRepair(lost, aborted)
	r.Fetch(len(sources), 300, math.MaxInt, func(i int, q *RepairRequest) *RepairOffer {
		s := sources[i]
		o := s.NewOffer(q)
		if err := o.ReadBatches(s.log.End(), s.read); err != nil {
			t.Fatal(err)
		}
		o.Aborted, _ = s.log.Aborted(nil, o.From, o.To, math.MaxInt)
		return o
	})
	err := r.Finish(c.log)
	forgetFrom, ok := c.CheckRepair(r)
	if forgetFrom >= 0 {
		c.log.ForgetState(forgetFrom)
	}
	for _, f := range r.Fills {
		err = errors.Join(err, c.log.Fill(f.From, f.To, f.Batches, r.Dirty()))
	}
	if c.Repaired(r, &Effects{}); forgetFrom >= 0 {
		err = errors.Join(err, c.Rebuild(&Effects{}))
	}
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	return r.Rejected
}

// visible returns the keys that a consumer with read_committed ends with. Like a client, it skips the
// batches of a producer from the start of an aborted transaction to the next abort marker.
func (c copyOf) visible(t *testing.T) map[string]int64 {
	keys, skipped := map[string]int64{}, map[int64]bool{}
	aborted, _ := c.log.Aborted(nil, 0, c.log.End(), math.MaxInt)
	for from := int64(0); from < c.log.End(); {
		recs, err := c.read(from, c.log.End())
		if err != nil || len(recs) == 0 {
			t.Fatalf("nothing at offset %d: %v", from, err)
		}
		b := record.Batch(recs[:record.Batch(recs).Size()])
		from = b.NextOffset()
		aborted = slices.DeleteFunc(aborted, func(a record.AbortedTxn) bool {
			skipped[a.ProducerID] = skipped[a.ProducerID] || a.FirstOffset < from
			return a.FirstOffset < from
		})
		if control, _, ok := record.ReadMarker(b); b.Control() {
			skipped[b.ProducerID()] = skipped[b.ProducerID()] && !(ok && control == record.ControlAbort)
		} else if !b.Transactional() || !skipped[b.ProducerID()] {
			_ = record.Records(b, func(x *record.Record) bool {
				if keys[string(x.Key)] = x.Offset; x.Value == nil {
					delete(keys, string(x.Key))
				}
				return true
			})
		}
	}
	return keys
}

// randomHistory returns batches with one record, and the offsets at which no transaction is open.
func randomHistory(rnd *rand.Rand) (batches []record.Batch, stable []int64) {
	open := map[int64]bool{}
	producers, epoch := int64(3), int32(0)
	for len(batches) < 40 || len(open) > 0 {
		if len(open) == 0 {
			stable = append(stable, int64(len(batches)))
			producers += rnd.Int64N(2) // others never return
		}
		id := producers - rnd.Int64N(3)
		build := record.Builder{HasProducer: id < producers, Transactional: id < producers, ProducerID: id}
		build.Add(1, fmt.Append(nil, rnd.IntN(5)), [][]byte{nil, {1}, {2}}[rnd.IntN(3)])
		b := build.Bytes()
		if open[id] && rnd.IntN(2) == 0 {
			b = record.Marker(int16(rnd.IntN(2)), id, 0, 0, 1)
			delete(open, id)
		} else if id < producers {
			open[id] = true
		}
		epoch += int32(rnd.IntN(8) / 7)
		record.Assign(b, int64(len(batches)), epoch)
		batches = append(batches, b)
	}
	return batches, append(stable, int64(len(batches)))
}

// compactedCopy returns a replica that has compacted the history up to an offset, and has removed
// tombstones and markers below expired. Its state is from the compacted log.
func compactedCopy(t *testing.T, history []record.Batch, upto, expired, byAll int64) copyOf {
	aborted, _ := loadCopy(t, history, true).log.Aborted(nil, 0, upto, math.MaxInt)
	first := func(b record.Batch) (key string, isTombstone bool) {
		_ = record.Records(b, func(x *record.Record) bool { key, isTombstone = string(x.Key), x.Value == nil; return false })
		return key, isTombstone
	}
	newest, hasRecords := map[string]int64{}, map[int64]bool{}
	for _, b := range history[:upto] {
		if key, _ := first(b); !b.Control() && !isAborted(aborted, b) {
			newest[key] = b.BaseOffset()
		}
	}
	var kept []record.Batch
	for _, b := range history {
		at, id := b.BaseOffset(), b.ProducerID()
		key, isTombstone := first(b)
		keep := at >= expired || hasRecords[id]
		if !b.Control() {
			keep = at >= upto || !isAborted(aborted, b) && newest[key] == at && (!isTombstone || at >= expired)
		}
		hasRecords[id] = !b.Control() && (hasRecords[id] || keep)
		if keep {
			kept = append(kept, b)
		} else if at == int64(len(history))-1 {
			kept = append(kept, (&record.Builder{BaseOffset: at, LeaderEpoch: b.LeaderEpoch()}).Bytes())
		}
	}
	c := loadCopy(t, kept, true)
	c.RestoreCompactedByAll(byAll)
	c.SetCompacted(upto)
	return c
}

// Two replicas have compacted to different offsets. In a quarter of the cases one of them was left
// out. A repair may then be rejected, but it never changes what is visible, and leaves no transaction
// open.
func TestRepairOfCompactedLogs(t *testing.T) {
	for seed := range testseed.Range(t, 1500) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		history, stable := randomHistory(rnd)
		want := loadCopy(t, history, true).visible(t)
		pick := func() int64 { return stable[rnd.IntN(len(stable))] }
		own, other, leftOut := pick(), pick(), seed%4 == 0
		byAll := min(own, other)
		if leftOut {
			byAll = max(own, other)
		}
		c := compactedCopy(t, history, own, rnd.Int64N(min(own, byAll)+1), byAll)
		source := compactedCopy(t, history, other, rnd.Int64N(min(other, byAll)+1), byAll)
		for range 1 + rnd.IntN(2) {
			from := rnd.Int64N(c.log.End())
			c.log.Corrupt(from, from+1+rnd.Int64N(20))
		}
		if rnd.IntN(2) == 0 { // the state has holes
			c.log.LoseAborted(0)
			c = reload(t, c.log, true)
			c.RestoreCompactedByAll(byAll)
			c.SetCompacted(own)
		}
		if rejected := c.repairFrom(t, source); c.log.Damage() != nil {
			if !leftOut {
				t.Fatalf("seed %d: %v remains: %v", seed, c.log.AllDamage(), rejected)
			}
			continue
		}
		again := c.log.Clone()
		again.LoseAborted(0)
		for what, c := range map[string]copyOf{"repaired": c, "reloaded": reload(t, again, true)} {
			if got := c.visible(t); !maps.Equal(got, want) || c.LastStable() != c.log.End() {
				t.Fatalf("seed %d, %s: visible %v, want %v; stable up to %d of %d", seed, what, got, want,
					c.LastStable(), c.log.End())
			}
		}
		if c.Compacted() > max(other, own) || c.Clean() < min(own, other) {
			t.Fatalf("seed %d: compacted up to %d, was %d, the source %d", seed, c.Compacted(), own, other)
		}
	}
}

// A source shares a prefix with the damaged replica, and then has records of other epochs. Only the
// prefix is accepted, whether or not the damage has destroyed the replica's epochs.
func TestRepairRejectsOtherHistory(t *testing.T) {
	for seed := range testseed.Range(t, 500) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		fork := rnd.IntN(20)
		var own, other []record.Batch
		for at, epoch := 0, int32(0); at < 20; at++ {
			epoch += 2 * int32(rnd.IntN(4)/3)
			if at == fork {
				epoch += 2
			}
			own = append(own, plainBatch(0, 0, "own"))
			record.Assign(own[at], int64(at), epoch)
			if other = append(other, own[at]); at >= fork {
				other[at] = plainBatch(0, 0, "other")
				record.Assign(other[at], int64(at), own[fork].LeaderEpoch()-1-int32(seed%2)*int32(min(fork, 1)))
			}
		}
		c, source := loadCopy(t, own, false), loadCopy(t, other, false)
		source.highWatermark = int64(fork)
		from := rnd.Int64N(20)
		to := min(from+1+rnd.Int64N(10), 20)
		if c.log.Corrupt(from, to); rnd.IntN(2) == 0 {
			c = reload(t, c.log, false)
		}
		c.repairFrom(t, source)
		var want []memlog.Damage
		if first := max(from, int64(fork)); first < to {
			want = []memlog.Damage{{From: first, To: to}}
		}
		if got := c.log.AllDamage(); !slices.Equal(got, want) {
			t.Fatalf("seed %d: the damage %v remains, want %v", seed, got, want)
		}
	}
}

// The damage of a former leader includes its uncommitted end. With the new leader's batches there, it would not
// truncate, and would keep the producers and aborted transactions of its snapshot.
func TestRepairLeavesAnUncommittedEnd(t *testing.T) {
	batchAt := func(b record.Batch, offset int64, epoch int32) record.Batch {
		record.Assign(b, offset, epoch)
		return b
	}
	shared := batchAt(plainBatch(0, 0, "shared"), 0, 0)
	c := loadCopy(t, []record.Batch{shared, batchAt(record.Marker(record.ControlAbort, 7, 0, 0, 0), 1, 0)}, true)
	source := loadCopy(t, []record.Batch{
		shared, batchAt(record.Marker(record.ControlCommit, 8, 0, 0, 0), 1, 1), batchAt(plainBatch(0, 0, "committed"), 2, 1),
	}, true)
	if err := errors.Join(c.SaveSnapshot(), c.log.Append(batchAt(plainBatch(0, 0, "lost"), 2, 0), record.Set{Base: 2, Next: 3})); err != nil {
		t.Fatal(err)
	}
	c.log.Corrupt(0, 3) // the last offset is after the snapshot, so its epoch is unknown
	c = reload(t, c.log, true)
	c.SetCompacted(1)
	c.repairFrom(t, source)
	if got, want := c.log.AllDamage(), []memlog.Damage{{From: 1, To: 3}}; !slices.Equal(got, want) {
		t.Fatalf("the damage %v remains, want %v", got, want)
	}
	if diverging, damage := (EpochEnd{0, 1}), []Range{{1, 3}}; c.CutsCompacted(diverging, damage) || c.CutsDamage(diverging, damage) {
		t.Error("the truncation must wait for another repair")
	}
}

// Records that a source has given up are taken from another one, or stay lost.
func TestRepairSkipsGivenUpRecords(t *testing.T) {
	history, _ := randomHistory(rand.New(rand.NewPCG(testseed.Get(t), 3)))
	givenUp := slices.Clone(history)
	givenUp[5] = (&record.Builder{BaseOffset: 5, LeaderEpoch: history[5].LeaderEpoch()}).Bytes()
	c := loadCopy(t, history, false)
	c.log.Corrupt(3, 9)
	if rejected := c.repairFrom(t, loadCopy(t, givenUp, false)); rejected[0] != rejectedLacking ||
		!slices.Equal(c.log.AllDamage(), []memlog.Damage{{From: 5, To: 6}}) {
		t.Errorf("the damage %v remains: %v", c.log.AllDamage(), rejected)
	}
	if c.repairFrom(t, loadCopy(t, givenUp, false), loadCopy(t, history, false)); c.log.Damage() != nil {
		t.Errorf("the damage %v remains", c.log.AllDamage())
	}
}

// The leader's state has a hole with the marker of a transaction.
func TestLeaderWithHole(t *testing.T) {
	p, _ := damagedLeader(t)
	var plan ReadPlan
	p.PlanRead(1, &ReadRequest{Offset: 6, Isolation: ReadToEnd, LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: 2},
		&plan, &Effects{})
	if plan.Code != protocol.None || plan.LastStable != 1 {
		t.Errorf("a follower gets %v and the last stable offset %d, want 1", plan.Code, plan.LastStable)
	}
	retry := record.Builder{HasProducer: true, ProducerID: 8, BaseSequence: 5}
	retry.Add(1, nil, nil)
	for awaits, want := range map[bool]protocol.Code{true: protocol.NotLeaderOrFollower, false: protocol.None} {
		p, _ := damagedLeader(t)
		p.AwaitRepair(awaits)
		if _, code := p.producers.checkBatch(retry.Bytes(), Guard{}, Range{0, 6}); code != want {
			t.Errorf("awaits a repair: %v: a forgotten producer gets %v, want %v", awaits, code, want)
		}
	}
}

func TestCutsDamage(t *testing.T) {
	p, _ := damagedLeader(t)
	for end, want := range map[int64]bool{3: false, 4: true, 5: false} {
		if got := p.CutsDamage(EpochEnd{Epoch: 2, End: end}, []Range{{3, 4}}); got != want {
			t.Errorf("a truncation to %d: got %v", end, got)
		}
	}
}

// Epoch 1 begins at offset 3. A replica that has lost everything from there on fetches with epoch 0.
func TestCutsDamageAtStartOfLastHole(t *testing.T) {
	_, log := damagedLeader(t)
	log.Corrupt(3, 6)
	p := leaderOfLog(t, log)
	for end, want := range map[int64]bool{2: false, 3: true, 4: true} {
		if got := p.CutsDamage(EpochEnd{Epoch: 0, End: end}, []Range{{3, 6}}); got != want {
			t.Errorf("a truncation to %d: got %v", end, got)
		}
	}
}

// A leader of epoch 4 restarts without the end of its log, and then fetches the rest of epoch 3. If
// that moved the start of epoch 3, a follower with another record at offset 3 would keep it.
func TestEpochContinuesAfterEmptyEpoch(t *testing.T) {
	c := epochCache{entries: []EpochStart{{0, 0}, {3, 3}, {4, 4}}}
	if c.assign(3, 4); c.endOffsetFor(0, 5).End != 3 || c.latest() != 3 {
		t.Errorf("got the epochs %v", c.entries)
	}
}
