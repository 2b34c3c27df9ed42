package coordinator

import (
	"math"

	"weir/protocol"
)

// Limit returns the highest valid position in a partition, for a record of the coordinator that was written in a leader
// epoch. A position beyond it refers to records that a recovery of the cluster has lost, and would skip their successors.
// While known is false, the position must not be used.
//
// Machines apply the limit when they read a position. It depends only on the record and the metadata, so every later
// coordinator gets the same result, and no record from after the recovery is ever limited.
type Limit func(written int32, topic protocol.UUID, partition int32) (end int64, known bool)

// Unlimited is the Limit of a cluster without recoveries.
func Unlimited(int32, protocol.UUID, int32) (end int64, known bool) { return math.MaxInt64, true }
