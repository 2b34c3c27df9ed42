package share

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share/inflight"
)

// hookedLog calls functions before a request to the log is handled.
type hookedLog struct {
	*log
	beforeEnd     func() // of the log is read
	beforeUnwatch func()
}

// once calls a function that was set, and forgets it.
func once(f *func()) {
	if do := *f; do != nil {
		*f = nil
		do()
	}
}

func (l *hookedLog) ListOffset(id partition.ID, ms int64, i partition.Isolation, epoch int32, onlyLeader bool) partition.OffsetResult {
	if ms == latest {
		once(&l.beforeEnd)
	}
	return l.log.ListOffset(id, ms, i, epoch, onlyLeader)
}

func (l *hookedLog) Unwatch(id partition.ID, w partition.Waiter) {
	once(&l.beforeUnwatch)
	l.log.Unwatch(id, w)
}

// A request waits until there are MinBytes of records, even if it is the first for the partition. A
// request that must not wait gets what there is.
func TestMinBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.log.produce(1)
		f := w.fetch("a", 10)
		if f.MinBytes = 1 << 10; !f.HasEnough() {
			t.Error("a request waits, although it must not")
		}
		if f.MayWait = true; f.HasEnough() {
			t.Error("one small batch is enough for a request that waits for more")
		}
		time.AfterFunc(time.Second, func() { w.log.produce(10) })
		start := time.Now()
		if f.Wait(t.Context(), time.Minute); time.Since(start) != time.Second {
			t.Errorf("the request waited %v", time.Since(start))
		}
		w.got(f, 0, 9, 1)
	})
}

// A request that is stopped gets what there is, as at its deadline.
func TestStoppedWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("a")
		w.log.produce(1)
		f := w.fetch("a", 10)
		f.MinBytes, f.MayWait, f.Stop = 1<<10, true, make(chan struct{})
		f.HasEnough()
		time.AfterFunc(time.Second, func() { close(f.Stop) })
		start := time.Now()
		if f.Wait(t.Context(), time.Minute); time.Since(start) != time.Second {
			t.Errorf("the request waited %v", time.Since(start))
		}
		w.got(f, 0, 9, 1)
	})
}

// Records that are appended while a request begins to wait for more bytes count, too.
func TestAppendWhileWaitBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := &hookedLog{log: w.log, beforeEnd: func() { w.log.produce(10) }}
		w.cfg.Replicas = l
		w.join("a")
		w.log.produce(1)
		f := w.fetch("a", 10)
		if f.MinBytes, f.MayWait = 1<<10, true; f.HasEnough() {
			t.Fatal("one small batch is enough")
		}
		start := time.Now()
		if f.Wait(t.Context(), time.Minute); time.Since(start) != 0 {
			t.Errorf("the request waited %v", time.Since(start))
		}
		w.got(f, 0, 9, 1)
	})
}

// A response is not larger than MaxBytes, unless its first batch is. So a member gets all records,
// whatever its limit is.
func TestMaxBytes(t *testing.T) {
	for _, x := range []struct {
		batches float64 // the limit
		want    int     // batches in the response
	}{{0.1, 1}, {1, 1}, {2.5, 2}, {5, 5}, {100, 10}} {
		w := newWorld(t)
		w.join("a")
		w.log.value = make([]byte, 1000)
		w.log.produce(2)
		size := len(w.log.batches[0])
		f := w.fetch("a", 1000)
		f.MaxBytes, f.Parts = int32(x.batches*float64(size)), nil
		for i := range int32(5) {
			f.Parts = append(f.Parts, Part{ID: partition.ID{Topic: partID.Topic, Partition: i}})
		}
		f.Read()
		got := 0
		for i := range f.Parts {
			got += f.Parts[i].Records.Size
		}
		if got != x.want*size {
			t.Errorf("the response has %d bytes, want %d batches of %d bytes for a limit of %d", got, x.want, size, f.MaxBytes)
		}
	}
}

// Each response has a record even if MaxBytes is smaller than a record, and the released records
// are far apart.
func TestMaxBytesOfReleasedRecords(t *testing.T) {
	w := newWorld(t)
	w.join("a")
	w.join("b")
	w.log.value = make([]byte, maxGapBytes/8)
	w.log.produce(6)
	w.take("a", 10, 0, 9, 1) // now the size of records is known
	w.take("a", 50, 10, 59, 1)
	released := []int64{5, 25, 45}
	for _, offset := range released {
		w.acknowledge("a", offset, offset, inflight.Release)
	}
	for _, offset := range released {
		f := w.fetch("b", 10)
		f.MaxBytes = 100
		f.Read()
		w.got(f, offset, offset, 2)
	}
}
