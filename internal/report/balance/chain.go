package balance

import "slices"

// pair is two brokers, of which the first hands something to the second.
type pair struct{ from, to int32 }

// findChain returns a chain of open brokers in which each can hand an item to the next, and the first has
// at least two items more than the last, or nil. The last pair comes first. No shorter chain joins the
// same ends.
func (m *model) findChain(count []int32, canHand func(from, to int32) bool) (chain []pair) {
	for _, first := range m.open {
		previous := slices.Repeat([]int32{none}, len(m.brokers))
		previous[first] = first
		for queue := []int32{first}; len(queue) > 0; queue = queue[1:] {
			from := queue[0]
			if count[first]-count[from] > 1 {
				for to := from; to != first; to = previous[to] {
					chain = append(chain, pair{previous[to], to})
				}
				return chain
			}
			for _, to := range m.open {
				if previous[to] == none && canHand(from, to) {
					previous[to] = from
					queue = append(queue, to)
				}
			}
		}
	}
	return nil
}

// shift is the move of one replica.
type shift struct {
	pair
	p *partition
}

// handover takes a replica of a topic from one broker and gives one to another, in one or two shifts.
type handover struct {
	shifts []shift
	isFree bool // the plan copies no more than before
}

// passReplicaAlong brings the replica counts of two brokers closer by a chain of handovers, and reports
// whether it has found one. It has its own limit, so it does not count toward maxMisfits.
func (m *model) passReplicaAlong() bool {
	if m.searches == 0 {
		return false
	}
	m.searches--
	all, misfits := make([][]handover, len(m.brokers)), m.misfits
	for from := range all {
		all[from] = make([]handover, len(m.brokers))
	}
	for i := range m.topics {
		m.findHandovers(&m.topics[i], all)
	}
	m.misfits = misfits
	chain := m.findChain(m.replicas, func(from, to int32) bool { return all[from][to].shifts != nil })
	for _, link := range chain {
		for _, s := range all[link.from][link.to].shifts {
			// An earlier shift may have taken the replica or the space. The caller evens out what is left.
			if !m.mayEven(s.p, s.from, s.to) {
				return true
			}
			m.move(s.p, s.from, s.to, AllReplicas)
		}
	}
	return chain != nil
}

// findHandovers adds the handovers that keep t even and within its share, and prefers free ones.
func (m *model) findHandovers(t *topic, all [][]handover) {
	isWanted := func(from, to int32, isFree bool) bool {
		known := all[from][to]
		return t.replicas[from] > t.replicas[to] && !known.isFree && (isFree || known.shifts == nil && m.hasShareLeft(t))
	}
	undos, combined := m.findUndos(t), map[pair]bool{}
	for i := range t.partitions {
		p := &t.partitions[i]
		for _, from := range p.now {
			for _, to := range m.open {
				s := shift{pair{from, to}, p}
				if isFree := p.isFree(from, to); isWanted(from, to, isFree) && m.mayEven(p, from, to) {
					all[from][to] = handover{[]shift{s}, isFree}
				}
				// The target can copy p in place of a replica that then stays where it was.
				if undos[to] == nil || combined[s.pair] || !m.mayEven(p, from, to) {
					continue
				}
				combined[s.pair] = true
				for _, undo := range undos[to] {
					if isWanted(from, undo.to, true) {
						all[from][undo.to] = handover{[]shift{undo, s}, true}
					}
				}
			}
		}
	}
}

// findUndos returns for each broker the shifts that save one of its copies of t, at most one for each
// open target.
func (m *model) findUndos(t *topic) map[int32][]shift {
	undos := map[int32][]shift{}
	for i := range t.partitions {
		p := &t.partitions[i]
		for _, from := range p.now {
			if slices.Contains(p.was, from) {
				continue
			}
			for _, to := range p.was {
				isKnown := slices.ContainsFunc(undos[from], func(s shift) bool { return s.to == to })
				if !isKnown && m.brokers[to].State == Open && m.mayEven(p, from, to) {
					undos[from] = append(undos[from], shift{pair{from, to}, p})
				}
			}
		}
	}
	return undos
}
