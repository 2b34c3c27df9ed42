package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ChangeKind is what happened to a partition.
type ChangeKind string

// The kinds of changes. A change of the ISR is not reported separately if the same record changes
// the leader or the replicas.
const (
	MoveStarted     ChangeKind = "reassignment started"
	MoveCompleted   ChangeKind = "reassignment completed"
	MoveCancelled   ChangeKind = "reassignment cancelled"
	LeaderLost      ChangeKind = "partition has no leader"
	UncleanElection ChangeKind = "unclean leader election: records may be lost"
	StartedEmpty    ChangeKind = "partition starts empty: no replica has its records"
	StartedShorter  ChangeKind = "partition continues with its longest remaining replica: records may be lost"
	LeaderChanged   ChangeKind = "leader changed"
	ISRShrank       ChangeKind = "ISR shrank"
	ISRExpanded     ChangeKind = "ISR expanded"
)

// Change is a change of a partition's leader, ISR or replicas, for the operator's log.
type Change struct {
	Kind      ChangeKind
	Reason    string // names no partition, so that changes with the same cause can be summarised
	Topic     string
	Partition int32
	Old, New  *Partition
	Planned   bool // the balancer has chosen this move, so it is never summarised
}

// because sets the reason for the records of the current decision. Without it, Explain derives a
// reason from the request. The reason is logged, and never stored in the metadata.
func (c *Controller) because(format string, args ...any) { c.reason = fmt.Sprintf(format, args...) }

// Explain returns the changes that the records of the latest decision cause, with their reasons. in
// is the Input of that decision. It returns only losses in a cluster with one broker, where partitions
// otherwise merely follow the broker's starts and stops.
func (c *Controller) Explain(in Input, records []Record) []Change {
	reason, planned := c.reason, c.planned
	losses := map[PartitionID]ChangeKind{}
	for _, p := range c.emptied {
		if losses[p.ID] = StartedEmpty; p.Partly {
			losses[p.ID] = StartedShorter
		}
	}
	c.reason, c.planned, c.emptied = "", false, nil
	if len(records) == 0 || len(in.Image.brokers) < 2 && len(losses) == 0 {
		return nil
	}
	if reason == "" {
		reason = reasonOf(in.Request, records)
	}
	var changes []Change
	changed := map[PartitionID]*Partition{} // by earlier records of the batch
	for _, rec := range records {
		rec, ok := rec.(*PartitionChangeRecord)
		if !ok {
			continue
		}
		id, topic := PartitionID{rec.TopicID, rec.PartitionID}, in.Image.TopicByID(rec.TopicID)
		old := changed[id]
		if old == nil {
			old = topic.Partition(rec.PartitionID)
		}
		if old == nil { // the batch creates it
			continue
		}
		now := old.withChange(rec)
		changed[id] = now
		for _, kind := range kindsOf(old, now) {
			isMove := kind == MoveStarted || kind == MoveCompleted
			change := Change{cmp.Or(losses[id], kind), reason, topic.Name, rec.PartitionID, old, now, planned && isMove}
			if reason == "" {
				change.Reason = replicationReason(old, now)
			}
			changes = append(changes, change)
		}
	}
	return changes
}

func kindsOf(old, now *Partition) (kinds []ChangeKind) {
	wasMoving, isMoving := len(old.Adding)+len(old.Removing) > 0, len(now.Adding)+len(now.Removing) > 0
	switch {
	case isMoving:
		if !slices.Equal(old.Adding, now.Adding) || !slices.Equal(old.Removing, now.Removing) {
			kinds = append(kinds, MoveStarted)
		}
	case wasMoving && slices.Equal(now.Replicas, exclude(old.Replicas, old.Adding...)):
		kinds = append(kinds, MoveCancelled)
	case wasMoving || !slices.Equal(old.Replicas, now.Replicas):
		kinds = append(kinds, MoveCompleted)
	}
	switch {
	case now.Leader != old.Leader && now.Leader == noLeader:
		return append(kinds, LeaderLost)
	case now.Leader != old.Leader && !slices.Contains(old.ISR, now.Leader) &&
		!slices.Contains(old.ELR, now.Leader) && now.Recovering:
		return append(kinds, UncleanElection)
	case now.Leader != old.Leader:
		return append(kinds, LeaderChanged)
	case len(kinds) > 0:
		return kinds
	case !containsAll(now.ISR, old.ISR):
		return append(kinds, ISRShrank)
	case !containsAll(old.ISR, now.ISR):
		return append(kinds, ISRExpanded)
	}
	return nil
}

// reasonOf returns why a request causes its records. It returns "" for AlterPartition, where each
// partition has its own reason.
func reasonOf(request kmsg.Request, records []Record) string {
	switch q := request.(type) {
	case nil:
		return "the controller's own decision"
	case *ClientRequest:
		if q.Client.User == "" {
			return reasonOf(q.Request, records)
		}
		return reasonOf(q.Request, records) + " from " + q.Client.User
	case *kmsg.AlterPartitionRequest:
		return ""
	case *kmsg.BrokerRegistrationRequest:
		return fmt.Sprintf("broker %d restarted", q.BrokerID)
	case *kmsg.UnregisterBrokerRequest:
		return fmt.Sprintf("broker %d was unregistered", q.BrokerID)
	case *kmsg.AssignReplicasToDirsRequest:
		return fmt.Sprintf("broker %d has the replica in an offline log directory", q.BrokerID)
	case *kmsg.BrokerHeartbeatRequest:
		return heartbeatReason(q, records)
	case *kmsg.AlterPartitionAssignmentsRequest:
		return "AlterPartitionReassignments request"
	}
	return kmsg.NameForKey(request.Key()) + " request"
}

func heartbeatReason(q *kmsg.BrokerHeartbeatRequest, records []Record) string {
	for _, rec := range records {
		switch rec, ok := rec.(*BrokerRegistrationChangeRecord); {
		case !ok:
		case rec.Fenced < 0:
			return fmt.Sprintf("broker %d is online", q.BrokerID)
		case rec.ShuttingDown > 0, rec.Fenced > 0 && q.WantShutdown:
			return fmt.Sprintf("broker %d is shutting down", q.BrokerID)
		case rec.Fenced > 0:
			return fmt.Sprintf("broker %d asked to be fenced", q.BrokerID)
		case rec.LogDirs != nil:
			return fmt.Sprintf("a log directory of broker %d is offline", q.BrokerID)
		}
	}
	return fmt.Sprintf("broker %d reported the state of its logs", q.BrokerID)
}

// replicationReason returns why a leader has changed its ISR.
func replicationReason(old, now *Partition) string {
	if added := exclude(now.ISR, old.ISR...); len(added) > 0 {
		return fmt.Sprintf("broker %d caught up", added[0])
	}
	if removed := exclude(old.ISR, now.ISR...); len(removed) > 0 {
		return fmt.Sprintf("broker %d fell behind", removed[0])
	}
	return fmt.Sprintf("broker %d reported its ISR", old.Leader)
}
