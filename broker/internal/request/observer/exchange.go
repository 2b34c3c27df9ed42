package observer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/net/handshake"
	"weir/internal/report/findings"
	"weir/protocol/record"
)

// callTimeout limits the wait for another broker, and for this broker's coordinators.
const callTimeout = time.Second

// Request is what one broker sends to another in a round. Brokers of different versions exchange it as
// JSON. It may arrive twice, which can only hide a finding.
type Request struct {
	Questions []findings.Question `json:"questions,omitempty"` // for a leader
	Producers []int64             `json:"producers,omitempty"` // for a transaction coordinator
	// Keys and Uses go to the broker in service with the lowest id, which adds up all brokers' counts.
	Keys []findings.KeySample   `json:"keys,omitempty"`
	Uses []findings.ProducerUse `json:"uses,omitempty"`
	// WantsFacts is set if a user waits for the round.
	WantsFacts bool `json:"wantsFacts,omitempty"`
}

// Response is the response to a Request.
type Response struct {
	Now              time.Time          `json:"now"`               // by the clock of the times in Answers
	Answers          []*findings.Answer `json:"answers,omitempty"` // nil where the broker is not the leader
	TransactionalIDs map[int64]string   `json:"transactionalIds,omitempty"`
}

// exchange has the requests of one round, at most one for each broker, and their results.
type exchange struct {
	o          *Observer
	img        *controller.Image
	requests   map[int32]*Request
	wantsFacts bool

	answers          map[findings.Question]findings.Answer
	transactionalIDs map[int64]string
	undelivered      []findings.ProducerUse
	gaps             []string
}

func (x *exchange) to(broker int32) *Request {
	if x.requests[broker] == nil {
		x.requests[broker] = &Request{WantsFacts: x.wantsFacts}
	}
	return x.requests[broker]
}

// brokers returns this broker and the others that are in service, in order.
func (x *exchange) brokers() []int32 {
	ids := []int32{x.o.cfg.NodeID}
	for _, b := range x.img.Brokers() {
		if !b.Fenced && b.ID != x.o.cfg.NodeID {
			ids = append(ids, b.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func (x *exchange) ask(questions []findings.Question) {
	for _, q := range questions {
		if p := x.img.Topic(q.Topic).Partition(q.Index); p != nil && p.Leader >= 0 {
			to := x.to(p.Leader)
			to.Questions = append(to.Questions, q)
		}
	}
}

func (x *exchange) askCoordinators(producers []int64) {
	if len(producers) > 0 {
		for _, id := range x.brokers() {
			x.to(id).Producers = producers
		}
	}
}

func (x *exchange) tell(keys []findings.KeySample, uses []findings.ProducerUse) {
	if len(keys)+len(uses) > 0 {
		to := x.to(x.brokers()[0])
		to.Keys, to.Uses = keys, uses
	}
}

// run sends the requests, and waits for their responses.
func (x *exchange) run(ctx context.Context) {
	o := x.o
	ctx, cancel := handshake.WithTimeout(ctx, callTimeout)
	defer cancel()
	x.answers, x.transactionalIDs = map[findings.Question]findings.Answer{}, map[int64]string{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for id, q := range x.requests {
		calls.Go(func() {
			var resp Response
			var err error
			if id == o.cfg.NodeID {
				resp = o.respond(ctx, q)
			} else if err = o.cfg.Call(ctx, id, q, &resp); err == nil {
				// The times become too late by the latency, so none seems to precede its cause.
				late := o.cfg.Now().Sub(resp.Now)
				for _, a := range resp.Answers {
					if a != nil {
						a.Shift(late)
					}
				}
			}
			mu.Lock()
			defer mu.Unlock()
			if id == o.cfg.NodeID && ctx.Err() != nil {
				x.gaps = append(x.gaps, "it did not read all of its partitions in time")
			}
			if err != nil || len(resp.Answers) != len(q.Questions) {
				x.gaps = append(x.gaps, fmt.Sprintf("it cannot reach broker %d", id))
				x.undelivered = append(x.undelivered, q.Uses...)
				return
			}
			for i, a := range resp.Answers {
				if a != nil {
					x.answers[q.Questions[i]] = *a
				}
			}
			maps.Copy(x.transactionalIDs, resp.TransactionalIDs)
		})
	}
	calls.Wait()
	slices.Sort(x.gaps)
}

// Respond handles the request of another broker.
func (o *Observer) Respond(ctx context.Context, q *Request) Response {
	ctx, cancel := handshake.WithTimeout(ctx, callTimeout)
	defer cancel()
	resp := o.respond(ctx, q)
	if len(q.Keys)+len(q.Uses) > 0 {
		o.wake()
	}
	return resp
}

func (o *Observer) respond(ctx context.Context, q *Request) (resp Response) {
	img := o.cfg.Image()
	if len(q.Producers) > 0 {
		resp.TransactionalIDs = o.cfg.TransactionalIDs(ctx, q.Producers)
	}
	resp.Answers = make([]*findings.Answer, len(q.Questions))
	for i := 0; i < len(q.Questions) && ctx.Err() == nil; i++ {
		resp.Answers[i] = o.answer(img, &q.Questions[i])
	}
	if q.WantsFacts && len(q.Questions) > 0 {
		o.addHolds(img, q.Questions, resp.Answers)
		o.addDeliveries(img, q.Questions, resp.Answers)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	resp.Now = o.cfg.Now()
	for i, a := range resp.Answers {
		if a != nil {
			a.Reading = o.rules.ReadingOf(resp.Now, q.Questions[i].Reader)
		}
	}
	for _, s := range q.Keys {
		if img.Topic(s.Topic) != nil {
			o.rules.NoteKeys(resp.Now, s)
		}
	}
	for _, u := range q.Uses {
		if u.Records == 0 || img.Topic(u.Topic) != nil {
			o.rules.NoteProducerUse(resp.Now, u)
		}
	}
	return resp
}

// probeBytes limits the search for a record behind markers and aborted transactions.
const probeBytes = 64 << 10

func (o *Observer) answer(img *controller.Image, q *findings.Question) *findings.Answer {
	t := img.Topic(q.Topic)
	if t.Partition(q.Index) == nil {
		return nil
	}
	id, a, ok := partition.ID{Topic: t.ID, Partition: q.Index}, &findings.Answer{Probed: -1}, false
	if a.Start, a.End, a.Expired, ok = o.cfg.Replicas.Bounds(id); !ok {
		return nil
	}
	if q.ProbeFrom >= 0 {
		o.cfg.Replicas.Peek(id, q.ProbeFrom, probeBytes, partition.ReadCommitted, func(b record.Batch) bool {
			a.Probed = max(b.BaseOffset(), q.ProbeFrom)
			return false
		})
	}
	o.mu.Lock()
	repeat := o.rules.RepeatOf(o.cfg.Now(), q.Reader)
	o.mu.Unlock()
	if repeat != nil { // a consumer that has read everything gets the last marker again at each start
		o.cfg.Replicas.Peek(id, repeat.Offset, probeBytes, partition.ReadCommitted, func(record.Batch) bool {
			a.Repeat = repeat
			return false
		})
	}
	return a
}
