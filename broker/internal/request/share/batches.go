package share

import (
	"cmp"
	"io"
	"slices"

	"weir/broker/internal/request/share/inflight"
	"weir/internal/sys/buffer"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// batches has the offset range and the end of each record batch that was read from the log. It does
// not copy the records.
type batches struct {
	ranges  []inflight.Range
	ends    []int // where each batch ends, in bytes from the start
	aborted []inflight.Range
	memory  record.Allowance // for excerpts; nil means no limit
}

// readHeaders reads the headers of the batches, up to the batch that contains the offset until.
// With read_committed, aborted lists the aborted transactions in this part of the log.
func (b *batches) readHeaders(d *record.Data, until int64, aborted []record.AbortedTxn) error {
	var open map[int64]bool // producers whose transaction was aborted
	if len(aborted) > 0 {
		open = map[int64]bool{}
		aborted = slices.Clone(aborted)
		slices.SortFunc(aborted, func(x, y record.AbortedTxn) int {
			return cmp.Compare(x.FirstOffset, y.FirstOffset)
		})
	}
	headers := headerReader{data: d, buf: buffer.Get(headerWindow), inFile: d.InMemory() < d.Size}
	defer headers.buf.Release()
	for at := 0; at+record.HeaderSize <= d.Size; {
		h, err := headers.read(at)
		if err != nil {
			return err
		}
		if at += h.Size(); at > d.Size || h.Size() < record.HeaderSize {
			break // the log returns whole batches only
		}
		x := inflight.Range{First: h.BaseOffset(), Last: h.LastOffset()}
		b.ranges = append(b.ranges, x)
		b.ends = append(b.ends, at)
		if open != nil {
			for len(aborted) > 0 && aborted[0].FirstOffset <= x.Last {
				open[aborted[0].ProducerID] = true
				aborted = aborted[1:]
			}
			if h.Control() {
				delete(open, h.ProducerID())
			} else if h.Transactional() && open[h.ProducerID()] {
				b.aborted = append(b.aborted, x)
			}
		}
		if x.Last >= until {
			break
		}
	}
	return nil
}

// headerWindow is how much is read from a file at a time for the headers of small batches.
const headerWindow = 32 << 10

// headerReader reads headers at ascending positions, and no byte twice.
type headerReader struct {
	data     *record.Data
	inFile   bool
	buf      *buffer.Buffer
	from, to int // the part of data that is in buf
	last     int // position of the previous header
}

func (r *headerReader) read(at int) (record.Batch, error) {
	if n := record.HeaderSize; at+n > r.to {
		if r.inFile && at > 0 && at-r.last < headerWindow/8 {
			n = min(headerWindow, r.data.Size-at)
		}
		kept := copy(r.buf.B, r.buf.B[min(at, r.to)-r.from:r.to-r.from])
		if err := readAt(r.data, r.buf.B[kept:n], at+kept); err != nil {
			return nil, err
		}
		r.from, r.to = at, at+n
	}
	r.last = at
	return r.buf.B[at-r.from:][:record.HeaderSize], nil
}

// readAt reads the bytes at a position of data.
func readAt(data *record.Data, to []byte, at int) error {
	for i := range data.Pieces {
		p := &data.Pieces[i]
		if at >= p.N {
			at -= p.N
			continue
		}
		n := min(len(to), p.N-at)
		if p.Bytes != nil {
			copy(to, p.Bytes[at:at+n])
		} else if p.Source != nil {
			if err := record.ReadFull(p.Source, to[:n], p.Pos+int64(at)); err != nil {
				return err
			}
		} else {
			for done := 0; done < n; {
				k, err := vfs.ReadAt(p.FD, to[done:n], p.Pos+int64(at+done))
				if err != nil {
					return data.Fail(err)
				}
				if k == 0 {
					return io.ErrUnexpectedEOF
				}
				done += k
			}
		}
		if to, at = to[n:], 0; len(to) == 0 {
			return nil
		}
	}
	return io.ErrUnexpectedEOF
}

// part is a part of what was read that is sent.
type part struct {
	from, to  int  // in bytes
	isExcerpt bool // it is one batch, and a member has acquired few of its records
	wanted    int  // estimated size of those records
}

const (
	// minSaving is the number of bytes that another piece of a response must save.
	minSaving = 4 << 10
	// maxExcerpt is the size up to which a batch is read to send only some of its records.
	maxExcerpt = 256 << 10
)

// keepAcquired cuts d to the records that were acquired. Batches between them are left out, and so
// are the other records of a batch with few of them, if that saves much: a record that was released
// would otherwise take its whole batch along again.
func (b *batches) keepAcquired(d *record.Data, acquired []inflight.AcquiredRange) {
	parts := b.partsToSend(acquired)
	cutter := pieceCutter{pieces: d.Pieces}
	d.Size = 0
	if len(parts) == 1 && !parts[0].isExcerpt {
		d.Pieces = d.Pieces[:0] // cutter writes no further than it has read
	} else {
		d.Pieces = make([]record.Piece, 0, len(parts)+len(cutter.pieces))
	}
	for _, p := range parts {
		n := len(d.Pieces)
		d.Pieces = cutter.appendRange(d.Pieces, p.from, p.to)
		if p.isExcerpt && (b.memory == nil || b.memory.Take(p.wanted)) {
			batch := record.Data{Pieces: d.Pieces[n:], Owner: d.Owner}
			if data := copyAcquired(&batch, p.to-p.from, acquired); data != nil {
				d.Pieces = append(d.Pieces[:n], record.Piece{Bytes: data, N: len(data)})
			}
		}
		for _, piece := range d.Pieces[n:] {
			d.Size += piece.N
		}
	}
}

// partsToSend returns what to send for the records that were acquired.
func (b *batches) partsToSend(acquired []inflight.AcquiredRange) (out []part) {
	from := 0
	for i, x := range b.ranges {
		next := part{from: from, to: b.ends[i]}
		from = next.to
		for len(acquired) > 0 && acquired[0].Last < x.First {
			acquired = acquired[1:]
		}
		wanted := int64(0)
		for _, t := range acquired {
			if t.First > x.Last {
				break
			}
			wanted += min(t.Last, x.Last) - max(t.First, x.First) + 1
		}
		if wanted == 0 {
			continue
		}
		size := next.to - next.from
		all := x.Last - x.First + 1
		next.wanted = int(int64(size) * wanted / all)
		next.isExcerpt = size <= maxExcerpt &&
			float64(size)*float64(all-wanted) >= minSaving*float64(all)
		if k := len(out) - 1; k >= 0 && !next.isExcerpt && !out[k].isExcerpt &&
			next.from-out[k].to < minSaving {
			out[k].to = next.to
			continue
		}
		out = append(out, next)
	}
	return out
}

// copyAcquired returns a copy of a batch with only the records that were acquired. It returns nil
// if the whole batch must be sent: the client is to see what is wrong with it.
func copyAcquired(d *record.Data, size int, acquired []inflight.AcquiredRange) []byte {
	buf := buffer.Get(size)
	defer buf.Release()
	whole := record.Batch(buf.B[:size])
	if err := readAt(d, whole, 0); err != nil {
		return nil
	}
	out, _ := record.Excerpt(nil, whole, func(offset int64) bool {
		i, _ := slices.BinarySearchFunc(acquired, offset, func(t inflight.AcquiredRange, o int64) int {
			return cmp.Compare(t.Last, o)
		})
		return i < len(acquired) && acquired[i].First <= offset
	})
	return out
}

// pieceCutter takes parts out of pieces, from the first to the last.
type pieceCutter struct {
	pieces []record.Piece
	pos    int // position of the first of them
}

// appendRange appends the bytes between two positions.
func (c *pieceCutter) appendRange(out []record.Piece, from, to int) []record.Piece {
	for ; len(c.pieces) > 0 && c.pos < to; c.pieces = c.pieces[1:] {
		p := c.pieces[0]
		lo := max(from-c.pos, 0)
		hi := min(to-c.pos, p.N)
		if lo < hi {
			x := record.Piece{Source: p.Source, FD: p.FD, Pos: p.Pos + int64(lo), N: hi - lo}
			if p.Bytes != nil {
				x.Bytes = p.Bytes[lo:hi]
			}
			out = append(out, x)
		}
		if hi < p.N {
			break // the rest may belong to the next part
		}
		c.pos += p.N
	}
	return out
}

// owners has an owner for each read whose records were joined.
type owners []record.Releaser

// Release implements record.Releaser.
func (o owners) Release() {
	for _, owner := range o {
		owner.Release()
	}
}

// Fail implements record.Failer. It reports the error to one owner, because all records are from
// the same log.
func (o owners) Fail(err error) error {
	if f, ok := o[0].(record.Failer); ok {
		return f.Fail(err)
	}
	return err
}

// appendRecords appends the records of more to those of to. From then on, to owns them.
func appendRecords(dst, more *record.Data) {
	if dst.Size == 0 {
		dst.Release()
		*dst = *more
		return
	}
	all, ok := dst.Owner.(owners)
	if !ok && dst.Owner != nil {
		all = owners{dst.Owner}
	}
	if more.Owner != nil {
		all = append(all, more.Owner)
	}
	if len(all) > 0 {
		dst.Owner = all
	}
	dst.Pieces = append(dst.Pieces, more.Pieces...)
	dst.Size += more.Size
}
