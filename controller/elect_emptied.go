package controller

import (
	"iter"
	"slices"
	"strings"

	"weir/config"
	"weir/protocol"
)

// A partition without a leader continues without the directories that its brokers no longer have, if Image.GivesUp
// allows that for each:
//
//  1. Every replica's broker is active, and has reported in the current leader epoch either the length of its log, or
//     that none of its directories has the log. Silence and offline directories prove nothing.
//  2. The longest log leads, and an empty one only if there is no other. A log in an unexpected directory may be an old
//     copy, so it leads only if it is longer than all others. If it is neither that nor covered, the partition waits.
//  3. No replica stays assigned to a missing directory, so a log that returns with one is never elected.
//  4. The metadata records the loss before the election (losses.go).

// MissingLog returns the report of a broker that can read all its directories, and has no records of a displaced replica.
func MissingLog(id PartitionID, leaderEpoch int32) LogLength {
	return LogLength{PartitionID: id, LeaderEpoch: leaderEpoch, LastEpoch: -1, End: -1}
}

func (l LogLength) isMissing() bool { return l.End < 0 }

// covers reports whether another log would lose no committed record by following l.
func (l LogLength) covers(other LogLength) bool {
	return l.End >= other.End && l.LastEpoch >= other.LastEpoch && l.Damaged == 0 && !l.divergesFrom(other)
}

// IsDisplaced reports whether p has no leader, and a replica in a directory that its active broker has not registered.
func (m *brokerTable) IsDisplaced(p *Partition, broker int32) bool {
	return p.Leader == noLeader && slices.Contains(p.Replicas, broker) && m.Active(broker) && !m.isLive(p, broker)
}

// AwaitsReturn reports whether a broker has the only replica of a partition, but not its directory. Any other log of it
// there may then lead.
func (m *Image) AwaitsReturn(id PartitionID, broker int32) bool {
	p, b := m.Partition(id.Topic, id.Partition), m.Broker(broker)
	return p != nil && b != nil && slices.Equal(p.Replicas, []int32{broker}) && !b.hasOnlineDir(p.directoryOf(broker)) && !m.isTiered(id.Topic)
}

// Displaced iterates over the partitions whose election may need a broker's MissingLog.
func (m *Image) Displaced(broker int32) iter.Seq[PartitionID] {
	return func(yield func(PartitionID) bool) {
		for t := range m.Topics() {
			for n, p := range t.Partitions {
				if m.IsDisplaced(p, broker) && !yield(PartitionID{t.ID, int32(n)}) {
					return
				}
			}
		}
	}
}

func (m *Image) isTiered(topic protocol.UUID) bool {
	return strings.EqualFold(m.Config(TopicConfig, m.TopicByID(topic).Name)["remote.storage.enable"], "true")
}

// lostDirs judges the missing directories of brokers for a node with some configs.
type lostDirs struct {
	*Image
	settings *config.Static
	records  map[int32]NodeStorage
}

func (m *Image) lostDirs(s *config.Static) lostDirs { return lostDirs{m, s, map[int32]NodeStorage{}} }

func (l lostDirs) record(broker int32) NodeStorage {
	if _, ok := l.records[broker]; !ok {
		l.records[broker] = l.Storage(broker)
	}
	return l.records[broker]
}

// awaited returns the directories that may have records of a partition and are not given up, with their brokers.
func (l lostDirs) awaited(topic protocol.UUID, p *Partition) map[string]int32 {
	found := map[string]int32{}
	for _, r := range p.Replicas {
		missing := l.record(r).MissingDirs()
		if !l.isLive(p, r) {
			assigned, _ := l.record(r).Dir(p.directoryOf(r).String())
			missing = append(missing, assigned)
		}
		for _, d := range missing {
			if l.Active(r) && (!d.Unused || !d.Missing) && !l.GivesUp(l.settings, l.record(r), d.ID, l.isTiered(topic)) {
				found[d.ID] = r
			}
		}
	}
	return found
}

// electEmptied applies the policy to the partitions in a report. It returns the lengths that it leaves to electLongest.
func (c *Controller) electEmptied(in Input, reported []LogLength) (records []Record, rest []LogLength) {
	if len(reported) == 0 {
		return nil, nil
	}
	m, e := in.Image, c.elections(in.Image)
	var emptied []EmptiedPartition
	seen, dirs := map[PartitionID]bool{}, m.lostDirs(c.cfg.Static)
	for _, l := range reported {
		id, p := l.PartitionID, m.Partition(l.Topic, l.Partition)
		if p == nil || p.Leader != noLeader || seen[id] {
			continue
		}
		seen[id] = true
		if isLost := c.hasLostData(m, id, p); !isLost || len(dirs.awaited(id.Topic, p)) > 0 {
			// electLongest trusts the log of the last leader, even an empty one in a new directory.
			isUnsafe := isLost && len(dirs.record(p.lastServing()).MissingDirs()) > 0 && e.newChange(id).election != electUnclean
			if !l.isMissing() && !isUnsafe {
				rest = append(rest, l)
			}
			continue
		}
		leader, partly := c.leaderAfterLoss(m, id, p)
		if leader == noLeader {
			if l.End > 0 && !c.awaitsReports(id, p, in.SteadyMs) {
				rest = append(rest, l)
			}
			continue
		}
		change := e.newChange(id)
		change.isr, change.unclean, change.longest, change.dirs = nil, p.Replicas, leader, map[int32]protocol.UUID{}
		for _, r := range exclude(p.Replicas, m.liveReplicas(p)...) {
			change.dirs[r] = m.defaultDir(r)
		}
		records, emptied = append(records, change.buildRecord()), append(emptied, EmptiedPartition{id, in.NowMs, partly})
	}
	if len(records) == 0 {
		return nil, rest
	}
	c.because("brokers have returned on other log directories, and the missing ones are given up (lost.data.policy)")
	c.emptied = emptied
	return append(m.lossRecords(emptied), records...), nil
}

// hasLostData reports whether all brokers of p are back, but not the directory of its last leader. That broker may
// already have created an empty replica, to follow a successor that was down too.
func (c *Controller) hasLostData(m *Image, id PartitionID, p *Partition) bool {
	live := m.liveReplicas(p)
	if !m.allActive(p.Replicas) || len(live) == len(p.Replicas) || p.awaitsNoDisk() && len(live) > 0 {
		return false
	}
	return !slices.Contains(live, p.lastServing()) || c.sessions[p.lastServing()].lengths[id].End <= 0 ||
		len(p.ISR)+len(p.ELR) > 0
}

// awaitsReports reports whether the election of p is still reserved for the policy. A broker that has the log in an
// unexpected directory must not prevent an election that would take place with wait.
func (c *Controller) awaitsReports(id PartitionID, p *Partition, nowMs int64) bool {
	return nowMs < c.lossWaits.since(vacancy{id, p.LeaderEpoch}, nowMs)+reportTimeoutMs
}

// leaderAfterLoss returns noLeader until all replicas have reported. partly is set if the leader has records.
func (c *Controller) leaderAfterLoss(m *Image, id PartitionID, p *Partition) (leader int32, partly bool) {
	live := m.liveReplicas(p)
	leader, silent := c.longestReplica(id, p, live)
	if len(silent) > 0 {
		return noLeader, false
	}
	displaced, returned := exclude(p.Replicas, live...), []int32{}
	for _, r := range displaced {
		s := c.sessions[r]
		epoch, hasReported := s.missing[id]
		if l, ok := s.lengths[id]; ok {
			epoch, hasReported, returned = l.LeaderEpoch, true, append(returned, r)
			// The bucket may have abandoned the older part of such a log.
			if !m.isTiered(id.Topic) && (leader == noLeader || l.isLonger(c.sessions[leader].lengths[id])) {
				leader = r
			}
		}
		if !hasReported || epoch != p.LeaderEpoch || !s.allDirsOnline {
			return noLeader, false
		}
	}
	// Returned logs that end beyond another returned one become stray logs, but a live replica would be truncated.
	followers := returned
	if slices.Contains(returned, leader) {
		followers = live
	}
	if slices.ContainsFunc(followers, func(r int32) bool {
		return leader == noLeader || !c.sessions[leader].lengths[id].covers(c.sessions[r].lengths[id])
	}) {
		return noLeader, false
	}
	if leader != noLeader && c.sessions[leader].lengths[id].End > 0 {
		return leader, true
	}
	if i := slices.IndexFunc(live, func(r int32) bool { return c.sessions[r].lengths[id].Damaged > 0 }); i >= 0 {
		return live[i], true
	}
	return p.Replicas[0], false
}
