package partition

import (
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/protocol"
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

// A replica that begins at a producer's marker cannot know its next sequence number.
func TestProducerKnownOnlyFromMarkers(t *testing.T) {
	for name, x := range map[string]struct {
		start   int64
		markers []int16 // their epochs
		epoch   int16   // of a batch with the sequence number 5
		want    protocol.Code
	}{
		"deleted records":        {1, []int16{3}, 3, protocol.None},
		"an empty transaction":   {1, []int16{3, 3}, 3, protocol.None},
		"a complete log":         {0, []int16{3}, 3, protocol.OutOfOrderSequenceNumber},
		"a marker bumps":         {1, []int16{3, 4}, 4, protocol.OutOfOrderSequenceNumber},
		"the producer bumps":     {1, []int16{3}, 4, protocol.OutOfOrderSequenceNumber},
		"the producer is fenced": {1, []int16{3}, 2, protocol.InvalidProducerEpoch},
	} {
		var running, loaded hardState
		for _, epoch := range x.markers {
			running.producers.replayBatch(record.Marker(record.ControlCommit, 7, epoch, 0, 1))
		}
		if err := loaded.AdoptProducers(encodeState(nil, &running.epochs, &running.producers)); err != nil {
			t.Fatal(err)
		}
		for how, h := range map[string]*hardState{"running": &running, "from a snapshot": &loaded} {
			write := func(sequence int32) protocol.Code {
				b := record.Builder{HasProducer: true, Transactional: true, ProducerID: 7, ProducerEpoch: x.epoch, BaseSequence: sequence}
				b.Add(1, nil, nil)
				guard, _ := h.StartVerification(1, 7, x.epoch, sequence, false)
				_, code := h.producers.checkBatch(b.Bytes(), guard, Range{x.start, 3})
				if code == protocol.None {
					h.producers.replayBatch(b.Bytes())
				}
				return code
			}
			if got := write(5); got != x.want {
				t.Errorf("%s, %s: got %v, want %v", name, how, got, x.want)
			}
			if write(7) == protocol.None {
				t.Errorf("%s, %s: a gap in the sequence is accepted", name, how)
			}
		}
	}
}
