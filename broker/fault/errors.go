package fault

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Errors that several request types share.
const (
	topicErrors  = " UNKNOWN_TOPIC_OR_PARTITION TOPIC_AUTHORIZATION_FAILED"
	epochErrors  = " FENCED_LEADER_EPOCH UNKNOWN_LEADER_EPOCH REPLICA_NOT_AVAILABLE"
	lookupErrors = " COORDINATOR_NOT_AVAILABLE NOT_COORDINATOR COORDINATOR_LOAD_IN_PROGRESS"
	memberErrors = " UNKNOWN_MEMBER_ID FENCED_INSTANCE_ID ILLEGAL_GENERATION REBALANCE_IN_PROGRESS"
	commitErrors = topicErrors + memberErrors + " OFFSET_METADATA_TOO_LARGE INVALID_COMMIT_OFFSET_SIZE" +
		" STALE_MEMBER_EPOCH GROUP_ID_NOT_FOUND UNKNOWN_TOPIC_ID REQUEST_TIMED_OUT"
	txnErrors = " PRODUCER_FENCED INVALID_PRODUCER_EPOCH INVALID_PRODUCER_ID_MAPPING INVALID_TXN_STATE" +
		" CONCURRENT_TRANSACTIONS TRANSACTION_ABORTABLE TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
	heartbeatErrors = " UNKNOWN_MEMBER_ID FENCED_MEMBER_EPOCH GROUP_MAX_SIZE_REACHED GROUP_ID_NOT_FOUND" +
		" TOPIC_AUTHORIZATION_FAILED"
	// These concern a whole Fetch or ShareFetch, not its partitions.
	fetchSessionErrors = " FETCH_SESSION_ID_NOT_FOUND INVALID_FETCH_SESSION_EPOCH FETCH_SESSION_TOPIC_ID_ERROR"
	shareSessionErrors = " SHARE_SESSION_NOT_FOUND INVALID_SHARE_SESSION_EPOCH SHARE_SESSION_LIMIT_REACHED" +
		" GROUP_AUTHORIZATION_FAILED"
)

// errorsByRole returns the errors of all request types that one kind of node responds to.
func errorsByRole(role protocol.Answerer) string {
	switch role {
	case protocol.PartitionLeader:
		return topicErrors + " NOT_LEADER_OR_FOLLOWER KAFKA_STORAGE_ERROR"
	case protocol.GroupCoordinator:
		return lookupErrors + " GROUP_AUTHORIZATION_FAILED INVALID_GROUP_ID"
	case protocol.TxnCoordinator:
		return lookupErrors + " TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
	case protocol.ShareCoordinator:
		return lookupErrors + " CLUSTER_AUTHORIZATION_FAILED"
	case protocol.Controller:
		return " NOT_CONTROLLER REQUEST_TIMED_OUT CLUSTER_AUTHORIZATION_FAILED"
	}
	return ""
}

// errorsByKey returns the further errors of a request type, as Kafka's response classes and message
// schemas list them.
func errorsByKey(key kmsg.Key) string {
	switch key {
	case kmsg.Produce:
		return txnErrors + lookupErrors + " CORRUPT_MESSAGE MESSAGE_TOO_LARGE RECORD_LIST_TOO_LARGE" +
			" NOT_ENOUGH_REPLICAS NOT_ENOUGH_REPLICAS_AFTER_APPEND REQUEST_TIMED_OUT NETWORK_EXCEPTION" +
			" LEADER_NOT_AVAILABLE INVALID_TOPIC_EXCEPTION INVALID_REQUIRED_ACKS INVALID_TIMESTAMP" +
			" INVALID_RECORD UNSUPPORTED_FOR_MESSAGE_FORMAT UNSUPPORTED_COMPRESSION_TYPE UNKNOWN_TOPIC_ID" +
			" OUT_OF_ORDER_SEQUENCE_NUMBER DUPLICATE_SEQUENCE_NUMBER UNKNOWN_PRODUCER_ID" +
			" CLUSTER_AUTHORIZATION_FAILED"
	case kmsg.Fetch:
		return epochErrors + fetchSessionErrors + " OFFSET_OUT_OF_RANGE OFFSET_NOT_AVAILABLE CORRUPT_MESSAGE" +
			" UNSUPPORTED_COMPRESSION_TYPE UNKNOWN_TOPIC_ID INCONSISTENT_TOPIC_ID"
	case kmsg.ListOffsets:
		return epochErrors + " OFFSET_NOT_AVAILABLE LEADER_NOT_AVAILABLE REQUEST_TIMED_OUT"
	case kmsg.OffsetForLeaderEpoch:
		return epochErrors
	case kmsg.Metadata:
		return topicErrors + " LEADER_NOT_AVAILABLE INVALID_TOPIC_EXCEPTION INVALID_REPLICATION_FACTOR" +
			" UNKNOWN_TOPIC_ID"
	case kmsg.OffsetCommit:
		return commitErrors
	case kmsg.TxnOffsetCommit:
		return commitErrors + txnErrors
	case kmsg.OffsetFetch:
		return topicErrors + " UNSTABLE_OFFSET_COMMIT UNKNOWN_MEMBER_ID STALE_MEMBER_EPOCH UNKNOWN_TOPIC_ID"
	case kmsg.FindCoordinator:
		return " COORDINATOR_NOT_AVAILABLE GROUP_AUTHORIZATION_FAILED TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
	case kmsg.JoinGroup:
		return " UNKNOWN_MEMBER_ID FENCED_INSTANCE_ID REBALANCE_IN_PROGRESS INCONSISTENT_GROUP_PROTOCOL" +
			" INVALID_SESSION_TIMEOUT GROUP_MAX_SIZE_REACHED"
	case kmsg.SyncGroup:
		return memberErrors + " INCONSISTENT_GROUP_PROTOCOL"
	case kmsg.Heartbeat:
		return memberErrors
	case kmsg.LeaveGroup:
		return " UNKNOWN_MEMBER_ID FENCED_INSTANCE_ID"
	case kmsg.ConsumerGroupHeartbeat:
		return heartbeatErrors + " FENCED_INSTANCE_ID UNRELEASED_INSTANCE_ID UNSUPPORTED_ASSIGNOR" +
			" INVALID_REGULAR_EXPRESSION"
	case kmsg.ShareGroupHeartbeat:
		return heartbeatErrors
	case kmsg.StreamsGroupHeartbeat:
		return heartbeatErrors + " UNRELEASED_INSTANCE_ID STREAMS_INVALID_TOPOLOGY" +
			" STREAMS_INVALID_TOPOLOGY_EPOCH STREAMS_TOPOLOGY_FENCED"
	case kmsg.ShareFetch:
		return shareSessionErrors + " UNKNOWN_TOPIC_ID CORRUPT_MESSAGE FENCED_LEADER_EPOCH"
	case kmsg.ShareAcknowledge:
		return shareSessionErrors + " UNKNOWN_TOPIC_ID INVALID_RECORD_STATE FENCED_LEADER_EPOCH"
	case kmsg.InitProducerID:
		return txnErrors + " INVALID_TRANSACTION_TIMEOUT CLUSTER_AUTHORIZATION_FAILED"
	case kmsg.AddPartitionsToTxn:
		return txnErrors + topicErrors + " OPERATION_NOT_ATTEMPTED"
	case kmsg.AddOffsetsToTxn:
		return txnErrors + " GROUP_AUTHORIZATION_FAILED"
	case kmsg.EndTxn:
		return txnErrors
	case kmsg.CreateTopics:
		return " TOPIC_ALREADY_EXISTS INVALID_TOPIC_EXCEPTION INVALID_PARTITIONS INVALID_REPLICATION_FACTOR" +
			" INVALID_REPLICA_ASSIGNMENT INVALID_CONFIG POLICY_VIOLATION THROTTLING_QUOTA_EXCEEDED" +
			" TOPIC_AUTHORIZATION_FAILED"
	case kmsg.CreatePartitions:
		return topicErrors + " INVALID_PARTITIONS INVALID_REPLICA_ASSIGNMENT THROTTLING_QUOTA_EXCEEDED"
	case kmsg.DeleteTopics:
		return topicErrors + " TOPIC_DELETION_DISABLED UNKNOWN_TOPIC_ID THROTTLING_QUOTA_EXCEEDED"
	case kmsg.DeleteRecords:
		return " OFFSET_OUT_OF_RANGE POLICY_VIOLATION REQUEST_TIMED_OUT"
	case kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
		return topicErrors + " CLUSTER_AUTHORIZATION_FAILED INVALID_CONFIG POLICY_VIOLATION"
	case kmsg.DescribeTopicPartitions:
		return topicErrors
	case kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe, kmsg.StreamsGroupDescribe:
		return " GROUP_ID_NOT_FOUND"
	case kmsg.DeleteGroups:
		return " GROUP_ID_NOT_FOUND NON_EMPTY_GROUP"
	case kmsg.OffsetDelete:
		return topicErrors + " GROUP_ID_NOT_FOUND NON_EMPTY_GROUP GROUP_SUBSCRIBED_TO_TOPIC"
	case kmsg.ListGroups, kmsg.ListTransactions:
		return " COORDINATOR_NOT_AVAILABLE COORDINATOR_LOAD_IN_PROGRESS"
	case kmsg.DescribeTransactions:
		return " TRANSACTIONAL_ID_NOT_FOUND"
	}
	return ""
}

// errorsOf returns the sorted names of the errors that a request type can return.
func errorsOf(a protocol.API) []string {
	names := strings.Fields("UNKNOWN_SERVER_ERROR INVALID_REQUEST" + errorsByRole(a.Answers) +
		errorsByKey(kmsg.Key(a.Key)))
	slices.Sort(names)
	return slices.Compact(names)
}

// findError returns the code with a name, if the request type can return it.
func findError(a protocol.API, name string) (protocol.Code, error) {
	if isHandshake(a.Key) {
		return 0, fmt.Errorf("errors cannot be injected into %s: use delay or disconnect", a.Name)
	}
	valid := errorsOf(a)
	code, isKnown := protocol.FindCode(name)
	if !isKnown {
		return 0, fmt.Errorf("unknown error %q: %s can return %s", name, a.Name, strings.Join(valid, ", "))
	}
	if !slices.Contains(valid, name) {
		return 0, fmt.Errorf("%s cannot return %s: use one of %s", a.Name, name, strings.Join(valid, ", "))
	}
	return code, nil
}

// FailsSession reports whether the error concerns a whole Fetch or ShareFetch, not its partitions.
func (f *Fault) FailsSession() bool {
	return slices.Contains(strings.Fields(fetchSessionErrors+shareSessionErrors), f.spec.Error)
}
