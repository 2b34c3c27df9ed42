package replica

import (
	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/protocol/record"
)

// leasedRecords is the owner of records that hold a lease.
type leasedRecords struct {
	inner record.Data // has only the previous owner
	lease budget.Lease
}

// attachLease makes d return a lease when it is released.
func attachLease(d *record.Data, l budget.Lease) {
	d.Owner = &leasedRecords{record.Data{Owner: d.Owner}, l}
}

// Release implements record.Releaser.
func (o *leasedRecords) Release() {
	o.inner.Release()
	o.lease.Release()
}

// Fail implements record.Failer.
func (o *leasedRecords) Fail(err error) error { return o.inner.Fail(err) }

// countMemory makes records hold their part of the memory that was reserved for their read.
func (x *olderReads) countMemory(d *record.Data, reserved *budget.Lease) {
	if n := d.InMemory(); n > 0 {
		l := x.memory.Empty()
		l.Resize(n)
		reserved.Resize(max(reserved.Held()-n, 0))
		attachLease(d, l)
	}
}

// limitFiles lets records keep their file open, or else copies them into the memory that was
// reserved for their read.
func (x *olderReads) limitFiles(d *record.Data) error {
	if d.InMemory() == d.Size {
		return nil
	}
	if l, ok := x.files.TryReserve(1); ok {
		attachLease(d, l)
		return nil
	}
	buf := buffer.Get(d.Size)
	b, err := ReadAll(d, &buf.B)
	d.Release()
	*d = record.Data{Pieces: []record.Piece{{Bytes: b, N: len(b)}}, Size: len(b), Owner: buf}
	return err
}
