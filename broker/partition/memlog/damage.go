package memlog

import (
	"fmt"

	"weir/protocol/record"
)

// Damage is a range of unreadable offsets, and the error of a reader that reaches it.
type Damage struct{ From, To int64 }

func (d *Damage) Error() string {
	return fmt.Sprintf("memlog: offsets %d to %d are damaged", d.From, d.To-1)
}

// Resume returns the first offset after the damage.
func (d *Damage) Resume() int64 { return d.To }

// Corrupt makes the batches unreadable that contain offsets from from up to to. A log has at most
// one damaged range, which a truncation removes as in package wal.
func (l *Log) Corrupt(from, to int64) {
	l.damage = nil
	var d *Damage
	_ = l.forEachBatch(from, func(b record.Batch) bool {
		if b.BaseOffset() >= to {
			return false
		}
		if d == nil {
			d = &Damage{From: b.BaseOffset()}
		}
		d.To = b.NextOffset()
		return true
	})
	l.damage = d
}

// Damage returns the damaged range, or nil.
func (l *Log) Damage() *Damage { return l.damage }
