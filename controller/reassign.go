package controller

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/internal/report/balance"
	"weir/protocol"
)

func decimal(n int32) string { return strconv.Itoa(int(n)) }

// alterReassignments handles AlterPartitionReassignments (KIP-455). A reassignment has up to three
// steps: it adds the new replicas, waits until they are in sync, and removes the old ones. The last
// step happens when the leader's AlterPartition reports the new replicas in sync. In Weir's own
// moves, a replica may stay on a broker that could not get a new one.
func (c *Controller) alterReassignments(
	in Input, request *kmsg.AlterPartitionAssignmentsRequest, own bool,
) (*kmsg.AlterPartitionAssignmentsResponse, []Record) {
	response := request.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	response.AllowReplicationFactorChange = request.AllowReplicationFactorChange
	e := c.elections(in.Image)
	sameFactor := request.Version >= 1 && !request.AllowReplicationFactorChange
	var records []Record
	seen := map[*Partition]bool{}
	for i := range request.Topics {
		a := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		a.Topic = clone(request.Topics[i].Topic)
		topic := in.Image.Topic(a.Topic)
		for j := range request.Topics[i].Partitions {
			want := &request.Topics[i].Partitions[j]
			partition := topic.Partition(want.Partition)
			var rec *PartitionChangeRecord
			var o outcome
			switch {
			case topic == nil:
				o = outcome{
					protocol.UnknownTopicOrPartition,
					"Unable to find a topic named " + a.Topic + ".",
				}
			case partition == nil:
				o = outcome{
					protocol.UnknownTopicOrPartition,
					"Unable to find partition " + a.Topic + ":" + decimal(want.Partition) + ".",
				}
			case seen[partition]:
				o = outcome{
					protocol.InvalidRequest,
					"Partition " + a.Topic + ":" + decimal(want.Partition) + " is listed twice.",
				}
			case want.Replicas == nil && in.Image.hasSurplus(topic, want.Partition):
				rec, o = c.cancelToTarget(in.Image, topic, want.Partition)
			case want.Replicas == nil:
				rec, o = cancelReassignment(in.Image, e.defaults, topic, want.Partition)
			case own:
				if o = checkOwnMove(in.Image, topic, want.Partition, want.Replicas, sameFactor); !o.failed() {
					rec, o = e.startReassignment(topic, want.Partition, want.Replicas, true)
				}
			default:
				rec, o = e.changeReassignment(topic, want.Partition, want.Replicas,
					sameFactor)
			}
			seen[partition] = partition != nil
			if rec != nil {
				records = append(records, rec)
			}
			ap := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			ap.Partition = want.Partition
			ap.ErrorCode = int16(o.code)
			ap.ErrorMessage = o.messageOrNil()
			a.Partitions = append(a.Partitions, ap)
		}
		response.Topics = append(response.Topics, a)
	}
	if len(records) > MaxRecordsPerUserOp {
		return RefuseReassignments(request, tooManyRecords.code, tooManyRecords.message), nil
	}
	return response, records
}

func (p *Partition) isReassigning() bool { return len(p.Adding) > 0 || len(p.Removing) > 0 }

// IsReplacing reports whether a reassignment replaces exactly one replica. It ends when the successor
// joins the ISR, so the successor never becomes an eligible leader replica, and the leader may leave it
// out when it limits min.insync.replicas to the number of replicas.
func (p *Partition) IsReplacing() bool {
	return len(p.Adding) == 1 && len(p.Removing) == 1 && !slices.Contains(p.ELR, p.Adding[0])
}

// checkOwnMove validates a move that one of Weir's commands has planned.
func checkOwnMove(m *Image, t *Topic, id int32, want []int32, sameFactor bool) outcome {
	p := t.Partitions[id]
	if p.isReassigning() && isForeignMove(m, t, id) {
		return outcome{protocol.ReassignmentInProgress, "A client's reassignment of the partition is in progress."}
	}
	added := exclude(want, p.Replicas...)
	switch {
	case len(want) == 0 || len(slices.Compact(slices.Sorted(slices.Values(want)))) < len(want):
		return m.checkAssignment(want, 0)
	case sameFactor && len(want) != len(p.target()):
		return outcome{protocol.InvalidReplicationFactor, "The replication factor has changed since the plan."}
	case len(added) > 0:
		return m.checkAssignment(added, 0)
	}
	return outcome{}
}

// changeReassignment validates the wanted replicas, and starts the reassignment.
func (e elections) changeReassignment(t *Topic, id int32, want []int32, sameFactor bool) (*PartitionChangeRecord, outcome) {
	p := t.Partitions[id]
	if o := e.image.checkAssignment(want, 0); o.failed() {
		return nil, o
	}
	if have := len(p.target()); sameFactor && have != len(want) {
		return nil, outcome{
			protocol.InvalidReplicationFactor,
			"The replication factor is changed from " + strconv.Itoa(have) + " to " +
				strconv.Itoa(len(want)),
		}
	}
	return e.startReassignment(t, id, want, false)
}

// startReassignment starts a reassignment to the wanted replicas, or returns nil if nothing changes.
// Replicas that are to be removed stay at the end of the list until the new ones are in sync.
func (e elections) startReassignment(t *Topic, id int32, want []int32, own bool) (*PartitionChangeRecord, outcome) {
	p := t.Partitions[id]
	// Replicas that an earlier reassignment is still adding count as new. If the later reassignment
	// adds or removes none, Kafka keeps the lists of the earlier one, and then removes replicas
	// that the later one wants.
	removing := slices.Clone(exclude(p.Replicas, want...))
	adding := slices.Clone(exclude(want, exclude(p.Replicas, p.Adding...)...))
	if own {
		// An unfinished replica is dropped now, as by a cancel. As one more to remove, it would make the
		// move wait for all replicas that stay, and a later cancel would keep it.
		removing = exclude(removing, exclude(p.Adding, p.ISR...)...)
	}
	slices.Sort(removing)
	slices.Sort(adding)
	change := e.changeOf(t, id)
	change.minISR = minISROf(e.image, t, e.defaults)
	change.replicas = append(slices.Clone(want), removing...)
	change.removing, change.adding = removing, adding
	if change.removesRepairSource() {
		isAwaited := func(r int32) bool { return change.isUnknown(r) && change.acceptable(r) }
		if slices.ContainsFunc(want, isAwaited) {
			return nil, noHeartbeatYet
		}
		return nil, outcome{protocol.InvalidReplicaAssignment,
			"Unable to remove replicas of " + t.Name + ":" + decimal(id) + " because they may have the only " +
				"intact copy of damaged records. Repair them with weir cluster scrub, discard them, or keep " +
				"an intact replica instead; weir doctor names the damaged ones."}
	}
	return change.buildRecord(), outcome{}
}

// noHeartbeatYet ends with the broker's next heartbeat or with its session. Postpones waits for that.
var noHeartbeatYet = outcome{protocol.RequestTimedOut,
	"The new controller does not know yet whether the remaining replicas are intact. Repeat the request."}

// awaitsHeartbeats reports whether a request would delete replicas before the remaining ones have reported.
func (c *Controller) awaitsHeartbeats(in Input, q *kmsg.AlterPartitionAssignmentsRequest) bool {
	if !slices.ContainsFunc(in.Image.brokers, func(b *Broker) bool { return !b.Fenced && !c.sessions[b.ID].hasReported }) {
		return false
	}
	response, _ := c.alterReassignments(in, q, balance.IsAttached(&q.UnknownTags))
	return slices.ContainsFunc(response.Topics, func(t kmsg.AlterPartitionAssignmentsResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.AlterPartitionAssignmentsResponseTopicPartition) bool {
			return p.ErrorCode == int16(noHeartbeatYet.code)
		})
	})
}

// removesRepairSource reports whether the change ends a reassignment although a live replica that stays is
// damaged or unknown, and no member of the ISR that is known to be intact stays with it.
// An added replica does not count: its checkpoint may not prove
// that all of its records were committed (broker/internal/replication/partition/added.go).
//
// Differs from Kafka: a reassignment that would immediately leave only damaged replicas gets
// INVALID_REPLICA_ASSIGNMENT, and a move can wait for a repair. Kafka deletes the only intact copy.
func (c *partitionChange) removesRepairSource() bool {
	if len(c.removing) == 0 || !c.completesReassignment() {
		return false
	}
	mayBeDamaged := func(r int32) bool { return c.isDamaged(r) || c.isUnknown(r) }
	needsSource := func(r int32) bool { return mayBeDamaged(r) && c.acceptable(r) }
	isSource := func(r int32) bool {
		return !mayBeDamaged(r) && slices.Contains(c.isr, r) && !slices.Contains(c.adding, r)
	}
	staying := exclude(c.replicas, c.removing...)
	return slices.ContainsFunc(staying, needsSource) && !slices.ContainsFunc(staying, isSource)
}

// waitsForRepair reports whether the replica whose joining would end a move must stay out of the ISR.
// It waits only while a healthy replica that is to be removed holds its place there, so that waiting
// rejects no write, and while the damaged replica's disk can take the repair.
func (c *partitionChange) waitsForRepair() bool {
	if !c.removesRepairSource() || containsAll(c.old.ISR, c.isr) {
		return false
	}
	holdsPlace := func(r int32) bool { return slices.Contains(c.old.ISR, r) && c.severityOf(r) == healthy }
	canRepair := func(r int32) bool { return (c.severityOf(r) == damaged || c.isUnknown(r)) && c.acceptable(r) }
	return slices.ContainsFunc(c.removing, holdsPlace) &&
		slices.ContainsFunc(exclude(c.replicas, c.removing...), canRepair)
}

// cancelReassignment removes the replicas that were being added, and the surplus ones.
func cancelReassignment(
	m *Image, base *config.Topic, t *Topic, id int32, surplus ...int32,
) (*PartitionChangeRecord, outcome) {
	p := t.Partitions[id]
	if !p.isReassigning() {
		return nil, outcome{code: protocol.NoReassignmentInProgress}
	}
	change := newPartitionChange(m, t, id)
	change.election = electionOf(m, t, base)
	change.minISR = minISROf(m, t, base)
	dropped := slices.Concat(p.Adding, surplus)
	change.replicas = slices.Clone(exclude(p.Replicas, dropped...))
	change.isr = slices.Clone(exclude(p.ISR, dropped...))
	if len(change.replicas) == 0 {
		return nil, outcome{
			protocol.InvalidReplicaAssignment,
			"Invalid replica assignment: addingReplicas contains all replicas.",
		}
	}
	if len(change.isr) == 0 {
		if change.election != electUnclean {
			return nil, outcome{protocol.InvalidReplicaAssignment,
				"Unable to revert partition assignment for " + t.Name + ":" + decimal(id) +
					" because it would require an unclean leader election."}
		}
		change.isr = []int32{change.replicas[0]}
	}
	change.removing, change.adding = []int32{}, []int32{}
	return change.buildRecord(), outcome{}
}

// listReassignments handles ListPartitionReassignments (KIP-455).
func (c *Controller) listReassignments(in Input, q *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	image := in.Image
	r := q.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	if balance.IsAttached(&q.UnknownTags) {
		balance.Attach(&r.UnknownTags, c.balanceStatus(in))
	}
	add := func(t *Topic, ids []int32) {
		topic := kmsg.NewListPartitionReassignmentsResponseTopic()
		topic.Topic = t.Name
		for _, id := range ids {
			p := t.Partition(id)
			if p == nil || !p.isReassigning() {
				continue
			}
			ap := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
			ap.Partition = id
			ap.Replicas = p.Replicas
			ap.AddingReplicas = notNull(p.Adding)
			ap.RemovingReplicas = notNull(p.Removing)
			topic.Partitions = append(topic.Partitions, ap)
		}
		if len(topic.Partitions) > 0 {
			r.Topics = append(r.Topics, topic)
		}
	}
	if q.Topics == nil {
		for t := range image.Topics() {
			if slices.ContainsFunc(t.Partitions, (*Partition).isReassigning) {
				add(t, partitionIDs(len(t.Partitions)))
			}
		}
	}
	for i := range q.Topics {
		if t := image.Topic(q.Topics[i].Topic); t != nil {
			add(t, q.Topics[i].Partitions)
		}
	}
	return r
}
