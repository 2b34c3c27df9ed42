package share

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/request/share/inflight"
	"weir/protocol"
	"weir/protocol/record"
)

// patience is how long a request waits for records that lie elsewhere.
func patience() time.Duration { return time.Second }

// A member gets records that lie elsewhere, and then those of the log. The share partition is not
// locked while the records arrive, so another member can acquire them first.
func TestRecordsElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.join("b")
		w.log.produce(4)
		w.log.olderTo = 20
		f := w.fetch("a", 10)
		f.OlderWait = patience
		if f.Read() || !f.NeedsOlder() {
			t.Fatal("records elsewhere were read at once")
		}
		w.log.onOlder = func() {
			w.log.onOlder = nil
			other := w.fetch("b", 10)
			other.OlderWait = patience
			other.Read()
			other.Wait(t.Context(), 0)
			w.got(other, 0, 9, 1)
		}
		f.Wait(t.Context(), 0)
		w.got(f, 10, 19, 1)
		f.Release()
		w.take("a", 10, 20, 29, 1)
		w.acknowledge("a", 10, 10, inflight.Release)
		again := w.fetch("b", 1)
		again.OlderWait = patience
		again.Read()
		again.Wait(t.Context(), 0)
		w.got(again, 10, 10, 2)
	})
}

// A member gets the error of the place where the records lie, and a response without records if
// they do not arrive in time.
func TestFailuresElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.log.produce(2)
		w.log.olderTo = 20
		w.log.olderCode = protocol.KafkaStorageError
		f := w.fetch("a", 10)
		f.OlderWait = patience
		f.Read()
		f.Wait(t.Context(), 0)
		if f.Parts[0].Code != protocol.KafkaStorageError {
			t.Errorf("got %s", f.Parts[0].Code)
		}
		w.log.olderCode = protocol.None
		w.log.onOlder = func() { time.Sleep(2 * time.Second) }
		f = w.fetch("a", 10)
		f.OlderWait = patience
		f.Read()
		f.Wait(t.Context(), 0)
		if p := &f.Parts[0]; p.Code != protocol.None || len(p.Acquired) > 0 {
			t.Errorf("acquired %v with %s", p.Acquired, p.Code)
		}
	})
}

// A new group can start at a time whose records lie elsewhere.
func TestStartElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.Config("g").ResetMs = 5
		w.log.produce(3)
		w.log.olderTo = 10
		w.join("a")
		f := w.fetch("a", 10)
		if !f.Read() { // the partition loads concurrently, and may be ready in time
			f.Wait(t.Context(), time.Second)
		}
		w.got(f, 10, 19, 1)
	})
}

// Dead letters contain records that lie elsewhere.
func TestDeadLettersElsewhere(t *testing.T) {
	w := newWorld(t)
	w.log.produce(3)
	w.log.olderTo = 20
	var got []int64
	if err := w.ReadRecords(partID, 8, 22, func(r *record.Record) { got = append(got, r.Offset) }); err != nil {
		t.Fatal(err)
	}
	if len(got) != 15 || got[0] != 8 || got[14] != 22 {
		t.Errorf("read the records %v", got)
	}
}
