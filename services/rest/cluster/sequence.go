package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/producer"
)

// maxHold limits how long records hold back the next one. It is much less than Within, so that an
// unavailable partition does not add its timeout to the latency of later records.
const maxHold = 3 * time.Second

// Sequence sends the records of one request to one topic, and sends those again that were too large,
// in smaller batches or compressed. The zero value is ready for use. One goroutine calls Send, and
// one calls Producer.Wait, in the same order.
//
// Invariant: a record is sent again only if no later record of the sequence is in its partition.
// Otherwise it stays rejected. To make that rare, the next record waits for the earlier ones:
//
//  1. after a record that is larger than any that the topic has accepted, and
//  2. if together they could form a batch beyond the topic's max.message.bytes.
//
// It also waits for records of an earlier sender, because two clients keep no order between them.
type Sequence struct {
	lock    sync.Mutex
	open    []*Delivery // from the first record that may have to be sent again
	bytes   int         // of open
	window  int         // the limit of bytes, or 0 until it is needed
	isTrial bool        // the last record is the largest
	hurry   bool        // a wait has timed out, so there are no more
}

// Send is Producer.Send for the next record of the sequence.
func (s *Sequence) Send(p *Producer, r *kgo.Record) *Delivery {
	s.lock.Lock()
	defer s.lock.Unlock()
	for len(s.open) > 0 && s.open[0].isDone() && !s.open[0].wasTooLarge {
		p.renewIfStale(s.open[0].ctx, s.open[0])
		s.bytes -= s.open[0].size
		s.open[0], s.open = nil, s.open[1:]
	}
	size := producer.Size(r)
	if len(s.open) > 0 && !s.hurry && (s.isTrial || s.exceedsWindow(p, r.Topic, size+recordOverhead)) {
		s.awaitOpen(p)
	}
	s.isTrial = !p.sizes.hasAccepted(r.Topic, size)
	via := p.acquire()
	if len(s.open) > 0 && s.open[len(s.open)-1].sender != via {
		s.resend(p)
	}
	d := p.send(r, s, via)
	d.size = size + recordOverhead
	s.open, s.bytes = append(s.open, d), s.bytes+d.size
	return d
}

func (s *Sequence) exceedsWindow(p *Producer, topic string, more int) bool {
	if s.bytes+more <= producer.SmallRecord {
		return false
	}
	if s.window == 0 {
		s.window = p.sizes.window(p.Client, topic)
	}
	return s.bytes+more > s.window
}

func (s *Sequence) awaitOpen(p *Producer) {
	timeout := time.NewTimer(maxHold)
	defer timeout.Stop()
	for _, d := range s.open {
		select {
		case <-d.done:
		case <-timeout.C:
			s.hurry = true
			return
		}
	}
	s.resend(p)
}

// settle gives a record that was too large its final result.
func (s *Sequence) settle(p *Producer, d *Delivery) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if !d.isSettled {
		s.resend(p)
	}
}

// resend waits for all open records, and settles those that were stale or too large. The caller has
// the lock.
func (s *Sequence) resend(p *Producer) {
	open := s.open
	s.open, s.bytes = nil, 0
	last := map[int32]int{} // by partition, the number of the last record that may have been written
	for i, d := range open {
		if <-d.done; !d.wasTooLarge {
			p.renewIfStale(d.ctx, d)
			last[d.firstPartition] = i
		}
	}
	var again []*Delivery
	var records []*kgo.Record
	for i, d := range open {
		if !d.wasTooLarge {
			continue
		}
		if d.isSettled = true; i >= last[d.firstPartition] {
			d.record.Context = nil // the first attempt's deadline must not apply
			again, records = append(again, d), append(records, d.record)
		}
	}
	if len(again) == 0 {
		return
	}
	w, err := producer.NewWriter(p.Client)
	if err != nil {
		return // the records keep their error
	}
	defer w.Close()
	w.Independent = true
	ctx, cancel := context.WithTimeout(context.Background(), p.Within)
	defer cancel()
	for i, result := range w.Write(ctx, records...) {
		again[i].finish(withCode(result.Err))
	}
}
