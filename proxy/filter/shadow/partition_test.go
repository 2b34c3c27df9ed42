package shadow

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
)

// model is a partition of the second cluster. It checks sequence numbers as Kafka does.
type model struct {
	producer producer
	next     int32
	recent   []int32 // the first sequence numbers of the last batches
	values   []string
}

func (m *model) handle(b record.Batch) protocol.Code {
	p := producer{b.ProducerID(), b.ProducerEpoch()}
	switch {
	case p.epoch < m.producer.epoch:
		return protocol.InvalidProducerEpoch
	case p.epoch > m.producer.epoch:
		if b.BaseSequence() != 0 {
			return protocol.OutOfOrderSequenceNumber
		}
		m.recent = nil
	case slices.Contains(m.recent, b.BaseSequence()):
		return protocol.None
	case b.BaseSequence() != m.next:
		return protocol.OutOfOrderSequenceNumber
	}
	m.producer = p
	m.next = b.LastSequence() + 1
	m.recent = append(m.recent, b.BaseSequence())
	m.recent = m.recent[max(0, len(m.recent)-5):]
	if err := record.Records(b, func(r *record.Record) bool {
		m.values = append(m.values, string(r.Value))
		return true
	}); err != nil {
		panic(err)
	}
	return protocol.None
}

// Whatever requests, responses and connections are lost, the second cluster gets all records that
// it does not refuse, once and in order.
func TestOrder(t *testing.T) {
	for seed := range testseed.Range(t, 300) {
		g := rand.New(rand.NewPCG(seed, 1))
		c := newCopier(target{}, 1<<20, slog.New(slog.DiscardHandler))
		c.isSearching = true // the test is the search
		m := &model{producer: noProducer}
		var want []string
		sent := 0
		for round := 0; round < 60 || c.waiting > 0; round++ {
			isCalm := round >= 60
			for range g.IntN(4) {
				if isCalm {
					break
				}
				build := record.Builder{Transactional: g.IntN(2) == 0}
				isRefused := g.IntN(10) == 0
				for range 1 + g.IntN(3) {
					value := fmt.Sprint(sent)
					if isRefused {
						value = "refused"
					} else {
						want = append(want, value)
					}
					build.Add(1, nil, []byte(value))
					sent++
				}
				addRecords(t, c, build.Bytes())
			}
			c.mu.Lock()
			lost := c.lost
			c.lost = nil
			for _, q := range lost {
				q.isListed = false
				q.leader = &broker{copier: c, woken: make(chan struct{}, 1)}
				if q.producer.id < 0 {
					q.renumber(producer{7, 0})
				}
				c.schedule(q)
			}
			c.mu.Unlock()
			q := c.partitions[place{"t", 0}]
			if q == nil || q.leader == nil {
				continue
			}
			b := q.leader
			f, _ := b.loadFlight()
			if len(f) == 0 {
				continue
			}
			c.land(b, f, answerFlight(g, m, f, isCalm))
		}
		if !slices.Equal(m.values, want) {
			t.Fatalf("seed %d: the second cluster has %q, want %q", seed, m.values, want)
		}
		if c.used != 0 || c.waiting != 0 || len(c.partitions[place{"t", 0}].batches) != 0 {
			t.Fatalf("seed %d: %d bytes and %d batches are left", seed, c.used, c.waiting)
		}
		c.close(0)
	}
}

// addRecords passes records through the copier as the hooks do.
func addRecords(t *testing.T, c *copier, records []byte) {
	t.Helper()
	p := &produced{
		copier: c, ctx: t.Context(), parts: []part{{topic: "t", place: place{"t", 0}, records: records}},
		accepted: map[place]bool{{"t", 0}: true},
	}
	if !c.reserve(p, len(records)) {
		t.Fatal("the buffer is full")
	}
	p.Memory(len(records))
	p.parts[0].splitRecords(12, p.memory)
	p.parts[0].isTransactional = false
	c.finishRequest(p)
}

// answerFlight lets the model handle a flight, with random failures, and returns the error of the
// connection.
func answerFlight(g *rand.Rand, m *model, f flight, isCalm bool) error {
	failure := g.IntN(4)
	from := g.IntN(len(f))
	for i, request := range f {
		q, _ := produceRequest(request)
		batch := record.Batch(q.Topics[0].Partitions[0].Records)
		if !batch.CheckCRC() || batch.Transactional() {
			panic("a batch has a wrong header")
		}
		if !isCalm && i >= from {
			switch failure {
			case 0: // the request is lost with the connection
				return errors.New("lost")
			case 1: // the response is lost with the connection
				for _, later := range f[i:] {
					q, _ := produceRequest(later)
					handleOrRefuse(m, q)
				}
				return errors.New("lost")
			case 2: // the leader has moved
				request[0].code = protocol.NotLeaderOrFollower
				continue
			}
		}
		request[0].code = handleOrRefuse(m, q)
	}
	return nil
}

// handleOrRefuse lets the model handle a request, unless its records are to be refused.
func handleOrRefuse(m *model, q *kmsg.ProduceRequest) protocol.Code {
	b := record.Batch(q.Topics[0].Partitions[0].Records)
	isRefused := false
	if err := record.Records(b, func(r *record.Record) bool {
		isRefused = string(r.Value) == "refused"
		return false
	}); err != nil {
		panic(err)
	}
	if isRefused {
		return protocol.MessageTooLarge
	}
	return m.handle(b)
}
