package controller

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/protocol"
)

// A broker reports hung or full directories and damaged replicas in each heartbeat. Such a sick
// replica steps back. The invariants:
//
//  1. A leader is replaced only by a healthier member of the ISR, so the election is clean, and no
//     sequence of reports with the same content moves a leadership back and forth.
//  2. A replica leaves the ISR only if min.insync.replicas healthier members stay, and may join it
//     under the opposite condition. So stepping back never rejects a write or removes the last member.
//  3. A replica leaves the eligible leader replicas only if it is blocked, and the leader can take
//     writes. Other damage does not keep it from catching up, and it may be needed as the next leader.
//  4. The reports are not stored in the metadata. A new controller has them after one heartbeat.
//  5. Until then a broker is unknown. It is elected after the healthy and before the sick ones, and nothing
//     is discarded because of it: no leadership, no place in the ISR, no eligibility and no replica.
//
// Differs from Kafka: a broker with a full disk stays in service and gives up its leaderships. Kafka takes the
// directory offline until a restart, and notices neither a hung disk nor damage.

// Sickness is what a broker's heartbeat says about its disks. The zero value is a healthy broker.
type Sickness struct {
	Hung [][16]byte `json:",omitempty"` // ids of log directories
	Full [][16]byte `json:",omitempty"`
	// Slow means that a disk may be about to count as hung. If all nodes share the disk, the first
	// of them to report the hang must not hand its work to the others. A hung disk that is not
	// slow is recovering: its replicas join no ISR yet, but give up nothing more.
	Slow    bool          `json:",omitempty"`
	Damaged []PartitionID `json:",omitempty"`
	// Blocked are the damaged replicas that cannot follow their leader, because they must not truncate
	// their damage while they can be elected. If it was never replicated, no repair ends that.
	Blocked []PartitionID `json:",omitempty"`
}

func (s *Sickness) any() bool { return len(s.Hung)+len(s.Full)+len(s.Damaged) > 0 }

// hasBadDisk reports whether a disk is hung or full. It accepts nil.
func (s *Sickness) hasBadDisk() bool { return s != nil && len(s.Hung)+len(s.Full) > 0 }

// AddTo adds the report to a heartbeat, unless it is empty.
func (s *Sickness) AddTo(q *kmsg.BrokerHeartbeatRequest) {
	if s.any() || s.Slow {
		tagged.SetJSON(&q.UnknownTags, protocol.SicknessTag, s)
	}
}

// sicknessOf returns the report in a heartbeat, or nil. ok is false if it is malformed.
func sicknessOf(q *kmsg.BrokerHeartbeatRequest) (s *Sickness, ok bool) {
	s, err := tagged.JSON[Sickness](&q.UnknownTags, protocol.SicknessTag)
	if s != nil {
		slices.SortFunc(s.Damaged, comparePartitionIDs)
		slices.SortFunc(s.Blocked, comparePartitionIDs)
	}
	return s, err == nil
}

func comparePartitionIDs(a, b PartitionID) int {
	return cmp.Or(compareUUID(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// severity orders replicas by how well they serve.
type severity int

const (
	healthy severity = iota
	damaged          // takes writes, and serves most offsets
	full             // serves reads
	hung
)

func (s severity) String() string {
	return [...]string{"is healthy", "has damaged replicas", "has a full disk", "has a hung disk"}[s]
}

// ofDir returns the severity of a directory of b. If the directory is not known, the best one
// counts.
func (s *Sickness) ofDir(b *Broker, dir protocol.UUID) severity {
	switch {
	case slices.Contains(s.Hung, [16]byte(dir)):
		return hung
	case slices.Contains(s.Full, [16]byte(dir)):
		return full
	case dir != DirUnassigned && dir != DirMigrating || len(b.LogDirs) == 0:
		return healthy
	}
	best := hung
	for _, d := range b.LogDirs {
		if d != dir {
			best = min(best, s.ofDir(b, d))
		}
	}
	return best
}

// reports has the last Sickness of each broker that has sent one.
type reports map[int32]*Sickness

func (r reports) set(broker int32, s *Sickness) {
	if s == nil {
		delete(r, broker)
	} else {
		r[broker] = s
	}
}

// rejectsReplicas reports whether no directory of a broker can take a new replica for now.
func (r reports) rejectsReplicas(b *Broker) bool {
	s := r[b.ID]
	return s != nil && s.ofDir(b, DirUnassigned) >= full
}

// healthyFirst orders the ISR of a new partition so that a sick broker does not become its leader.
// The broker leaves the ISR with its next heartbeat, if it can.
func (r reports) healthyFirst(m *Image, isr []int32) []int32 {
	i := slices.IndexFunc(isr, func(id int32) bool { return !r.rejectsReplicas(m.Broker(id)) })
	if i <= 0 {
		return isr
	}
	return slices.Concat(isr[i:], isr[:i])
}

// severityOf returns the severity of the replica on a broker.
func (c *partitionChange) severityOf(broker int32) severity {
	s, b := c.sick[broker], c.image.Broker(broker)
	if s == nil || b == nil {
		return healthy
	}
	worst := s.ofDir(b, c.old.directoryOf(broker))
	if c.isDamaged(broker) {
		worst = max(worst, damaged)
	}
	return worst
}

// isDamaged reports whether a broker's last heartbeat said that its replica awaits a repair.
func (c *partitionChange) isDamaged(broker int32) (is bool) {
	if s := c.sick[broker]; s != nil {
		_, is = slices.BinarySearchFunc(s.Damaged, PartitionID{c.topic, c.id}, comparePartitionIDs)
	}
	return is
}

// isUnknown reports whether a broker has sent this controller no heartbeat yet. severityOf and isDamaged
// then find nothing, which proves nothing.
func (c *partitionChange) isUnknown(broker int32) bool {
	s := c.sessions[broker]
	return s == nil || !s.hasReported
}

// isHealthier reports whether the replica on one broker can take over from that on another.
func (c *partitionChange) isHealthier(broker, than int32) bool {
	worse := c.severityOf(than)
	if s := c.sick[broker]; s != nil && s.Slow && worse == hung {
		return false
	}
	return c.severityOf(broker) < worse && c.acceptable(broker) && !c.isCutOff(broker)
}

// isDispensable reports whether the ISR has enough members that are healthier than a replica.
func (c *partitionChange) isDispensable(broker int32) bool {
	healthier := 0
	for _, r := range c.isr {
		if c.isHealthier(r, broker) && !c.isUnknown(r) {
			healthier++
		}
	}
	return healthier >= max(c.minISR, 1)
}

// healthiestLeader returns the healthiest replica that can lead without data loss. Among equal
// ones, it returns candidate, which must be such a replica, and then the first.
func (c *partitionChange) healthiestLeader(candidate int32) int32 {
	for _, r := range c.replicas {
		isProven := candidate != c.old.Leader && c.isUnknown(candidate) && !c.isUnknown(r) &&
			c.severityOf(r) == healthy && c.links.countCut(c.replicas, r) == 0
		if (isProven || len(c.sick) > 0 && c.isHealthier(r, candidate)) && c.isSafeLeader(r) {
			candidate = r
		}
	}
	return candidate
}

// stepBack moves the leaderships and ISR memberships of a broker's sick replicas to healthier ones, and
// ends the eligibility of its blocked replicas.
func (c *Controller) stepBack(m *Image, b *Broker) (records []Record) {
	s := c.sick[b.ID]
	if s == nil || !s.any() {
		return nil
	}
	e := c.elections(m)
	worst := healthy
	for topic := range m.Topics() {
		minISR := minISROf(m, topic, e.defaults)
		for id, p := range topic.Partitions {
			isEligible := p.Leader != noLeader && slices.Contains(p.ELR, b.ID)
			if !isEligible && (len(p.ISR) < 2 || !slices.Contains(p.ISR, b.ID)) {
				continue
			}
			change := e.changeOf(topic, int32(id))
			change.minISR = minISR
			change.election = electHealthiest
			severity := change.severityOf(b.ID)
			if severity == healthy || severity == hung && !s.Slow {
				continue
			}
			switch {
			case isEligible:
				_, isBlocked := slices.BinarySearchFunc(s.Blocked, PartitionID{topic.ID, int32(id)}, comparePartitionIDs)
				if !isBlocked || change.isUnknown(p.Leader) || change.severityOf(p.Leader) >= full {
					continue
				}
				change.targetELR = exclude(p.ELR, b.ID)
			case change.isDispensable(b.ID):
				change.isr = exclude(p.ISR, b.ID)
			case p.Leader != b.ID:
				continue
			}
			if rec := change.buildRecord(); rec != nil {
				records = append(records, rec)
				worst = max(worst, severity)
			}
		}
	}
	if len(records) > 0 {
		c.because("broker %d %s, so healthy replicas take over", b.ID, worst)
	}
	return records
}
