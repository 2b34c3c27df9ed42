package replica

import (
	"sync"

	"weir/broker/internal/replication/partition"
)

const shardCount = 64

// replicas holds the replicas of all partitions that have been used. Its map is divided, so that
// requests for different partitions seldom wait for the same lock.
type replicas [shardCount]struct {
	mu sync.RWMutex
	m  map[partition.ID]*replica
}

func (x *replicas) init() {
	for i := range x {
		x[i].m = make(map[partition.ID]*replica)
	}
}

func shardOf(id partition.ID) uint32 {
	topic := uint32(id.Topic[3]) ^ uint32(id.Topic[9])<<1 ^ uint32(id.Topic[13])<<2
	partition := uint32(id.Partition) * 0x9e3779b1 >> 16
	return (topic ^ partition) % shardCount
}

// get returns the replica of a partition, or nil.
func (x *replicas) get(id partition.ID) *replica {
	s := &x[shardOf(id)]
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.m[id]
}

// add adds r, unless its partition has a replica already, and returns the replica of the partition.
func (x *replicas) add(r *replica) *replica {
	s := &x[shardOf(r.id)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if have := s.m[r.id]; have != nil {
		return have
	}
	s.m[r.id] = r
	return r
}

// remove removes r. The caller holds r.mu.
func (x *replicas) remove(r *replica) {
	r.isRemoved = true
	s := &x[shardOf(r.id)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.m[r.id] == r {
		delete(s.m, r.id)
	}
}

// count returns the number of replicas.
func (x *replicas) count() (n int) {
	for i := range x {
		s := &x[i]
		s.mu.RLock()
		n += len(s.m)
		s.mu.RUnlock()
	}
	return n
}

// forEach calls fn with every replica.
func (x *replicas) forEach(fn func(r *replica)) {
	var all []*replica
	for i := range x {
		s := &x[i]
		all = all[:0]
		s.mu.RLock()
		for _, r := range s.m {
			all = append(all, r)
		}
		s.mu.RUnlock()
		for _, r := range all {
			fn(r)
		}
	}
}
