package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/producer"
)

// maxHold limits how long a large record holds back the next one. It is much less than Within, so
// that an unavailable partition does not add its timeout to those of later records.
const maxHold = 3 * time.Second

// Sequence sends the records of one request to one topic, and sends those again that were too large,
// in smaller batches or compressed. The zero value is ready for use. One goroutine calls Send, and
// one calls Producer.Wait, in the same order.
//
// Invariant: a record is sent again only if no later record of the sequence is in its partition.
// To make that the rule, a record that is larger than any that the topic has accepted holds back
// the next one.
type Sequence struct {
	lock  sync.Mutex
	open  []*Delivery // from the first record that may have to be sent again
	trial *Delivery   // the last record, if it holds back the next one
	hurry bool        // a trial was late, so there are no more
}

// Send is Producer.Send for the next record of the sequence.
func (s *Sequence) Send(p *Producer, r *kgo.Record) *Delivery {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.trial != nil {
		s.awaitTrial(p)
	}
	for len(s.open) > 0 && s.open[0].isDone() && !s.open[0].wasTooLarge {
		s.open[0], s.open = nil, s.open[1:]
	}
	size := producer.Size(r)
	isTrial := !s.hurry && !p.sizes.hasAccepted(r.Topic, size)
	d := p.send(r, s)
	s.open = append(s.open, d)
	if isTrial {
		s.trial = d
	}
	return d
}

func (s *Sequence) awaitTrial(p *Producer) {
	d := s.trial
	s.trial = nil
	select {
	case <-d.done:
		if d.wasTooLarge {
			s.resend(p)
		}
	case <-time.After(maxHold):
		s.hurry = true
	}
}

// settle gives a record that was too large its final result.
func (s *Sequence) settle(p *Producer, d *Delivery) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if !d.isSettled {
		s.resend(p)
	}
}

// resend waits for all open records, and settles those that were too large. The caller has the lock.
func (s *Sequence) resend(p *Producer) {
	open := s.open
	s.open, s.trial = nil, nil
	last := map[int32]int{} // by partition, the number of the last record that may have been written
	for i, d := range open {
		if <-d.done; !d.wasTooLarge {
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
			d.record.Context = nil // that of the first attempt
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

// acceptedSizes has the size of the largest record that each topic has accepted at the first attempt.
type acceptedSizes struct {
	lock    sync.Mutex
	largest map[string]int
}

func (a *acceptedSizes) hasAccepted(topic string, size int) bool {
	if size <= producer.SmallRecord {
		return true
	}
	a.lock.Lock()
	defer a.lock.Unlock()
	return size <= a.largest[topic]
}

// note takes the result of a first attempt. After a rejection, the topic's limit may be a new one.
func (a *acceptedSizes) note(r *kgo.Record, err error) {
	size := producer.Size(r)
	if size <= producer.SmallRecord {
		return
	}
	a.lock.Lock()
	defer a.lock.Unlock()
	switch {
	case err != nil:
		delete(a.largest, r.Topic)
	case a.largest == nil:
		a.largest = map[string]int{r.Topic: size}
	default:
		a.largest[r.Topic] = max(a.largest[r.Topic], size)
	}
}
