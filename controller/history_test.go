package controller

import (
	"math/rand/v2"
	"testing"

	"weir/internal/testkit/testseed"
)

// No image lacks an earlier mark of its own history, and a restored one lacks all marks from after the backup.
func TestMarksTellHistoriesApart(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 0))
	grow := func(m *Image, steps int, upgraded bool) (_ *Image, marks []Mark) {
		for i := range steps {
			term, records := m.Epoch, []Record{&NoOpRecord{}}
			if i == 0 || r.IntN(3) == 0 {
				term += 1 + r.Int32N(3)
				if upgraded || r.IntN(2) == 0 {
					records[0] = Term{term, r.Uint64() | 1, m.Offset, m.Epoch}.Record()
				}
			}
			next, _, err := Merge(m, records, m.Offset+1+r.Int64N(2), term)
			if err != nil {
				t.Fatal(err)
			}
			m, marks = next, append(marks, next.Mark())
		}
		return m, marks
	}
	for range 20 {
		backup, common := grow(NewImage(), r.IntN(600), false)
		_, abandoned := grow(backup, 1+r.IntN(20), false)
		restored, own := grow(backup, 1+r.IntN(20), true)
		h := restored.History()
		for _, mark := range append(common, own...) {
			if h.Refutes(mark) {
				t.Fatalf("%+v refutes its own %+v", h, mark)
			}
		}
		for _, mark := range abandoned {
			if !restored.Lacks(mark) {
				t.Fatalf("%+v has the abandoned %+v", h, mark)
			}
		}
	}
}

// The second recovery of one backup knows the first only by its term.
func TestRecoveriesOfOneBackupShareNoCounters(t *testing.T) {
	backup := elrCluster(t).m
	last := backup
	for range 3 {
		img, _, err := Recover(backup, []int32{0, 1, 2}, last.Offset+1, last.Epoch+RecoveryTerms, 7)
		if err != nil {
			t.Fatal(err)
		}
		if p := img.Topic("t").Partitions[0]; p.LeaderEpoch < last.Topic("t").Partitions[0].LeaderEpoch+recoveryEpochs ||
			img.RecoveredProducerID() < last.NextProducerID()+producerIDHalf || img.RecoveredProducerID() != img.NextProducerID() {
			t.Errorf("%+v, producer id %d", p, img.RecoveredProducerID())
		}
		last = img
		// The restored nodes hold elections before they stop.
		if backup, _, err = Merge(backup, nil, backup.Offset, backup.Epoch+3); err != nil {
			t.Fatal(err)
		}
	}
}
