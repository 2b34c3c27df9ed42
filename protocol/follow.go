package protocol

import "math"

// A partition can follow the partition of another cluster, and its log then has records with the
// leader epochs of that cluster. Its own leader epochs begin at a multiple of epochsPerCluster that
// is higher than all of those. So each epoch shows in which cluster it began, also after several
// moves from cluster to cluster. No partition ever has that many elections.
const epochsPerCluster = 1 << 20

// FirstEpochAbove returns the first leader epoch for a partition that follows one with the given
// leader epoch in another cluster. ok is false if there is no such epoch.
func FirstEpochAbove(epoch int32) (first int32, ok bool) {
	if epoch >= math.MaxInt32-epochsPerCluster {
		return 0, false
	}
	return FirstEpochWith(max(epoch, 0)) + epochsPerCluster, true
}

// FirstEpochWith returns the first leader epoch that a partition had in the cluster where it has
// the given leader epoch. Records with a lower epoch are from another cluster.
func FirstEpochWith(epoch int32) int32 { return epoch &^ (epochsPerCluster - 1) }

// SourceEnd is a timestamp for ListOffsets that only Weir knows. For a partition that follows
// another cluster, the source, it returns the end offset there. The error code says why the
// partition cannot follow: see ExplainSource.
const SourceEnd = -1000

// SourceCompacted is the error code of SourceEnd for a partition that may have missed a tombstone. Kafka
// never returns this code for ListOffsets or Fetch.
const SourceCompacted = PositionOutOfRange

// SourceConfigsDenied replaces SourceCompacted if the source does not reveal delete.retention.ms.
const SourceConfigsDenied = InvalidConfig

// ExplainSource returns why a partition cannot follow another cluster, for an error code of
// SourceEnd.
func ExplainSource(code Code) string {
	switch code {
	case NetworkException, RequestTimedOut:
		return "the source cluster does not respond"
	case SaslAuthenticationFailed, UnsupportedSaslMechanism,
		IllegalSaslState:
		return "authentication to the source cluster failed"
	case TopicAuthorizationFailed, ClusterAuthorizationFailed:
		return "the source cluster denies READ on the topic"
	case UnknownTopicOrPartition, UnknownTopicID:
		return "the topic no longer exists in the source cluster"
	case InconsistentTopicID:
		return "the topic was deleted and recreated in the source cluster"
	case OffsetOutOfRange:
		return "the source cluster has lost records that were already copied"
	case SourceCompacted:
		return "the source cluster has removed records that were not copied, and the topic is not known to have caught up " +
			"within delete.retention.ms, so deleted keys may remain here"
	case SourceConfigsDenied:
		return "the source cluster has removed records that were not copied, and denies DESCRIBE_CONFIGS on the topic, so " +
			"delete.retention.ms is unknown and deleted keys may remain here"
	case BrokerNotAvailable, NotLeaderOrFollower:
		return "the partition's leader is not currently following the source cluster"
	case PolicyViolation:
		return "the topic does not follow another cluster"
	case FencedLeaderEpoch:
		return "the source cluster has higher leader epochs than this cluster"
	case CorruptMessage:
		return "the next records are corrupt in the source cluster"
	case LeaderNotAvailable:
		return "the partition has no leader in the source cluster"
	case InvalidPartitions:
		return "the source cluster has added partitions that are not copied yet"
	case KafkaStorageError:
		return "a disk is full or has failed, here or in the source cluster; see weir cluster status"
	}
	return "the error is " + code.String()
}
