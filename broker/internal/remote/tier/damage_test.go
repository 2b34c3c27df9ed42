package tier

import (
	"hash/crc32"
	"testing"

	"weir/internal/testkit/testdamage"
	"weir/protocol/record"
	"weir/wal"
)

// writeValue appends a batch with one record at an offset.
func (b *bed) writeValue(at int64, value string) {
	b.t.Helper()
	x := record.Builder{BaseOffset: at, LeaderEpoch: b.epoch}
	x.Add(at, nil, []byte(value))
	set := record.Set{Base: b.log.End(), Next: at + 1, MaxTimestamp: at, LeaderEpoch: b.epoch}
	if err := b.log.Append(x.Bytes(), set); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bed) finishSegment() {
	b.t.Helper()
	if err := wal.FinishLastSegment(b.log, b.log.End()); err != nil {
		b.t.Fatal(err)
	}
}

// Uploads stop before a damaged segment, so that local retention keeps it on all replicas.
func TestDamagedSegmentIsNotUploaded(t *testing.T) {
	for _, damage := range []func(testing.TB, string, string){testdamage.Value, testdamage.Header} {
		b := newBed(t, nil)
		b.write(1)
		b.finishSegment()
		b.writeValue(10, "before")
		b.writeValue(11, "damaged")
		b.writeValue(12, "after")
		b.finishSegment()
		b.write(1)
		b.finishSegment()
		damage(t, b.path, "damaged")
		b.runOnce()
		if highest := b.part(b.id).Highest(); highest != 9 {
			t.Errorf("uploaded up to offset %d, want 9", highest)
		}
	}
}

// An object can lack the records of its last offsets. The objects after it are still read.
func TestReadContinuesInNextObject(t *testing.T) {
	b := newBed(t, nil)
	b.write(1)
	b.writeValue(19, "removed")
	b.finishSegment()
	b.write(1)
	b.finishSegment()
	b.runOnce()
	p := b.part(b.id)
	index, err := b.readIndex(t.Context(), p, p.view.Load().objects[0])
	if err != nil {
		t.Fatal(err)
	}
	last := index.Size - int64(record.HeaderSize+7+len("removed"))
	index.Size = last // in the cache
	data := make([]byte, last)
	if err := b.bucket.Get(t.Context(), p.key(p.view.Load().objects[0]), data, 0); err != nil {
		t.Fatal(err)
	}
	index.Points[0].Sum = crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
	if offsets, err := b.read(0, 30); err != nil || len(offsets) != 20 || offsets[10] != 20 {
		t.Errorf("got the offsets %v, %v; want 0 to 9 and 20 to 29", offsets, err)
	}
}
