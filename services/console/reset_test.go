package console

import (
	"testing"

	"weir/broker/brokertest"
)

// The console's connection outlives a reset, and reads at the same offset again.
func TestRecordAfterAReset(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	s, kafka := show(t, Config{}, b.Addr()), brokertest.Control(t, b)
	for _, value := range []string{"espresso", "oolong"} {
		kafka.Produce("orders", brokertest.NewRecord{}, brokertest.NewRecord{Value: []byte(value)})
		s.contains(s.get("/topics/orders/0/1", 200), value)
		brokertest.Reset(t, b)
	}
}
