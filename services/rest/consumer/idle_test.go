package consumer

import (
	"testing"
	"time"

	"weir/internal/testkit/testwait"
)

// TestUnusedInstances takes the fetched records from instances that nobody uses. The next read gets
// the same records again.
func TestUnusedInstances(t *testing.T) {
	p := startPool(t, 9)
	member := subscribe(t, p, "member", Settings{Reset: ResetEarliest})
	chosen := newInstance(p, Key{"other", "chosen"}, Settings{Reset: ResetEarliest})
	t.Cleanup(chosen.close)
	if err := chosen.Assign(t.Context(), []Partition{{"orders", 0}}); err != nil {
		t.Fatal(err)
	}
	for _, i := range []*Instance{member, chosen} {
		mustRead(t, i, three, "0", "1", "2")
		for range 2 {
			i.session.dropUnread()
			if n := len(i.session.unread) + int(i.session.client.BufferedFetchRecords()); n > 0 {
				t.Errorf("an unused instance has %d records", n)
			}
		}
		mustRead(t, i, three, "3", "4", "5")
		mustRead(t, i, three, "6", "7", "8")
	}
}

// TestMemoryOfUnusedInstances waits until an instance has dropped its records.
func TestMemoryOfUnusedInstances(t *testing.T) {
	p := startPool(t, 5)
	p.keep = time.Millisecond
	i := subscribe(t, p, "a", Settings{Reset: ResetEarliest})
	for _, want := range [][]string{{"0", "1", "2"}, {"3", "4"}} {
		err := p.UseInstance(i.key, func(i *Instance) error {
			mustRead(t, i, Limits{MinBytes: int64(len(want)) - 1, MaxBytes: 4}, want...)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		testwait.Condition(t, "the instance has dropped its records", func() bool {
			i.session.mu.Lock()
			defer i.session.mu.Unlock()
			return len(i.session.unread) == 0
		})
	}
}
