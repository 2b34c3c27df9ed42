package raft

import (
	"slices"
	"sync"

	"weir/controller"
)

// WasMoved reports whether the log proves that a replica of this node's starting broker is obsolete: it was
// reassigned since the broker was last in service, and had missed no unclean election. A broker in service
// deletes such a log itself, so one that is still there comes from a backup, and may be the only copy.
// A snapshot proves nothing.
func (n *Node) WasMoved(id controller.PartitionID) bool {
	r := &n.machine.moved
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.moved[id]
}

// movedReplicas follows the replicas of a broker while it is out of service.
type movedReplicas struct {
	broker int32

	mu             sync.Mutex
	moved, unclean map[controller.PartitionID]bool
}

func (r *movedReplicas) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moved, r.unclean = nil, nil
}

func (r *movedReplicas) apply(img *controller.Image, d *controller.Delta) {
	if img.Active(r.broker) {
		r.forget()
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.moved == nil {
		r.moved, r.unclean = map[controller.PartitionID]bool{}, map[controller.PartitionID]bool{}
	}
	for _, t := range d.Topics {
		for _, n := range t.Partitions {
			if was, is := t.Old.Partition(n), t.Topic.Partition(n); was != nil && slices.Contains(was.Replicas, r.broker) {
				id := controller.PartitionID{Topic: t.Topic.ID, Partition: n}
				r.unclean[id] = r.unclean[id] || is.Recovering
				r.moved[id] = !r.unclean[id] && !slices.Contains(is.Replicas, r.broker)
			}
		}
	}
}
