package wal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// A repair writes one file with the intact batches of a damaged segment and with batches from
// elsewhere, and swaps it in like a compacted one (cleanswap.go):
//
//  1. Move the checkpoint above the segment, durably. A damaged tail is sealed for that.
//  2. Write and sync NNN.clean.tmp, and verify it with a scan (repairfile.go).
//  3. Durably remove the state that was derived without the lost batches (ForgetState), and lower
//     the offset at which the next compaction begins.
//  4. Durably remove the old sidecar, and rename the file.
//
// Invariants:
//
//  1. Before step 4 the log has the old file, and after it the new one. Both have all batches that
//     were intact.
//  2. Offsets that are not filled remain damage, also after a restart. They never become a gap.

// ErrChanged is wrapped by the error of a Patch whose log was truncated, compacted or damaged
// further, or is being compacted. The caller should get new patches and try again.
var ErrChanged = errors.New("the log changed during the repair")

// Fill has the batches for a part of a damaged range.
type Fill struct {
	From, To int64
	// Batches end at To, and begin at From. At the log start, the first may begin below From.
	Batches []byte
}

// Patch is the repair of one segment, or of missing ones. Call Begin, Write, Commit and
// Close.
type Patch struct {
	// Damage is in order, and not below the log start. If From equals To, no records are lost.
	Damage []Damage

	log     *Log
	old     *segment
	found   *findings
	start   int64           // of the log
	leading bool            // the files before old are missing
	epochs  map[int64]int32 // the leader epochs to correct, by base offset

	isCleaning bool // the patch holds log.cleaning
	generation int64
	tmp        string     // the new file, until it has its name
	file       *segment   // describes the new file
	made       []*segment // replace old in the view
}

// Patches returns a Patch for each damaged segment, oldest first.
func (l *Log) Patches() (patches []*Patch) {
	v := l.view.Load()
	if v == nil {
		return nil
	}
	start := l.start.Load()
	for _, s := range v.segs {
		found := s.findings()
		var before, within []Damage
		for _, d := range found.damage {
			isLeading := d.From < s.base
			if d.To <= start && d.From < start {
				continue
			}
			if d.From = max(d.From, start); isLeading {
				before = append(before, d)
			} else {
				within = append(within, d)
			}
		}
		for i, damage := range [][]Damage{before, within} {
			if len(damage) > 0 {
				patches = append(patches, &Patch{
					Damage: damage, log: l, old: s, found: found, start: start, leading: i == 0,
				})
			}
		}
	}
	return patches
}

// EpochPatch returns a Patch that sets the leader epoch of the batch at a base offset of a loaded log.
// It needs no fills, and fails with ErrChanged while the segment has other damage.
func (l *Log) EpochPatch(base int64, epoch int32, reason string) *Patch {
	segs := l.view.Load().segs
	s := segs[findSegment(segs, base)]
	return &Patch{
		Damage: []Damage{{From: base, To: base, File: s.path(), Reason: reason}},
		log:    l, old: s, found: s.findings(), start: l.start.Load(), epochs: map[int64]int32{base: epoch},
	}
}

// Begin prepares the log. Appends and reads continue, but compaction does not run until Close.
func (p *Patch) Begin() error {
	if p.epochs != nil && p.found.firstDamage(p.start, openEnd) != nil { // it would become a gap
		return ErrChanged
	}
	if p.isCleaning = p.log.cleaning.TryLock(); !p.isCleaning {
		return ErrChanged
	}
	p.generation = p.log.flush.generation.Load()
	return p.convert(p.sealOld())
}

// Write writes the new file. The fills are in order, and each is within a range of p.Damage.
func (p *Patch) Write(fills []Fill) error { return p.convert(p.writeFile(fills)) }

func (p *Patch) convert(err error) error {
	switch {
	case err == nil, errors.Is(err, ErrChanged):
		return err
	case p.log.gone.Load():
		return fmt.Errorf("%s: %w", p.log.path, ErrClosed)
	case errors.Is(p.old.orGone(err), errGone) && !errors.Is(err, ErrOffline):
		return ErrChanged
	}
	return p.log.failUnlessRebuildable("repair", err)
}

// sealOld moves the checkpoint above the old segment. Only there can a file have padding or damage.
func (p *Patch) sealOld() error {
	l := p.log
	l.mu.Lock()
	err := l.checkUsable()
	if err == nil && !p.leading && p.old == l.tail() {
		err = l.startFile()
	}
	l.mu.Unlock()
	if err == nil {
		err = l.sealSegments()
	}
	if err != nil {
		return err
	}
	if sealed := l.flush.checkpointState().pos.segment; sealed < p.old.index ||
		sealed == p.old.index && !p.leading {
		return ErrChanged
	}
	return l.saveState()
}

// Commit durably swaps the new file in. The next compaction begins at the offset dirty or below.
func (p *Patch) Commit(dirty int64) error {
	l := p.log
	defer l.flush.blockSyncs()()
	if err := l.checkUsable(); err != nil {
		return err
	}
	if l.flush.generation.Load() != p.generation || p.old.findings() != p.found {
		return ErrChanged
	}
	l.flush.mu.Lock()
	l.flush.dirtyFrom(dirty)
	l.flush.mu.Unlock()
	if err := l.saveState(); err != nil {
		return p.convert(err)
	}
	l.side.Lock()
	defer l.side.Unlock()
	if p.file.index == p.old.index {
		if err := l.dropSidecars([]*segment{p.old}); err != nil {
			return p.convert(err)
		}
	}
	if err := p.swap(); err != nil {
		return p.convert(err)
	}
	if err := l.syncNames(); err != nil {
		return l.fail("repair of", err)
	}
	l.noteDamage()
	l.flush.sealLater() // it writes the sidecars
	return nil
}

// swap gives the new file its name, and makes it visible to readers.
func (p *Patch) swap() error {
	l, old := p.log, p.old
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkUsable(); err != nil {
		return err
	}
	segs := l.view.Load().segs
	i := slices.Index(segs, old)
	if i < 0 || p.leading && i > 0 {
		return ErrChanged
	}
	if p.file.findings().gaps {
		if err := l.endDense(); err != nil {
			return err
		}
	}
	if !p.leading {
		for _, d := range p.found.damage {
			if d.From < old.base && d.To > p.start { // the files before it are still missing
				p.made[0].addDamage(d)
			}
		}
		defer l.dir.indexes.remove(old)
		retireSegments(old)
		old.fdMu.Lock() // nobody may open the file until the view has changed
		defer old.fdMu.Unlock()
		old.releaseFD()
	}
	if err := l.replaceDataFile(p.tmp, p.file.index); err != nil {
		return err
	}
	p.tmp = ""
	l.dirDirty.Store(true)
	made := slices.Concat(segs[:i], p.made, segs[i+1:])
	first, total := segs[0].cum.Load(), int64(0)
	for _, s := range made {
		s.cum.Store(first + total)
		total += s.size.Load()
	}
	l.size.Store(total)
	l.view.Store(&view{segs: made})
	if p.leading {
		old.forgetLeading()
	} else {
		old.dead = true
	}
	return nil
}

// forgetLeading removes the damage before the segment, which now belongs to the previous one.
func (s *segment) forgetLeading() {
	for {
		old := s.found.Load()
		damage := slices.DeleteFunc(slices.Clone(old.damage), func(d Damage) bool { return d.From < s.base })
		if s.found.CompareAndSwap(old, &findings{gaps: old.gaps, damage: damage}) {
			return
		}
	}
}

// Close removes the new file unless it was swapped in, and lets compaction run again.
func (p *Patch) Close() {
	if p.tmp != "" {
		if err := p.log.dir.fs.Remove(p.tmp); err != nil && !notExist(err) {
			p.log.dir.log.Warn("could not remove an incomplete repaired segment, will retry at the "+
				"next start", "path", p.tmp, "error", err)
		}
	}
	if p.isCleaning {
		p.log.cleaning.Unlock()
	}
	p.tmp, p.isCleaning = "", false
}

// ForgetState durably removes the snapshots above an offset, and the aborted transactions from it
// on. The caller must replay the log and then call StateRebuilt. Until then, Aborted fails.
func (l *Log) ForgetState(from int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkUsable(); err != nil {
		return err
	}
	l.aborted.rebuilds.Or(1)
	all, err := l.snapshotOffsets()
	if err == nil {
		err = cmp.Or(l.dropSnapshotsAbove(from, all), l.cutAborted(from, nil))
	}
	return l.fail("drop the state of", err)
}

// StateRebuilt reports that the index of aborted transactions is complete again.
func (l *Log) StateRebuilt() {
	if n := l.aborted.rebuilds.Load(); n%2 == 1 {
		l.aborted.rebuilds.Store(n + 1)
	}
}
