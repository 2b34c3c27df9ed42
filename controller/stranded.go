package controller

import (
	"maps"
	"slices"

	"weir/config"
	"weir/internal/report/offline"
)

// Stranded returns how many partitions have no leader for another reason than a broker that is
// offline, and the name of one of their topics. A running broker lacks the directory of a replica,
// or all brokers are in service and none can be elected.
func (m *Image) Stranded() (partitions int, topic string) {
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if p.Leader == noLeader && len(p.Replicas) > 0 && m.isStranded(p) {
				partitions++
				topic = t.Name
			}
		}
	}
	return partitions, topic
}

func (m *brokerTable) isStranded(p *Partition) bool {
	return slices.ContainsFunc(p.Replicas, func(r int32) bool { return m.Active(r) && !m.isLive(p, r) }) ||
		m.allActive(p.Replicas) && !m.awaitsLongest(p, func(int32) bool { return false })
}

// DiagnoseOffline says what the partitions without a leader wait for.
func (m *Image) DiagnoseOffline() (d offline.Diagnosis) {
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if p.Leader == noLeader {
				running := slices.DeleteFunc(slices.Clone(p.Replicas), func(r int32) bool { return !m.Active(r) })
				d.Add(p.Replicas, exclude(p.Replicas, m.liveReplicas(p)...), running)
			}
		}
	}
	return d
}

// WithPolicy adds to a diagnosis what a node with the settings s knows about lost.data.policy.
func (m *Image) WithPolicy(d offline.Diagnosis, s *config.Static) offline.Diagnosis {
	if len(d.WithoutDir) == 0 {
		return d
	}
	dirs, awaited := m.lostDirs(s), map[string]int32{}
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if p.Leader == noLeader {
				maps.Copy(awaited, dirs.awaited(t.ID, p))
			}
		}
	}
	d.Directories = slices.Sorted(maps.Keys(awaited))
	d.WithoutDir = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clip(d.WithoutDir), maps.Values(awaited)))))
	d.Continues = len(d.Directories) == 0
	return d
}

func (m *brokerTable) allActive(brokers []int32) bool {
	for _, b := range brokers {
		if !m.Active(b) {
			return false
		}
	}
	return true
}
