package registration

import (
	"context"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// maxPlacements is the maximum number of partitions in an AssignReplicasToDirs request, as in
// Kafka.
const maxPlacements = 2250

// Placements are partitions whose log directory the controller does not know yet. They are sent
// with the next heartbeat.
type Placements struct {
	wake chan struct{}

	mu   sync.Mutex
	dirs map[partition.ID]protocol.UUID
}

// NewPlacements returns an empty list.
func NewPlacements() *Placements {
	return &Placements{wake: make(chan struct{}, 1), dirs: map[partition.ID]protocol.UUID{}}
}

// Add notes that a partition is in a directory.
func (p *Placements) Add(id partition.ID, dir protocol.UUID) {
	p.mu.Lock()
	p.dirs[id] = dir
	p.mu.Unlock()
	p.Wake()
}

// Wake makes the registration send the next heartbeat at once.
func (p *Placements) Wake() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// nextBatch returns the placements that fit into one request.
func (p *Placements) nextBatch() map[partition.ID]protocol.UUID {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := map[partition.ID]protocol.UUID{}
	for id, dir := range p.dirs {
		out[id] = dir
		if len(out) == maxPlacements {
			break
		}
	}
	return out
}

// removeSent removes the placements that the controller has received, unless they have changed
// since. An error for a single partition is final, because the partition was deleted.
func (p *Placements) removeSent(done map[partition.ID]protocol.UUID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.dirs, func(id partition.ID, dir protocol.UUID) bool { return done[id] == dir })
}

// sendPlacements reports the directories of partitions to the controller. After an error, the rest
// waits for the next heartbeat.
func (r *Registration) sendPlacements(ctx context.Context) {
	for {
		some := r.cfg.Placements.nextBatch()
		if len(some) == 0 {
			return
		}
		resp, err := r.cfg.Controller.Submit(ctx, newAssignReplicas(r.cfg.NodeID, r.epoch, some))
		if err == nil {
			code := protocol.Code(resp.(*kmsg.AssignReplicasToDirsResponse).ErrorCode)
			if code != protocol.None {
				err = code
			}
		}
		if err != nil {
			if ctx.Err() == nil {
				r.cfg.Log.Warn("cannot send the directory assignments of partitions to the controller",
					"partitions", len(some), "error", err.Error())
			}
			return
		}
		r.cfg.Placements.removeSent(some)
	}
}

// newAssignReplicas returns the request that reports the directories of partitions.
func newAssignReplicas(
	node int32, epoch int64, where map[partition.ID]protocol.UUID,
) *kmsg.AssignReplicasToDirsRequest {
	tree := map[protocol.UUID]map[protocol.UUID][]int32{} // partitions by directory and topic
	for id, dir := range where {
		if tree[dir] == nil {
			tree[dir] = map[protocol.UUID][]int32{}
		}
		tree[dir][id.Topic] = append(tree[dir][id.Topic], id.Partition)
	}
	q := kmsg.NewPtrAssignReplicasToDirsRequest()
	q.BrokerID = node
	q.BrokerEpoch = epoch
	for dir, topics := range tree {
		d := kmsg.NewAssignReplicasToDirsRequestDirectory()
		d.ID = dir
		for topic, partitions := range topics {
			t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
			t.TopicID = topic
			for _, n := range partitions {
				p := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
				p.Partition = n
				t.Partitions = append(t.Partitions, p)
			}
			d.Topics = append(d.Topics, t)
		}
		q.Directories = append(q.Directories, d)
	}
	return q
}
