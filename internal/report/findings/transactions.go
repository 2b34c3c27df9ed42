package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Transaction is the oldest open transaction in a partition that this broker leads.
type Transaction struct {
	Partition
	ProducerID int64
	First      int64 // offset
}

// Producer describes a transactional producer. Either field is zero if it is unknown.
type Producer struct {
	TransactionalID string `json:"transactionalId,omitempty"`
	Client          Client `json:"client"`
}

// NoteProducer records who has a producer id.
func (r *Rules) NoteProducer(id int64, p Producer) {
	if len(p.TransactionalID) > MaxName {
		p.TransactionalID = ""
	}
	r.producers.put(id, p)
}

// KnowsProducer reports whether NoteProducer has recorded a producer's client.
func (r *Rules) KnowsProducer(id int64, c Client) bool {
	p, ok := r.producers.get(id)
	return ok && p.Client == c
}

// UnknownProducers returns the producers whose transactions have been open for long, and were begun
// on another leader or before a restart. Only their coordinator knows their transactional ids.
func (r *Rules) UnknownProducers(now time.Time) (ids []int64) {
	for t, since := range r.transactions {
		if _, ok := r.producers.get(t.ProducerID); !ok && now.Sub(since) >= r.times.Stall/2 {
			ids = append(ids, t.ProducerID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// EvaluateTransactions evaluates OpenTransaction. waiting has a client for each topic that is read with
// read_committed.
func (r *Rules) EvaluateTransactions(now time.Time, open []Transaction, waiting map[string]Client) {
	slices.SortFunc(open, func(a, b Transaction) int { return cmp.Compare(a.Index, b.Index) })
	since := make(map[Transaction]time.Time, len(open))
	var current []Finding
	reported := map[findingKey]bool{}
	for _, t := range open {
		at, ok := r.transactions[t]
		if !ok {
			at = now
		}
		if since[t] = at; now.Sub(at) < r.times.Stall {
			continue
		}
		p, _ := r.producers.get(t.ProducerID)
		if f := HeldBack(t, p, now.Sub(at), waiting[t.Topic]); !reported[f.key()] {
			reported[f.key()] = true
			current = append(current, f)
		}
	}
	r.transactions = since
	r.replace(now, current, OpenTransaction)
}

// HeldBack returns an OpenTransaction finding without its times. It is a notice unless a consumer
// is known to read the topic with read_committed.
func HeldBack(t Transaction, p Producer, age time.Duration, consumer Client) Finding {
	severity, who, whom := Notice, fmt.Sprintf("producer id %d", t.ProducerID), "read_committed consumers"
	if p.Client != (Client{}) {
		who = p.Client.String()
	}
	if consumer != (Client{}) {
		severity, whom = Warning, whom+", such as "+consumer.String()+","
	}
	state := isOpen
	if age > 0 {
		state = hasBeenOpen + span(age) + ","
	}
	return Finding{
		Name: OpenTransaction, Severity: severity, Topic: t.Topic, TransactionalID: p.TransactionalID,
		Instance: strconv.FormatInt(t.ProducerID, 10),
		Evidence: fmt.Sprintf("A transaction of %s%s so %s get nothing from offset %d of "+
			"partition %d on.", who, state, whom, t.First, t.Index),
		Fix: fmt.Sprintf("Commit or abort each transaction, also after an error, or lower the producer's %s.",
			transactionSetting.to(p.Client)),
	}
}

// HideTransactionalID removes the transactional id of an OpenTransaction finding, and the producer's
// client id, which by default contains it in Java.
func (f *Finding) HideTransactionalID() {
	_, rest, _ := strings.Cut(f.Evidence, " of ")
	if id, err := strconv.QuotedPrefix(strings.TrimPrefix(rest, "client ")); err == nil {
		rest = rest[len("client ")+len(id):] // the id can contain any text
	}
	state := hasBeenOpen
	if before, _, _ := strings.Cut(rest, " so "); strings.HasSuffix(before, isOpen) {
		state = isOpen
	}
	_, rest, _ = strings.Cut(rest, state)
	f.TransactionalID, f.Evidence = "", "A transaction of producer id "+f.Instance+state+rest
}

const hasBeenOpen, isOpen = " has been open for at least ", " is open,"

// Hold is an open transaction that a Reader cannot read past.
type Hold struct {
	Producer
	ProducerID int64         `json:"producerId"`
	First      int64         `json:"first"`
	Age        time.Duration `json:"age"` // a lower bound
}

// HoldOf returns what this broker knows about a transaction.
func (r *Rules) HoldOf(now time.Time, t Transaction) *Hold {
	p, _ := r.producers.get(t.ProducerID)
	return &Hold{p, t.ProducerID, t.First, now.Sub(cmp.Or(r.transactions[t], now)).Truncate(time.Second)}
}
