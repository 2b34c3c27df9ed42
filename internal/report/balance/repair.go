package balance

import (
	"cmp"
	"slices"
)

// drain pursues goal 1. The space goes to the partitions with the fewest live replicas, one replica at a
// time, so that none gets a third before all have a second.
func (m *model) drain() {
	m.stuck = nil
	var byLive [][]*partition
	enqueue := func(p *partition, live int) {
		for len(byLive) <= live {
			byLive = append(byLive, nil)
		}
		byLive[live] = append(byLive[live], p)
	}
	for i := range m.partitions {
		p := &m.partitions[i]
		if p.topic.Frozen || p.Moving {
			continue
		}
		want := cmp.Or(p.topic.Replicas, len(p.now))
		for len(p.now) > want && !p.Offline {
			m.move(p, m.leastNeeded(p, func(int32) bool { return true }), none, ReplicationFactor)
		}
		if len(p.now) > want {
			m.stuck = append(m.stuck, Stuck{p.topic.Name, p.id, -1, NoLeader})
		}
		if len(p.now) < want || slices.ContainsFunc(p.now, func(b int32) bool { return m.whyReplace(p, b) != 0 }) {
			enqueue(p, m.live(p, p.now))
		}
	}
	for live := 0; live < len(byLive); live++ {
		for i := 0; i < len(byLive[live]); i++ {
			p, before := byLive[live][i], len(m.stuck)
			if m.repairOne(p) {
				m.stuck = m.stuck[:before] // its last turn records them
				enqueue(p, max(live, m.live(p, p.now)))
			}
		}
	}
}

// whyReplace returns why goal 1 replaces a replica, or 0.
func (m *model) whyReplace(p *partition, b int32) Reason {
	switch {
	case m.brokers[b].State == Leaving:
		return BrokerLeaves
	case m.brokers[b].State == Lost:
		return BrokerLost
	case !m.hasFailed(p, b):
	case slices.Contains(p.Abandoned, m.brokers[b].ID):
		return TargetFailed
	case m.goals >= Repair:
		return DirUnusable
	}
	return 0
}

// repairOne replaces or adds one replica, and reports whether it could.
func (m *model) repairOne(p *partition) bool {
	for _, from := range slices.Backward(p.now) {
		if why := m.whyReplace(p, from); why != 0 && m.replace(p, from, why) {
			return true
		}
	}
	return p.topic.Replicas > len(p.now) && m.replace(p, none, ReplicationFactor)
}

// replace moves a replica to the best broker, or adds one if from is none. If that is impossible,
// it records why and returns false.
func (m *model) replace(p *partition, from int32, why Reason) bool {
	stuck := Stuck{p.topic.Name, p.id, -1, NoLeader}
	if from != none {
		stuck.Broker = m.brokers[from].ID
	}
	limits, noSpace := []float64{m.limit, (m.limit + 1) / 2, anySpace}, OverLimit
	switch {
	case why == BrokerLeaves || why == ReplicationFactor || p.Requested && slices.Contains(p.Abandoned, stuck.Broker):
		noSpace = NoSpace
	case p.Unsized:
		limits = nil
	case m.live(p, p.now) < max(2, p.topic.MinISR):
		limits = limits[:2]
	default:
		limits = limits[:1]
	}
	if !p.Offline {
		to := none
		for stuck.Cause = NoSize; to == none && len(limits) > 0; limits = limits[1:] {
			stuck.Cause = NoBroker
			to = m.bestTarget(p, from, func(to int32) bool {
				if m.hasFailed(p, to) {
					return false
				}
				stuck.Cause = noSpace
				return m.fits(p, to, limits[0])
			})
		}
		if to != none || why == BrokerLeaves && m.mayShrink(p) {
			m.move(p, from, to, why)
			return true
		}
	}
	m.stuck = append(m.stuck, stuck)
	return false
}

// mayShrink reports whether a partition may lose a replica because the cluster has become smaller
// than its replication factor. A broker that is only down or closed for now still counts.
func (m *model) mayShrink(p *partition) bool {
	stays := false
	for b := range m.brokers {
		if m.brokers[b].State < Lost {
			if !p.has(int32(b)) {
				return false
			}
			stays = true
		}
	}
	return stays && p.topic.Shrinks
}

// bestTarget returns the open broker that is best for a replica of p, by the order of the goals, or
// none. It considers the brokers without a replica that allowed accepts.
func (m *model) bestTarget(p *partition, from int32, allowed func(to int32) bool) int32 {
	best := none
	var lowest [5]int32
	for _, to := range m.open {
		if p.has(to) || !allowed(to) {
			continue
		}
		cost := [...]int32{int32(m.inRack(p, to, from)), 0, p.topic.replicas[to], m.replicas[to], 0}
		if m.diskFor(p, to).shareWith(p.Size) > fillShare {
			cost[1] = 1
		}
		if best != none && slices.Compare(cost[:4], lowest[:4]) > 0 {
			continue
		}
		if cost[4] = m.shared(p, to, from); best == none || slices.Compare(cost[:], lowest[:]) < 0 {
			best, lowest = to, cost
		}
	}
	return best
}

// leastNeeded returns the replica of p that it is best to give up, among those that allowed
// accepts, or none. Among equal ones, it keeps the preferred leader.
func (m *model) leastNeeded(p *partition, allowed func(from int32) bool) int32 {
	worst := none
	var highest [6]int32
	for _, from := range slices.Backward(p.now) {
		b := &m.brokers[from]
		cost := [...]int32{m.damage(p, from), int32(max(b.State, Closed)), int32(m.inRack(p, from, from)), 0,
			p.topic.replicas[from], m.replicas[from]}
		if m.diskOf(p, from).isTooFull() {
			cost[3] = 1
		}
		if allowed(from) && (worst == none || slices.Compare(cost[:], highest[:]) > 0) {
			worst, highest = from, cost
		}
	}
	return worst
}

// damage orders replicas by their Health. A complete one in a full directory comes before a lagging one,
// because it may be the last complete copy.
func (m *model) damage(p *partition, b int32) int32 {
	health := m.healthOf(p, b)
	if health == BadDir && m.copyOn(p, b).InISR {
		return 2*int32(Lagging) - 1
	}
	return 2 * int32(health)
}

// spreadOverRacks moves replicas out of racks that have more of a partition than they need (goal 2).
func (m *model) spreadOverRacks() {
	if !slices.ContainsFunc(m.brokers, func(b broker) bool { return b.rack > 0 }) {
		return
	}
	for i := range m.partitions {
		p := &m.partitions[i]
		for !p.fixed && m.leaveCrowdedRack(p) {
		}
	}
}

// leaveCrowdedRack moves a replica of p to a rack that has fewer, and reports whether it could.
func (m *model) leaveCrowdedRack(p *partition) bool {
	crowded := make([]int32, 0, 8) // on the stack
	for _, b := range p.now {
		if m.brokers[b].State <= Closed && m.inRack(p, b, b) > 0 {
			crowded = append(crowded, b)
		}
	}
	blocked := none
	for len(crowded) > 0 {
		from := m.leastNeeded(p, func(b int32) bool { return slices.Contains(crowded, b) })
		crowd := m.inRack(p, from, from)
		to := m.bestTarget(p, from, func(to int32) bool {
			if m.inRack(p, to, from) >= crowd || !m.mayMove(p, from, to, Repair) {
				return false
			}
			blocked = from
			return m.admits(p, from, to)
		})
		if to != none {
			m.move(p, from, to, Racks)
			return true
		}
		crowded = slices.DeleteFunc(crowded, func(b int32) bool { return b == from })
	}
	if blocked != none && m.goals >= Repair {
		m.stuck = append(m.stuck, Stuck{p.topic.Name, p.id, m.brokers[blocked].ID, NoRackSpace})
	}
	return false
}
