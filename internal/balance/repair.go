package balance

import (
	"cmp"
	"slices"
)

// drain reaches the wanted replication factors, and empties brokers that leave or are lost (goal 1).
func (m *model) drain() {
	m.stuck = nil
	for i := range m.partitions {
		p := &m.partitions[i]
		if p.topic.Frozen || p.Moving {
			continue
		}
		want := cmp.Or(p.topic.Replicas, len(p.now))
		for len(p.now) > want && !p.Offline {
			m.move(p, m.leastNeeded(p, func(int32) bool { return true }), none, ReplicationFactor)
		}
		for at := len(p.now) - 1; at >= 0; at-- { // backward, because a replica may be dropped
			switch from := p.now[at]; {
			case m.brokers[from].State == Leaving:
				m.replace(p, from, BrokerLeaves)
			case m.brokers[from].State == Lost:
				m.replace(p, from, BrokerLost)
			case m.hasFailed(p, from):
				m.replace(p, from, TargetFailed)
			}
		}
		for p.topic.Replicas > len(p.now) && m.replace(p, none, ReplicationFactor) {
		}
		if p.Offline && len(p.now) > want {
			m.stuck = append(m.stuck, Stuck{p.topic.Name, p.id, -1, NoLeader})
		}
	}
}

// replace moves a replica to the best broker, or adds one if from is none. If that is impossible,
// it records why and returns false.
func (m *model) replace(p *partition, from int32, why Reason) bool {
	stuck := Stuck{p.topic.Name, p.id, -1, NoLeader}
	if from != none {
		stuck.Broker = m.brokers[from].ID
	}
	if !p.Offline {
		stuck.Cause = NoBroker
		to := m.bestTarget(p, from, func(to int32) bool {
			if m.hasFailed(p, to) {
				return false
			}
			stuck.Cause = NoSpace
			return m.brokers[to].fits(p.Size)
		})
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
		if m.brokers[to].shareWith(p.Size) > fillShare {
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
	var highest [5]int32
	for _, from := range slices.Backward(p.now) {
		b := &m.brokers[from]
		cost := [...]int32{int32(max(b.State, Closed)), int32(m.inRack(p, from, from)), 0,
			p.topic.replicas[from], m.replicas[from]}
		if b.excessWith(0) > 0 {
			cost[2] = 1
		}
		if allowed(from) && (worst == none || slices.Compare(cost[:], highest[:]) > 0) {
			worst, highest = from, cost
		}
	}
	return worst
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
	for len(crowded) > 0 {
		from := m.leastNeeded(p, func(b int32) bool { return slices.Contains(crowded, b) })
		crowd := m.inRack(p, from, from)
		to := m.bestTarget(p, from, func(to int32) bool {
			return m.inRack(p, to, from) < crowd && m.brokers[to].fits(p.Size) &&
				m.mayMove(p, from, to, Repair)
		})
		if to != none {
			m.move(p, from, to, Racks)
			return true
		}
		crowded = slices.DeleteFunc(crowded, func(b int32) bool { return b == from })
	}
	return false
}
