package controller

import (
	"maps"
	"slices"

	"weir/internal/report/reach"
)

// A leader that none of its live followers can reach hands over to one of them. The invariants:
//
//  1. The successor is in the ISR, so the election is clean.
//  2. A third broker and another replica have confirmed that they reach the successor. Otherwise the
//     fault may be the successor's, or it could not replicate either.
//  3. After each handover, a partition waits longer before the next one, and before its preferred
//     leader returns automatically.
//
// Differs from Kafka: a leader that none of its followers can reach is replaced, and a preferred
// election fails if the replicas cannot reach the preferred leader. Kafka shrinks the ISR to that leader.

// handOverTo returns the records that make a broker the leader where it is the successor. It runs
// at that broker's heartbeat, when its own report is current.
func (c *Controller) handOverTo(in Input, id int32) (records []Record) {
	if len(c.sessions[id].reach.Failures) == 0 {
		return nil
	}
	e := c.elections(in.Image)
	for topic := range in.Image.Topics() {
		for n, p := range topic.Partitions {
			key := PartitionID{topic.ID, int32(n)}
			if !slices.Contains(p.ISR, id) || !e.links.isCut(id, p.Leader) || !c.handovers[key].Allows(in.SteadyMs) {
				continue
			}
			change := e.changeOf(topic, int32(n))
			if !change.isCutOff(p.Leader) || c.successorOf(change) != id {
				continue
			}
			change.successor, change.minISR = id, minISROf(in.Image, topic, e.defaults)
			// If the cut is mutual, the old leader would hold up acks=all until it lags. Otherwise its
			// first Fetch returns it to the ISR.
			if len(p.ISR) > change.minISR {
				change.isr = exclude(p.ISR, p.Leader)
			}
			if rec := change.buildRecord(); rec != nil {
				records = append(records, rec)
				c.handovers[key] = c.handovers[key].Next(in.SteadyMs)
			}
		}
	}
	if len(records) > 0 {
		c.because("no follower can reach the leader")
		maps.DeleteFunc(c.handovers, func(_ PartitionID, b reach.Backoff) bool { return b.IsExpired(in.SteadyMs) })
	}
	return records
}

// isCutOff reports whether a replica has live peers, and all of them fail to reach it.
func (c *partitionChange) isCutOff(id int32) bool {
	return c.links.countCut(c.replicas, id) > 0 && !slices.ContainsFunc(c.replicas, func(r int32) bool {
		return r != id && c.acceptable(r) && !c.links.isCut(r, id)
	})
}

// successorOf returns the replica to which a leader can hand over, or noLeader.
func (c *Controller) successorOf(change *partitionChange) int32 {
	m, leader := change.image, change.old.Leader
	for _, r := range change.links.reachableFirst(change.replicas, change.replicas) {
		reaches := func(from int32) bool {
			return from != r && m.Active(from) && slices.Contains(c.sessions[from].reach.Confirmed, r)
		}
		if r != leader && change.isSafeLeader(r) && change.severityOf(r) < full &&
			slices.ContainsFunc(change.replicas, reaches) &&
			slices.ContainsFunc(m.brokers, func(b *Broker) bool { return b.ID != leader && reaches(b.ID) }) {
			return r
		}
	}
	return noLeader
}

// IsIndispensable reports whether fencing this node's broker would cause an unclean election, or take
// most replicated partitions offline. An unreachable controller is fenced after it has resigned.
func (c *Controller) IsIndispensable(m *Image) bool {
	defaults, replicated, alone := c.topicDefaults(m), 0, 0
	for topic := range m.Topics() {
		for _, p := range topic.Partitions {
			if len(p.Replicas) < 2 {
				continue
			}
			replicated++
			if p.Leader != c.cfg.NodeID || len(p.ISR) > 1 {
				continue
			}
			if !slices.ContainsFunc(p.ELR, m.Active) && electionOf(m, topic, defaults) == electUnclean {
				return true
			}
			if len(p.ELR) == 0 {
				alone++
			}
		}
	}
	return 2*alone > replicated
}
