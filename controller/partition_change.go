package controller

import (
	"slices"

	"weir/protocol"
)

// election says which replicas may be elected.
type election int

const (
	electOnline     election = iota // any replica in the ISR
	electPreferred                  // the first replica, if it is in the ISR
	electUnclean                    // any live replica if there is no other, which can lose records
	electHealthiest                 // the leader, unless a healthier replica is in the ISR
)

const noLeader int32 = -1

// partitionChange computes every change of a partition's state. Set the wanted state, and
// buildRecord returns the record that leads there, including an election if one is needed. It
// follows Kafka's PartitionChangeBuilder.
type partitionChange struct {
	image      *Image
	topic      protocol.UUID
	id         int32
	old        *Partition
	acceptable func(broker int32) bool // the broker is active and the replica's directory online
	sick       reports
	sessions   map[int32]*session
	links      links
	election   election
	minISR     int
	elr        bool    // eligible leader replicas (KIP-966) are enabled
	unclean    []int32 // brokers that restarted after an unclean shutdown
	longest    int32   // the replica that leads if none is complete, or noLeader
	successor  int32   // the replica to which the leader hands over, or noLeader
	// mayEmptyISR lets the last member leave the ISR even without eligible leader replicas.
	mayEmptyISR bool
	// isLongestComplete is set if longest was compared with a complete replica, so that its election loses nothing.
	isLongestComplete bool

	isr, replicas, removing, adding []int32
	targetELR                       []int32
	recovering                      bool
	// New directories of replicas, by broker.
	dirs map[int32]protocol.UUID
}

// newPartitionChange starts a change that keeps the partition's current state.
func newPartitionChange(m *Image, topic *Topic, id int32) *partitionChange {
	p := topic.Partitions[id]
	c := &partitionChange{
		image:      m,
		topic:      topic.ID,
		id:         id,
		old:        p,
		isr:        p.ISR,
		replicas:   p.Replicas,
		removing:   p.Removing,
		adding:     p.Adding,
		targetELR:  p.ELR,
		recovering: p.Recovering,
		longest:    noLeader,
		successor:  noLeader,
		elr:        m.Feature(ELRVersion) > 0,
	}
	c.acceptable = c.acceptableIf(m.Active)
	return c
}

// acceptableIf returns the condition for leaders: the broker is active and the replica's directory
// is online.
func (c *partitionChange) acceptableIf(active func(int32) bool) func(int32) bool {
	return func(r int32) bool {
		if !active(r) {
			return false
		}
		b := c.image.Broker(r)
		return b != nil && b.hasOnlineDir(c.old.directoryOf(r))
	}
}

// directoryOf returns the log directory of a broker's replica.
func (p *Partition) directoryOf(broker int32) protocol.UUID {
	if i := slices.Index(p.Replicas, broker); i >= 0 && i < len(p.Directories) {
		return p.Directories[i]
	}
	return DirMigrating
}

// buildRecord returns the record, or nil if nothing changes.
func (c *partitionChange) buildRecord() *PartitionChangeRecord {
	rec := &PartitionChangeRecord{
		PartitionID:         c.id,
		TopicID:             c.topic,
		Leader:              NoLeaderChange,
		LeaderRecoveryState: -1,
	}
	if c.completesReassignment() {
		c.isr, c.replicas = exclude(c.isr, c.removing...), exclude(c.replicas, c.removing...)
		c.removing, c.adding = []int32{}, []int32{}
	}
	c.populateELR()
	c.electLeader(rec)
	if rec.Leader == NoLeaderChange && !containsAll(c.replicas, c.old.Replicas) {
		rec.Leader = c.old.Leader // increases the leader epoch, which fences the removed replicas
	}
	c.recordELR(rec)
	// Without ELR, the last member stays in the ISR although it does not lead: no other replica has
	// all records.
	if rec.ISR == nil && (len(c.isr) > 0 || c.elr || c.mayEmptyISR) &&
		!slices.Equal(c.isr, c.old.ISR) {
		rec.ISR = notNull(c.isr)
	}
	c.recordLastLeader(rec)
	c.recordAssignment(rec)
	if c.recovering != c.old.Recovering {
		rec.LeaderRecoveryState = 0
		if c.recovering {
			rec.LeaderRecoveryState = 1
		}
	}
	if rec.noOp() {
		return nil
	}
	return rec
}

func (m *PartitionChangeRecord) noOp() bool {
	return m.ISR == nil && m.Leader == NoLeaderChange && m.Replicas == nil && m.Removing == nil &&
		m.Adding == nil &&
		m.LeaderRecoveryState == -1 && m.ELR == nil && m.LastELR == nil && m.Directories == nil
}

// completesReassignment reports whether a reassignment ends because all added replicas are in sync. As
// in Kafka, replicas that stay may be out of sync, unless the partition loses more replicas than it gets.
func (c *partitionChange) completesReassignment() bool {
	if len(c.removing) == 0 && len(c.adding) == 0 {
		return false
	}
	isr, replicas := exclude(c.isr, c.removing...), exclude(c.replicas, c.removing...)
	fewer := len(c.adding) < len(c.removing)
	return len(isr) > 0 && containsAll(isr, c.adding) && (!fewer || containsAll(isr, replicas))
}

func (c *partitionChange) populateELR() {
	if !c.elr {
		return
	}
	if len(c.isr) >= c.minISR {
		c.targetELR = []int32{}
		return
	}
	elr := exclude(exclude(c.targetELR, c.isr...), c.unclean...)
	for _, r := range exclude(exclude(c.old.ISR, c.isr...), c.unclean...) {
		if !slices.Contains(elr, r) {
			elr = append(elr, r)
		}
	}
	for _, r := range elr {
		if !slices.Contains(c.replicas, r) { // removed by a completed or cancelled reassignment
			elr = exclude(elr, r)
		}
	}
	c.targetELR = elr
}

// isSafeLeader reports whether a replica can become leader without data loss.
func (c *partitionChange) isSafeLeader(r int32) bool {
	in := slices.Contains(c.isr, r) || len(c.isr) == 0 && slices.Contains(c.targetELR, r)
	return in && c.acceptable(r)
}

// chooseLeader returns the new leader, and whether electing it can lose records.
func (c *partitionChange) chooseLeader() (chooseLeader int32, unclean bool) {
	if c.isSafeLeader(c.successor) {
		return c.successor, false
	}
	if c.election == electPreferred && len(c.replicas) > 0 && c.isSafeLeader(c.replicas[0]) &&
		c.severityOf(c.replicas[0]) <= c.severityOf(c.old.Leader) &&
		c.links.objection(c.replicas, c.old.Leader, c.replicas[0]) == nil {
		return c.replicas[0], false
	}
	if c.isSafeLeader(c.old.Leader) {
		if c.election == electHealthiest {
			return c.healthiestLeader(c.old.Leader), false
		}
		return c.old.Leader, false
	}
	for _, r := range c.links.reachableFirst(c.replicas, c.replicas) {
		if c.isSafeLeader(r) {
			return c.healthiestLeader(r), false
		}
	}
	if c.longest != noLeader {
		return c.longest, true
	}
	if c.election == electUnclean && c.defersUnclean() {
		return noLeader, false
	}
	// This is the balanced recovery of KIP-966. Kafka 3.9 elects the last leader even if it is
	// down, which leaves the partition unavailable. The last leader may have lost records that
	// another replica has, so the partition waits for the longest one where it can.
	if len(c.isr) == 0 && len(c.targetELR) == 0 &&
		(c.election == electUnclean || len(c.old.Replicas) <= 1) {
		last := c.old.lastElected()
		// A reassignment may have removed the replica of the last leader.
		if slices.Contains(c.replicas, last) && c.acceptable(last) {
			return last, true
		}
	}
	if c.election == electUnclean {
		for _, r := range c.replicas {
			if c.acceptable(r) {
				return r, true
			}
		}
	}
	return noLeader, false
}

func (c *partitionChange) electLeader(rec *PartitionChangeRecord) {
	leader, unclean := c.chooseLeader()
	if leader == c.old.Leader {
		return
	}
	rec.Leader = leader
	switch {
	case leader != noLeader && slices.Contains(c.targetELR, leader):
		c.isr, c.targetELR = []int32{leader}, exclude(c.targetELR, leader)
		if len(c.isr) >= c.minISR { // one replica is enough, so the others are no longer eligible
			c.targetELR = []int32{}
		}
	case leader == c.longest && c.isLongestComplete:
		c.isr = []int32{leader}
	case unclean:
		rec.ISR = []int32{leader}
		if !c.old.Recovering {
			rec.LeaderRecoveryState = 1
			c.recovering = true
		}
	}
}

func (c *partitionChange) recordELR(rec *PartitionChangeRecord) {
	if rec.ISR != nil || !c.elr { // an unclean election resets the eligible replicas
		c.targetELR = []int32{}
	}
	if !slices.Equal(c.targetELR, c.old.ELR) {
		rec.ELR = notNull(c.targetELR)
	}
}

// recordLastLeader records the last leader in LastELR while no replica can lead.
func (c *partitionChange) recordLastLeader(rec *PartitionChangeRecord) {
	last, leader := c.old.LastELR, c.old.Leader
	if leader == noLeader && len(c.old.ISR) == 1 {
		leader = c.old.ISR[0] // the state when ELR was enabled; Kafka then has no candidate at all
	}
	switch {
	case c.elr && rec.ISR != nil && len(rec.ISR) == 0 && (len(last) != 1 || last[0] != leader):
		if leader != noLeader {
			rec.LastELR = []int32{leader}
		}
	case len(last) > 0 && (rec.Leader >= 0 || c.old.Leader != noLeader && rec.Leader != noLeader):
		rec.LastELR = []int32{}
	}
}

func (c *partitionChange) recordAssignment(rec *PartitionChangeRecord) {
	if len(c.replicas) > 0 {
		dirs := c.old.Directories
		if len(c.dirs) > 0 || !slices.Equal(c.replicas, c.old.Replicas) {
			dirs = make([]protocol.UUID, len(c.replicas))
			for i, r := range c.replicas {
				dirs[i] = c.newDirectory(r)
			}
		}
		if dirs = c.assignSynced(rec, dirs); !slices.Equal(dirs, c.old.Directories) {
			rec.Directories = dirs
		}
		if !slices.Equal(c.replicas, c.old.Replicas) {
			rec.Replicas = c.replicas
		}
	}
	if !slices.Equal(c.removing, c.old.Removing) {
		rec.Removing = notNull(c.removing)
	}
	if !slices.Equal(c.adding, c.old.Adding) {
		rec.Adding = notNull(c.adding)
	}
}

// assignSynced gives the in-sync replicas that a recovery has left unassigned their broker's only directory. Such a
// broker reports none, and an unassigned replica would count as present on any directory, even an empty one.
func (c *partitionChange) assignSynced(rec *PartitionChangeRecord, dirs []protocol.UUID) []protocol.UUID {
	isLed := rec.Leader >= 0 || rec.ISR != nil && rec.Leader == NoLeaderChange && c.old.Leader >= 0
	if !isLed || !slices.Contains(dirs, DirUnassigned) {
		return dirs
	}
	dirs = slices.Clone(dirs)
	for i, d := range dirs {
		if r := c.replicas[i]; d == DirUnassigned && (r == rec.Leader || slices.Contains(rec.ISR, r)) {
			dirs[i] = c.image.defaultDir(r)
		}
	}
	return dirs
}

func (c *partitionChange) newDirectory(r int32) protocol.UUID {
	if d, ok := c.dirs[r]; ok {
		return d
	}
	if slices.Contains(c.old.Replicas, r) {
		return c.old.directoryOf(r)
	}
	return c.image.defaultDir(r)
}

// containsAll reports whether every element of b is in a.
func containsAll(a, b []int32) bool {
	for _, v := range b {
		if !slices.Contains(a, v) {
			return false
		}
	}
	return true
}

// exclude returns a without some elements, in the same order. It returns a itself if there is
// nothing to remove.
func exclude(a []int32, drop ...int32) []int32 {
	for i, v := range a {
		if !slices.Contains(drop, v) {
			continue
		}
		kept := slices.Clone(a[:i])
		for _, v := range a[i:] {
			if !slices.Contains(drop, v) {
				kept = append(kept, v)
			}
		}
		return notNull(kept)
	}
	return a
}
