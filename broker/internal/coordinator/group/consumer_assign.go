package group

import (
	"bytes"
	"slices"

	"weir/broker/internal/coordinator/group/assignor"
)

// assignIfDue computes a new target if the epoch of the group has increased, and if
// consumer.assignment.interval.ms has passed since the last one. It returns the current target of
// the member.
func (o *change) assignIfDue() (epoch int32, target assignor.Assignment) {
	c := o.group
	interval := int64(o.machine.cfg.Group(c.id).ConsumerAssignmentMs)
	if c.assignmentEpoch >= o.epoch ||
		c.assignedAt != 0 && interval != 0 && isRecent(o.now, c.assignedAt, interval) {
		return c.assignmentEpoch, o.oldTarget()
	}
	spec, olds := o.assignorSpec()
	out := assignor.ByName[o.preferredAssignor(o.newVotes())](spec)
	for i, a := range out {
		id := spec.Members[i].ID
		if !olds[i] || !a.Equal(spec.Members[i].Target) {
			o.appendMember(typeConsumerTargetMember, id,
				&consumerTargetMemberValue{fromAssignment(a)})
		}
		if id == o.next.id {
			target = a
		}
	}
	o.appendGroup(typeConsumerTarget, &consumerTargetValue{epoch: o.epoch, timestamp: o.now})
	return o.epoch, target
}

func (o *change) oldTarget() assignor.Assignment {
	if o.replaced != nil {
		return o.group.targets[o.replaced.id]
	}
	return o.group.targets[o.next.id]
}

// assignorSpec returns the input for the assignor, after the change. The slice olds tells which
// members already have a target.
func (o *change) assignorSpec() (assignorSpec assignor.Spec, olds []bool) {
	assignorSpec.Partitions = o.machine.partitionCount
	members := make([]assignor.Member, 0, len(o.group.members)+1)
	olds = make([]bool, 0, len(o.group.members)+1)
	ids := subscriptionIDs{change: o, ids: map[subscriptionKey][]assignor.TopicID{}}
	addMember := func(m *consumerMember, targetOf string) {
		target, ok := o.group.targets[targetOf]
		members = append(members, assignor.Member{
			ID:         m.id,
			InstanceID: m.instanceID,
			Topics:     ids.topicIDs(m),
			Target:     target,
		})
		olds = append(olds, ok)
	}
	targetOf := o.next.id
	if o.replaced != nil {
		targetOf = o.replaced.id
	}
	added := false
	for _, m := range o.group.members {
		if !added && m.id >= o.next.id {
			addMember(o.next, targetOf)
			added = true
		}
		if m.id != o.next.id && (o.replaced == nil || m.id != o.replaced.id) {
			addMember(m, m.id)
		}
	}
	if !added {
		addMember(o.next, targetOf)
	}
	assignorSpec.Members = members
	return assignorSpec, olds
}

// subscriptionIDs converts subscriptions to topic ids. Members with the same subscription share a
// slice.
type subscriptionIDs struct {
	change *change
	ids    map[subscriptionKey][]assignor.TopicID
}

// subscriptionKey identifies a subscription by the slice that its members share.
type subscriptionKey struct {
	first *string
	n     int
	regex string
}

func (x *subscriptionIDs) topicIDs(m *consumerMember) []assignor.TopicID {
	k := subscriptionKey{n: len(m.topics), regex: *m.regex}
	if k.n > 0 {
		k.first = &m.topics[0]
	}
	ids, ok := x.ids[k]
	if !ok {
		ids = topicIDs(x.change.machine.metadata, m.topics,
			x.change.group.resolved[*m.regex].topics)
		x.ids[k] = ids
	}
	return ids
}

// topicIDs returns the ids of the topics of two lists in ascending order. It leaves out topics that
// do not exist.
func topicIDs(md Metadata, names, more []string) []assignor.TopicID {
	ids := make([]assignor.TopicID, 0, len(names)+len(more))
	for _, list := range [2][]string{names, more} {
		for _, name := range list {
			if id, ok := md.TopicID(name); ok {
				ids = append(ids, assignor.TopicID(id))
			}
		}
	}
	slices.SortFunc(ids, func(a, b assignor.TopicID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(ids)
}
