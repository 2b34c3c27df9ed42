package protocol

import "github.com/twmb/franz-go/pkg/kmsg"

// The numbers of the tagged fields that Weir adds to Kafka's messages. They are far above Kafka's
// own, and Kafka, its clients and earlier versions of Weir skip them. A number never changes, and
// is unique within an API. Each has a row in PrivateTags for every API that carries it.
const (
	BalanceTag      = 10_000     // the state of balancing, and commands for it: see internal/report/balance
	CompactedTag    = 10_000     // how far replicas have compacted: see SetCompacted
	DiskUsageTag    = 10_002     // a controller.DiskUsage; empty in a response, where it asks for one
	EmptySinceTag   = 10_000     // when a consumer group became empty
	FindingsTag     = 10_001     // findings about groups and topics: see internal/report/findings
	FollowerTag     = 10_001     // adapts replication to the link: see FollowerOptions
	GroupHistoryTag = 10_000     // a group's rebalances: see internal/report/grouphistory
	LogReportTag    = 10_000     // a controller.LogReport
	LoginUsersTag   = 10_000     // the users in login modules: see SetConfiguredUsers
	LoopMarkTag     = 0x77656972 // the proxies that a request has passed
	MirrorTag       = 10_000     // a status.Mirror; empty in a request, where it asks for one
	NodeUsersTag    = 5000       // the users of the nodes: see SetNodeUsers
	ReachTag        = 10_003     // a reach.Report; in a response, the ids of the brokers to confirm
	RecoveryTag     = 10_004     // the ends of recovered partitions; in DescribeCluster, a LastRecovery
	RegistryTag     = 10_005     // a RegistryReport; empty in a request, where it asks for one
	ScrubTag        = 10_001     // starts a scrub, and reports damaged logs: see internal/report/scrub
	SicknessTag     = 10_001     // a controller.Sickness
	SurveyTag       = 10_000     // the health of all nodes: see internal/report/status
	SurvivorTag     = 10_001     // marks a share group that had members during a reset
	WritersTag      = 10_002     // who has written to each topic: see internal/report/flow
)

// KafkaFilesSource is the source that a broker reports for records in Kafka's segments. Clients of
// every version compare it, so it must not be reworded.
const KafkaFilesSource = "the files of Apache Kafka"

// Reach is the part of a cluster that a private tag reads or changes.
type Reach uint8

// The reaches. The zero value is invalid, so that each row of PrivateTags has to choose.
const (
	ReachesNothing Reach = iota + 1
	// ReachesNamed is the topics and groups in the message's standard fields, which a proxy filters.
	ReachesNamed
	// ReachesNodes is what all tenants share. It includes no names of their topics or groups.
	ReachesNodes
	// ReachesAllTopics includes topics that the message's standard fields do not name.
	ReachesAllTopics
)

// PrivateTag describes a tagged field that Weir adds to an API.
type PrivateTag struct {
	Number         uint32
	Key            kmsg.Key // -1 for a field of a stored record
	Reads, Changes Reach
	// NodesOnly is set if only nodes may send the field. Clients send theirs at the top level of a
	// request.
	NodesOnly bool
	// Inert, if set, is a value with which a request reaches no further than without the field.
	Inert string
}

// PrivateTags lists all tagged fields that Weir adds. The proxy's filters decide by it.
var PrivateTags = []PrivateTag{
	{Number: BalanceTag, Key: kmsg.AlterPartitionAssignments, Reads: ReachesNothing, Changes: ReachesAllTopics, Inert: "{}"},
	{Number: BalanceTag, Key: kmsg.ListPartitionReassignments, Reads: ReachesNodes, Changes: ReachesNothing},
	{Number: CompactedTag, Key: kmsg.Fetch, Reads: ReachesNamed, Changes: ReachesNamed, NodesOnly: true},
	{Number: DiskUsageTag, Key: kmsg.BrokerHeartbeat, Reads: ReachesNothing, Changes: ReachesAllTopics, NodesOnly: true},
	{Number: EmptySinceTag, Key: -1, Reads: ReachesNothing, Changes: ReachesNamed, NodesOnly: true},
	{Number: FindingsTag, Key: kmsg.DescribeTopicPartitions, Reads: ReachesNamed, Changes: ReachesNothing},
	{Number: FindingsTag, Key: kmsg.ListGroups, Reads: ReachesNamed, Changes: ReachesNothing},
	{Number: FollowerTag, Key: kmsg.Fetch, Reads: ReachesNothing, Changes: ReachesNothing, NodesOnly: true},
	{Number: GroupHistoryTag, Key: kmsg.DescribeGroups, Reads: ReachesNamed, Changes: ReachesNothing},
	{Number: LogReportTag, Key: kmsg.BrokerHeartbeat, Reads: ReachesNothing, Changes: ReachesAllTopics, NodesOnly: true},
	{Number: LoginUsersTag, Key: kmsg.DescribeUserSCRAMCredentials, Reads: ReachesNodes, Changes: ReachesNothing},
	{Number: LoopMarkTag, Key: kmsg.ApiVersions, Reads: ReachesNothing, Changes: ReachesNothing},
	{Number: MirrorTag, Key: kmsg.DescribeCluster, Reads: ReachesAllTopics, Changes: ReachesNothing},
	{Number: NodeUsersTag, Key: kmsg.DescribeUserSCRAMCredentials, Reads: ReachesNodes, Changes: ReachesNothing},
	{Number: ReachTag, Key: kmsg.BrokerHeartbeat, Reads: ReachesNodes, Changes: ReachesAllTopics, NodesOnly: true},
	{Number: RecoveryTag, Key: kmsg.AlterPartition, Reads: ReachesNothing, Changes: ReachesAllTopics, NodesOnly: true},
	{Number: RecoveryTag, Key: kmsg.DescribeCluster, Reads: ReachesNodes, Changes: ReachesNothing},
	{Number: RegistryTag, Key: kmsg.DescribeCluster, Reads: ReachesNodes, Changes: ReachesNothing},
	{Number: ScrubTag, Key: kmsg.DescribeLogDirs, Reads: ReachesAllTopics, Changes: ReachesAllTopics},
	{Number: SicknessTag, Key: kmsg.BrokerHeartbeat, Reads: ReachesNothing, Changes: ReachesAllTopics, NodesOnly: true},
	{Number: SurveyTag, Key: kmsg.DescribeQuorum, Reads: ReachesNodes, Changes: ReachesNothing},
	{Number: SurvivorTag, Key: -1, Reads: ReachesNothing, Changes: ReachesNamed, NodesOnly: true},
	{Number: WritersTag, Key: kmsg.DescribeTopicPartitions, Reads: ReachesNamed, Changes: ReachesNothing},
}

// LastRecovery identifies the last run of weir cluster recover in a cluster. The zero value means that there was none.
type LastRecovery struct {
	Number int32  `json:"number"`    // counts the recoveries of which the cluster has evidence, also in abandoned histories
	ID     uint64 `json:"id,string"` // random
}
