package controller

import (
	"slices"

	"weir/internal/report/reach"
)

// links says which brokers in service reach each other's inter-broker addresses, according to their
// last heartbeats. In the zero value, all do.
type links struct {
	failures []reach.Failure
	// isolated are the brokers that most of the others cannot reach.
	isolated []int32
}

func (c *Controller) links(m *Image) (l links) {
	for id, s := range c.sessions {
		for _, f := range s.reach.Failures {
			if f.From == id && m.Active(id) && m.Active(f.To) && s.metadataOffset >= m.Broker(f.To).Epoch {
				l.failures = append(l.failures, f)
			}
		}
	}
	l.failures = reach.Sorted(l.failures)
	for i, f := range l.failures {
		if i > 0 && l.failures[i-1].To == f.To {
			continue
		}
		var peers []int32
		for _, b := range m.brokers {
			if b.ID != f.To && m.Active(b.ID) {
				peers = append(peers, b.ID)
			}
		}
		if 2*l.countCut(peers, f.To) > len(peers) {
			l.isolated = append(l.isolated, f.To)
		}
	}
	return l
}

func (l links) isCut(from, to int32) bool { return reach.Find(l.failures, from, to) != nil }

func (l links) isIsolated(id int32) bool { return slices.Contains(l.isolated, id) }

// countCut returns how many of some brokers cannot reach another one.
func (l links) countCut(from []int32, to int32) (n int) {
	for _, f := range l.failures {
		if f.To == to && slices.Contains(from, f.From) {
			n++
		}
	}
	return n
}

// objection returns why a broker should not replace a working leader, or nil. A follower that cannot
// reach that leader either has nothing to lose.
func (l links) objection(replicas []int32, leader, successor int32) *reach.Failure {
	for i, f := range l.failures {
		if f.To == successor && (l.isIsolated(successor) || slices.Contains(replicas, f.From) && !l.isCut(f.From, leader)) {
			return &l.failures[i]
		}
	}
	return nil
}

// reachableFirst orders brokers by how many of a partition's replicas cannot reach them. It does not
// change its arguments.
func (l links) reachableFirst(brokers, replicas []int32) []int32 {
	if len(l.failures) == 0 {
		return brokers
	}
	return slices.SortedStableFunc(slices.Values(brokers), func(a, b int32) int {
		return l.countCut(replicas, a) - l.countCut(replicas, b)
	})
}
