package observer

import (
	"fmt"
	"testing"
	"time"

	"weir/controller"
	"weir/protocol"
)

func TestWritersAreBounded(t *testing.T) {
	orders := &controller.Topic{ID: protocol.UUID{1}, Name: "orders"}
	o, _ := newObserver()
	steady := newConn(nil)
	if n := testing.AllocsPerRun(100, func() { o.Appended(steady, orders, 10, new("tx")) }); n > 0 {
		t.Errorf("a batch causes %v allocations", n)
	}
	for i := range 2 * maxWriters {
		c := &Conn{}
		c.Identify(fmt.Append(nil, i), "10.0.0.2", "", nil)
		o.Appended(c, orders, 1, nil)
		o.Appended(steady, orders, 1, nil)
	}
	entry, ok := o.writers.table.Peek(writerKey{orders.ID, "app", "10.0.0.1"})
	if n := o.writers.table.Len(); n != maxWriters || !ok || entry.Records != 1010+2*maxWriters {
		t.Errorf("there are %d writers, and the steady one is %+v", n, entry)
	}
	// The image has no topic, as after a deletion.
	if all, status := o.Writers(); len(all) > 0 || status.HasForgotten || status.Since.After(time.Now()) {
		t.Errorf("the writers of a deleted topic are %v, %+v", all, status)
	}
}

func BenchmarkAppended(b *testing.B) {
	o, _ := newObserver()
	c, orders := newConn(nil), &controller.Topic{Name: "orders"}
	for b.Loop() {
		o.Appended(c, orders, 10, nil)
	}
}
