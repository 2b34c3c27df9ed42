package segments

import (
	"errors"
	"io"

	"weir/broker/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// nextOffset returns the offset after the last record of a segment that was written completely.
func (p *Part) nextOffset(s *segment) (int64, error) {
	f, size, err := p.openSegment(s)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	from, err := p.seek(s, f, size, 1<<63-1)
	if err != nil {
		return 0, err
	}
	next := s.base
	for w := p.newWalk(s, f, from, size); ; {
		u, err := w.step()
		if err == io.EOF {
			return next, nil
		}
		if err != nil {
			return 0, err
		}
		next = u.next
	}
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
	s.size.Store(w.position)
	s.index.Store(&index{found, true})
	s.isChecked = true
	return w.position == size, nil
}

func (c *checker) addBatch(s *segment, b record.Batch) {
	if txn, isAborted := c.state.AddBatch(b); isAborted {
		s.aborted = append(s.aborted, txn)
	}
	c.epochs = addEpoch(c.epochs, b)
}
