package group

import "weir/broker/internal/coordinator"

// step is an operation in progress: the machine, and the effects so far.
type step struct {
	outcome
	machine *Machine
}

// startStep starts an operation. The Effects of the previous one become invalid.
func (m *Machine) startStep(now int64) *step {
	s := &m.step
	s.machine, s.now = m, now
	clear(s.effects.Replies)
	s.effects = coordinator.Effects{
		Records: s.effects.Records[:0],
		Replies: s.effects.Replies[:0],
		Timers:  s.effects.Timers[:0],
		Sends:   s.effects.Sends[:0],
	}
	if cap(s.buf) > maxStepBuffer {
		s.buf = nil
	}
	s.buf = s.buf[:0]
	return s
}

// maxStepBuffer limits the memory that a step keeps for the next one. Only groups with many members
// have larger records, and they write them rarely.
const maxStepBuffer = 64 << 10
