package console

import (
	"encoding/json"
	"fmt"
	"strings"
)

// internal has the fields of Kafka's internal records that make a sentence.
type internal struct {
	Group, GroupID, MemberID       string
	Topic, TopicID                 string
	Partition                      int32
	Offset, StartOffset            int64
	Generation, Epoch, MemberEpoch int32
	AssignmentEpoch                int32
	Members                        []json.RawMessage
	ClientID, ClientHost           string
	SubscribedTopicNames           []string
	TransactionalID                string
	TransactionStatus              string
	ProducerID                     int64
	TransactionPartitions          []struct {
		Topic        string
		PartitionIDs []int32
	}
}

// words says what an internal record means, "" for nothing. kind is the name of its message; key
// and value are JSON. The value is empty if the record deletes an earlier one with its key.
func words(kind, key, value string) string {
	var r internal
	if json.Unmarshal([]byte(key), &r) != nil || value != "" && json.Unmarshal([]byte(value), &r) != nil {
		return ""
	}
	return safe(r.words(kind, value == ""))
}

func (r *internal) words(kind string, deleted bool) string {
	group, part := "Group "+r.Group+r.GroupID, ""
	for _, name := range []string{"Consumer", "Share", "Streams"} {
		if rest, ok := strings.CutPrefix(kind, name+"Group"); ok {
			part = rest
			group = name + " group " + r.GroupID
		}
	}
	member := "Member " + r.MemberID + " of " + strings.ToLower(group[:1]) + group[1:]
	pick := func(otherwise, text string, a ...any) string {
		if deleted {
			return otherwise
		}
		return fmt.Sprintf(text, a...)
	}
	switch {
	case kind == "OffsetCommit":
		partition := fmt.Sprintf("partition %d of %s", r.Partition, r.Topic)
		return pick(group+" no longer has a committed offset for "+partition+".", "%s committed offset %d of %s.",
			group, r.Offset, partition)
	case kind == "GroupMetadata":
		return pick(group+" was deleted.", "%s has %s in generation %d.",
			group, plural(len(r.Members), "member"), r.Generation)
	case kind == "TransactionLog":
		return r.transaction(deleted)
	case kind == "ShareSnapshot" || kind == "ShareUpdate":
		partition := fmt.Sprintf("partition %d of the topic with id %s", r.Partition, r.TopicID)
		return pick("Share g"+group[1:]+" no longer has state for "+partition+".",
			"Share g%s has finished the records before offset %d of %s.", group[1:], r.StartOffset, partition)
	case part == "Metadata":
		return pick(group+" was deleted.", "%s is at epoch %d.", group, r.Epoch)
	case part == "MemberMetadata":
		return pick(member+" has left.", "%s is client %s at %s and subscribes to %s.",
			member, r.ClientID, strings.TrimPrefix(r.ClientHost, "/"), list(r.SubscribedTopicNames))
	case part == "TargetAssignmentMetadata":
		return pick(group+" was deleted.", "%s has a new assignment for epoch %d.", group, r.AssignmentEpoch)
	case part == "TargetAssignmentMember":
		return pick(member+" no longer has a target assignment.", "%s has a new target assignment.", member)
	case part == "CurrentMemberAssignment":
		return pick(member+" no longer has an assignment.", "%s has its assignment of epoch %d.", member, r.MemberEpoch)
	}
	return ""
}

func (r *internal) transaction(deleted bool) string {
	if deleted {
		return "The transactional id " + r.TransactionalID + " has expired."
	}
	var partitions []string
	for _, t := range r.TransactionPartitions {
		partitions = append(partitions, fmt.Sprintf("%s (%s)", t.Topic,
			strings.Trim(strings.ReplaceAll(fmt.Sprint(t.PartitionIDs), " ", ", "), "[]")))
	}
	text := fmt.Sprintf("The transaction of %s, producer %d, is in state %s",
		r.TransactionalID, r.ProducerID, r.TransactionStatus)
	if len(partitions) > 0 {
		text += " and writes to " + list(partitions)
	}
	return text + "."
}

func list(names []string) string {
	if len(names) == 0 {
		return "topics that match a pattern"
	}
	return strings.Join(names, ", ")
}
