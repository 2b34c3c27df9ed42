package object

import (
	"hash/crc32"

	"weir/protocol/record"
)

// blockSize is the size from which a block ends. A smaller block costs memory for the index, and a
// larger one is more to read for a single record.
const blockSize = 64 << 10

// Builder computes the index of an object while its records are read. Its zero value is ready for
// the first batch.
type Builder struct {
	index Index
	Epoch int32  // the leader epoch of the last batch
	Sum   uint32 // CRC-32C of all records
	block int64  // position of the current block
	began bool
}

// AddBatches adds whole batches, in the order of the log. Batches must not change afterwards. The
// error wraps protocol.ErrMalformed: the log is damaged, and must not be copied.
func (b *Builder) AddBatches(recs []byte) error {
	x := &b.index
	for len(recs) > 0 {
		batch, rest, err := record.Next(recs)
		if err != nil {
			return err
		}
		if !batch.CheckCRC() {
			return damaged("the checksum of the batch at offset %d is wrong", batch.BaseOffset())
		}
		if !b.began {
			b.began = true
			x.Start = batch.BaseOffset()
			x.NewestMs, x.NewestAt = -1, -1
		} else if batch.BaseOffset() < x.End {
			return damaged("offset %d follows %d", batch.BaseOffset(), x.End-1)
		}
		if len(x.Points) == 0 || x.Size-b.block >= blockSize {
			x.Points = append(x.Points, Point{
				Offset:       batch.BaseOffset(),
				Position:     x.Size,
				NewestBefore: x.NewestMs,
			})
			b.block = x.Size
		}
		p := &x.Points[len(x.Points)-1]
		p.Sum = crc32.Update(p.Sum, castagnoli, batch)
		b.Sum = crc32.Update(b.Sum, castagnoli, batch)
		if batch.Count() > 0 && batch.MaxTimestamp() > x.NewestMs {
			x.NewestMs = batch.MaxTimestamp()
			x.NewestAt = batch.BaseOffset()
		}
		x.Size += int64(batch.Size())
		x.End = batch.NextOffset()
		b.Epoch = batch.LeaderEpoch()
		recs = rest
	}
	return nil
}

// Index returns the index of the records so far. The caller adds transactions, epochs and the
// state, and may widen Start and End to offsets that have no records.
func (b *Builder) Index() *Index { return &b.index }
