package wal

import (
	"encoding/binary"
	"errors"
	"math"
	"strings"

	"weir/protocol/record"
)

// This file lets a scanner continue after invalid bytes, with the next intact batch.

// openEnd is the end of damage after which no intact batch has been found yet.
const openEnd = math.MaxInt64

// scanDurable scans up to the position end, and records invalid data as damage. The number of
// entries is unknown after that. It returns only errors of the file.
func (sc *scanner) scanDurable(end int64) error {
	for {
		err := sc.scanUpTo(end)
		if !errors.Is(err, ErrCorrupt) {
			return err
		}
		sc.markDamage(strings.TrimSuffix(err.Error(), ": "+ErrCorrupt.Error()))
		if err := sc.withWindow(end, sc.skipDamage); err != nil {
			return err
		}
	}
}

// markDamage records that damage begins at the current position, unless it continues there.
func (sc *scanner) markDamage(reason string) {
	if sc.inDamage() {
		return
	}
	sc.damage = append(sc.damage,
		Damage{From: sc.next, To: openEnd, Position: sc.good, Reason: reason})
	sc.points = append(sc.points, point{
		offset: sc.next, maxBefore: sc.maxTs, pos: sc.good, entry: sc.idx.entries, kind: damagedPoint,
	})
	sc.idx.entries++
	sc.idx.last, sc.idx.wasLarge = sc.good, true // the next entry gets a point
	sc.idx.prefixes = 0
}

func (sc *scanner) inDamage() bool {
	return len(sc.damage) > 0 && sc.damage[len(sc.damage)-1].To == openEnd
}

// endDamage ends the damage at the current position, if there is any, at the offset next.
func (sc *scanner) endDamage(next int64) {
	if sc.inDamage() {
		sc.next = max(sc.next, next)
		sc.damage[len(sc.damage)-1].To = sc.next
	}
}

// damageIn returns the damage that the scan has found in a file. The length of an entry counts as
// invalid whenever one of its batches is, so damage without offsets is listed only on its own.
func (sc *scanner) damageIn(file string) []Damage {
	var lost, other []Damage
	for _, d := range sc.damage {
		if d.File = file; d.From < d.To {
			lost = append(lost, d)
		} else {
			other = append(other, d)
		}
	}
	if len(lost) > 0 {
		return lost
	}
	return other
}

// skipDamage moves from an invalid entry to the end of the next run of intact batches, or to the
// end of the scan.
func (sc *scanner) skipDamage() error {
	for at := sc.good + 1; at+record.HeaderSize <= sc.end; at++ {
		if at%scanWindow == 0 { // a header may begin with zeros, but has other bytes too
			data, err := skipZeros(sc.file, at, sc.end)
			if err != nil {
				return err
			}
			at = max(at, data-record.HeaderSize)
		}
		end, batches, err := sc.walkHeaders(at)
		if err != nil {
			return err
		}
		if batches == 0 {
			continue
		}
		// The value of a damaged record may itself contain batches. No entry follows those.
		if at-sc.good > maxPrefix {
			if ok, err := sc.endsEntry(end); err != nil {
				return err
			} else if !ok {
				if batches > 1 {
					at = end - 1
				}
				continue
			}
		}
		if found, err := sc.scanRun(at); err != nil || found {
			return err
		}
	}
	sc.good = sc.end
	return nil
}

// scanRun adds the adjacent intact batches from the position at on, if there is one. They get
// points like the batches inside a large entry.
func (sc *scanner) scanRun(at int64) (found bool, err error) {
	for {
		b, err := sc.verifyBatch(at, sc.end)
		if errors.Is(err, ErrCorrupt) {
			return found, nil
		} else if err != nil {
			return false, err
		}
		if !found {
			found = true
			sc.endDamage(b.offset)
			sc.idx.last = at
			sc.points = append(sc.points, point{
				offset: b.offset, maxBefore: sc.maxTs, pos: at, entry: sc.idx.entries, kind: innerPoint,
			})
		}
		sc.addBatch(at, b)
		at += b.size
		sc.good, sc.maxTs = at, sc.idx.maxBefore
	}
}

// walkHeaders counts the adjacent plausible headers from the position at on, and returns the
// position after their batches.
func (sc *scanner) walkHeaders(at int64) (end int64, batches int, err error) {
	for ; ; batches++ {
		h, err := sc.plausibleHeader(at)
		if h == nil || h.BaseOffset() < sc.next && batches == 0 {
			return at, batches, err
		}
		at += int64(h.Size())
	}
}

// plausibleHeader returns the bytes at the position at if they look like the header of a batch that
// ends within the scan, and otherwise nil.
func (sc *scanner) plausibleHeader(at int64) (record.Batch, error) {
	if at+record.HeaderSize > sc.end {
		return nil, nil
	}
	b, err := sc.readBytes(at, record.HeaderSize)
	if err != nil || !isPlausible(b, sc.end-at) {
		return nil, err
	}
	return b, nil
}

// endsEntry reports whether an entry can end at the position at: the end of the scan, another entry
// or zeros follow. In a torn file, an incomplete batch may follow too.
func (sc *scanner) endsEntry(at int64) (bool, error) {
	b, err := sc.readBytes(at, min(maxPrefix+record.HeaderSize, sc.end-at))
	if err != nil {
		return false, err
	}
	if sc.torn && (len(b) < maxPrefix+record.HeaderSize || isPlausible(b, math.MaxInt32)) {
		return true, nil
	}
	return isZero(b) || entryHeader(b) != nil, nil
}

// entryHeader returns the header of the first batch if b looks like the beginning of an entry, and
// otherwise nil.
func entryHeader(b []byte) record.Batch {
	length, n := binary.Uvarint(b[:min(len(b), maxPrefix)])
	if n <= 0 || len(b)-n < record.HeaderSize || !isPlausible(b[n:], int64(length)) {
		return nil
	}
	return b[n:]
}
