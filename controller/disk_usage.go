package controller

import (
	"weir/internal/report/balance"
	"weir/internal/report/tagged"
	"weir/protocol"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DiskUsage is what balancing needs to know about a broker's disks. While the controller may move
// replicas, a broker adds it to one heartbeat in each cluster.balance.interval.ms. Like Sickness, it
// is not stored in the metadata.
type DiskUsage struct {
	// The size of the disks that take replicas, and the bytes in use. Both are 0 if unknown.
	Capacity, Used int64
	// Dirs are the log directories, named by their ids.
	Dirs []balance.Dir `json:",omitempty"`
	// Sizes has the bytes of the replicas that are not empty, by topic id and partition.
	Sizes map[string]map[int32]int64 `json:",omitempty"`
}

// AddTo adds the report to a heartbeat, unless it is nil.
func (u *DiskUsage) AddTo(q *kmsg.BrokerHeartbeatRequest) {
	if u != nil {
		tagged.SetJSON(&q.UnknownTags, protocol.DiskUsageTag, u)
	}
}

// AsksForDiskUsage reports whether the controller wants reports. A broker cannot always tell by itself,
// because cluster.balance may be set only on the controller's node.
func AsksForDiskUsage(r *kmsg.BrokerHeartbeatResponse) bool {
	return tagged.Has(&r.UnknownTags, protocol.DiskUsageTag)
}
