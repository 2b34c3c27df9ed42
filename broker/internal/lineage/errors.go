package lineage

import (
	"fmt"

	"weir/internal/remedy"
)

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
		"If a disk is not mounted, stop its node, and mount it. To join the peers without this node's records, " + leave +
		`. To keep the records, use "weir cluster recover" (docs/lost-data.md)`
}

const mountOldVolumes = remedy.Advice("If the emptied nodes' old volumes still exist, stop those nodes, mount the volumes again, and run docker compose up -d.")

// Remedies implements remedy.Error.
func (e *ReplacedError) Remedies() []remedy.Remedy {
	all := []remedy.Remedy{mountOldVolumes}
	if e.Obstacle == "" {
		all = append(all, remedy.Set{When: "To join the peers with this node's records set aside", Key: "lost.data.policy", Value: "continue"})
	}
	return append(all, remedy.Recover{When: "To keep this node's records, if all nodes have the same cluster id"}, remedy.StartEmpty)
}

// LostQuorumError reports that most voters are empty, and do not bootstrap a cluster because a node still has the
// metadata. It is sent to them as JSON.
type LostQuorumError struct {
	Emptied  []int32
	Survivor int32
	Host     string `json:"-"` // at which an emptied node has reached the survivor
}

func (e *LostQuorumError) Error() string {
	return fmt.Sprintf("the cluster has no quorum: voters %v have returned without their data, and node %d still has the metadata. "+
		`If their disks are not mounted, stop those nodes, and mount the disks. If they have lost only metadata.log.dir, recover with all nodes (docs/backup.md). `+
		`Otherwise stop them and node %[2]d, run "weir cluster recover" on node %[2]d, `+
		"and start it before them; that keeps its records. Or start all nodes on empty directories (docs/lost-data.md)", e.Emptied, e.Survivor)
}

// Remedies implements remedy.Error, for the survivor and for the emptied nodes.
func (e *LostQuorumError) Remedies() []remedy.Remedy {
	return []remedy.Remedy{
		mountOldVolumes,
		remedy.Recover{When: fmt.Sprintf("If nodes %v have lost only their metadata, and still have their logs", e.Emptied),
			Survivor: &e.Survivor, Host: e.Host, IfSplit: true},
		remedy.Recover{When: fmt.Sprintf("To keep only the records of node %d", e.Survivor), Survivor: &e.Survivor, Host: e.Host, Without: e.Emptied},
		remedy.Empty{When: "To start a new cluster", Node: &e.Survivor},
	}
}
