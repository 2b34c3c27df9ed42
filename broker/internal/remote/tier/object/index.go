package object

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sort"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// Index describes the records of an object. It is at the end of the object.
type Index struct {
	Start, End int64
	Size       int64 // of the records in bytes; the index begins there
	// NewestMs is the largest timestamp of a record, or -1. NewestAt is the base offset of the
	// first batch that has it.
	NewestMs, NewestAt int64
	// Points are the beginnings of the blocks into which the records are divided. A block is the
	// least that can be read, because it has one checksum.
	Points []Point
	// Aborted are the aborted transactions with records in the object, in the order of their
	// markers.
	Aborted []record.AbortedTxn
	// Epochs are the leader epochs of the partition from its first record up to End.
	Epochs []partition.EpochStart
	// State is the state of the partition at End, which partition.PastState has encoded.
	State []byte
}

// Point is the beginning of a block, which consists of whole batches.
type Point struct {
	Offset   int64
	Position int64
	// NewestBefore is the largest timestamp of the records before this block, or -1.
	NewestBefore int64
	Sum          uint32 // CRC-32C of the block
}

const (
	magic       = "Wob1"
	headSize    = 4 + 4 + 5*8
	pointSize   = 3*8 + 4
	abortedSize = 3 * 8
	epochSize   = 4 + 8
	// FooterSize is the size of the footer, with which each object ends.
	FooterSize = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// AppendTo appends the index and the footer to dst.
func (x *Index) AppendTo(dst []byte) []byte {
	le := binary.LittleEndian
	at := len(dst)
	dst = append(dst, magic...)
	dst = append(dst, 0, 0, 0, 0) // the checksum
	for _, n := range [...]int64{x.Start, x.End, x.Size, x.NewestMs, x.NewestAt} {
		dst = le.AppendUint64(dst, uint64(n))
	}
	dst = le.AppendUint32(dst, uint32(len(x.Points)))
	for _, p := range x.Points {
		dst = le.AppendUint64(dst, uint64(p.Offset))
		dst = le.AppendUint64(dst, uint64(p.Position))
		dst = le.AppendUint64(dst, uint64(p.NewestBefore))
		dst = le.AppendUint32(dst, p.Sum)
	}
	dst = le.AppendUint32(dst, uint32(len(x.Aborted)))
	for _, t := range x.Aborted {
		dst = le.AppendUint64(dst, uint64(t.ProducerID))
		dst = le.AppendUint64(dst, uint64(t.FirstOffset))
		dst = le.AppendUint64(dst, uint64(t.LastOffset))
	}
	dst = le.AppendUint32(dst, uint32(len(x.Epochs)))
	for _, e := range x.Epochs {
		dst = le.AppendUint32(dst, uint32(e.Epoch))
		dst = le.AppendUint64(dst, uint64(e.Start))
	}
	dst = le.AppendUint32(dst, uint32(len(x.State)))
	dst = append(dst, x.State...)
	le.PutUint32(dst[at+4:], crc32.Checksum(dst[at+8:], castagnoli))
	dst = le.AppendUint32(dst, uint32(len(dst)-at))
	return append(dst, magic...)
}

// damaged returns the error for an object that is not as it was uploaded.
func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{protocol.ErrMalformed}, args...)...)
}

// IndexSize returns the size of the index and the footer. end is the end of the object, with at
// least FooterSize bytes. Errors wrap protocol.ErrMalformed.
func IndexSize(end []byte) (int64, error) {
	if len(end) < FooterSize || string(end[len(end)-4:]) != magic {
		return 0, damaged("no footer at the end")
	}
	n := int64(binary.LittleEndian.Uint32(end[len(end)-FooterSize:]))
	if n < headSize {
		return 0, damaged("an index of %d bytes", n)
	}
	return n + FooterSize, nil
}

// ParseIndex parses the index and the footer, which are all of b. size is the size of the object.
// Errors wrap protocol.ErrMalformed.
func ParseIndex(b []byte, size int64) (*Index, error) {
	n, err := IndexSize(b)
	if err != nil {
		return nil, err
	}
	if n != int64(len(b)) || n > size {
		return nil, damaged("an index of %d bytes in %d", n, len(b))
	}
	b = b[:len(b)-FooterSize]
	le := binary.LittleEndian
	if string(b[:4]) != magic || le.Uint32(b[4:]) != crc32.Checksum(b[8:], castagnoli) {
		return nil, damaged("the checksum of the index is wrong")
	}
	r := reader{rest: b[8:]}
	x := &Index{Start: r.i64(), End: r.i64(), Size: r.i64(), NewestMs: r.i64(), NewestAt: r.i64()}
	x.Points = make([]Point, r.count(pointSize))
	for i := range x.Points {
		x.Points[i] = Point{Offset: r.i64(), Position: r.i64(), NewestBefore: r.i64(), Sum: r.u32()}
	}
	x.Aborted = make([]record.AbortedTxn, r.count(abortedSize))
	for i := range x.Aborted {
		x.Aborted[i] = record.AbortedTxn{ProducerID: r.i64(), FirstOffset: r.i64(), LastOffset: r.i64()}
	}
	x.Epochs = make([]partition.EpochStart, r.count(epochSize))
	for i := range x.Epochs {
		x.Epochs[i] = partition.EpochStart{Epoch: int32(r.u32()), Start: r.i64()}
	}
	x.State = r.next(r.count(1))
	if r.short || len(r.rest) != 0 || x.Size != size-n || !x.isOrdered() {
		return nil, damaged("the index is inconsistent")
	}
	return x, nil
}

// isOrdered reports whether all parts are in the order that searches rely on.
func (x *Index) isOrdered() bool {
	if x.Start < 0 || x.End <= x.Start || len(x.Points) == 0 || x.Points[0].Position != 0 {
		return false
	}
	for i, p := range x.Points {
		if p.Offset < x.Start && i > 0 || p.Offset >= x.End || p.Position >= x.Size {
			return false
		}
		if i > 0 && (p.Offset <= x.Points[i-1].Offset || p.Position <= x.Points[i-1].Position ||
			p.NewestBefore < x.Points[i-1].NewestBefore) {
			return false
		}
	}
	for i, e := range x.Epochs {
		if e.Start >= x.End || i > 0 && (e.Start <= x.Epochs[i-1].Start || e.Epoch <= x.Epochs[i-1].Epoch) {
			return false
		}
	}
	return true
}

// reader reads little-endian integers. If the input is too short, it sets short and returns 0 from
// then on.
type reader struct {
	rest  []byte
	short bool
}

func (r *reader) next(n int) []byte {
	if len(r.rest) < n {
		r.rest = nil
		r.short = true
		return make([]byte, n)
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) u32() uint32 { return binary.LittleEndian.Uint32(r.next(4)) }
func (r *reader) i64() int64  { return int64(binary.LittleEndian.Uint64(r.next(8))) }

// count reads the length of a list whose elements have size bytes. It is never more than the rest
// of the input has.
func (r *reader) count(size int) int {
	n := r.u32()
	if int64(n)*int64(size) > int64(len(r.rest)) {
		r.rest = nil
		r.short = true
		return 0
	}
	return int(n)
}

// BlockOf returns the block with the batch that contains offset, or else the next batch.
func (x *Index) BlockOf(offset int64) int {
	return max(0, sort.Search(len(x.Points), func(i int) bool { return x.Points[i].Offset > offset })-1)
}

// BlockAtTime returns the first block that may have a record with a timestamp of at least ms.
func (x *Index) BlockAtTime(ms int64) int {
	return max(0, sort.Search(len(x.Points), func(i int) bool {
		return x.Points[i].NewestBefore >= ms
	})-1)
}

// BlockEnd returns the position after a block.
func (x *Index) BlockEnd(i int) int64 {
	if i+1 < len(x.Points) {
		return x.Points[i+1].Position
	}
	return x.Size
}

// Chunk returns the blocks that are read together with a block: those that begin in the same part
// of the object. Parts have chunkSize bytes, so that the same chunks are read whatever a consumer
// asks for.
func (x *Index) Chunk(block int, chunkSize int64) (first, end int) {
	part := x.Points[block].Position / chunkSize
	at := func(part int64) int {
		return sort.Search(len(x.Points), func(i int) bool { return x.Points[i].Position >= part*chunkSize })
	}
	return at(part), at(part + 1)
}

// CheckBlocks compares the records of the blocks from first to end with their checksums. The error
// wraps protocol.ErrMalformed.
func (x *Index) CheckBlocks(first, end int, data []byte) error {
	base := x.Points[first].Position
	if int64(len(data)) != x.BlockEnd(end-1)-base {
		return damaged("%d bytes instead of %d", len(data), x.BlockEnd(end-1)-base)
	}
	for i := first; i < end; i++ {
		block := data[x.Points[i].Position-base : x.BlockEnd(i)-base]
		if crc32.Checksum(block, castagnoli) != x.Points[i].Sum {
			return damaged("the checksum of the records from offset %d is wrong", x.Points[i].Offset)
		}
	}
	return nil
}
