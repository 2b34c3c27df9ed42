package lineage

import "fmt"

// Departure ends the run of a node that leaves its cluster.
type Departure struct {
	From, To Cluster  // To is zero if the new cluster is not bootstrapped yet
	Join     []string // addresses of members of To
	Evidence string
}

func (d *Departure) Error() string { return "this node leaves its cluster: " + d.Evidence }

// ReplacedError reports that a node would have to leave its cluster, but keeps its data.
type ReplacedError struct {
	Evidence string
	Obstacle string // why lost.data.policy=continue cannot help, or ""
}

func (e *ReplacedError) Error() string {
	leave := "set lost.data.policy=continue, which sets this node's data aside, or start it on empty directories"
	if e.Obstacle != "" {
		leave = "start this node on empty directories; it cannot set its data aside, because " + e.Obstacle
	}
	return "this node's data belongs to another cluster than its peers' data: " + e.Evidence + ". Nothing was deleted. " +
		"If a disk is not mounted, mount it. To join the peers without this node's records, " + leave +
		`. To keep the records, use "weir cluster recover" (docs/lost-data.md)`
}

// LostQuorumError reports that most voters are empty, and do not bootstrap a cluster because a node still has the
// metadata. It is sent to them as JSON.
type LostQuorumError struct {
	Emptied  []int32
	Survivor int32
}

func (e *LostQuorumError) Error() string {
	return fmt.Sprintf("the cluster has no quorum: voters %v have returned without their data, and node %d still has the metadata. "+
		`If their disks are not mounted, mount them. Otherwise stop them and node %[2]d, run "weir cluster recover" on node %[2]d, `+
		"and start it before them; that keeps its records. Or start all nodes on empty directories (docs/lost-data.md)", e.Emptied, e.Survivor)
}
