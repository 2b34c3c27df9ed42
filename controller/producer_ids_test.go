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
