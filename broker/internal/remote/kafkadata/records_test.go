package kafkadata

import (
	"testing"

	"weir/controller"
	"weir/protocol"
)

// Weir uses neither the producer ids that Kafka allocates next, nor those of an earlier start of
// Weir on the same data.
func TestProducerIDsAreSeparate(t *testing.T) {
	starts := byte(0)
	d := &Data{cfg: Config{NewID: func() protocol.UUID { starts++; return protocol.UUID{14: starts} }}}
	for _, kafkas := range []int64{0, 1000, 1<<32 - 1000, 7 << 31} {
		image, _, err := controller.Merge(controller.NewImage(),
			[]controller.Record{&controller.ProducerIDsRecord{NextProducerID: kafkas}}, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		var next [2]int64
		for i := range next {
			own, _, err := controller.Merge(controller.NewImage(), d.translate(image, nil), 1, 1)
			if err != nil {
				t.Fatal(err)
			}
			next[i] = own.NextProducerID()
		}
		if min(next[0], next[1]) < kafkas+1<<31 || next[0] == next[1] {
			t.Errorf("Kafka continues at %d, and two starts of Weir at %d", kafkas, next)
		}
	}
}
