package partition

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/protocol/record"
)

// The tables in this file have a row for each log and a column for each standing of broker 1.

// integrityLog describes a log of six batches, two each in the leader epochs 0, 1 and 2.
type integrityLog struct {
	found     Evidence
	compacted int64
}

var (
	intactLog    = integrityLog{found: Evidence{HighWatermark: 6}}
	markedLog    = integrityLog{found: Evidence{HighWatermark: 6, IsMarked: true}}
	shortLog     = integrityLog{found: Evidence{HighWatermark: 7}}
	damagedLog   = integrityLog{found: Evidence{HighWatermark: 6, Damage: []Range{{2, 3}}}}
	damagedEnd   = integrityLog{found: Evidence{HighWatermark: 6, Damage: []Range{{4, 6}}}, compacted: 4}
	compactedEnd = integrityLog{found: Evidence{HighWatermark: 6, Damage: []Range{{4, 6}}}, compacted: 5}
)

func (l integrityLog) load(t *testing.T, s Standing) (g *Integrity, log *memlog.Log, mustMark bool) {
	t.Helper()
	log = &memlog.Log{}
	for offset := range int64(6) {
		b := plainBatch(0, 0, "a")
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(int32(offset / 2))
		if err := log.Append(b, record.Set{Base: offset, Next: offset + 1}); err != nil {
			t.Fatal(err)
		}
	}
	for _, d := range l.found.Damage {
		log.Corrupt(d.From, d.To)
	}
	p := New(ID{}, 1, log, new(testTopic()), &Settings{}, nil)
	if err := p.Load(l.found.HighWatermark); err != nil {
		t.Fatal(err)
	}
	p.SetCompacted(l.compacted)
	g = new(Integrity)
	return g, log, g.Load(p, l.found, s)
}

// standingOf parses words such as "isr served". Without any, broker 1 is a starting follower of broker 2,
// out of sync, and can be repaired.
func standingOf(words string) Standing {
	s := Standing{Leader: 2, Replicas: []int32{1, 2}, CanRepair: true}
	for word := range strings.FieldsSeq(words) {
		map[string]func(){
			"leader":     func() { s.Leader, s.ISR = 1, []int32{1} },
			"leaderless": func() { s.Leader = -1 },
			"isr":        func() { s.ISR = []int32{1, 2} },
			"elr":        func() { s.ELR = []int32{1} },
			"out":        func() {},
			"served":     func() { s.HasServed = true },
			"norepair":   func() { s.CanRepair = false },
			"single":     func() { s.Replicas = []int32{1} },
		}[word]()
	}
	return s
}

// outcome joins the letters whose condition holds, or returns "-".
func outcome(letters string, conditions ...bool) (joined string) {
	for i, holds := range conditions {
		if holds {
			joined += letters[i : i+1]
		}
	}
	if joined == "" {
		return "-"
	}
	return joined
}

type integrityRow struct {
	log  integrityLog
	want string
}

func checkTable(t *testing.T, columns []string, rows []integrityRow, cell func(integrityLog, Standing) string) {
	t.Helper()
	for _, row := range rows {
		want := strings.Fields(row.want)
		for i, column := range columns {
			if got := cell(row.log, standingOf(column)); got != want[i] {
				t.Errorf("log %+v, standing %q: got %s, want %s", row.log, column, got, want[i])
			}
		}
	}
}

// i: incomplete. m: must be marked. w: producers wait for a repair.
func TestIntegrityLoad(t *testing.T) {
	checkTable(t, []string{"isr", "out", "isr norepair", "leader single"}, []integrityRow{
		{intactLog, "-   -   -  -"},
		{markedLog, "i   i   i  i"},
		{shortLog, "im  im  im i"},
		{damagedLog, "imw imw im i"},
		{damagedEnd, "imw imw im i"},
	}, func(l integrityLog, s Standing) string {
		g, _, mustMark := l.load(t, s)
		return outcome("imw", g.IsIncomplete(), mustMark, g.p.producers.awaitsRepair)
	})
}

// c: cuts the damaged end. i: stays incomplete. u: may be unmarked.
func TestIntegritySettle(t *testing.T) {
	for suffix, compacted := range map[string]string{
		"":          "i u  u i i i  i u  u",
		" norepair": "i u  u i i ci i cu cu",
	} {
		columns := []string{
			"leaderless elr", "leaderless out", "leader", "isr", "isr served", "elr", "elr served", "out", "out served",
		}
		for i := range columns {
			columns[i] += suffix
		}
		checkTable(t, columns, []integrityRow{
			{intactLog, "- - - - - -  - -  -"},
			{markedLog, "i u u i i i  i u  u"},
			{shortLog, "i u u i i i  i u  u"},
			{damagedLog, "i u u i i i  i u  u"},
			{damagedEnd, "i u u i i ci i cu cu"},
			{compactedEnd, compacted},
		}, func(l integrityLog, s Standing) string {
			g, log, _ := l.load(t, s)
			var e Effects
			mayUnmark, err := g.Settle(s, l.found.Damage, &e)
			if end := map[bool]int64{false: 6, true: 4}[e.Cut]; err != nil || log.End() != end {
				t.Errorf("log %+v, %+v: the log ends at %d, error %v; want %d", l, s, log.End(), err, end)
			}
			return outcome("ciu", e.Cut, g.IsIncomplete(), mayUnmark)
		})
	}
}

// Only the first leader after the load makes a follower cut, and only if the load has found damage.
func TestIntegrityCutsOnce(t *testing.T) {
	checkTable(t, []string{"leaderless elr", "isr"}, []integrityRow{
		{intactLog, "- -"},
		{damagedEnd, "c -"},
	}, func(l integrityLog, first Standing) string {
		g, log, _ := l.load(t, first)
		log.Corrupt(4, 6)
		var e Effects
		for _, s := range []Standing{first, standingOf("out")} {
			if _, err := g.Settle(s, []Range{{4, 6}}, &e); err != nil {
				t.Fatal(err)
			}
		}
		return outcome("c", e.Cut)
	})
}

// reload loads the log of g again, as after an error. The new state has no leader.
func (g *Integrity) reload(t *testing.T, log *memlog.Log, damage ...Range) {
	t.Helper()
	g.Unload()
	g.Unload() // as after a load that has failed
	p := reload(t, log, false).Partition
	g.Load(p, Evidence{HighWatermark: -1, Damage: damage}, standingOf("out"))
}

// The leader may have added the replica to the ISR, whatever the broker's metadata says.
func TestIntegrityReloadKeepsEnd(t *testing.T) {
	checkTable(t, []string{"out", "out served", "elr", "isr"}, []integrityRow{
		{intactLog, "u u i i"},
		{damagedLog, "u u i i"},
	}, func(l integrityLog, s Standing) string {
		g, log, _ := l.load(t, s)
		log.Corrupt(4, 6)
		g.reload(t, log, Range{4, 6})
		var e Effects
		mayUnmark, err := g.Settle(s, []Range{{4, 6}}, &e)
		return outcome("eciu", err != nil, e.Cut, g.IsIncomplete(), mayUnmark)
	})
}

// All of epoch 2 is lost, so the log alone shows epoch 1 at its end.
func TestIntegrityReloadKeepsLastEpoch(t *testing.T) {
	s, damage := standingOf("out"), Range{4, 6}
	appendAt := func(log *memlog.Log, offset int64) error {
		return log.Append(plainBatch(0, 0, "a"), record.Set{Base: offset, Next: offset + 1})
	}
	for name, test := range map[string]struct {
		step func(*Integrity, *memlog.Log) error
		want int32
	}{
		"reloaded": {func(*Integrity, *memlog.Log) error { return nil }, 2},
		"twice":    {func(g *Integrity, log *memlog.Log) error { g.reload(t, log, damage); return nil }, 2},
		"diverged": {func(g *Integrity, _ *memlog.Log) error { return g.p.Diverged(EpochEnd{1, 6}, &Effects{}) }, 1},
		"longer":   {func(_ *Integrity, log *memlog.Log) error { return appendAt(log, 6) }, 1},
		"cut":      {func(g *Integrity, _ *memlog.Log) error { g.Rebuilt(s, nil); return nil }, 1},
		"replaced": {func(g *Integrity, _ *memlog.Log) error {
			_, log, _ := intactLog.load(t, s)
			err := log.TruncateTo(4)
			g.reload(t, log)
			return err
		}, 1},
	} {
		g, log, _ := intactLog.load(t, s)
		log.Corrupt(damage.From, damage.To)
		g.reload(t, log, damage)
		err := test.step(g, log)
		if _, got := g.p.FetchFrom(&Effects{}); got != test.want || err != nil {
			t.Errorf("%s: fetches with epoch %d, error %v; want %d", name, got, err, test.want)
		}
	}
	g, _, _ := integrityLog{found: Evidence{Damage: []Range{{0, 6}}}}.load(t, s)
	for _, p := range []*Partition{g.p, reload(t, &memlog.Log{}, false).Partition} {
		if end, got := p.FetchFrom(&Effects{}); got != -1 {
			t.Errorf("after a start without any epoch: fetches offset %d with epoch %d", end, got)
		}
	}
}

type failingTruncation struct{ Log }

func (failingTruncation) TruncateTo(int64) error { return memlog.ErrFailed }

func TestIntegrityStaysAfterFailedCut(t *testing.T) {
	s := standingOf("out")
	g, log, _ := damagedEnd.load(t, s)
	g.p.Relocate(failingTruncation{log})
	if mayUnmark, err := g.Settle(s, damagedEnd.found.Damage, &Effects{}); mayUnmark || !errors.Is(err, memlog.ErrFailed) {
		t.Errorf("got %v, %v, want the log's error and no unmarking", mayUnmark, err)
	}
}

// A cell has the offsets from 0 to 6 to which a truncation is postponed.
func TestIntegrityMustPostpone(t *testing.T) {
	compactedMiddle := integrityLog{found: Evidence{HighWatermark: 6, Damage: []Range{{2, 3}}}, compacted: 3}
	checkTable(t, []string{"isr", "elr", "out", "isr norepair", "elr norepair", "out norepair"}, []integrityRow{
		{intactLog, "-  -  -  -  -  -"},
		{damagedLog, "3  3  -  3  3  -"},
		{compactedMiddle, "23 23 23 3  3  -"},
		{damagedEnd, "45 45 -  45 45 -"},
		{compactedEnd, "45 45 45 45 45 -"},
	}, func(l integrityLog, s Standing) string {
		g, _, _ := l.load(t, s)
		var postponed []bool
		for to := range int64(7) {
			postponed = append(postponed, g.MustPostpone(EpochEnd{g.p.latestEpoch(), to}, s, l.found.Damage))
		}
		return outcome("0123456", postponed...)
	})
}

// Damage that is found after the load leaves the epochs known, so a divergence at its start is real.
func TestIntegrityCutsBeforeLateDamage(t *testing.T) {
	s := standingOf("isr")
	g, _, _ := intactLog.load(t, s)
	if g.MustPostpone(EpochEnd{1, 4}, s, []Range{{4, 6}}) {
		t.Error("the truncation is postponed")
	}
}

func TestIntegrityLength(t *testing.T) {
	saved := func(hw int64, damage ...Range) integrityLog {
		return integrityLog{found: Evidence{HighWatermark: hw, Damage: damage}}
	}
	for name, test := range map[string]struct {
		log      integrityLog
		epoch    int32
		isTiered bool
		want     Length
	}{
		"committed":          {saved(6), 2, false, Length{2, EpochEnd{2, 6}, 0, nil}},
		"uncommitted epochs": {saved(2), 3, false, Length{3, EpochEnd{2, 6}, 0, []EpochStart{{1, 2}, {2, 4}}}},
		"damaged":            {saved(6, Range{0, 1}, Range{4, 6}), 3, false, Length{3, EpochEnd{1, 4}, 3, nil}},
		"impossible epochs":  {saved(0), 0, false, Length{0, EpochEnd{0, 6}, 0, []EpochStart{{0, 0}}}},
		"nothing intact":     {saved(6, Range{0, 6}), 9, false, Length{9, EpochEnd{-1, 0}, 6, nil}},
		"tiered":             {saved(6), 9, true, Length{9, EpochEnd{2, 6}, 0, nil}},
		"only remote":        {saved(6, Range{0, 6}), 9, true, Length{9, EpochEnd{7, 0}, 6, nil}},
		"impossible remote":  {saved(6, Range{0, 6}), 3, true, Length{3, EpochEnd{3, 0}, 6, nil}},
	} {
		g, _, _ := test.log.load(t, standingOf("out"))
		g.p.topic.Tiered = test.isTiered
		for _, leader := range []int32{2, -1} {
			g.p.BecomeFollower(&Metadata{Leader: leader, LeaderEpoch: test.epoch}, &Effects{})
			got, ok := g.Length(test.log.found.Damage, func(int64) int32 { return 7 })
			if ok != (leader < 0) || ok && !reflect.DeepEqual(got, test.want) {
				t.Errorf("%s, leader %d: got %+v, %v; want %+v without a leader", name, leader, got, ok, test.want)
			}
		}
	}
}

// The impossible epoch 2 begins after the intact end, and must not raise the epoch there.
func TestIntegrityLengthBeforeImpossibleEpoch(t *testing.T) {
	g, _, _ := intactLog.load(t, standingOf("out"))
	g.p.BecomeFollower(&Metadata{Leader: -1, LeaderEpoch: 1}, &Effects{})
	if got, _ := g.Length([]Range{{2, 6}}, nil); got.Intact != (EpochEnd{0, 2}) {
		t.Errorf("got %+v, want epoch 0 up to offset 2", got)
	}
}
