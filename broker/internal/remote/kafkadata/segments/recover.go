package segments

import (
	"errors"
	"io"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// nextOffset returns the offset after the last record of a segment that was written completely, and
// the position after its batch. If the error wraps protocol.ErrMalformed, both are where the damage
// begins.
func (p *Part) nextOffset(s *segment) (next, position int64, err error) {
	f, size, err := p.openSegment(s)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	from, err := p.seek(s, f, size, 1<<63-1)
	if err != nil {
		return 0, 0, err
	}
	next = s.base
	for w := p.newWalk(s, f, from, size); ; {
		u, err := w.step()
		if errors.Is(err, io.EOF) {
			return next, w.position, nil
		}
		if err != nil {
			return next, w.position, err
		}
		next = u.next
	}
}

// findEnd reads the end of the last segment after a clean stop. If that is damaged, and the
// checkpoint shows that records follow, their offsets are not used again: a consumer that reaches
// the damage gets an error.
func (p *Part) findEnd(checkpoint int64) error {
	next, position, err := p.nextOffset(p.last())
	p.end = next
	if !errors.Is(err, protocol.ErrMalformed) {
		return err
	}
	if checkpoint > next {
		p.end = checkpoint
		return nil
	}
	return p.dropFrom(p.last(), position)
}

// dropFrom ends a segment at a position, and counts the bytes behind it. Zeros do not count,
// because Kafka may have preallocated the file.
func (p *Part) dropFrom(s *segment, position int64) error {
	f, size, err := p.openSegment(s)
	if err != nil {
		return err
	}
	defer f.Close()
	s.size.Store(position)
	if position == size {
		return nil
	}
	rest, err := p.newWalk(s, f, position, size).load(position, checkedBytes)
	if slices.ContainsFunc(rest, func(b byte) bool { return b != 0 }) {
		p.dropped += size - position
	}
	return err
}

// checker checks the batches that Kafka may not have written completely, and collects what their
// headers say.
type checker struct {
	part   *Part
	state  *partition.PastState
	epochs []partition.EpochStart
	next   int64
}

// recover finds the valid batches after a kill, as Kafka does: it checks the segments from the one
// that contains the offset flushed on, and drops everything from the first batch on that is
// damaged.
func (p *Part) recover(flushed int64) error {
	first := p.findSegment(max(flushed, 0))
	state, err := p.stateBefore(p.segments[first].base)
	if err != nil {
		return err
	}
	c := checker{part: p, state: state, epochs: p.epochs}
	for i, s := range p.segments[first:] {
		c.next = max(c.next, s.base)
		isWhole, err := c.checkSegment(s)
		if err != nil {
			return err
		}
		if !isWhole {
			for _, later := range p.segments[first+i+1:] {
				if err := p.dropFrom(later, 0); err != nil {
					return err
				}
			}
			p.segments = p.segments[:first+i+1]
			break
		}
	}
	p.end = c.next
	p.epochs = c.epochs
	for n := len(p.epochs); n > 0 && p.epochs[n-1].Start > p.end; n-- {
		p.epochs = p.epochs[:n-1]
	}
	p.state = c.state.Encode()
	return nil
}

// checkSegment reads a segment, and notes the size of its valid batches.
func (c *checker) checkSegment(s *segment) (isWhole bool, err error) {
	f, size, err := c.part.openSegment(s)
	if err != nil {
		return false, err
	}
	defer f.Close()
	found := points{}
	w := c.part.newWalk(s, f, 0, size)
	w.window = checkedBytes
	for err == nil {
		var u unit
		if u, err = w.step(); err != nil {
			break
		}
		var data []byte
		var ok bool
		if data, ok, err = w.check(&u); err != nil {
			break
		}
		if !ok {
			err = protocol.ErrMalformed
			w.position = u.position
			break
		}
		found.add(&u)
		c.next = max(c.next, u.next)
		if u.magic == 2 {
			c.addBatch(s, record.Batch(data))
		}
	}
	if err != io.EOF && !errors.Is(err, protocol.ErrMalformed) {
		return false, err
	}
	s.index.Store(&index{found, true})
	s.isChecked = true
	if w.position == size {
		return true, nil
	}
	return false, c.part.dropFrom(s, w.position)
}

func (c *checker) addBatch(s *segment, b record.Batch) {
	if txn, isAborted := c.state.AddBatch(b); isAborted {
		s.aborted = append(s.aborted, txn)
	}
	c.epochs = addEpoch(c.epochs, b)
}
