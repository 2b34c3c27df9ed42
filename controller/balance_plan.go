package controller

import (
	"slices"

	"weir/internal/report/balance"
	"weir/protocol"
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
		all = append(all, balance.Broker{ID: b.ID, Rack: b.Rack, State: state,
			Unmeasured: state == balance.Open && !c.usageOf(b.ID).isMeasured()})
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
	return !slices.Contains(p.ISR, id) && c.isInBadDir(m.Broker(id), p)
}

// isInBadDir reports whether the directory of b's replica is offline or full. It accepts a nil b.
func (c *Controller) isInBadDir(b *Broker, p *Partition) bool {
	if b == nil {
		return false
	}
	s, dir := c.sick[b.ID], p.directoryOf(b.ID)
	return !b.hasOnlineDir(dir) || s != nil && s.ofDir(b, dir) == full
}

func (c *Controller) healthOf(m *Image, p *Partition, id int32) balance.Health {
	switch {
	case !m.Active(id):
		return balance.Stopped
	case c.isInBadDir(m.Broker(id), p):
		return balance.BadDir
	case !slices.Contains(p.ISR, id):
		return balance.Lagging
	}
	return balance.InSync
}

// usageOf returns the last report of a broker, or nil.
func (c *Controller) usageOf(id int32) *DiskUsage {
	if s := c.sessions[id]; s != nil {
		return s.usage
	}
	return nil
}

// isMeasured reports whether u, which may be nil, has the space of a directory.
func (u *DiskUsage) isMeasured() bool { return u != nil && u.Capacity > 0 }

// reported is a broker's DiskUsage with the ids of its Dirs.
type reported struct {
	*DiskUsage
	dirs []protocol.UUID
}

// addSpace adds the reported space to the brokers, and returns the reports.
func (c *Controller) addSpace(m *Image, brokers []balance.Broker) map[int32]reported {
	all := map[int32]reported{}
	for i := range brokers {
		planned := &brokers[i]
		b, s, r := m.Broker(planned.ID), c.sick[planned.ID], reported{DiskUsage: c.usageOf(planned.ID)}
		if b == nil || r.DiskUsage == nil {
			continue
		}
		planned.Capacity, planned.Used = r.Capacity, r.Used
		for _, d := range r.Dirs {
			id, _ := protocol.ParseUUID(d.Name) // an invalid one is not registered
			d.Closed = !slices.Contains(b.LogDirs, id) || slices.Contains(b.Cordoned, id) || s != nil && s.ofDir(b, id) >= full
			planned.Dirs, r.dirs = append(planned.Dirs, d), append(r.dirs, id)
		}
		all[b.ID] = r
	}
	return all
}

// plannedCluster returns the planner's input. A running move counts as done.
func (c *Controller) plannedCluster(
	m *Image, brokers []balance.Broker, abandoned map[*Partition][]int32,
) balance.Cluster {
	cluster := balance.Cluster{Brokers: slices.Clone(brokers), Automatic: true, DiskPercent: c.diskPercent(m)}
	usage, defaults := c.addSpace(m, cluster.Brokers), c.topicDefaults(m)
	isGone := func(id int32) bool {
		return !slices.ContainsFunc(brokers, func(b balance.Broker) bool { return b.ID == id && b.State < balance.Lost })
	}
	for t := range m.Topics() {
		topicID, placed := t.ID.String(), m.partitionsOf(t, placedKey)
		partitions := make([]balance.Partition, len(t.Partitions))
		for i, p := range t.Partitions {
			n, planned := int32(i), &partitions[i]
			*planned = balance.Partition{Replicas: p.target(), Placed: placed.has(n), Offline: p.Leader == noLeader,
				Abandoned: abandoned[p], Requested: isRequested(m, p), Unsized: true,
				Copies: make([]balance.Copy, 0, len(p.Replicas))}
			for _, id := range p.Replicas {
				held := balance.Copy{Broker: id, Dir: -1, Health: c.healthOf(m, p, id), InISR: slices.Contains(p.ISR, id)}
				if u, ok := usage[id]; ok {
					held.Size, held.Dir = u.Sizes[topicID][n], int16(slices.Index(u.dirs, p.directoryOf(id)))
					isListed := held.Size > 0 || held.Dir < 0 || u.Dirs[held.Dir].Capacity > 0 // unlike an offline directory's logs
					planned.Unsized = planned.Unsized && (!isListed || !held.InISR)
				}
				planned.Copies = append(planned.Copies, held)
			}
			for _, held := range planned.Copies {
				// The last report of a stopped broker does not show what retention has deleted since.
				if held.Health != balance.Stopped || held.InISR || planned.Unsized {
					planned.Size = max(planned.Size, held.Size)
				}
			}
			// An own move to a broker that is gone may never end, so it gets another target.
			planned.Moving = p.isReassigning() && planned.Abandoned == nil &&
				(isForeignMove(m, t, n) || !slices.ContainsFunc(planned.Replicas, isGone))
		}
		// A report may be older than the end of a move. If the moved replica still counted on its old
		// broker, more replicas would leave a full disk than need to.
		for id, u := range usage {
			if !m.Active(id) { // its report is never renewed
				continue
			}
			for n, size := range u.Sizes[topicID] {
				if p := t.Partition(n); p != nil && !slices.Contains(p.Replicas, id) {
					planned := &partitions[n]
					planned.Size = max(planned.Size, size)
					planned.Copies = append(planned.Copies, balance.Copy{Broker: id, Dir: -1, Health: balance.Lagging, Size: size})
				}
			}
		}
		cluster.Topics = append(cluster.Topics, balance.Topic{Name: t.Name, Partitions: partitions,
			MinISR: minISROf(m, t, defaults), Shrinks: c.followsCluster(t.Name)})
	}
	return cluster
}

func (c *Controller) diskPercent(m *Image) int {
	return int(c.topicLayers(m, nil).Int64("cluster.balance.max.disk.percent"))
}

// isRequested reports whether a partition's move drains a broker or raises the replication factor.
func isRequested(m *Image, p *Partition) bool {
	return len(p.Adding) > len(p.Removing) || slices.ContainsFunc(p.Removing, m.isLeaving)
}

// target returns the replicas that the partition has when its reassignment, if any, has ended.
func (p *Partition) target() []int32 { return exclude(p.Replicas, p.Removing...) }

// isForeignMove reports whether a partition that is being reassigned moves on behalf of a client.
// The growth of an internal topic has no mark.
func isForeignMove(m *Image, t *Topic, n int32) bool {
	_, internal := InternalTopics[t.Name]
	return !m.IsOwnMove(t, n) && (!internal || m.partitionsOf(t, placedKey).has(n))
}
