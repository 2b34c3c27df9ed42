package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An unclean election compares the logs of the live replicas. Their lengths are final only while the
// partition has no leader, so it first loses its leader, and a heartbeat or a request elects the next.
//
// Differs from Kafka: an unclean election chooses the live replica with the longest log, and waits up
// to 10 seconds for brokers that are starting or have not reported their logs. Kafka chooses the last
// leader or the first live replica.

const (
	reportTimeoutMs = 10_000  // below the request timeout of kafka-leader-election
	loadTimeoutMs   = 300_000 // for a broker that keeps reporting further logs
	startTimeoutMs  = 60_000  // from a registration until the broker no longer counts as starting
)

// defersUnclean reports whether an unclean election is left to longestLive.
func (c *partitionChange) defersUnclean() bool {
	return len(c.replicas) > 1 || (c.old.isRecovered() && len(c.old.Replicas) > 1)
}

// reportWaits has the times since which unclean elections have waited.
type reportWaits struct {
	sinceMs map[vacancy]int64
	usedMs  int64
}

// vacancy is a period in which a partition has no leader.
type vacancy struct {
	PartitionID
	leaderEpoch int32
}

func (w *reportWaits) since(v vacancy, nowMs int64) int64 {
	if w.sinceMs == nil || nowMs-w.usedMs > loadTimeoutMs { // those elections are over, or were abandoned
		w.sinceMs = map[vacancy]int64{}
	}
	w.usedMs = nowMs
	if _, ok := w.sinceMs[v]; !ok {
		w.sinceMs[v] = nowMs
	}
	return w.sinceMs[v]
}

// longestLive returns the winner of a deferred unclean election, or noLeader. waits is set if a better
// replica may report soon.
func (c *Controller) longestLive(in Input, t *Topic, n int32) (leader int32, waits bool) {
	p, nowMs := t.Partition(n), in.SteadyMs
	if p == nil || p.Leader != noLeader {
		return noLeader, false
	}
	id, live := PartitionID{t.ID, n}, in.Image.liveReplicas(p)
	if len(live) == 0 || !newPartitionChange(in.Image, t, n).defersUnclean() {
		return noLeader, false
	}
	leader, silent := c.longestReplica(id, p, live)
	if leader == noLeader {
		leader = live[max(slices.Index(live, p.lastServing()), 0)]
	}
	return leader, slices.ContainsFunc(p.Replicas, func(r int32) bool {
		s := c.sessions[r]
		if s == nil || nowMs >= s.startsUntilMs && (len(live) == 1 || !slices.Contains(silent, r)) {
			return false
		}
		since := c.reportWaits.since(vacancy{id, p.LeaderEpoch}, nowMs)
		return nowMs < min(max(since, s.newLengthMs)+reportTimeoutMs, since+loadTimeoutMs)
	})
}

// awaitsLengths reports whether an unclean election has to wait for one of its partitions.
func (c *Controller) awaitsLengths(in Input, q *kmsg.ElectLeadersRequest) (waits bool) {
	check := func(t *Topic, n int32) {
		_, w := c.longestLive(in, t, n)
		waits = waits || w
	}
	if q.Topics == nil {
		for t := range in.Image.Topics() {
			for n := range t.Partitions {
				check(t, int32(n))
			}
		}
	}
	for _, t := range q.Topics {
		for _, n := range t.Partitions {
			check(in.Image.Topic(t.Topic), n)
		}
	}
	return waits
}
