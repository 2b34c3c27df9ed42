package balance

import "slices"

// leaders counts preferred leaders. Changing them copies no data, so they are planned last, for the
// replicas that the other goals have chosen.
type leaders struct {
	*model
	all     []int32 // by broker
	byTopic map[*topic][]int32
}

// evenLeaders spreads the preferred leaders of each topic, and then of all topics (goal 4).
func (m *model) evenLeaders() {
	n := len(m.brokers)
	l := &leaders{m, make([]int32, n), make(map[*topic][]int32, len(m.topics))}
	counts := make([]int32, n*len(m.topics))
	for i := range m.topics {
		t := &m.topics[i]
		count := counts[i*n : (i+1)*n]
		l.byTopic[t] = count
		for j := range t.partitions {
			if now := t.partitions[j].now; len(now) > 0 {
				count[now[0]]++
				l.all[now[0]]++
			}
		}
	}
	for i := range m.topics {
		t := &m.topics[i]
		count := counts[i*n : (i+1)*n]
		for !t.Frozen && m.isUneven(count) &&
			(m.even(l.evening(t.partitions, count, l.mayLead)) || l.passAlong(t, count)) {
		}
	}
	keepsTopicEven := func(p *partition, from, to int32) bool {
		return l.mayLead(p, from, to) && l.byTopic[p.topic][from] > l.byTopic[p.topic][to]
	}
	for m.isUneven(l.all) && m.even(l.evening(m.partitions, l.all, keepsTopicEven)) {
	}
}

func (l *leaders) evening(
	all []partition, count []int32, may func(p *partition, from, to int32) bool,
) evening {
	isChanged := func(p *partition) bool { return p.reason != 0 }
	return evening{
		count: count, second: l.all, may: may, hand: l.lead,
		items: func(b int32) []*partition {
			return l.selectFrom(all, b, func(p *partition) bool { return len(p.now) > 1 && p.now[0] == b }, isChanged)
		},
		cost: func(*partition, int32, int32) int32 { return 0 },
	}
}

func (l *leaders) mayLead(p *partition, from, to int32) bool {
	return p.now[0] == from && p.has(to) && !p.fixed && !p.Placed && (l.goals == All || p.reason != 0) &&
		!l.hasFailed(p, to)
}

func (l *leaders) lead(p *partition, from, to int32) {
	p.noteReason(Leaders)
	p.now[0], p.now[slices.Index(p.now, to)] = to, from
	l.all[from]--
	l.all[to]++
	l.byTopic[p.topic][from]--
	l.byTopic[p.topic][to]++
}

// passAlong looks for a chain of brokers in which each hands one leadership of t to the next, so
// that the first and the last come closer. Without such a chain, no choice of leaders is more even.
func (l *leaders) passAlong(t *topic, count []int32) bool {
	n := len(l.brokers)
	link := make([]*partition, n*n) // a partition whose leadership one broker can hand to another
	for i := range t.partitions {
		p := &t.partitions[i]
		for _, to := range p.now {
			if from := p.now[0]; to != from && l.mayLead(p, from, to) {
				link[int(from)*n+int(to)] = p
			}
		}
	}
	chain := l.findChain(count, func(from, to int32) bool { return link[int(from)*n+int(to)] != nil })
	for _, pair := range chain {
		l.lead(link[int(pair.from)*n+int(pair.to)], pair.from, pair.to)
	}
	return chain != nil
}

// varySuccessors orders the followers of the partitions that change anyway (goal 5). The second
// replica leads when the first dies, so a broker's partitions should have many different ones.
func (m *model) varySuccessors() {
	n := int32(len(m.brokers))
	follows := make([]int32, n*n)
	isChanged := func(p *partition) bool { return !p.Placed && !slices.Equal(p.was, p.now) }
	for i := range m.partitions {
		if p := &m.partitions[i]; len(p.now) > 1 && !isChanged(p) {
			follows[p.now[0]*n+p.now[1]]++
		}
	}
	for i := range m.partitions {
		p := &m.partitions[i]
		if len(p.now) < 2 || !isChanged(p) {
			continue
		}
		after := follows[p.now[0]*n:]
		for at := 2; at < len(p.now); at++ {
			if after[p.now[at]] < after[p.now[1]] {
				p.now[1], p.now[at] = p.now[at], p.now[1]
			}
		}
		after[p.now[1]]++
	}
}
