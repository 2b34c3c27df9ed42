package controller

import (
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRecoveredEnds(t *testing.T) {
	m := elrCluster(t).m
	id := PartitionID{m.Topic("t").ID, 0}
	epoch := func() int32 { return m.Partition(id.Topic, 0).LeaderEpoch }
	recoverAll := func() {
		t.Helper()
		r := Recovery{Survivors: []int32{0, 1, 2}, Offset: m.Offset + 1, Term: Term{m.Epoch + RecoveryTerms, 7, m.Offset, m.Epoch}}
		var err error
		if m, _, err = r.Apply(m); err != nil {
			t.Fatal(err)
		}
	}
	report := func(end int64, leaderEpoch int32, unsettled bool) kmsg.Request {
		r := EndReport{RecoveredPartition: m.Recovered(id), LeaderEpoch: leaderEpoch}
		r.Ends[len(r.Ends)-1].End, r.Unsettled = end, unsettled
		return ReportEnds([]EndReport{r})
	}
	send := func(q kmsg.Request) {
		t.Helper()
		_, records := New(Config{}).Handle(Input{Image: m, Request: q})
		var err error
		if m, _, err = Merge(m, records, m.Offset+1, m.Epoch); err != nil {
			t.Fatal(err)
		}
	}
	// The partition stands in for the coordinator's as well.
	expect := func(written int32, want int64, unsettled int) {
		t.Helper()
		end, known := m.Limit(m.Recovered(id), written, id)
		n := len(slices.DeleteFunc(slices.Collect(m.Unsettled()), func(p RecoveredPartition) bool { return p.ID != id }))
		if end != want || known != (want >= 0) || n != unsettled {
			t.Errorf("epoch %d is limited to %d (known: %v) with %d unsettled partitions, want %d and %d", written, end, known, n, want, unsettled)
		}
	}

	recoverAll()
	first := epoch()
	expect(first-1, -1, 1)
	expect(first, math.MaxInt64, 1)
	send(report(5, first-1, false))
	expect(0, -1, 1)
	send(report(10, first, true))
	expect(0, 10, 1)
	send(report(20, first, false))
	expect(0, 10, 0)

	recoverAll()
	expect(0, -1, 1)
	send(report(30, epoch(), false))
	expect(0, 10, 0)
	expect(first, 30, 0)
	recoverAll()
	send(report(3, epoch(), false))
	expect(0, 3, 0)

	cached := m.Recovered(id)
	m, _, err := Merge(m, []Record{&FeatureLevelRecord{Name: RecoveryVersion}}, m.Offset+1, m.Epoch)
	if end, known := m.Limit(cached, 0, id); err != nil || end != math.MaxInt64 || !known {
		t.Errorf("without the feature, the limit is %d (known: %v); error %v", end, known, err)
	}
}

func TestLostPartitionEndsAtZero(t *testing.T) {
	for tiered, want := range map[string]int64{"false": 0, "true": -1} {
		w := elrCluster(t)
		w.mustRegister(3, 1)
		w.commit([]Record{&ConfigRecord{TopicConfig, "t", "remote.storage.enable", &tiered}})
		r := Recovery{Survivors: []int32{3}, Offset: w.m.Offset + 1, Term: Term{w.m.Epoch + RecoveryTerms, 7, w.m.Offset, w.m.Epoch}}
		m, _, err := r.Apply(w.m)
		if err != nil {
			t.Fatal(err)
		}
		if end, known := m.Limit(m.Recovered(w.firstOfT()), 0, w.firstOfT()); end != want || known != (want >= 0) {
			t.Errorf("tiered %s: the limit is %d (known: %v), want %d", tiered, end, known, want)
		}
	}
}
