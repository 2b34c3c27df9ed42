package wal

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"weir/protocol/record"
	"weir/wal/vfs"
)

// This file writes the new file of a Patch. The file replaces a damaged one, or takes the place of
// missing ones. Damage that remains is represented in one of two ways:
//
//   - If only its last offsets are lost, the file has fewer entries than the name of the next one
//     requires, and no padding. The next Patch adds another file.
//   - Otherwise the invalid byte stub stands for each lost range.

// stub is the length prefix of an entry that is too short for a batch.
const stub = 1

// maxPatchedBytes keeps positions within the bits that a sidecar has for them.
const maxPatchedBytes = 1 << (entryShift - 1)

// piece is a part of the new file: a fill, lost offsets, or an intact batch of the old file.
type piece struct {
	from, to  int64
	batches   []byte
	lost      *Damage
	pos, size int64
}

// writeFile writes the new file and sets p.file and p.made.
func (p *Patch) writeFile(fills []Fill) error {
	l, old := p.log, p.old
	pieces, err := p.cutDamage(fills)
	if err != nil {
		return err
	}
	l.mu.Lock()
	segs := l.view.Load().segs
	l.mu.Unlock()
	i := slices.Index(segs, old)
	if i < 0 || i == len(segs)-1 && !p.leading {
		return ErrChanged
	}
	var s *segment
	if p.leading {
		s, err = p.leadingSegment(pieces[0])
	} else {
		s, pieces, err = p.followingSegment(pieces, segs[i+1].index)
	}
	if err != nil {
		return err
	}
	p.file, p.tmp = s, l.path+"/"+segmentName(s.index)+cleanSuffix
	err = writeSynced(l.dir.fs, p.tmp, func(out vfs.File) error { return p.writePieces(out, pieces) })
	if err != nil {
		return err
	}
	if err := p.verifyFile(pieces); err != nil {
		return err
	}
	if s.index == old.index && s.isDamaged() {
		// The invalid bytes may be the only remains of their records.
		now := l.dir.nowMs()
		l.dir.cutTails.add(l.cutTailPath(now), now)
		return old.keepOriginal(l.cutTailPath(now))
	}
	return nil
}

// cutDamage divides the damage into the fills and the offsets that remain lost.
func (p *Patch) cutDamage(fills []Fill) (pieces []piece, err error) {
	for _, d := range p.Damage {
		addLost := func(from, to int64) {
			if from < to {
				pieces = append(pieces, piece{from: from, to: to, lost: &d})
			}
		}
		at := d.From
		for ; len(fills) > 0 && at <= fills[0].From && fills[0].To <= d.To; fills = fills[1:] {
			f := fills[0]
			set, err := record.Check(f.Batches)
			if err != nil || set.Next != f.To || set.Base > f.From || set.Base < f.From && f.From > p.start {
				return nil, errors.Join(err, fmt.Errorf("batches from %d to %d cannot fill the offsets "+
					"%d to %d", set.Base, set.Next-1, f.From, f.To-1))
			}
			addLost(at, f.From)
			pieces = append(pieces, piece{from: set.Base, to: f.To, batches: f.Batches})
			at = f.To
		}
		addLost(at, d.To)
	}
	if len(fills) > 0 {
		return nil, fmt.Errorf("the offsets %d to %d are not damaged", fills[0].From, fills[0].To-1)
	}
	return pieces, nil
}

// leadingSegment returns the segment for missing first files. Their names are not known, but they
// had at most one entry for each offset.
func (p *Patch) leadingSegment(first piece) (*segment, error) {
	l, old := p.log, p.old
	if old.index == 1 {
		return nil, fmt.Errorf("no file can precede %s", old.path())
	}
	s := newSegment(l, old.index-min(old.index-1, uint64(old.base-first.from)), first.from)
	s.after = old.index
	s.next.Store(old.base)
	p.made = []*segment{s, old}
	return s, nil
}

// followingSegment returns the segment that replaces the old one, with the old batches added to the
// pieces. If the old file is intact, the segment follows it instead. after is the name of the next
// file.
func (p *Patch) followingSegment(pieces []piece, after uint64) (*segment, []piece, error) {
	l, old := p.log, p.old
	var intact []piece
	sc, err := old.scanFile(func(pos int64, b batchInfo) {
		// The first batches of an invalid entry are scanned twice.
		if n := len(intact); n == 0 || pos > intact[n-1].pos {
			intact = append(intact, piece{from: b.offset, to: b.next, pos: pos, size: b.size})
		}
	})
	if err != nil {
		return nil, nil, err
	}
	if !p.matches(sc.damage, intact) {
		return nil, nil, errors.Join(ErrChanged, old.verifyLive())
	}
	s := newSegment(l, old.index, old.base)
	p.made = []*segment{s}
	free := old.index + sc.entries + uint64(old.pad)
	if len(sc.damage) == 0 && len(intact) > 0 && free < after && len(p.Damage) == 1 &&
		p.Damage[0].From == sc.next && sc.next < p.Damage[0].To && sc.next > p.start {
		s.pad = old.pad
		s.setFromScan(sc)
		s.createdMs = old.createdMs
		s.syncedTo.Store(sc.good)
		s = newSegment(l, free, sc.next)
		p.made = append(p.made, s)
	} else {
		pieces = append(pieces, intact...)
		slices.SortFunc(pieces, func(a, b piece) int { return cmp.Compare(a.from, b.from) })
		s.createdMs = old.createdMs
	}
	s.after = after
	s.next.Store(old.next.Load())
	return s, pieces, nil
}

// matches reports whether a scan agrees with the damage that the patch was made for.
func (p *Patch) matches(damage []Damage, intact []piece) bool {
	for _, d := range damage {
		from := max(d.From, p.start)
		if from < d.To && !slices.ContainsFunc(p.Damage, func(known Damage) bool {
			return known.From <= from && d.To <= known.To
		}) {
			return false
		}
	}
	known := findings{damage: p.Damage}
	return !slices.ContainsFunc(intact, func(b piece) bool { return known.firstDamage(b.from, b.to) != nil })
}

// writePieces writes the new file, and sets the size and the padding of its segment.
func (p *Patch) writePieces(out vfs.File, pieces []piece) error {
	s := p.file
	var total int64
	lost := 0
	for _, x := range pieces {
		if total += x.size + int64(len(x.batches)); x.lost != nil {
			lost++
		}
	}
	if total > maxPatchedBytes {
		return fmt.Errorf("the repaired segment would have %d bytes: resync the replica", total)
	}
	if err := s.dir.space.allocate(s.dir, total); err != nil {
		return err
	}
	w := entryPacker{out: out, left: s.after - s.index}
	if n := len(pieces); lost == 1 && n > 1 && pieces[n-1].lost != nil && w.left > 1 {
		// Later files need names too, so this one takes only its share of the entries.
		share := float64(pieces[n-1].from-pieces[0].from) / float64(pieces[n-1].to-pieces[0].from)
		w.left = min(max(uint64(share*float64(w.left)), 1), w.left-1)
		pieces = pieces[:n-1]
	} else if lost > 0 {
		w.left = math.MaxUint32 // the entries of a damaged file are not counted
	}
	w.target = max(packBytes, int(uint64(total)/w.left))
	var old *readFile
	var batch record.Batch
	for _, x := range pieces {
		switch {
		case x.lost != nil:
			w.addStub()
		case x.batches != nil:
			for rest := x.batches; len(rest) > 0; rest = rest[record.Batch(rest).Size():] {
				w.add(rest[:record.Batch(rest).Size()])
			}
		default:
			var err error
			if old == nil {
				if old, err = p.old.acquire(); err != nil {
					return err
				}
				defer old.release()
			}
			batch = slices.Grow(batch[:0], int(x.size))[:x.size]
			if _, err = old.ReadAt(batch, x.pos); err != nil {
				return readError(err)
			}
			if epoch, ok := p.epochs[x.from]; ok {
				batch.SetLeaderEpoch(epoch)
			}
			w.add(batch)
		}
	}
	w.writeEntry()
	s.size.Store(w.size)
	if lost > 0 {
		return w.err
	}
	s.pad = int64(w.left)
	return w.finish()
}

func (p *entryPacker) addStub() {
	if p.writeEntry(); p.err == nil {
		_, p.err = p.out.Write([]byte{stub})
		p.size++
	}
}

// verifyFile scans the new file, checks that it lacks only what it should, and builds its index.
func (p *Patch) verifyFile(pieces []piece) error {
	s := p.file
	f, err := s.dir.fs.OpenFile(p.tmp, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	next, after := s.next.Load(), s.after
	sc := newScanner(f, s.base)
	sc.following = next
	if err := sc.scanDurable(s.size.Load()); err != nil {
		return err
	}
	sc.endDamage(next)
	damage := sc.damageIn(s.path())
	lost := slices.DeleteFunc(slices.Clone(pieces), func(x piece) bool { return x.lost == nil })
	if len(damage) < len(lost) {
		damage = append(damage, Damage{From: sc.next, To: next, File: s.path(), Position: sc.good})
	}
	if !slices.EqualFunc(damage, lost, func(d Damage, x piece) bool {
		return max(d.From, p.start) == x.from && d.To == x.to
	}) {
		return fmt.Errorf("%s is not what was written: it has the damage %v", p.tmp, damage)
	}
	for i, d := range damage {
		d.Reason = lost[i].lost.Reason
		s.addDamage(d)
	}
	s.setFromScan(sc)
	s.after = after
	s.next.Store(next)
	s.syncedTo.Store(sc.good)
	if sc.next < next && len(damage) == 0 {
		s.allowGaps()
	}
	return nil
}
