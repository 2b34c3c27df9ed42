package findings

import (
	"fmt"
	"time"

	"weir/internal/text/lazyregexp"
)

// A client that creates manyProducers within Times.Window, with fewer than FewRecords each, is a
// finding.
const (
	manyProducers = 100
	FewRecords    = 10
)

// ProducerUse says what a producer has written to one broker since that broker last said so.
type ProducerUse struct {
	ID      int64  `json:"id"` // negative for a connection of a producer that is not idempotent
	Client  Client `json:"client"`
	Topic   string `json:"topic"`
	Records int    `json:"records"`
	// AtLeast follows from the sequence numbers, so it includes records that no broker has reported.
	AtLeast  int  `json:"atLeast"`
	IsClosed bool `json:"isClosed,omitempty"` // its connection
}

type newProducer struct {
	family           Client
	clientID, topic  string
	records, atLeast int
	first, last      time.Time
	isClosed         bool
}

// counters matches what libraries add to a client id to make it unique, as in producer-17.
var counters = lazyregexp.New(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9]+`)

// NoteProducerUse adds up the records of a producer on all brokers.
func (r *Rules) NoteProducerUse(now time.Time, u ProducerUse) {
	p, ok := r.newProducers.get(u.ID)
	if !ok && u.Records == 0 || u.Client.IsWeir() { // each run of a command needs its own producer
		return
	}
	if !ok {
		p = &newProducer{family: u.Client, clientID: u.Client.ID, topic: u.Topic, first: now}
		p.family.ID = counters().ReplaceAllLiteralString(u.Client.ID, "*")
	}
	p.records, p.atLeast = p.records+u.Records, max(p.atLeast, u.AtLeast)
	p.last, p.isClosed = now, u.IsClosed
	r.newProducers.put(u.ID, p)
}

// EvaluateProducers evaluates ProducerChurn. A producer counts once it has closed a connection or has
// been quiet for long, because every producer begins with few records. settle is the time in which
// other brokers report their share. It reports whether another evaluation is needed although nothing
// else happens.
func (r *Rules) EvaluateProducers(now time.Time, settle time.Duration) (again bool) {
	type tally struct {
		all, finished int
		last          time.Time
		byTopic       map[string]int
		topic         string // of the most producers
		clientID      string
		// isNumbered is set if a library has counted the producers, which it does within a process.
		isNumbered bool
	}
	families := map[Client]tally{}
	for id, p := range r.newProducers.all() {
		if now.Sub(p.last) > r.times.Window {
			r.newProducers.delete(id)
		}
		if now.Sub(p.first) > r.times.Window || max(p.records, p.atLeast) >= FewRecords {
			continue
		}
		t := families[p.family]
		t.all++
		if quiet := now.Sub(p.last); quiet >= r.times.Stall || p.isClosed && quiet >= settle {
			if t.finished++; id >= 0 {
				t.isNumbered, t.clientID = t.isNumbered || t.clientID != "" && t.clientID != p.clientID, p.clientID
			}
			if t.byTopic == nil {
				t.byTopic = map[string]int{}
			}
			t.byTopic[p.topic]++
			if n, most := t.byTopic[p.topic], t.byTopic[t.topic]; n > most || n == most && p.topic < t.topic {
				t.topic = p.topic
			}
			if p.last.After(t.last) {
				t.last = p.last
			}
		}
		families[p.family] = t
	}
	for family, t := range families {
		again = again || t.all >= manyProducers && t.finished < t.all
		if t.finished < manyProducers {
			continue
		}
		f := Finding{Name: ProducerChurn, Severity: Warning, Topic: t.topic, Instance: family.String()}
		var reported time.Time
		for _, e := range r.findings.all() {
			if e.Name == f.Name && e.Instance == f.Instance { // one for each client, whatever its topics
				f.Topic, reported = e.Topic, e.newest
			}
		}
		if !t.last.After(reported) {
			continue
		}
		f.Evidence = fmt.Sprintf("Within %s, %s created %d producers that wrote fewer than %d records each.",
			span(r.times.Window), family, t.finished, FewRecords)
		f.Fix = fmt.Sprintf("Create one %s, and reuse it for all records.", producerType.to(family))
		if !t.isNumbered {
			f.Severity = Notice
			f.Fix += " Short-lived processes, and reconnects of a producer that is not idempotent, look the same."
		}
		r.report(now, f).newest = t.last
	}
	return again
}
