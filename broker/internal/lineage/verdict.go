package lineage

import (
	"slices"

	"weir/controller"
)

// voter is another voter in this node's stored metadata.
type voter struct {
	id        int32
	addresses []string // the stored one first
}

// standingIn returns the voter's response. If it seems to run twice, the process that may have the metadata counts.
func (v voter) standingIn(found map[string]Standing, own controller.Origin) (result Standing) {
	for _, address := range v.addresses {
		s, responds := found[address]
		switch isVoter := s.Node == v.id || s.Node < 0 && s.Address == address; {
		case responds && s.State == Unknown, responds && isVoter && !s.isNew(own):
			return s
		case responds && isVoter:
			result = s
		}
	}
	return result
}

// isNew reports whether a node has none of the metadata of a cluster.
func (s Standing) isNew(of controller.Origin) bool {
	return s.State == Empty || s.State == Member && s.Cluster.Origin != of
}

// verdict is the proof that a cluster has lost its quorum.
type verdict struct {
	emptied   []int32 // the voters on new directories
	mayLeave  bool
	successor Cluster  // the oldest cluster of those voters; zero if they are all empty
	join      []string // the addresses of its members
}

// judge returns nil unless the responses prove that no majority of the voters has this node's metadata.
func judge(own controller.Origin, isVoter bool, others []voter, found map[string]Standing) *verdict {
	for _, s := range found {
		if s.State == Member && s.Cluster.Origin == own && s.Led { // the stored voters are outdated
			return nil
		}
	}
	var v verdict
	var strangers []Standing
	mayBootstrap := false
	for _, other := range others {
		if s := other.standingIn(found, own); s.isNew(own) {
			v.emptied, mayBootstrap = append(v.emptied, other.id), mayBootstrap || !s.OnlyJoins
			if s.State == Member {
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
	slices.Sort(v.emptied)
	if len(strangers) == 0 {
		v.mayLeave = len(v.emptied) == voters && mayBootstrap
		return &v
	}
	for i, s := range strangers {
		if i == 0 || s.Cluster.Origin.IsBefore(v.successor.Origin) {
			v.successor = s.Cluster
		}
	}
	// If each cluster has half of the voters and no controller, only the newer half leaves.
	v.mayLeave = 2*len(v.emptied) > voters || v.successor.Origin.IsBefore(own)
	for _, s := range strangers {
		if s.Cluster == v.successor {
			v.join, v.mayLeave = append(v.join, s.Address), v.mayLeave || s.Led
		}
	}
	return &v
}
