package observer

import (
	"context"
	"maps"
	"slices"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/report/findings"
)

// round evaluates all rules once. It reports whether another round is needed although nothing else
// happens. Only Run calls it.
func (o *Observer) round(ctx context.Context, wantsFacts bool) (again bool) {
	img := o.cfg.Image()
	x := &exchange{o: o, img: img, wantsFacts: wantsFacts, requests: map[int32]*Request{}}
	groupsCtx, cancel := context.WithTimeout(ctx, callTimeout)
	groups, complete := o.cfg.Groups(groupsCtx)
	cancel()
	if !complete {
		x.gaps = append(x.gaps, "it is still loading groups")
	}
	var isConnected func(group, member string) bool
	if wantsFacts {
		isConnected = o.cfg.Connected()
	}
	open := o.openTransactions(img)

	o.rounds.Add(1)
	o.mu.Lock()
	rules, batches, uses := o.rules, o.batches, slices.Collect(maps.Values(o.uses))
	o.batches = nil
	clear(o.uses)
	o.addConnections(groups)
	questions, unknown := rules.Questions(o.cfg.Now(), groups), rules.UnknownProducers(o.cfg.Now())
	o.mu.Unlock()

	x.ask(questions)
	x.askCoordinators(unknown)
	x.tell(o.sampleKeys(img, batches), uses)
	x.run(ctx)

	o.mu.Lock()
	if rules == o.rules { // otherwise the facts are from before a reset
		again = o.evaluate(x, groups, open)
		if wantsFacts {
			o.describe(x, groups, isConnected)
		}
	}
	o.mu.Unlock()
	o.logNew()
	return again || !complete || len(open) > 0
}

// evaluate passes the results of an exchange to the rules. The caller holds o.mu.
func (o *Observer) evaluate(x *exchange, groups []findings.Group, open []findings.Transaction) (again bool) {
	now := o.cfg.Now()
	for id, name := range x.transactionalIDs {
		o.rules.NoteProducer(id, findings.Producer{TransactionalID: name})
	}
	for _, u := range x.undelivered { // without them, a busy producer could look like one with few records
		o.addUse(u)
	}
	o.gaps = x.gaps
	o.rules.EvaluateTransactions(now, open, o.waitingConsumers(x.img, open))
	o.rules.EvaluateKeys(now)
	var settle time.Duration
	if len(x.brokers()) > 1 {
		settle = 2 * o.times.Interval()
	}
	again = o.rules.EvaluateProducers(now, settle)
	again = o.rules.EvaluateGroups(now, groups, x.answers) || again
	if img := o.cfg.Image(); img != x.img {
		o.forgetDeleted(x.img, img)
	}
	return again || len(x.undelivered) > 0
}

// forgetDeleted removes what the round has found about topics that were deleted while it ran.
func (o *Observer) forgetDeleted(old, img *controller.Image) {
	deleted := map[string]bool{}
	for t := range old.Topics() {
		if img.TopicByID(t.ID) == nil {
			deleted[t.Name] = true
		}
	}
	if len(deleted) > 0 {
		o.rules.ForgetTopics(deleted)
	}
}

// openTransactions visits the partitions only if one may have an open transaction.
func (o *Observer) openTransactions(img *controller.Image) (open []findings.Transaction) {
	if !o.mayHaveTxns.Swap(false) {
		return nil
	}
	if open = o.listTransactions(img); len(open) > 0 {
		o.mayHaveTxns.Store(true)
	}
	return open
}

func (o *Observer) listTransactions(img *controller.Image) (open []findings.Transaction) {
	o.cfg.Replicas.EachOpenTransaction(func(id partition.ID, producer, first int64) {
		// Offsets in a transaction also open one in __consumer_offsets, which no consumer reads.
		if t := img.TopicByID(id.Topic); t != nil && t.Name != "__consumer_offsets" {
			open = append(open, findings.Transaction{
				Partition: findings.Partition{Topic: t.Name, Index: id.Partition}, ProducerID: producer, First: first,
			})
		}
	})
	return open
}

// waitingConsumers returns a client for each topic that is read with read_committed. The caller holds
// o.mu.
func (o *Observer) waitingConsumers(img *controller.Image, open []findings.Transaction) map[string]findings.Client {
	if len(open) == 0 {
		return nil
	}
	waiting := map[string]findings.Client{}
	for c := range o.committedReaders {
		for key := range c.committed {
			if name := nameOf(img, key); waiting[name].ID <= c.Client().ID { // the same one in each round
				waiting[name] = c.Client()
			}
		}
	}
	return waiting
}

// nameOf returns the image's copy of a topic's name, or "" if the topic does not exist.
func nameOf(img *controller.Image, key topicKey) string {
	t := img.Topic(key.name)
	if key.name == "" {
		t = img.TopicByID(key.id)
	}
	if t == nil {
		return ""
	}
	return t.Name
}
