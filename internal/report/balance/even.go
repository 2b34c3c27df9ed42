package balance

import "slices"

// evening hands items, replicas or leaderships, from brokers with many to brokers with few.
type evening struct {
	count  []int32 // by broker; hand changes it
	second []int32 // decides between brokers with equal counts
	// items returns what a broker has. It is called once for each broker, when first needed.
	items func(b int32) []*partition
	// isSpent, if set, reports that an item can go to no broker any more, so that it is rejected once.
	isSpent func(p *partition, from int32) bool
	// mayCross, if set, is a part of may that has the same result for all targets in a rack. Items that
	// cannot go to a rack are then rejected once, and not for each of its brokers.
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
	all := make([][]*partition, n)     // for each broker; nil in place of spent items
	items := make([][]*partition, n*n) // for each broker, by target rack; nil in place of those that cannot cross
	next := make([]int, n*n)           // for each pair, the first item that it has not rejected
	step := func(from, to int32) bool {
		if all[from] == nil {
			all[from] = e.items(from)
		}
		list, at := all[from], &next[int(from)*n+int(to)]
		if e.mayCross != nil {
			forRack := &items[int(from)*n+m.brokers[to].rack]
			if *forRack == nil {
				*forRack = slices.Clone(list)
			}
			list = *forRack
		}
		var best *partition
		var lowest int32
		for i, seen := *at, 0; i < len(list) && (best == nil || seen < lookAhead && i < *at+8*lookAhead); i++ {
			switch p := list[i]; {
			case p == nil || all[from][i] == nil:
			case e.isSpent != nil && e.isSpent(p, from):
				all[from][i] = nil
			case e.mayCross != nil && !e.mayCross(p, from, to):
				list[i] = nil
			case best == nil:
				if e.may(p, from, to) {
					best, lowest, seen, *at = p, e.cost(p, from, to), 1, i
				}
			default:
				seen++
				if cost := e.cost(p, from, to); cost < lowest && e.may(p, from, to) {
					best, lowest = p, cost
				}
			}
		}
		if best == nil {
			*at = len(list)
			return false
		}
		e.hand(best, from, to)
		return true
	}
	order := slices.Clone(m.open)
	exhausted := make([]bool, n) // it can get nothing more
	compare := func(a, b int32) int {
		if e.count[a] != e.count[b] {
			return int(e.count[a] - e.count[b])
		}
		return int(e.second[a] - e.second[b])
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
	// Whole runs are shuffled, because a random order of all partitions would miss the CPU's cache.
	var order [256]int
	runs, state := min(len(all), len(order)), uint64(b)<<44^uint64(m.changes)
	for i := range runs {
		state = (state ^ state>>29 + 1) * 0x9e3779b97f4a7c15 // a multiplicative hash
		j := state >> 32 % uint64(i+1)
		order[i], order[j] = order[j], i
	}
	for _, run := range order[:runs] {
		for i, end := run*len(all)/runs, (run+1)*len(all)/runs; i < end; i++ {
			switch p := &all[i]; {
			case p.fixed || !keep(p):
			case first(p):
				front = append(front, p)
			default:
				back = append(back, p)
			}
		}
	}
	m.scratch = [2][]*partition{front, back}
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
	return p.ofTopic[from] > p.ofTopic[to]
}

// hasShareLeft reports whether the plan copies less of t than a new broker's share, and a fifth more.
func (m *model) hasShareLeft(t *topic) bool { return 5*t.copies*len(m.open) < 6*t.total }

// evenReplicas spreads the replicas of all topics (goal 4). It first takes them from topics that have
// some of their share left.
func (m *model) evenReplicas() {
	hasShareLeft := func(p *partition, from int32) bool { return p.isFree(from, none) || m.hasShareLeft(p.topic) }
	always := func(*partition, int32) bool { return true }
	for _, allowed := range []func(*partition, int32) bool{hasShareLeft, always} {
		for m.isUneven(m.replicas) && (m.even(evening{
			count: m.replicas, second: m.replicas,
			items: m.replicasOn(m.partitions), mayCross: m.keepsRacks,
			isSpent: func(p *partition, from int32) bool { return !p.has(from) || !allowed(p, from) },
			may: func(p *partition, from, to int32) bool {
				return p.keepsTopicEven(from, to) && m.mayEven(p, from, to)
			},
			cost: m.copyCost,
			hand: func(p *partition, from, to int32) {
				if !hasShareLeft(p, from) {
					m.overShare++
				}
				m.move(p, from, to, AllReplicas)
			},
		}) || m.passReplicaAlong()) && m.mayRescan() {
		}
	}
}
