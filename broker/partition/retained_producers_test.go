package partition

import (
	"testing"

	"weir/broker/partition/memlog"
	"weir/protocol/record"
)

// A producer that is idle for longer than local retention may still repeat its last batches.
func TestProducerOutlivesItsRecords(t *testing.T) {
	log := &memlog.Log{}
	p := followerOfLog(t, log)
	idle := record.Builder{HasProducer: true, ProducerID: 7}
	idle.Add(1, nil, nil)
	replicate(t, p, 3, 3, idle.Bytes(), plainAt(1), plainAt(2), plainAt(3))
	check := func(when string, e *Effects) {
		t.Helper()
		if e.Snapshot {
			if err := p.SaveSnapshot(); err != nil {
				t.Fatal(err)
			}
		}
		if running, killed := p.Producers(), followerOfLog(t, log.Clone()).Producers(); running != 1 || killed != 1 {
			t.Errorf("%s: %d producers are known, and %d after a kill, want 1", when, running, killed)
		}
	}
	if err := log.SetStart(2); err != nil {
		t.Fatal(err)
	}
	e := &Effects{}
	p.Retained(e)
	check("after retention", e)
	e = &Effects{}
	if err := p.TruncateTo(3, e); err != nil {
		t.Fatal(err)
	}
	check("after a truncation below the snapshot", e)
}
