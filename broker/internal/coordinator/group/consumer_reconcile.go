package group

import (
	"slices"

	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// reconcileMember moves the member as far towards its target as possible. If reported is set, the
// request contained the partitions of the member, and owned has them.
func (o *change) reconcileMember(
	epoch int32, target assignor.Assignment, owned []topicPartitions, reported bool,
) {
	if !o.subscribed && o.next.isReconciled(epoch) {
		return
	}
	r := reconciliation{
		change:   o,
		member:   o.next,
		epoch:    epoch,
		target:   target,
		owned:    owned,
		reported: reported,
	}
	next := r.nextMember()
	if next == o.next {
		return
	}
	if next.epoch == o.next.epoch && next.previousEpoch == o.next.previousEpoch &&
		next.state == o.next.state &&
		equalOwned(next.assigned, o.next.assigned) && equalOwned(next.revoking, o.next.revoking) {
		return
	}
	o.next = next
	o.appendMember(typeConsumerCurrent, next.id, next.currentValue())
	if next.classic != nil {
		return
	}
	k := timer(timerConsumerRebalance, o.group.id, next.id)
	if next.state == memberUnrevoked {
		o.setTimer(k, o.now+int64(next.rebalanceMs))
	} else {
		o.cancelTimer(k)
	}
}

// reconciliation is one step of one member. It does what Kafka's CurrentAssignmentBuilder does.
type reconciliation struct {
	change   *change
	member   *consumerMember
	epoch    int32
	target   assignor.Assignment
	owned    []topicPartitions
	reported bool

	subscribed []assignor.TopicID
}

func (r *reconciliation) nextMember() *consumerMember {
	switch r.member.state {
	case memberStable:
		if r.member.epoch != r.epoch {
			return r.advanceToTarget()
		}
		return r.revokeUnsubscribed()
	case memberUnrevoked:
		if !r.mayStillRead(r.member.revoking) {
			return r.advanceToTarget()
		}
		if r.change.subscribed {
			return r.revokeUnsubscribed()
		}
		return r.member
	}
	// The state is UNRELEASED, or one of a later version of Kafka. The latter continues from the
	// assigned partitions.
	return r.advanceToTarget()
}

// mayStillRead reports whether the member may still read a partition of list.
func (r *reconciliation) mayStillRead(list []topicPartitions) bool {
	if !r.reported {
		return true
	}
	for _, tp := range r.owned {
		if i, ok := findTopic(list, tp.topic); ok {
			for _, p := range tp.partitions {
				if _, ok := slices.BinarySearch(list[i].partitions, p); ok {
					return true
				}
			}
		}
	}
	return false
}

func (r *reconciliation) subscribesTo(id protocol.UUID) bool {
	if r.subscribed == nil {
		r.subscribed = topicIDs(r.change.machine.metadata, r.member.topics,
			r.change.group.resolved[*r.member.regex].topics)
	}
	_, ok := slices.BinarySearchFunc(r.subscribed, id,
		func(a assignor.TopicID, id protocol.UUID) int {
			return slices.Compare(a[:], id[:])
		})
	return ok
}

// memberWith returns the member after the step.
func (r *reconciliation) memberWith(
	state int8, epoch int32, assigned, revoking []topicPartitions,
) *consumerMember {
	next := *r.member
	next.state = state
	next.previousEpoch = r.member.epoch
	next.epoch = epoch
	next.assigned = assigned
	next.revoking = revoking
	return &next
}

// revokeUnsubscribed revokes the topics that the member no longer subscribes to. This does not need
// a new target.
func (r *reconciliation) revokeUnsubscribed() *consumerMember {
	var keep []topicPartitions
	var revoke []ownedPartition
	for _, tp := range r.member.assigned {
		if r.subscribesTo(tp.topic) {
			keep = append(keep, tp)
			continue
		}
		revoke = appendOwned(revoke, tp)
	}
	if len(revoke) == 0 {
		return r.member
	}
	for _, tp := range r.member.revoking {
		revoke = appendOwned(revoke, tp)
	}
	slices.SortStableFunc(revoke, compareOwned)
	if gone := groupByTopic(revoke); r.mayStillRead(gone) {
		return r.memberWith(memberUnrevoked, r.member.epoch, keep, gone)
	}
	return r.memberWith(r.member.state, r.member.epoch, keep, r.member.revoking)
}

func appendOwned(flat []ownedPartition, tp topicPartitions) []ownedPartition {
	for i, p := range tp.partitions {
		flat = append(flat, ownedPartition{partitionID{tp.topic, p}, tp.epochs[i]})
	}
	return flat
}

// advanceToTarget moves the member to the target. It first revokes the partitions that are not part
// of the target, at the old epoch. Then it adds the partitions that no other member has.
func (r *reconciliation) advanceToTarget() *consumerMember {
	var keep, revoke, add []ownedPartition
	unreleased := false
	for _, tp := range r.member.assigned {
		var want []int32
		if r.subscribesTo(tp.topic) {
			want = r.target.PartitionsOf(assignor.TopicID(tp.topic))
		}
		for i, p := range tp.partitions {
			o := ownedPartition{partitionID{tp.topic, p}, tp.epochs[i]}
			if _, ok := slices.BinarySearch(want, p); ok {
				keep = append(keep, o)
			} else {
				revoke = append(revoke, o)
			}
		}
	}
	for _, tp := range r.target {
		if !r.subscribesTo(tp.Topic) {
			continue
		}
		for _, p := range tp.Partitions {
			o := ownedPartition{partitionID{tp.Topic, p}, r.epoch}
			switch {
			case hasPartition(r.member.assigned, o.partitionID):
			case r.change.group.owners[o.partitionID] > 0 &&
				!hasPartition(r.member.revoking, o.partitionID):
				unreleased = true
			default:
				add = append(add, o)
			}
		}
	}
	if len(revoke) > 0 {
		if list := groupByTopic(revoke); r.mayStillRead(list) {
			return r.memberWith(memberUnrevoked, r.member.epoch, groupByTopic(keep), list)
		}
	}
	keep = append(keep, add...)
	slices.SortFunc(keep, compareOwned)
	state := memberStable
	if unreleased {
		state = memberUnreleased
	}
	return r.memberWith(state, r.epoch, groupByTopic(keep), nil)
}

func hasPartition(list []topicPartitions, id partitionID) bool {
	i, ok := findTopic(list, id.topic)
	if !ok {
		return false
	}
	_, ok = slices.BinarySearch(list[i].partitions, id.partition)
	return ok
}
