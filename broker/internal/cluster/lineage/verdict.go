package lineage

import (
	"cmp"
	"fmt"
	"slices"

	"weir/controller"
)

// voter is another voter in this node's stored metadata.
type voter struct {
	id        int32
	addresses []string // the stored one first
}

// statusIn returns the voter's response. If it seems to run twice, the process that may have the metadata counts.
func (v voter) statusIn(found map[string]NodeStatus, own controller.Origin) (result NodeStatus) {
	for _, address := range v.addresses {
		s, responds := found[address]
		isVoter := s.Node == v.id || (s.Node < 0 && s.Address == address)
		switch {
		case !responds:
		case s.State == Unknown, isVoter && !s.isNew(own):
			return s
		case isVoter:
			result = s
		}
	}
	return result
}

// isNew reports whether a node has none of the metadata of a cluster.
func (s NodeStatus) isNew(of controller.Origin) bool {
	return s.State == Empty || s.State == Member && s.Cluster.Origin != of
}

// verdict is the proof that a cluster has lost its quorum.
type verdict struct {
	emptied    []int32  // the voters on new directories
	successor  Cluster  // the oldest other cluster that they belong to or wait for, or zero
	join       []string // their addresses
	isReplaced bool     // they are most of the voters, and some are members of successor
	returnable []int32  // the members in other clusters that can return
	needs      []string // the directories that they must give up for that
	lost       *LostQuorumError
}

func (v *verdict) evidence() string {
	return fmt.Sprintf("voters %v have returned on other directories, and the rest are no majority", v.emptied)
}

// judge returns nil unless the responses prove that no majority of the voters has this node's metadata.
func judge(own controller.Origin, isVoter bool, others []voter, found map[string]NodeStatus) *verdict {
	for _, s := range found {
		if s.State == Member && s.Cluster.Origin == own && s.Led { // the stored voters are outdated
			return nil
		}
	}
	var v verdict
	var strangers []NodeStatus
	for _, other := range others {
		if s := other.statusIn(found, own); s.isNew(own) {
			v.emptied, v.lost = append(v.emptied, other.id), cmp.Or(v.lost, s.Lost)
			if s.Cluster.ID != "" && s.Cluster.Origin != own {
				strangers = append(strangers, s)
			}
		}
	}
	voters := len(others)
	if isVoter {
		voters++
	}
	if len(v.emptied) == 0 || 2*len(v.emptied) < voters {
		return nil
	}
	slices.SortStableFunc(strangers, func(a, b NodeStatus) int { return a.Cluster.Origin.Compare(b.Cluster.Origin) })
	for _, s := range strangers {
		v.successor = strangers[0].Cluster
		if s.Cluster == v.successor {
			v.join = append(v.join, s.Address)
			hasQuorum := s.State == Member && (2*len(v.emptied) > voters || s.Led)
			v.isReplaced = v.isReplaced || hasQuorum
		}
	}
	return &v
}
