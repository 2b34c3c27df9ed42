package group

import (
	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// group is everything that belongs to one group id. At most one of classic, consumer, share and
// streams is set. A group that has only offsets has none of them. When a client asks for its
// members, it becomes an empty classic group.
type group struct {
	id string

	metadata []byte         // hard: value of the last GroupMetadata record, or nil
	offsets  offsets        // hard
	consumer *consumerGroup // hard, except for the fields marked as soft

	share   *shareGroup   // hard, except for the fields marked as soft
	streams *streamsGroup // hard, except for the fields marked as soft

	classic *classicGroup // soft: built from metadata

	// reconnectBy is when members that the previous coordinator knew have had the time to find
	// this one. It is soft state, and 0 for a group that had no members then.
	reconnectBy int64
}

// protocolGroup is a classic, consumer, share or streams group, as the operations for offsets and
// the admin operations use it.
type protocolGroup interface {
	// kind returns the group type in ListGroups: "classic", "consumer", "share" or
	// "streams".
	kind() string
	// typeName returns the protocol type: "consumer", "connect", or "" if no member has ever
	// joined.
	typeName() string
	stateName() string
	empty() bool
	// checkCommit reports whether the member may commit now. It also returns the check that each
	// partition must pass, or nil.
	checkCommit(
		memberID string, instanceID *string, generation int32, transactional bool, version int16,
	) (partitionCheck, protocol.Code)
	checkFetch(memberID *string, epoch int32) protocol.Code
	checkDelete() protocol.Code      // for offsets
	checkDeleteGroup() protocol.Code // for the whole group
	// isSubscribed reports whether a member may be subscribed to the topic. Its offsets are then
	// neither deleted nor expired.
	isSubscribed(topic string) bool
	// expiresFrom returns the time from which the retention of the offsets counts. If byCommit is
	// set, it counts from a later commit. If the offsets do not expire, ok is false.
	expiresFrom() (since int64, byCommit, ok bool)
	// deleteRecords adds the records that delete the group.
	deleteRecords(s *step)
}

// partitionCheck checks a commit for one partition (KIP-1251).
type partitionCheck interface {
	checkPartition(topic string, id protocol.UUID, partition int32) protocol.Code
}

// protocol returns the group of a protocol, or nil if there is none.
func (g *group) protocol() protocolGroup {
	switch {
	case g.consumer != nil:
		return g.consumer
	case g.share != nil:
		return g.share
	case g.streams != nil:
		return g.streams
	case g.classic != nil:
		return g.classic
	}
	return nil
}

// Kinds of coordinator.TimerKey. Name is the group and Part the member.
const (
	timerExpire  uint8 = iota + 1 // removes expired offsets of all groups
	timerDeleted                  // continues to remove the offsets of deleted topics
	// Session of a member, or the time in which a client must use its new member id.
	timerClassicSession
	timerClassicJoin       // ends a join phase
	timerClassicSync       // removes members that did not send SyncGroup
	timerConsumerSession   // session of a member
	timerConsumerRebalance // removes a member that does not revoke partitions
	timerConsumerSync      // removes a classic member that does not send SyncGroup
	timerConsumerJoin      // removes a classic member that does not join again
	timerConsumerRegex     // resolves regular expressions
	timerShareSession      // session of a member of a share group
	timerStreamsSession    // session of a member of a streams group
	timerStreamsRebalance  // removes a member that does not give up tasks
	timerStreamsInitial    // assigns tasks for the first time
)

func timer(kind uint8, group, member string) coordinator.TimerKey {
	return coordinator.TimerKey{Kind: kind, Name: group, Part: member}
}
