package mirror

import (
	"context"
	"maps"
	"slices"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// checkIdentity corrects the end offsets of partitions, which the source has found by the names of
// their topics. A topic can have been deleted, and another one created with its name: ids are those
// of the followed topics, or zero. The result has UNKNOWN_TOPIC_OR_PARTITION only if there is no
// such topic, and not if the source hides it from this user.
func checkIdentity(
	ctx context.Context, client *source.Client, names []source.TopicPartition, ids []protocol.UUID,
	ends []partition.OffsetResult,
) error {
	topics := map[string]bool{}
	for _, p := range names {
		topics[p.Topic] = true
	}
	if err := client.RefreshTopics(ctx, slices.Sorted(maps.Keys(topics))); err != nil {
		return err
	}
	for i, p := range names {
		t := client.Topic(p.Topic)
		_, err := client.Leader(p)
		switch {
		case t != nil && isOther(t.ID, ids[i]):
			ends[i].Code = protocol.InconsistentTopicID
		case ends[i].Code != protocol.UnknownTopicOrPartition:
		case err != nil:
			ends[i].Code = codeOf(err)
		default:
			ends[i].Code = protocol.LeaderNotAvailable // the next request finds the topic
		}
	}
	return nil
}

// isOther reports whether two ids are those of different topics. Old clusters have none.
func isOther(a, b protocol.UUID) bool {
	return a != b && a != protocol.UUID{} && b != protocol.UUID{}
}

// GoneTopics returns the topics that the source no longer has, by the result of checkIdentity.
// Detaching is final, and that result may be from one stale broker, so all brokers must confirm it.
func GoneTopics(
	ctx context.Context, client *source.Client, names []source.TopicPartition,
	ends []partition.OffsetResult,
) map[string]bool {
	gone := map[string]bool{}
	for i, p := range names {
		before, seen := gone[p.Topic]
		gone[p.Topic] = ends[i].Code == protocol.UnknownTopicOrPartition && (before || !seen)
	}
	for name, isGone := range gone {
		gone[name] = isGone && client.ConfirmGone(ctx, name, func(t *source.Topic) bool { return t == nil })
	}
	return gone
}
