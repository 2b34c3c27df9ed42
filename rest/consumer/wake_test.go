package consumer

import (
	"testing"

	"weir/internal/fetchwake/fetchwaketest"
)

// An instance keeps reading if its Kafka client loses the wake-up after a seek.
func TestLostWakeUp(t *testing.T) {
	t.Parallel()
	i := subscribe(t, startPool(t, 3), "member", Settings{Reset: ResetEarliest})
	mustRead(t, i, three, "0", "1", "2")
	fetchwaketest.LoseWakeUp(t, i.session.client, "orders", func() {
		if err := i.Seek(t.Context(), map[Partition]int64{{"orders", 0}: 0}); err != nil {
			t.Fatal(err)
		}
	})
	mustRead(t, i, three, "0", "1", "2")
}
