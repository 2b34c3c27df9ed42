package share

import (
	"sync/atomic"
	"testing"
	"time"

	coordinator "weir/broker/internal/coordinator/share"
	"weir/broker/internal/request/share/inflight"
	"weir/protocol"
)

// lateStore is a share coordinator that gets a write late, as after an election.
type lateStore struct {
	*store
	delays atomic.Bool // the next write waits
	late   chan func() // the write that waits
}

func (s *lateStore) Write(k *coordinator.Key, w *coordinator.Write, done func(*coordinator.Result)) {
	if s.delays.Swap(false) {
		s.late <- func() { s.store.Write(k, w, done) }
		return
	}
	s.store.Write(k, w, done)
}

// The share coordinator learns that a record was accepted after it has learned that an earlier
// acquisition lock of the record had ended. In the other order, the next leader would deliver the
// record again.
func TestAcceptedAfterExpiry(t *testing.T) {
	late := &lateStore{late: make(chan func(), 1)}
	useLate := func(w *world) {
		late.store = w.store
		w.cfg.Store = late
	}
	withLocksIn(t, useLate, []string{"a", "b"}, func(w *world) { // the locks end after 30 and 35 s
		late.delays.Store(true)
		pass(21 * time.Second)
		w.take("b", 10, 0, 9, 2)
		accepted := false
		list := []inflight.Acknowledgement{{Range: inflight.Range{First: 0, Last: 9}, Types: []int8{inflight.Accept}}}
		w.Acknowledge("g", "b", partID, list, func(err *inflight.Refusal) {
			if err != nil {
				t.Error(err)
			}
			accepted = true
		})
		if accepted {
			t.Error("the broker confirms an acceptance that the next leader may not know")
		}
		(<-late.late)()
		if !accepted {
			t.Fatal("the acceptance is not stored")
		}
		if code := w.acknowledge("b", 10, 19, inflight.Accept); code != protocol.None {
			t.Errorf("other records: %v", code)
		}
		for _, batch := range w.store.state.Batches {
			if batch.First < 20 && inflight.State(batch.State) != inflight.Acknowledged && w.store.state.Start < 20 {
				t.Errorf("the coordinator stores %+v", batch)
			}
		}
	})
}
