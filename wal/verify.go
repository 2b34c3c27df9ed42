package wal

import (
	"errors"
)

// verifySegments reads every byte of the segments, and returns their damage in order. Damage below
// the log start has no offsets. done is called after each segment. Nothing else may use the log.
func verifySegments(segs []*segment, start int64, done func(*segment)) ([]Damage, error) {
	var all []Damage
	for _, s := range segs {
		if s.size.Load() > 0 {
			if err := s.verify(); err != nil {
				return all, err
			}
		}
		all = append(all, s.damageFrom(start)...)
		done(s)
	}
	return all, nil
}

// verify scans the batches of the segment, and the zeros after those of a compacted one.
func (s *segment) verify() error {
	s.load.Lock()
	defer s.load.Unlock()
	if _, err := s.rescan(); err != nil || s.pad == 0 || s.isDamaged() {
		return err
	}
	f, err := s.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	err = checkPadding(f, s.size.Load(), s.pad)
	if !errors.Is(err, errNotZero) {
		return err
	}
	next := s.next.Load()
	s.addDamage(Damage{
		From: next, To: next, File: s.path(), Position: s.size.Load(), Reason: err.Error(),
	})
	return nil
}

// damageFrom returns the known damage of the segment, without the offsets below start.
func (s *segment) damageFrom(start int64) (all []Damage) {
	for _, d := range s.findings().damage {
		d.From, d.To = max(d.From, start), max(d.To, start)
		all = append(all, d)
	}
	return all
}
