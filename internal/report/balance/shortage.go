package balance

import "slices"

// maxPasses limits the successive plans that LackingSpace simulates.
const maxPasses = 8

// LackingSpace returns the further moves that would even out a cluster after those of Plan(c, All), if its
// disks had the space. A plan without moves means a balanced cluster only if there are none of these either.
// Moves for the higher goals are not among them: those that do not fit are Stuck.
func LackingSpace(c Cluster) []Move {
	m := placeReplicas(c, All, 0)
	// Later plans can use the space that this one vacates.
	for pass, before := 0, -1; pass < maxPasses && before != m.changes && m.misfits > 0; pass++ {
		before = m.changes
		m.settle(func(d *disk) { d.peak = d.used })
		m.pursueGoals()
	}
	if m.misfits == 0 {
		return nil
	}
	m.settle(func(d *disk) { d.capacity = 0 })
	m.misfits = 0
	for before := -1; before != m.changes; {
		before = m.changes
		m.evenTopics()
		m.evenReplicas()
		if m.changes == before {
			m.evenBytes()
		}
	}
	var moves []Move
	for i := range m.partitions {
		p := &m.partitions[i]
		if slices.ContainsFunc(p.now, func(b int32) bool { return !slices.Contains(p.was, b) }) {
			move := m.moveOf(p)
			move.From, move.Dirs = make([]int32, len(p.was)), nil
			for at, b := range p.was {
				move.From[at] = m.brokers[b].ID
			}
			moves = append(moves, move)
		}
	}
	return moves
}

// settle makes the model's moves part of the cluster, and then changes each disk.
func (m *model) settle(change func(*disk)) {
	for i := range m.partitions {
		p := &m.partitions[i]
		p.was, p.reason, p.topic.copies = slices.Clone(p.now), 0, 0
	}
	for _, b := range m.brokers {
		for _, d := range b.disks {
			change(d)
		}
	}
}
