package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An earlier version of Weir continued Kafka's counter. The first new block leaves Kafka's range,
// and later blocks follow it.
func TestProducerIDsLeaveKafkasRange(t *testing.T) {
	w := soleBroker(t)
	w.c.cfg.ContinuesKafka = true
	w.commit([]Record{&ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: 2000}})
	exported := ProducerIDsForKafka(w.m).NextProducerID
	allocate := func() int64 {
		q := &kmsg.AllocateProducerIDsRequest{BrokerID: 1, BrokerEpoch: w.m.Broker(1).Epoch}
		return w.handle(q).(*kmsg.AllocateProducerIDsResponse).ProducerIDStart
	}
	first, second := allocate(), allocate()
	if exported < 1<<32 || first < exported+1<<30 || second != first+producerIDBlock {
		t.Errorf("blocks begin at %d and %d, and Kafka's on an export at %d", first, second, exported)
	}
}

// Producers outlive their cluster, so its replacement must not give their ids to others.
func TestFirstProducerIDsAreRandom(t *testing.T) {
	w, ranges := soleBroker(t), map[int64]bool{}
	empty := w.m
	allocate := func() int64 {
		q := &kmsg.AllocateProducerIDsRequest{BrokerID: 1, BrokerEpoch: w.m.Broker(1).Epoch}
		return w.handle(q).(*kmsg.AllocateProducerIDsResponse).ProducerIDStart
	}
	for range 10 {
		w.m = empty
		first, second := allocate(), allocate()
		if exported := ProducerIDsForKafka(w.m).NextProducerID; first < 1<<32 || second != first+producerIDBlock ||
			exported < second+1<<30 || exported >= 1<<53 {
			t.Fatalf("blocks begin at %d and %d, and Kafka's on an export at %d", first, second, exported)
		}
		ranges[first>>32] = true
	}
	if len(ranges) < 9 {
		t.Errorf("ten clusters use the ranges %v", ranges)
	}
	w.m = empty
	w.commit([]Record{&ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: 2000}})
	if first := allocate(); first != 2000 {
		t.Errorf("an existing counter continues at %d, want 2000", first)
	}
}
