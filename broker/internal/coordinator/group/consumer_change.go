package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// change is a heartbeat or join of one member in progress. It has the unchanged group, the member
// before and after the request, and the decisions so far. Each decision adds records. The group
// changes when they are replayed.
type change struct {
	consumerStep
	client     Client
	reason     *string       // why a classic member joins, or nil
	oldClassic *classicGroup // the classic group that this operation upgrades, or nil

	// old is the member before the request. A new member has an empty one, and a member that
	// replaces a static member has a copy of that.
	old      *consumerMember
	next     *consumerMember // the member after the request
	known    bool            // whether old is in the group
	replaced *consumerMember // the static member that it replaces, or nil

	epoch      int32 // epoch of the group after this operation
	subscribed bool  // whether names or regular expression have changed
	regexTimer bool  // whether regular expressions must be resolved
}

// checkSize refuses a change whose records do not fit into one batch. The coordinator would refuse
// them too, but only after the members of a classic group that is upgraded have lost their timers.
func (o *change) checkSize() *refusal {
	if len(o.effects.Records) == 0 || o.machine.cfg.MaxBatchBytes == nil {
		return nil
	}
	if limit := o.machine.cfg.MaxBatchBytes(); limit > 0 &&
		coordinator.BatchBytes(o.effects.Records) > limit {
		return refuse(protocol.UnknownServerError,
			"The records of group %s do not fit in a batch of %d bytes, the max.message.bytes of "+
				"its topic.", o.group.id, limit)
	}
	return nil
}

// applySideEffects applies the effects that must not occur if the request is refused.
func (o *change) applySideEffects() {
	if o.epoch > o.group.epoch {
		cause, member := changeCause(o.next.identity(), !o.known, o.subscribed,
			equalText(o.old.assignor, o.next.assignor))
		o.noteChange(o.group.id, o.epoch, cause, member, o.reason)
	}
	if o.oldClassic != nil {
		o.endClassicRequests()
	}
	if o.regexTimer {
		o.machine.resolving[o.group.id] = o.client.MayDescribe
		o.setTimer(timer(timerConsumerRegex, o.group.id, ""), o.now)
	}
}

// openGroup finds the group. It creates one if the member joins.
func (o *change) openGroup(id string, create bool) *refusal {
	g := o.machine.groups[id]
	switch {
	case g != nil && g.consumer != nil:
		o.group = g.consumer
		return nil
	case !create && o.machine.dropped[id]:
		return refuseDropped(id)
	case !create && g == nil:
		return refuse(protocol.GroupIDNotFound, "Consumer group %s not found.", id)
	case !create, g != nil && (g.share != nil || g.streams != nil):
		return refuse(protocol.GroupIDNotFound, "Group %s is not a consumer group.", id)
	case g == nil || g.classic == nil || g.classic.empty():
		o.group = newConsumerGroup(id)
		if g != nil && g.metadata != nil {
			o.deleteClassic(id)
		}
		if g != nil && g.classic != nil {
			o.oldClassic = g.classic // empty, but may have timers
		}
		return nil
	}
	return o.upgradeClassic(g)
}

// checkCapacity enforces group.consumer.max.size. Existing members and returning static members can
// always join.
func (o *change) checkCapacity(memberID string, instanceID *string) *refusal {
	if o.group.staticMember(instanceID) != nil {
		return nil
	}
	if most := int(o.machine.cfg.ConsumerMaxSize); len(o.group.members) >= most &&
		(memberID == "" || o.group.member(memberID) == nil) {
		return refuse(protocol.GroupMaxSizeReached,
			"The consumer group has reached its maximum capacity of %d members.", most)
	}
	return nil
}

// openMember finds or creates the member. It does not check the epoch of classic members.
func (o *change) openMember(
	id string, instanceID *string, epoch int32, owned []kmsg.ConsumerGroupHeartbeatRequestTopic,
	classic bool,
) *refusal {
	join := epoch == epochJoin
	if instanceID != nil {
		return o.openStatic(id, *instanceID, epoch, owned, join, classic)
	}
	o.old = o.group.member(id)
	if o.known = o.old != nil; !o.known {
		if !join {
			return refuse(protocol.UnknownMemberID, "Member %s is not a member of group %s.", id,
				o.group.id)
		}
		o.old = newConsumerMember(id)
	}
	return checkEpoch(o.old, epoch, owned, classic)
}

func (o *change) openStatic(
	id, instanceID string, epoch int32, owned []kmsg.ConsumerGroupHeartbeatRequestTopic,
	join, classic bool,
) *refusal {
	there := o.group.staticMember(&instanceID)
	switch {
	case join && there == nil:
		if o.old = o.group.member(id); o.old == nil {
			o.old = newConsumerMember(id)
			return nil
		}
		o.known = true
		return nil
	case join && !classic && there.id == id && there.classic == nil && there.epoch != epochStaticLeave:
		// The member repeats its own join, after a lost response or after it was fenced.
	case join:
		if !classic && there.classic == nil && there.epoch != epochStaticLeave {
			return refuse(protocol.UnreleasedInstanceID,
				"Static member %s with instance id %s cannot join the group because the "+
					"instance id is owned by %s member.", id, instanceID, there.id)
		}
		o.replaceStatic(there, id)
		return nil
	case there == nil:
		return refuse(protocol.UnknownMemberID, "Instance id %s is unknown.", instanceID)
	case there.id != id:
		return refuseFenced(there, id, instanceID)
	}
	o.old = there
	o.known = true
	return checkEpoch(there, epoch, owned, classic)
}

func refuseFenced(there *consumerMember, id, instanceID string) *refusal {
	return refuse(protocol.FencedInstanceID,
		"Static member %s with instance id %s was fenced by member %s.", id, instanceID, there.id)
}

// replaceStatic replaces a static member by the member id. The new member has the same subscription
// and partitions, and starts at epoch 0.
func (o *change) replaceStatic(there *consumerMember, id string) {
	heir := *there
	heir.id = id
	heir.epoch = 0
	heir.previousEpoch = 0
	o.old = &heir
	o.replaced = there
	o.known = true
	o.removeMember(there.id)
	o.appendMember(typeConsumerMember, id, &heir.consumerMemberValue)
	o.appendMember(typeConsumerTargetMember, id,
		&consumerTargetMemberValue{fromAssignment(o.group.targets[there.id])})
	o.appendMember(typeConsumerCurrent, id, heir.currentValue())
}

// currentValue returns the value of the member's record of type 8.
func (m *consumerMember) currentValue() *consumerCurrentValue {
	return &consumerCurrentValue{
		epoch:             m.epoch,
		previousEpoch:     m.previousEpoch,
		state:             m.state,
		assigned:          m.assigned,
		pendingRevocation: m.revoking,
	}
}

// checkEpoch checks the epoch of a member. Classic members have none. A member may send its
// previous epoch if it did not receive the last response. It then must not report more partitions
// than it is assigned.
func checkEpoch(
	m *consumerMember, epoch int32, owned []kmsg.ConsumerGroupHeartbeatRequestTopic, classic bool,
) *refusal {
	switch {
	case m.state > memberUnreleased && (owned == nil || len(owned) > 0):
		return refuse(protocol.FencedMemberEpoch,
			"The consumer group member is in a unknown state. The member must abandon all its "+
				"partitions and rejoin.")
	case classic:
		return nil
	case epoch == epochJoin || epoch == m.epoch:
		return nil
	case epoch > m.epoch:
		return refuse(protocol.FencedMemberEpoch,
			"The consumer group member has a greater member epoch (%d) than the one known by the "+
				"group coordinator (%d). The member must abandon all its partitions and rejoin.",
			epoch, m.epoch)
	case epoch == m.previousEpoch && owned != nil &&
		containsPartitions(m.assigned, reportedPartitions(owned)):
		return nil
	}
	return refuse(protocol.FencedMemberEpoch,
		"The consumer group member has a smaller member epoch (%d) than the one known by the "+
			"group coordinator (%d). The member must abandon all its partitions and rejoin.", epoch,
		m.epoch)
}

// containsPartitions reports whether list has all partitions of part.
func containsPartitions(list, part []topicPartitions) bool {
	for _, tp := range part {
		i, ok := findTopic(list, tp.topic)
		if !ok {
			return false
		}
		for _, p := range tp.partitions {
			if _, ok := slices.BinarySearch(list[i].partitions, p); !ok {
				return false
			}
		}
	}
	return true
}

// updateMember creates next from old.
func (o *change) updateMember(set func(v *consumerMemberValue)) {
	next := *o.old
	set(&next.consumerMemberValue)
	o.next = &next
	o.group.shareTopics(o.next)
}

func equalText(a, b *string) bool {
	return a == b || a != nil && b != nil && *a == *b
}

func (v *consumerMemberValue) equal(w *consumerMemberValue) bool {
	return equalText(v.instanceID, w.instanceID) && equalText(v.rackID, w.rackID) &&
		v.clientID == w.clientID && v.clientHost == w.clientHost &&
		slices.Equal(v.topics, w.topics) && equalText(v.regex, w.regex) &&
		v.rebalanceMs == w.rebalanceMs &&
		equalText(v.assignor, w.assignor) && v.classic.equal(w.classic)
}

func (v *consumerClassicValue) equal(w *consumerClassicValue) bool {
	if v == nil || w == nil {
		return v == w
	}
	return v.sessionMs == w.sessionMs &&
		slices.EqualFunc(v.protocols, w.protocols, func(a, b classicProtocol) bool {
			return a.name == b.name && bytes.Equal(a.metadata, b.metadata)
		})
}

// updateSubscription writes the new subscription of the member. It also writes a new group epoch if
// the subscription or the topics need a new target.
func (o *change) updateSubscription() *refusal {
	names := false
	if !o.next.equal(&o.old.consumerMemberValue) {
		o.appendMember(typeConsumerMember, o.next.id, &o.next.consumerMemberValue)
		names = !slices.Equal(o.next.topics, o.old.topics)
	}
	regex, err := o.updateRegex()
	if err != nil {
		return err
	}
	o.subscribed = names || regex != regexSame
	bump := names || regex == regexResolved
	if o.next.classic != nil {
		bump = o.subscribed
	} else if o.preferredAssignor(o.group.votes) != o.preferredAssignor(o.newVotes()) {
		bump = true
	}
	o.epoch = o.group.epoch
	if !bump && o.group.checkedVersion == o.machine.metadata.Version() {
		return nil
	}
	hash := o.machine.metadataHash(maps.Keys(o.newTopics()))
	if bump || hash != o.group.metadataHash {
		o.epoch++
		o.appendGroup(typeConsumerMetadata, &consumerMetadataValue{o.epoch, hash})
	}
	o.group.checkedVersion = o.machine.metadata.Version()
	if o.group.legacyMetadata {
		o.appendGroup(typeConsumerPartition, nil)
	}
	return nil
}

// newTopics returns the topics of the group after the change.
func (o *change) newTopics() map[string]subscribers {
	if slices.Equal(o.old.topics, o.next.topics) && o.known &&
		equalText(o.old.regex, o.next.regex) {
		return o.group.topics
	}
	topics := maps.Clone(o.group.topics)
	if o.known {
		countNames(topics, o.old.topics, -1)
		if *o.old.regex != "" && *o.old.regex != *o.next.regex &&
			o.group.regexes[*o.old.regex] == 1 {
			countRegexMatches(topics, o.group.resolved[*o.old.regex].topics, -1)
		}
	}
	countNames(topics, o.next.topics, 1)
	return topics
}

func countNames(topics map[string]subscribers, names []string, by int32) {
	for _, t := range names {
		n := topics[t]
		n.names += by
		setTopic(topics, t, n)
	}
}

func countRegexMatches(topics map[string]subscribers, names []string, by int32) {
	for _, t := range names {
		n := topics[t]
		n.regexes += by
		setTopic(topics, t, n)
	}
}

// newVotes returns the requested assignors of all members after the change.
func (o *change) newVotes() map[string]int32 {
	var before *string
	if o.known {
		before = o.old.assignor
	}
	if equalText(before, o.next.assignor) {
		return o.group.votes
	}
	votes := maps.Clone(o.group.votes)
	if before != nil {
		addCount(&votes, *before, -1)
	}
	if o.next.assignor != nil {
		addCount(&votes, *o.next.assignor, 1)
	}
	return votes
}

// preferredAssignor returns the assignor that most members request. If several have the same
// number, the first one in the configuration wins.
func (s consumerStep) preferredAssignor(votes map[string]int32) string {
	best := ""
	for _, name := range s.machine.cfg.ConsumerAssignors {
		if _, known := assignor.ByName[name]; known && (best == "" || votes[name] > votes[best]) {
			best = name
		}
	}
	return cmp.Or(best, "uniform")
}
