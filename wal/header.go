package wal

import (
	"bytes"
	"fmt"
	"hash/crc32"

	"weir/protocol/record"
)

const crcStart = 21 // the CRC-32C of a batch covers everything from the attributes on

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checkHeader validates the header of a batch. The batch must fit into room bytes, and must not
// begin below the offset from.
func checkHeader(h record.Batch, room, from int64) error {
	switch size := int64(h.Size()); {
	case h.Magic() != 2:
		return fmt.Errorf("magic %d: %w", h.Magic(), ErrCorrupt)
	case size < record.HeaderSize || size > room:
		return fmt.Errorf("batch of %d bytes in %d: %w", size, room, ErrCorrupt)
	case h.BaseOffset() < from:
		return fmt.Errorf("batch at offset %d after %d: %w", h.BaseOffset(), from-1, ErrCorrupt)
	case h.NextOffset() <= h.BaseOffset():
		return fmt.Errorf("batch from %d to %d: %w", h.BaseOffset(), h.LastOffset(), ErrCorrupt)
	}
	return nil
}

// isPlausible reports whether h looks like the header of a batch that fits into room bytes.
func isPlausible(h record.Batch, room int64) bool {
	return h.Magic() == 2 && h.Size() >= record.HeaderSize && int64(h.Size()) <= room &&
		h.BaseOffset() >= 0 && h.NextOffset() > h.BaseOffset()
}

// sequence checks the headers that a reader meets, one after the other, against the index.
type sequence struct {
	next  int64 // the offset at which the next batch must begin
	bound int64 // no batch ends above this offset
	gaps  bool  // a batch may also begin above next
}

// check validates the header of the next batch, which must fit into room bytes.
func (q *sequence) check(h record.Batch, room int64) error {
	if err := checkHeader(h, room, q.next); err != nil {
		return err
	}
	if h.BaseOffset() > q.next && !q.gaps || h.NextOffset() > q.bound {
		return fmt.Errorf("batch from %d to %d, but the next offset is %d, and the last %d: %w",
			h.BaseOffset(), h.LastOffset(), q.next, q.bound-1, ErrCorrupt)
	}
	q.next = h.NextOffset()
	return nil
}

// checkEnd validates that the batches so far reach the bound, or limit if that is lower.
func (q *sequence) checkEnd(limit int64) error {
	if want := min(q.bound, limit); q.next < want && !q.gaps {
		return fmt.Errorf("the batches end before offset %d, not %d: %w", q.next, want, ErrCorrupt)
	}
	return nil
}

func isZero(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }

// checkSet validates the headers of the batches to append, so that the log remains readable. It
// does not check CRCs, which the caller has done. gaps is set if a batch follows a gap.
func checkSet(recs []byte, set record.Set) (gaps bool, err error) {
	next := set.Base
	for rest := recs; len(rest) > 0; {
		if len(rest) < record.HeaderSize {
			return false, fmt.Errorf("append: %d stray bytes after the last batch: %w", len(rest),
				ErrCorrupt)
		}
		h := record.Batch(rest)
		if err := checkHeader(h, int64(len(rest)), next); err != nil {
			return false, fmt.Errorf("append: %w", err)
		}
		gaps = gaps || h.BaseOffset() > next
		next = h.NextOffset()
		rest = rest[h.Size():]
	}
	if len(recs) == 0 || next != set.Next {
		return false, fmt.Errorf("append of %d bytes up to offset %d as [%d, %d): %w", len(recs),
			next, set.Base, set.Next, ErrCorrupt)
	}
	return gaps, nil
}
