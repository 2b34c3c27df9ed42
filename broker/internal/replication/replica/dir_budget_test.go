package replica

import (
	"testing"

	"weir/internal/sys/budget"
)

func TestHungAppendLeavesMemoryToOthers(t *testing.T) {
	node := budget.New(budget.Limits{Memory: 128 << 20, Source: "test"})
	hung := dirBudget(*node, 2).Work.Hold(node.Work.Size())
	defer hung.Release()
	for name, b := range map[string]*budget.Budget{"decompression": node, "another directory": dirBudget(*node, 2)} {
		if _, ok := b.Work.TryReserve(1 << 20); !ok {
			t.Errorf("%s would wait for the hung disk", name)
		}
	}
}
