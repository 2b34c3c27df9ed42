package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/balance"
	"weir/internal/report/reach"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// askToConfirm makes the sender of a heartbeat probe the targets of moves, and both ends of each failure.
// That shows whether the one is isolated, and whether the other can take over.
func (c *Controller) askToConfirm(in Input, r *kmsg.BrokerHeartbeatResponse) {
	var ids []int32
	for id, s := range c.sessions {
		if in.SteadyMs < s.probedUntilMs {
			ids = append(ids, id)
		}
	}
	for _, f := range c.links(in.Image).failures {
		ids = append(ids, f.From, f.To)
	}
	if slices.Sort(ids); len(ids) > 0 {
		tagged.SetJSON(&r.UnknownTags, protocol.ReachTag, slices.Compact(ids))
	}
}

// Elections that nothing forces wait for up to maxVerifyMs after a broker or the controller has entered
// service, until its peers have tried its address.
const (
	maxVerifyMs   = 20_000
	verifyPauseMs = 100
	probedForMs   = 30_000 // after the last move to a broker has started, so that the next one need not wait
)

func (c *Controller) isVerifying(m *Image, nowMs int64) bool {
	if nowMs-c.balancer.changedMs >= maxVerifyMs {
		return false
	}
	for _, from := range m.brokers {
		if !m.Active(from.ID) {
			continue
		}
		s := c.sessions[from.ID]
		for _, to := range m.brokers {
			if to != from && m.Active(to.ID) && (s.metadataOffset < to.Epoch || slices.Contains(s.reach.Unverified, to.ID)) {
				return true
			}
		}
	}
	return false
}

// awaitsProbes reports whether a move must wait until the brokers have probed its new replicas and its new
// leader, and asks them to. No Fetch may have tested these addresses for a long time, and a small
// partition moves faster than a probe fails. p may be nil.
func (c *Controller) awaitsProbes(in Input, p *Partition, target []int32) (waits bool) {
	m := in.Image
	for i, id := range target {
		if p == nil || !m.Active(id) || id == p.Leader || i > 0 && slices.Contains(p.Replicas, id) {
			continue
		}
		s := c.sessions[id]
		if in.SteadyMs >= s.probedUntilMs {
			s.probedSinceMs = in.SteadyMs
		}
		s.probedUntilMs = in.SteadyMs + probedForMs
		waits = waits || in.SteadyMs-s.probedSinceMs < maxVerifyMs && slices.ContainsFunc(m.brokers, func(b *Broker) bool {
			r := &c.sessions[b.ID].reach
			return b.ID != id && m.Active(b.ID) &&
				!slices.Contains(r.Confirmed, id) && reach.Find(r.Failures, b.ID, id) == nil
		})
	}
	return waits
}

// Postpones reports whether a request has to be repeated shortly, because it could make a broker the
// leader whose address is still being verified, or whose log may not be the longest, or could
// delete the only intact replica.
func (c *Controller) Postpones(in Input) (waits bool) {
	switch q := in.Request.(type) {
	case *ClientRequest:
		in.Request = q.Request
		return c.Postpones(in)
	case *kmsg.ElectLeadersRequest:
		c.trackSessions(in.Image, in.SteadyMs)
		if q.ElectionType == uncleanElection {
			return c.awaitsLengths(in, q)
		}
		return q.ElectionType == preferredElection && c.isVerifying(in.Image, in.SteadyMs)
	case *kmsg.AlterPartitionAssignmentsRequest:
		c.trackSessions(in.Image, in.SteadyMs)
		if waits = c.awaitsHeartbeats(in, q); !balance.IsAttached(&q.UnknownTags) {
			return waits
		}
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				waits = c.awaitsProbes(in, in.Image.Topic(t.Topic).Partition(p.Partition), p.Replicas) || waits
			}
		}
	}
	return waits
}
