package tier

import (
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
)

// A follower that begins after the uploaded records takes its producers from the last object. If it
// did not know an idle producer, it would accept that producer's batches twice or out of order.
func TestObjectsKeepIdleProducers(t *testing.T) {
	b := newBed(t, nil)
	now := b.Store.cfg.Now()
	for id, at := range []time.Time{now, now.Add(-48 * time.Hour)} {
		offset := b.log.End()
		x := record.Builder{BaseOffset: offset, LeaderEpoch: b.epoch, HasProducer: true, ProducerID: int64(id)}
		x.Add(at.UnixMilli(), nil, nil)
		if err := b.log.Append(x.Bytes(), record.Set{Base: offset, Next: offset + 1, LeaderEpoch: b.epoch}); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		b.write(70)
		b.runOnce()
		b.deleteLocal()
		b.restart()
	}
	state, err := b.part(b.id).StateAt(t.Context(), b.log.Start())
	if err != nil {
		t.Fatal(err)
	}
	producers, err := partition.ProducersOf(state)
	if err != nil || len(producers) != 1 || producers[0].ID != 0 {
		t.Errorf("the last object has the producers %+v and the error %v, want only the one that has not expired", producers, err)
	}
}
