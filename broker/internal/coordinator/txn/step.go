package txn

import "weir/broker/internal/coordinator"

// step is an operation in progress: the machine, the time and the effects so far. The machine
// reuses its step and the slices in it.
//
// An operation does not see its own writes, because they are replayed after it. So it writes a
// transactional id only once, or writes a chain of values of which each is built from the one
// before.
type step struct {
	machine  *Machine
	now      int64
	effects  coordinator.Effects
	buf      []byte // keys and values of e.Records
	requests []*markersRequest
	lastTry  bool // a request without a producer id fails instead of waiting
}

// startStep starts an operation. The Effects of the previous one become invalid.
func (m *Machine) startStep(now int64) *step {
	s := &m.step
	s.machine = m
	s.now = now
	s.lastTry = false
	clear(s.effects.Replies)
	clear(s.effects.Sends)
	clear(s.requests)
	s.requests = s.requests[:0]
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

const (
	// maxStepBuffer limits the memory that a step keeps for the next one.
	maxStepBuffer = 64 << 10
	// fullStep limits the bytes that an operation on many transactional ids writes, because they
	// become one batch. The next operation continues with the rest.
	fullStep = 16 << 10
)

func (s *step) isFull() bool { return len(s.buf) >= fullStep }

// reply sends the response to a request.
func (s *step) reply(to coordinator.Token, response any) {
	s.effects.Replies = append(s.effects.Replies, coordinator.Reply{To: to, Response: response})
}

func (s *step) setTimer(kind uint8, at int64) {
	s.effects.Timers = append(s.effects.Timers, coordinator.Timer{
		Key: coordinator.TimerKey{Kind: kind},
		At:  at,
	})
}

// writeValue adds the record that sets the value of a transactional id.
func (s *step) writeValue(id string, v *value) {
	from := len(s.buf)
	s.buf = appendKey(s.buf, id)
	mid := len(s.buf)
	s.buf = appendValue(s.buf, v, valueVersion(v, s.machine.cfg.Version))
	s.effects.Records = append(s.effects.Records, coordinator.Record{
		Key:   s.buf[from:mid:mid],
		Value: s.buf[mid:len(s.buf):len(s.buf)],
	})
}

// writeChange adds the record of a change of t.
func (s *step) writeChange(t *txn, c *txnChange) {
	s.writeValue(t.id, &c.value)
	t.lastEpoch = c.lastEpoch
}

// deleteID adds the record that removes a transactional id.
func (s *step) deleteID(id string) {
	from := len(s.buf)
	s.buf = appendKey(s.buf, id)
	s.effects.Records = append(s.effects.Records, coordinator.Record{
		Key: s.buf[from:len(s.buf):len(s.buf)],
	})
}
