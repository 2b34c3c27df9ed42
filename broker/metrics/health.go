package metrics

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"weir/internal/report/nodehealth"
)

// Follower is a follower of a partition that this broker leads.
type Follower struct {
	ID    int32
	Lag   int64 // offsets; -1 until it has fetched from this leader
	LagMs int64 // since it last had all records; 0 if it has them now
}

var weirHealth = []Family{
	{"weir_build_info", "gauge", "version",
		"Always 1. The label is the node's version of Weir.",
		func(p *page, s *Snapshot) { p.writeValue(labels("version", cmp.Or(s.Version, "unknown")), 1) }},
	{"weir_scrape_part_missing", "gauge", "part",
		"1 for a part of this scrape that was omitted because it did not arrive in time: the " +
			"replicas in a log directory, groups, or tiered storage. Absent if the scrape is " +
			"complete.",
		func(p *page, s *Snapshot) {
			for _, part := range s.missing {
				p.writeValue(labels("part", part), 1)
			}
		}},
	{"weir_disk_hung", "gauge", "dir",
		"1 if writes to the directory do not return. A separate metadata directory appears only while " +
			"it is hung or full.",
		perDirState(nodehealth.Hung)},
	{"weir_disk_full", "gauge", "dir",
		"1 if the directory has no space for new records.",
		perDirState(nodehealth.Full)},
	{"weir_follower_lag", "gauge", "follower",
		"A follower's lag in offsets, summed over the partitions that this broker leads.",
		perFollower(func(sum float64, _ *Replica, f Follower) float64 { return sum + float64(f.Lag) })},
	{"weir_follower_lag_seconds", "gauge", "follower",
		"The longest time since a follower had all records of a partition that this broker leads. Only " +
			"replicas in the ISR count, because producers with acks=all wait for them.",
		perFollower(func(longest float64, r *Replica, f Follower) float64 {
			if !slices.Contains(r.Meta.ISR, f.ID) {
				return longest
			}
			return max(longest, float64(f.LagMs)/1000)
		})},
	{"weir_partitions_reassigning", "gauge", "",
		"Partitions that this broker leads and that are being reassigned.",
		singleValue(countReassigning)},
	{"weir_peer_unreachable", "gauge", "peer, address, error",
		"1 for each address of a running node that this node cannot connect to.",
		func(p *page, s *Snapshot) {
			for _, f := range s.Unreachable {
				p.writeValue(labels("peer", strconv.Itoa(int(f.To)), "address", f.Address, "error", f.Cause()), 1)
			}
		}},
	{"weir_voter", "gauge", "",
		"1 if this node is a voter in the metadata quorum.",
		singleValue(func(s *Snapshot) float64 { return boolValue(slices.Contains(s.Voters, s.NodeID)) })},
	{"weir_cluster_voters", "gauge", "",
		"Voters in the metadata quorum, running or not. The active controller reports it.",
		onActiveController(func(s *Snapshot) float64 { return float64(len(s.Voters)) })},
}

func countReassigning(s *Snapshot) float64 {
	return s.countLed(func(r *Replica) bool { return len(r.Meta.Adding)+len(r.Meta.Removing) > 0 })
}

// perDirState writes for each directory whether it has a state.
func perDirState(state nodehealth.State) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		has := map[string]bool{}
		for _, d := range s.Dirs {
			has[d.Path] = false
		}
		for _, d := range s.Health.Dirs {
			has[d.Path] = has[d.Path] || d.State == state
		}
		for _, path := range slices.Sorted(maps.Keys(has)) {
			p.writeValue(labels("dir", path), boolValue(has[path]))
		}
	}
}

// perFollower writes a value for each follower, which fold computes from its partitions. A follower
// that has not fetched any of them is omitted.
func perFollower(fold func(before float64, r *Replica, f Follower) float64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		values := map[int32]float64{}
		for _, r := range s.led {
			for _, f := range r.Followers {
				if f.Lag >= 0 {
					values[f.ID] = fold(values[f.ID], r, f)
				}
			}
		}
		for _, id := range slices.Sorted(maps.Keys(values)) {
			p.writeValue(labels("follower", strconv.Itoa(int(id))), values[id])
		}
	}
}
