package observer

import (
	"maps"
	"slices"

	"weir/controller"
	"weir/internal/report/findings"
)

// Facts returns the present state as the last Refresh found it, and why some of it may be missing.
func (o *Observer) Facts() (all []findings.Finding, gaps []string) {
	o.mu.Lock()
	if all = slices.Clone(o.facts); o.hasMoreFacts {
		gaps = []string{"there are more facts than it can list"}
	}
	o.mu.Unlock()
	return o.unmuted(all), gaps
}

// describe stores the facts at the end of a round. The caller holds o.mu.
func (o *Observer) describe(x *exchange, groups []findings.Group, isConnected func(group, member string) bool) {
	o.facts, o.hasMoreFacts = o.rules.Facts(o.cfg.Now(), findings.Present{
		Groups: groups, Answers: x.answers, IsConnected: isConnected,
		Partitions: func(topic string) int {
			if t := x.img.Topic(topic); t != nil {
				return len(t.Partitions)
			}
			return 0
		},
	})
}

// addHolds adds open transactions to the answers about clients that read with read_committed.
func (o *Observer) addHolds(img *controller.Image, questions []findings.Question, answers []*findings.Answer) {
	open := map[findings.Partition]findings.Transaction{}
	for _, t := range o.listTransactions(img) {
		open[t.Partition] = t
	}
	if len(open) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	waits := map[[3]string]bool{}
	for c := range o.committedReaders {
		for key := range c.committed {
			waits[[3]string{c.Client().ID, c.Client().Host, nameOf(img, key)}] = true
		}
	}
	for i, q := range questions {
		if t, ok := open[q.Partition]; ok && answers[i] != nil && waits[[3]string{q.ClientID, q.Host, q.Topic}] {
			answers[i].Hold = o.rules.HoldOf(o.cfg.Now(), t)
		}
	}
}

// addDeliveries adds to the answers how far open connections have got records.
func (o *Observer) addDeliveries(img *controller.Image, questions []findings.Question, answers []*findings.Answer) {
	o.mu.Lock()
	conns := slices.Collect(maps.Keys(o.consumers))
	o.mu.Unlock()
	ends := map[findings.Reader]int64{}
	for _, c := range conns {
		c.mu.Lock()
		for id, d := range c.delivered {
			who := findings.NewReader(c.Client(), findings.Partition{Topic: nameOf(img, topicKey{id: id.Topic}), Index: id.Partition})
			ends[who] = max(ends[who], d.end)
		}
		c.mu.Unlock()
	}
	for i, q := range questions {
		if answers[i] != nil {
			answers[i].DeliveredTo = ends[q.Reader]
		}
	}
}
