package memlog

import (
	"cmp"
	"fmt"
	"slices"

	"weir/protocol/record"
)

// Damage is a range of unreadable offsets, and the error of a reader that reaches it.
type Damage struct{ From, To int64 }

func (d *Damage) Error() string {
	return fmt.Sprintf("memlog: offsets %d to %d are damaged", d.From, d.To-1)
}

// Resume returns the first offset after the damage.
func (d *Damage) Resume() int64 { return d.To }

// Corrupt destroys the batches that contain offsets from from up to to. As in package wal, the damage
// reaches from one intact batch to the next, and a truncation at its end removes it.
func (l *Log) Corrupt(from, to int64) {
	d := Damage{l.start, l.end}
	hit := false
	l.rewrite(nil, func(b record.Batch) bool {
		switch {
		case b.NextOffset() <= from:
			d.From = b.NextOffset()
		case b.BaseOffset() >= to:
			d.To = min(d.To, b.BaseOffset())
		default:
			hit = true
			return false
		}
		return true
	})
	if hit {
		l.damage = slices.DeleteFunc(slices.Clone(l.damage), func(x Damage) bool { return d.From <= x.From && x.To <= d.To })
		l.damage = append(l.damage, d)
		slices.SortFunc(l.damage, func(a, b Damage) int { return cmp.Compare(a.From, b.From) })
	}
}

// Fill replaces the damaged offsets from from up to to with batches. The next compaction begins at
// the offset dirty or below.
func (l *Log) Fill(from, to int64, batches []byte, dirty int64) error {
	i := slices.IndexFunc(l.damage, func(d Damage) bool { return d.From <= from && to <= d.To })
	set, err := record.Check(batches)
	if err != nil || i < 0 || set.Next != to || set.Base > from || set.Base < from && from > l.start {
		return fmt.Errorf("memlog: %+v cannot fill %d..%d of the damage %v: %w", set, from, to, l.damage, err)
	}
	rest := slices.DeleteFunc([]Damage{{l.damage[i].From, from}, {to, l.damage[i].To}},
		func(d Damage) bool { return d.From == d.To })
	l.damage = slices.Concat(l.damage[:i], rest, l.damage[i+1:])
	l.rewrite(slices.Clone(batches), func(record.Batch) bool { return true })
	l.compacted = min(l.compacted, dirty)
	return nil
}

// rewrite keeps some of the log's batches and adds others, each as one entry.
func (l *Log) rewrite(added []byte, keep func(record.Batch) bool) {
	var entries []appendedSet
	for _, e := range append(slices.Clip(l.entries), appendedSet{recs: added}) {
		for rest := e.recs; len(rest) > 0; {
			b := record.Batch(rest[:record.Batch(rest).Size()])
			if rest = rest[len(b):]; keep(b) {
				entries = append(entries, appendedSet{b, record.Set{
					Base: b.BaseOffset(), Next: b.NextOffset(), MaxTimestamp: b.MaxTimestamp(),
				}})
			}
		}
	}
	slices.SortFunc(entries, func(a, b appendedSet) int { return cmp.Compare(a.set.Base, b.set.Base) })
	l.entries = entries
}

// ForgetState removes the snapshots above an offset, and the aborted transactions from it on.
func (l *Log) ForgetState(from int64) {
	l.snapshots = slices.DeleteFunc(slices.Clone(l.snapshots), func(s snapshot) bool { return s.offset > from })
	l.LoseAborted(from)
}

// Damage returns the first damaged range, or nil.
func (l *Log) Damage() *Damage { return l.damageIn(0, l.end) }

// AllDamage returns the damaged ranges, in order.
func (l *Log) AllDamage() []Damage { return l.damage }

// damageIn returns the first damaged range that overlaps [from, to), or nil.
func (l *Log) damageIn(from, to int64) *Damage {
	for _, d := range l.damage {
		if max(from, d.From) < min(to, d.To) {
			return &d
		}
	}
	return nil
}
