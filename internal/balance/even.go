package balance

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// evening hands items, replicas or leaderships, from brokers with many to brokers with few.
type evening struct {
	count  []int32 // by broker; hand changes it
	second []int32 // decides between brokers with equal counts
	// items returns what a broker has. It is called once for each broker, when first needed.
	items func(b int32) []*partition
	// mayCross, if set, is the part of may that depends only on the racks. Items that cannot go to a
	// rack are then rejected once, and not for each of its brokers.
	mayCross func(p *partition, from, to int32) bool
	may      func(p *partition, from, to int32) bool
	cost     func(p *partition, from, to int32) int32 // of an item that may be handed over
	hand     func(p *partition, from, to int32)
}

// lookAhead is how many items are compared for one step. More would make the plan slower, and
// hardly better.
const lookAhead = 8

// isUneven reports whether the counts of two open brokers differ by more than one.
func (m *model) isUneven(count []int32) bool {
	if len(m.open) == 0 {
		return false
	}
	low, high := count[m.open[0]], count[m.open[0]]
	for _, b := range m.open {
		low, high = min(low, count[b]), max(high, count[b])
	}
	return high-low > 1
}

// even runs an evening among the open brokers, and reports whether it has changed anything. Each pair
// of brokers looks at an item about once, so a call that changes something may leave more to do.
func (m *model) even(e evening) (changed bool) {
	n := len(m.brokers)
	items := make([][]*partition, n*n) // for each broker, by the rack that they may go to
	itemsFor := func(from, to int32) []*partition {
		byRack := items[int(from)*n:]
		own, other := m.brokers[from].rack, m.brokers[to].rack
		if byRack[own] == nil {
			byRack[own] = e.items(from)
		}
		if e.mayCross == nil {
			return byRack[own]
		}
		if byRack[other] == nil {
			byRack[other] = []*partition{}
			for _, p := range byRack[own] {
				if e.mayCross(p, from, to) {
					byRack[other] = append(byRack[other], p)
				}
			}
		}
		return byRack[other]
	}
	next := make([]int, n*n) // for each pair, the first item that it has not rejected
	step := func(from, to int32) bool {
		list, at := itemsFor(from, to), &next[int(from)*n+int(to)]
		for *at < len(list) && !e.may(list[*at], from, to) {
			*at++
		}
		if *at == len(list) {
			return false
		}
		best, lowest := list[*at], e.cost(list[*at], from, to)
		for _, p := range list[*at+1 : min(*at+lookAhead, len(list))] {
			if cost := e.cost(p, from, to); cost < lowest && e.may(p, from, to) {
				best, lowest = p, cost
			}
		}
		e.hand(best, from, to)
		return true
	}
	order := slices.Clone(m.open)
	exhausted := make([]bool, n) // it can get nothing more
	compare := func(a, b int32) int {
		return cmp.Or(cmp.Compare(e.count[a], e.count[b]), cmp.Compare(e.second[a], e.second[b]))
	}
	for {
		sortAlmostSorted(order, compare)
		i := slices.IndexFunc(order, func(b int32) bool { return !exhausted[b] })
		if i < 0 || e.count[order[len(order)-1]]-e.count[order[i]] < 2 {
			return changed
		}
		to := order[i]
		exhausted[to] = true
		for j := len(order) - 1; e.count[order[j]]-e.count[to] > 1; j-- {
			if step(order[j], to) {
				exhausted[to], changed = false, true
				break
			}
		}
	}
}

// sortAlmostSorted is an insertion sort: each step of an evening displaces only two brokers.
func sortAlmostSorted(s []int32, compare func(a, b int32) int) {
	for i := 1; i < len(s); i++ {
		for j := i; j > 0 && compare(s[j], s[j-1]) < 0; j-- {
			s[j], s[j-1] = s[j-1], s[j]
		}
	}
}

// selectFrom returns the partitions that may change and that keep accepts, for the broker b. Those
// for which first is true come first. Each broker gets another order, or all of them would give away
// the same partitions and keep the same replica sets (goal 5).
func (m *model) selectFrom(all []partition, b int32, keep, first func(*partition) bool) []*partition {
	front, back := m.scratch[0][:0], m.scratch[1][:0]
	for i := range all {
		switch p := &all[i]; {
		case p.fixed || !keep(p):
		case first(p):
			front = append(front, p)
		default:
			back = append(back, p)
		}
	}
	m.scratch = [2][]*partition{front, back}
	random := rand.NewPCG(uint64(b), uint64(m.changes))
	for _, list := range m.scratch {
		for i := range list {
			j := random.Uint64() % uint64(i+1)
			list[i], list[j] = list[j], list[i]
		}
	}
	return append(append(make([]*partition, 0, len(front)+len(back)), front...), back...)
}

// replicasOn returns a function for evening.items. Partitions that the plan changes anyway come
// first, because another target for them may cost nothing.
func (m *model) replicasOn(all []partition) func(int32) []*partition {
	return func(b int32) []*partition {
		return m.selectFrom(all, b, func(p *partition) bool { return p.has(b) },
			func(p *partition) bool { return p.isFree(b, none) || len(p.now) < len(p.was) })
	}
}

// copyCost prefers a move that copies nothing more, and then one that varies the replica sets.
func (m *model) copyCost(p *partition, from, to int32) int32 {
	if p.isFree(from, to) {
		return -1 << 30
	}
	return m.shared(p, to, from) - m.shared(p, from, from)
}

// evenTopics spreads the replicas of each topic (goal 4).
func (m *model) evenTopics() {
	for i := range m.topics {
		if t := &m.topics[i]; !t.Frozen && m.isUneven(t.replicas) {
			m.even(evening{
				count: t.replicas, second: m.replicas, items: m.replicasOn(t.partitions),
				mayCross: m.keepsRacks, may: m.mayEven, cost: m.copyCost,
				hand: func(p *partition, from, to int32) { m.move(p, from, to, TopicReplicas) },
			})
		}
	}
}

// keepsTopicEven reports whether a move makes the replicas of the topic no less even.
func (p *partition) keepsTopicEven(from, to int32) bool {
	return p.topic.replicas[from] > p.topic.replicas[to]
}

// evenReplicas spreads the replicas of all topics (goal 4). It first takes them from topics of which
// the plan copies less than a new broker's share, and a fifth more.
func (m *model) evenReplicas() {
	hasShareLeft := func(p *partition, from, to int32) bool {
		return p.isFree(from, to) || 5*p.topic.copies*len(m.open) < 6*p.topic.total
	}
	always := func(*partition, int32, int32) bool { return true }
	for _, allowed := range []func(*partition, int32, int32) bool{hasShareLeft, always} {
		for m.isUneven(m.replicas) && m.even(evening{
			count: m.replicas, second: m.replicas,
			items: func(b int32) []*partition {
				return slices.DeleteFunc(m.replicasOn(m.partitions)(b),
					func(p *partition) bool { return !allowed(p, b, none) })
			},
			mayCross: m.keepsRacks,
			may: func(p *partition, from, to int32) bool {
				return allowed(p, from, to) && p.keepsTopicEven(from, to) && m.mayEven(p, from, to)
			},
			cost: m.copyCost,
			hand: func(p *partition, from, to int32) { m.move(p, from, to, AllReplicas) },
		}) {
		}
	}
}
