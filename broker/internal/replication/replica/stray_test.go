package replica

import (
	"slices"
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/protocol"
	"weir/protocol/record"
)

// A start removes a log only if the metadata proves it obsolete.
func TestUnknownLogsAreSetAside(t *testing.T) {
	b := newBed(t, 1)
	mine, moved := b.topic("mine", one, 0), b.topic("moved", []int32{2}, 0)
	deleted := protocol.UUID{8}
	b.cfg.WasDeleted = func(id protocol.UUID) bool { return id == deleted }
	b.close()
	kept := logName("mine", partition.ID{Topic: mine})
	removed := []string{
		logName("deleted", partition.ID{Topic: deleted}),
		logName("moved", partition.ID{Topic: moved}),
	}
	strays := []string{
		logName("mine", partition.ID{Topic: mine, Partition: 1}),
		logName("unknown", partition.ID{Topic: protocol.UUID{7}}),
		logName("unknown", partition.ID{Topic: protocol.UUID{7}}) + futureSuffix,
	}
	store := b.stores[0]
	for _, name := range slices.Concat(removed, strays, []string{kept}) {
		l, _ := store.Log(name)
		if err := l.Append(batch(1, 1), record.Set{Next: 1}); err != nil {
			t.Fatal(err)
		}
	}
	b.open()
	defer b.close()
	var aside []string
	size := int64(0)
	for _, stray := range store.strays {
		aside = append(aside, stray.Path)
		size += stray.Size
	}
	slices.Sort(aside)
	slices.Sort(store.removed)
	if left, _ := store.Names(); !slices.Equal(aside, strays) || !slices.Equal(store.removed, removed) ||
		!slices.Equal(left, []string{kept}) {
		t.Fatalf("set aside %q, removed %q, left %q", aside, store.removed, left)
	}
	for _, want := range []int64{size, 0} {
		var s metrics.Snapshot
		if b.m.Measure(&s); size == 0 || s.Dirs[0].Stray != want {
			t.Errorf("%d stray bytes, want %d", s.Dirs[0].Stray, want)
		}
		store.strays = nil // the operator removes them
	}
}
