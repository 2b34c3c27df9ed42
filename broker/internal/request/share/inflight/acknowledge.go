package inflight

import (
	"math"
	"slices"

	"weir/protocol"
)

// Types of acknowledgements (org.apache.kafka.clients.consumer.AcknowledgeType).
const (
	Gap     int8 = 0 // the offset has no record
	Accept  int8 = 1
	Release int8 = 2 // deliver the record again
	Reject  int8 = 3 // never deliver it again
	Renew   int8 = 4 // extend the acquisition lock
)

// Acknowledgement is a member's acknowledgement of a range of records. Types has one element for
// all records, or one element for each record.
type Acknowledgement struct {
	Range
	Types []int8
}

// Refusal is an error with Kafka's message for the client.
type Refusal struct {
	Code    protocol.Code
	Message string
}

func (r *Refusal) Error() string { return r.Message }

func invalidState(message string) *Refusal {
	return &Refusal{protocol.InvalidRecordState, message}
}

// Change is what the share coordinator has to store before an acknowledgement is final. The caller
// passes it to Complete after the coordinator has answered.
type Change struct {
	id      uint64
	Batches []Batch
}

// Acknowledge applies all acknowledgements of a member, or none if one of them is refused. It sets
// c to the change that the share coordinator has to store.
func (p *Partition) Acknowledge(now int64, member string, list []Acknowledgement, c *Change) *Refusal {
	p.lastChange++
	c.id = p.lastChange
	c.Batches = c.Batches[:0]
	if bounds := boundsOf(list); len(bounds) > manyBounds {
		p.splitAtAll(bounds)
	}
	for i := range list {
		if err := p.acknowledgeRange(now, member, &list[i], c); err != nil {
			// At this time no lock has ended, so Complete only undoes the change. Expire ends the
			// locks: its caller copies records to the dead-letter topic.
			p.Complete(math.MinInt64, c, false)
			c.Batches = c.Batches[:0]
			return err
		}
	}
	return nil
}

// manyBounds is the number of bounds above which it is cheaper to split all runs in one pass than
// to split them at each bound.
const manyBounds = 16

// boundsOf returns the offsets at which the type of acknowledgement changes, in ascending order. It
// returns nil if there are few.
func boundsOf(list []Acknowledgement) []int64 {
	if len(list) == 1 && len(list[0].Types) <= manyBounds {
		return nil
	}
	var bounds []int64
	for i := range list {
		a := &list[i]
		bounds = append(bounds, a.First, a.Last+1)
		for j := 1; j < len(a.Types); j++ {
			if a.Types[j] != a.Types[j-1] {
				bounds = append(bounds, a.First+int64(j))
			}
		}
	}
	slices.Sort(bounds)
	return slices.Compact(bounds)
}

// acknowledgeRange applies one acknowledgement. The messages of errors are those of Kafka.
func (p *Partition) acknowledgeRange(
	now int64, member string, a *Acknowledgement, c *Change,
) *Refusal {
	if a.Last < p.start {
		return nil // done, or removed from the log
	}
	i := p.runIndex(a.First)
	known := i < len(p.runs) && p.runs[i].first <= a.First || i > 0
	switch {
	case !known && !(a.First < p.start && len(p.runs) > 0):
		return invalidState("Batch record not found. The request batch offsets are not found in " +
			"the cache.")
	case i == len(p.runs) || p.runs[i].first > a.Last:
		return &Refusal{protocol.InvalidRequest, "Batch record not found. The first offset in " +
			"request is past acquired records."}
	case a.Last >= p.next:
		return &Refusal{protocol.InvalidRequest, "Batch record not found. The last offset in " +
			"request is past acquired records."}
	}
	if len(a.Types) == 1 {
		return p.acknowledgeRuns(now, member, a.Range, a.Types[0], c)
	}
	for from := 0; from < len(a.Types); {
		to := from + 1
		for to < len(a.Types) && a.Types[to] == a.Types[from] {
			to++
		}
		if x := (Range{a.First + int64(from), a.First + int64(to) - 1}); x.Last >= p.start {
			if err := p.acknowledgeRuns(now, member, x, a.Types[from], c); err != nil {
				return err
			}
		}
		from = to
	}
	return nil
}

// acknowledgeRuns applies one type of acknowledgement to the runs of a range.
func (p *Partition) acknowledgeRuns(now int64, member string, x Range, kind int8, c *Change) *Refusal {
	for i := p.runIndex(x.First); i < len(p.runs) && p.runs[i].first <= x.Last; i++ {
		switch r := &p.runs[i]; {
		case r.change != 0:
			return invalidState("The record state is invalid. The acknowledgement of delivery " +
				"could not be completed.")
		case r.state != Acquired && r.isSplit:
			return invalidState("The offset cannot be acknowledged. The offset is not acquired.")
		case r.state != Acquired:
			return invalidState("The batch cannot be acknowledged. The batch is not in the " +
				"acquired state.")
		case r.owner != member && r.isSplit:
			return invalidState("Member is not the owner of offset")
		case r.owner != member:
			return invalidState("Member is not the owner of batch record")
		case kind == Renew && !p.Config.Renew:
			return invalidState("Renewing acquisition locks is not enabled for the group.")
		}
		i = p.splitAt(max(p.runs[i].first, x.First))
		p.splitAt(x.Last + 1)
		r := &p.runs[i]
		switch kind {
		case Renew:
			r.lockEndsMs = now + p.Config.LockMs
		case Accept:
			p.changeState(r, Acknowledged, c)
		case Release:
			p.changeState(r, p.stateAfterRelease(r), c)
		case Reject:
			p.changeState(r, p.stateAfterReject(), c)
		default:
			p.changeState(r, Archived, c)
		}
	}
	return nil
}

// stateAfterRelease returns the next state of records that a member releases. They become available
// again, unless they were already delivered share.delivery.count.limit times.
func (p *Partition) stateAfterRelease(r *run) State {
	if r.count < p.Config.MaxDeliveries {
		return Available
	}
	return p.stateAfterReject()
}

func (p *Partition) stateAfterReject() State {
	if p.Config.DeadLetters {
		return Archiving
	}
	return Archived
}

// changeState changes the state of a run. Complete confirms or undoes the change.
func (p *Partition) changeState(r *run, to State, c *Change) {
	r.previous = r.state
	r.state = to
	r.change = c.id
	c.addRun(r)
}

func (c *Change) addRun(r *run) {
	if n := len(c.Batches); n > 0 {
		if last := &c.Batches[n-1]; last.Last+1 == r.first && last.State == r.state &&
			last.Count == r.count {
			last.Last = r.last
			return
		}
	}
	c.Batches = append(c.Batches, Batch{First: r.first, Last: r.last, State: r.state, Count: r.count})
}

// Complete confirms a change if the share coordinator has stored it, and undoes it otherwise. It
// returns the records that the caller must copy to the dead-letter topic now.
func (p *Partition) Complete(now int64, c *Change, stored bool) (dead []Batch) {
	if len(c.Batches) == 0 {
		return nil
	}
	first, last := c.Batches[0].First, c.Batches[0].Last
	for _, b := range c.Batches {
		first = min(first, b.First)
		last = max(last, b.Last)
	}
	from := p.runIndex(first)
	i := from
	for ; i < len(p.runs) && p.runs[i].first <= last; i++ {
		r := &p.runs[i]
		if r.change != c.id {
			continue
		}
		r.change = 0
		switch {
		case stored:
			r.owner = ""
			r.lockEndsMs = 0
			if r.state == Archiving {
				dead = append(dead, Batch{First: r.first, Last: r.last, State: r.state, Count: r.count})
			}
		case r.lockEndsMs <= now: // the acquisition lock has ended in the meantime
			r.state = p.stateAfterRelease(r)
			r.owner = ""
			r.lockEndsMs = 0
			if r.state == Archiving {
				dead = append(dead, Batch{First: r.first, Last: r.last, State: r.state, Count: r.count})
			}
		default:
			r.state = r.previous
		}
		p.mayBeAvailable = p.mayBeAvailable || r.state == Available
	}
	p.mergeRuns(from, i+1)
	p.advanceStart()
	return dead
}

// ReleaseMember releases all records that a member has acquired. The session of the member has
// ended.
func (p *Partition) ReleaseMember(member string, c *Change) {
	p.lastChange++
	c.id = p.lastChange
	c.Batches = c.Batches[:0]
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired && r.owner == member {
			p.changeState(r, p.stateAfterRelease(r), c)
		}
	}
}

// Expire releases the records whose acquisition lock has ended. The change takes effect before the
// share coordinator has stored it, because the member has lost the records in any case. dead are
// the records that the caller must copy to the dead-letter topic.
func (p *Partition) Expire(now int64, c *Change) (dead []Batch) {
	c.id = 0
	c.Batches = c.Batches[:0]
	for i := range p.runs {
		r := &p.runs[i]
		if r.state != Acquired || r.lockEndsMs > now {
			continue
		}
		r.state = p.stateAfterRelease(r)
		r.owner = ""
		r.lockEndsMs = 0
		c.addRun(r)
		if r.state == Archiving {
			dead = append(dead, Batch{First: r.first, Last: r.last, State: r.state, Count: r.count})
		}
		p.mayBeAvailable = p.mayBeAvailable || r.state == Available
	}
	if len(c.Batches) > 0 {
		p.mergeRuns(1, len(p.runs))
	}
	return dead
}

// AdvanceStart moves the start past the records whose delivery is complete. The caller has stored
// their state in the share coordinator. AdvanceStart reports whether the start has moved.
func (p *Partition) AdvanceStart() bool { return p.advanceStart() }

// Archive archives records after they were copied to the dead-letter topic, or after the copy has
// failed.
func (p *Partition) Archive(b Batch, c *Change) {
	c.id = 0
	c.Batches = c.Batches[:0]
	for i := p.runIndex(b.First); i < len(p.runs) && p.runs[i].first <= b.Last; i++ {
		if r := &p.runs[i]; r.state == Archiving {
			r.state = Archived
			c.addRun(r)
		}
	}
}
