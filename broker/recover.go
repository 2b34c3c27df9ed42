package broker

import (
	"context"

	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/recovery"
)

// The errors of a start that the cluster has rejected.
var ErrNotAdmitted, ErrEnds = quorum.ErrNotAdmitted, quorum.ErrEnds

// Recovery describes how Config.Recover rebuilds a quorum.
type Recovery struct {
	ClusterID string
	NodeID    int32   // the only voter at first
	Survivors []int32 // including NodeID
	Lost      []int32 // the nodes that did not respond
	Source    int32   // the survivor with the most complete metadata
	Entries   int64   // in that metadata
	// AtRisk are the partitions whose surviving replicas were all out of sync, and Offline those without
	// a surviving replica, each as topic-partition.
	AtRisk, Offline []string

	// Stopped are NodeID and the survivors in Standby, and Abandoned those whose history does not continue.
	Stopped, Abandoned []int32
	LostEntries        int64    // of the metadata, as far as logs, damaged files and tiered storage prove
	Empty              []string // the partitions of which no survivor has records, without internal topics
	// These are logs, as topic-partition@node. Moved are longer than all assigned replicas, and replace one. SetAside
	// are from an abandoned history, and become stray logs. Borrowed are from one too, but continue, because the
	// chosen history has no records.
	Moved, SetAside, Borrowed []string
	// Unknown are the topics with stray logs, as name(id), and Adopted the new topics for RecoveryOptions.Adopt.
	// Unreadable describes what could not be compared.
	Unknown, Adopted, Unreadable []string
	// Retained are the retention limits that become -1 because they would delete rescued records, as topic(config=value).
	Retained     []string
	NewClusterID string // with RecoveryOptions.NewCluster
	// Histories describe the nodes and the newest record of each history, if any is abandoned.
	Histories []string
}

// RecoveryOptions are the flags of weir cluster recover; see docs/operate/backup.md.
type RecoveryOptions struct {
	// Restore recovers even if most voters are intact, and requires all nodes but Without. NewCluster does the
	// same for copies, which become a separate cluster.
	Restore, NewCluster bool
	SameAddresses       bool     // a new cluster may advertise the addresses of its original
	Nodes               []string // addresses of other nodes; with NewCluster, no others are contacted
	Without             []int32
	Prefer              *int32   // the node whose history continues if there are several
	Adopt               []string // names or ids of topics whose stray logs become a topic
}

// Recover rebuilds the metadata quorum after most voters are lost for good. c is the configuration
// of a stopped node with the controller role, which becomes the only voter. The other surviving
// nodes must be running; they continue when this node is started. For restored backups, they
// should run Standby instead.
//
// Nothing is changed unless confirm returns nil. Recover fails if a controller or a majority of the
// voters responds. After an interruption, it can be called again.
func (c Config) Recover(ctx context.Context, o RecoveryOptions, confirm func(Recovery) error) error {
	return nodeConfig(c).Recover(ctx, recovery.Options(o), func(s recovery.Summary) error { return confirm(Recovery(s)) })
}

// Standby lets a stopped node take part in a recovery that another node runs, and returns nil when that is complete.
// It uses only the options NewCluster, SameAddresses and Nodes, and calls ready when it accepts connections.
func (c Config) Standby(ctx context.Context, o RecoveryOptions, ready func(address string)) error {
	return nodeConfig(c).Standby(ctx, recovery.Options(o), ready)
}
