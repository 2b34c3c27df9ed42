package wal

import (
	"errors"
	"fmt"
	"slices"

	"weir/protocol/record"
)

// Giving up damage rewrites a segment like a compacted one (cleanswap.go), with its intact batches
// and with empty batches for the lost offsets. The log keeps its start and its end, and has no new
// gaps. Each step leaves a log that loads, and in which the remaining damage is found again:
//
//  1. Make the log durable, with an intact tail, and mark it as shortened.
//  2. Remove the snapshots and aborted transactions that may be wrong (giveuptxn.go).
//  3. Copy the damaged files to NAME/cut-MS.
//  4. Remove the files that have neither batches nor offsets.
//  5. Replace the other damaged files, oldest first, and those that no longer reach the name of the
//     next file (giveupfile.go).

// Loss is what GiveUp gives up.
type Loss struct {
	Damage []Damage
	// Aborted are transactions whose marker may have been lost, and whose outcome nothing shows.
	// Their records up to LastOffset are aborted, although they may have been committed.
	Aborted []record.AbortedTxn
	// Open are committed transactions whose marker was lost and could not be replaced. They may
	// hold back the last stable offset.
	Open []record.AbortedTxn
	// Originals is the directory that gets the damaged files. It expires like a cut tail.
	Originals string
}

// GiveUp verifies a log, and replaces its damaged ranges with empty batches. It calls announce
// before it gives up anything, and not at all if the log is intact. The log must not be in use.
// After an error or a crash, it can be called again.
func GiveUp(d *Dir, name string, read SnapshotReader, announce func(*Loss)) error {
	err := d.withVerifiedLog(name, func(l *Log, damage []Damage) error {
		if len(damage) == 0 {
			return nil
		}
		g := &givingUp{log: l, loss: Loss{Damage: damage, Originals: l.cutTailPath(d.nowMs())}}
		if err := g.planTxns(read); err != nil {
			return err
		}
		announce(&g.loss)
		return g.run()
	})
	if err != nil {
		return err
	}
	return d.withVerifiedLog(name, func(_ *Log, damage []Damage) error {
		if len(damage) > 0 {
			return fmt.Errorf("the log has new damage, so the disk may be failing: %w", &damage[0])
		}
		return nil
	})
}

// withVerifiedLog loads and verifies a log, and calls use. If the log was damaged, the directory
// then forgets it, because use changes its files.
func (d *Dir) withVerifiedLog(name string, use func(*Log, []Damage) error) error {
	l, err := d.Log(name)
	if err == nil {
		err = l.Load()
	}
	if err != nil {
		return err
	}
	d.background.wait()
	damage, err := verifySegments(l.view.Load().segs, l.Start(), func(*segment) {})
	if err == nil {
		err = use(l, damage)
	}
	if len(damage) > 0 {
		d.background.wait()
		l.mu.Lock()
		l.closeForGood()
		l.mu.Unlock()
		d.mu.Lock()
		delete(d.logs, name)
		d.mu.Unlock()
	}
	return err
}

// givingUp is the state of one GiveUp.
type givingUp struct {
	log  *Log
	loss Loss
	txnPlan
}

func (g *givingUp) run() error {
	l := g.log
	if err := g.sealDamage(); err != nil {
		return err
	}
	if err := g.dropUntrusted(); err != nil {
		return err
	}
	segs := l.view.Load().segs
	files, err := g.planFiles(segs)
	if err != nil {
		return err
	}
	var kept []*newFile
	for _, f := range files {
		if err := f.old.keepOriginal(g.loss.Originals); err != nil {
			return err
		}
		if f.isEmpty() {
			err = f.remove()
		} else {
			kept = append(kept, f)
		}
		if err != nil {
			return err
		}
	}
	for i, f := range kept {
		after := segs[len(segs)-1].index
		if i+1 < len(kept) {
			after = kept[i+1].index
		}
		if err := f.replace(after); err != nil {
			return err
		}
	}
	return nil
}

// sealDamage moves the checkpoint above all damage. Below it, a file may end with padding.
func (g *givingUp) sealDamage() error {
	l := g.log
	if l.tail().isDamaged() {
		if err := FinishLastSegment(l, l.End()); err != nil {
			return err
		}
		l.dir.background.wait()
	}
	if slices.ContainsFunc(g.loss.Damage, func(d Damage) bool { return d.From < d.To }) {
		l.SetHint(HintShortened, 1) // another replica may still have the records
	}
	if err := l.saveAll(); err != nil {
		return err
	}
	return errors.Join(l.syncNames(), l.saveState())
}

// planFiles returns a newFile for each segment before the tail, and one for missing first segments.
func (g *givingUp) planFiles(segs []*segment) (files []*newFile, err error) {
	for i, s := range segs {
		damage := s.damageFrom(g.log.Start())
		if i == 0 && len(damage) > 0 && damage[0].From < s.base {
			files = append(files, &newFile{plan: g, index: s.index - 1, lost: damage[:1]})
			damage = damage[1:]
		}
		if i == len(segs)-1 {
			break
		}
		f := &newFile{plan: g, index: s.index, old: s, lost: damage}
		// Scan what may change. Missing files count as damage of the next one if its head is lost.
		if len(damage) > 0 || segs[i+1].isDamaged() || segs[i+1].size.Load() == 0 {
			if err := f.countIntact(); err != nil {
				return nil, err
			}
		}
		files = append(files, f)
	}
	return files, nil
}
