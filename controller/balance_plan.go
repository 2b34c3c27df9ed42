package controller

import (
	"slices"

	"weir/internal/balance"
)

// brokerStates returns the registered brokers, and those that are being removed, without sizes.
func (c *Controller) brokerStates(m *Image, nowMs int64) []balance.Broker {
	deadMs := c.topicLayers(m, nil).Int64("cluster.balance.dead.broker.ms")
	links := c.links(m)
	var all []balance.Broker
	for _, b := range m.brokers {
		state := balance.Open
		switch {
		case m.isLeaving(b.ID):
			state = balance.Leaving
		case m.isLost(b), b.Fenced && nowMs-c.balancer.members[b.ID].sinceMs >= deadMs:
			state = balance.Lost
		case !m.Active(b.ID):
			state = balance.Down
		case !b.acceptsReplicas() || c.sick.rejectsReplicas(b) || links.isIsolated(b.ID):
			state = balance.Closed
		}
		all = append(all, balance.Broker{ID: b.ID, Rack: b.Rack, State: state})
	}
	for _, id := range m.Leaving() {
		if m.Broker(id) == nil {
			all = append(all, balance.Broker{ID: id, State: balance.Leaving})
		}
	}
	return all
}

// abandonedReplicas returns the replicas that own moves are adding on lost, isolated or unregistered
// brokers, or in a directory that is offline or full. Giving up such a replica also frees its space.
func (c *Controller) abandonedReplicas(m *Image, brokers []balance.Broker) map[*Partition][]int32 {
	abandoned, links := map[*Partition][]int32{}, c.links(m)
	for t, n := range m.markedPartitions(ownKey) {
		p := t.Partitions[n]
		for _, id := range p.Adding {
			isLeft := func(b balance.Broker) bool { return b.ID == id && b.State != balance.Lost }
			if !slices.ContainsFunc(brokers, isLeft) || c.cannotCopy(m, p, id) ||
				links.isIsolated(id) && !slices.Contains(p.ISR, id) {
				abandoned[p] = append(abandoned[p], id)
			}
		}
	}
	return abandoned
}

// cannotCopy reports whether the directory of a replica that is not in sync is offline or full.
func (c *Controller) cannotCopy(m *Image, p *Partition, id int32) bool {
	b, s, dir := m.Broker(id), c.sick[id], p.directoryOf(id)
	return b != nil && !slices.Contains(p.ISR, id) && (!b.hasOnlineDir(dir) || s != nil && s.ofDir(b, dir) == full)
}

// plannedCluster returns the planner's input. A running move counts as done.
func (c *Controller) plannedCluster(
	m *Image, brokers []balance.Broker, abandoned map[*Partition][]int32,
) balance.Cluster {
	cluster := balance.Cluster{Brokers: slices.Clone(brokers)}
	byID := map[int32]*balance.Broker{}
	usage := map[int32]*DiskUsage{}
	for i := range cluster.Brokers {
		b := &cluster.Brokers[i]
		byID[b.ID] = b
		if s := c.sessions[b.ID]; s != nil && s.usage != nil {
			usage[b.ID], b.Capacity, b.Used = s.usage, s.usage.Capacity, s.usage.Used
		}
	}
	isGone := func(id int32) bool { return byID[id] == nil || byID[id].State >= balance.Lost }
	for t := range m.Topics() {
		topicID := t.ID.String()
		sizeOn := func(broker, partition int32) int64 {
			if u := usage[broker]; u != nil {
				return u.Sizes[topicID][partition]
			}
			return 0
		}
		placed := m.partitionsOf(t, placedKey)
		partitions := make([]balance.Partition, len(t.Partitions))
		for i, p := range t.Partitions {
			n, planned := int32(i), &partitions[i]
			*planned = balance.Partition{Replicas: p.target(), Placed: placed.has(n), Offline: p.Leader == noLeader,
				Abandoned: abandoned[p]}
			for _, id := range p.Replicas {
				planned.Size = max(planned.Size, sizeOn(id, n))
			}
			// An own move to a broker that is gone may never end, so it gets another target.
			planned.Moving = p.isReassigning() && planned.Abandoned == nil &&
				(isForeignMove(m, t, n) || !slices.ContainsFunc(planned.Replicas, isGone))
		}
		// A report may be older than the end of a move. If the moved replica still counted on its old
		// broker, more replicas would leave a full disk than need to.
		for id, u := range usage {
			for n, size := range u.Sizes[topicID] {
				if t.Partition(n) != nil && !slices.Contains(partitions[n].Replicas, id) {
					byID[id].Used -= size
					partitions[n].Size = max(partitions[n].Size, size)
				}
			}
		}
		for i, planned := range partitions {
			for _, id := range planned.Replicas {
				size := sizeOn(id, int32(i))
				if b := byID[id]; b != nil && (size == 0 || slices.Contains(t.Partitions[i].Adding, id)) {
					b.Used += planned.Size - size
				}
			}
		}
		cluster.Topics = append(cluster.Topics,
			balance.Topic{Name: t.Name, Partitions: partitions, Shrinks: c.followsCluster(t.Name)})
	}
	return cluster
}

// target returns the replicas that the partition has when its reassignment, if any, has ended.
func (p *Partition) target() []int32 { return exclude(p.Replicas, p.Removing...) }

// isForeignMove reports whether a partition that is being reassigned moves on behalf of a client.
// The growth of an internal topic has no mark.
func isForeignMove(m *Image, t *Topic, n int32) bool {
	_, internal := InternalTopics[t.Name]
	return !m.IsOwnMove(t, n) && (!internal || m.partitionsOf(t, placedKey).has(n))
}
