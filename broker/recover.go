package broker

import (
	"context"

	"weir/broker/internal/node"
)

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
}

// Recover rebuilds the metadata quorum after most voters are lost for good. c is the configuration
// of a stopped node with the controller role, which becomes the only voter. The other surviving
// nodes must be running; they continue when this node is started.
//
// Nothing is changed unless confirm returns nil. Recover fails if a controller or a majority of the
// voters responds. After an interruption, it can be called again.
func (c Config) Recover(ctx context.Context, confirm func(Recovery) error) error {
	return c.forNode().Recover(ctx, func(r node.Recovery) error { return confirm(Recovery(r)) })
}
