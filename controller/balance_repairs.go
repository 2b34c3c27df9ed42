package controller

import (
	"slices"

	"weir/internal/report/balance"
)

// WaitingRepairs counts the partitions whose replicas the controller should move but does not, by reason.
type WaitingRepairs struct {
	Paused    int // automatic moves wait
	DiskSpace int // it is too small or unknown
	NoBroker  int
	NoLeader  int
}

// WaitingRepairs returns the counts of the last plan.
func (c *Controller) WaitingRepairs() WaitingRepairs { return c.balancer.waiting }

// setStuck counts each partition once.
func (w *WaitingRepairs) setStuck(all []balance.Stuck) {
	*w = WaitingRepairs{Paused: w.Paused}
	seen := map[balance.Stuck]bool{}
	for _, s := range all {
		key := balance.Stuck{Topic: s.Topic, Partition: s.Partition}
		switch {
		case seen[key]:
		case s.Cause == balance.NoBroker:
			w.NoBroker++
		case s.Cause == balance.NoLeader:
			w.NoLeader++
		default:
			w.DiskSpace++
		}
		seen[key] = true
	}
}

// countUnrepaired returns how many partitions keep a replica on a lost broker or in a bad directory.
func (c *Controller) countUnrepaired(m *Image, brokers []balance.Broker) (n int) {
	left := map[int32]*Broker{}
	for _, b := range brokers {
		if b.State != balance.Lost {
			left[b.ID] = m.Broker(b.ID)
		}
	}
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.target(), func(id int32) bool {
				b := left[id]
				return b == nil || !b.Fenced && c.isInBadDir(b, p)
			}) {
				n++
			}
		}
	}
	return n
}

// cancelHopeless cancels the moves that nobody has requested, whose new replica is in a bad directory, and
// that fit nowhere else. The unfinished copy would keep a full disk full.
func (c *Controller) cancelHopeless(m *Image, stuck []balance.Stuck) []Record {
	for _, s := range stuck {
		t := m.Topic(s.Topic)
		p := t.Partitions[s.Partition]
		if slices.Contains(p.Adding, s.Broker) && c.cannotCopy(m, p, s.Broker) && m.IsOwnMove(t, s.Partition) &&
			!isRequested(m, p) && p.Leader != noLeader && len(exclude(p.ISR, p.Adding...)) == len(p.ISR) {
			if rec, _ := c.cancelToTarget(m, t, s.Partition); rec != nil {
				c.because("the new replica's log directory is full or has failed, and no other broker can take it")
				return []Record{rec}
			}
		}
	}
	return nil
}
