package apis

import "github.com/twmb/franz-go/pkg/kmsg"

// API says what an API key means to the proxy. If the proxy routes topics to several clusters, one
// of them is the home, which has the groups and transactions.
type API struct {
	Key    kmsg.Key
	Effect Effect
	Secret bool // requests or responses contain credentials

	// Addresses says where responses contain addresses of brokers, from the version AddressesSince
	// on. Use AddressesIn.
	Addresses      Place
	AddressesSince int16

	// GroupList is the field of a request that lists several groups or transactions, from the
	// version GroupListSince on. Such a request is split by coordinator.
	GroupList      string
	GroupListSince int16

	// TopicList is the field of a request that lists topics, if each cluster answers for its own
	// topics. Such a request is split by cluster.
	TopicList string
	// Elsewhere means that other clusters than the home answer too, but not as with a TopicList.
	Elsewhere bool
	// BoundTo is what the topics in a request become a part of, if only the home has it. The proxy
	// refuses a request that names topics of other clusters.
	BoundTo Whole
	// NamesTopics means that responses can contain topics that the request did not name.
	NamesTopics bool
	// HasBrokerIDs means that requests contain broker ids that clients have learned.
	HasBrokerIDs bool
}

// Effect says what a request changes.
type Effect uint8

// The effects. Every API key has one.
const (
	Reads        Effect = iota + 1 // nothing
	WritesData                     // topics, records, transactions or settings
	WritesGroups                   // only groups
	BetweenNodes                   // only controllers serve the key, so it never passes a proxy
)

// Place says where a response contains addresses of brokers.
type Place uint8

// The places.
const (
	Nowhere Place = iota
	InBody
	InTags // only in tagged field 0 of the body, which most responses lack (KIP-951)
)

// Whole is something that cannot have topics of several clusters.
type Whole uint8

// The wholes.
const (
	Nothing Whole = iota
	Transaction
	Group
	ShareGroup
)

// All lists the API keys of protocol.APIs, in the same order.
var All = []API{
	{
		Key: kmsg.Produce, Effect: WritesData, Addresses: InTags, AddressesSince: 10,
		TopicList: "Topics",
	},
	{Key: kmsg.Fetch, Effect: Reads, Addresses: InTags, AddressesSince: 16, TopicList: "Topics"},
	{Key: kmsg.ListOffsets, Effect: Reads, TopicList: "Topics"},
	{Key: kmsg.Metadata, Effect: Reads, Addresses: InBody, Elsewhere: true, NamesTopics: true},
	{Key: kmsg.OffsetCommit, Effect: WritesGroups, Elsewhere: true},
	{
		Key: kmsg.OffsetFetch, Effect: Reads, Elsewhere: true, NamesTopics: true,
		GroupList: "Groups", GroupListSince: 8,
	},
	{Key: kmsg.FindCoordinator, Effect: Reads, Addresses: InBody},
	{Key: kmsg.JoinGroup, Effect: WritesGroups},
	{Key: kmsg.Heartbeat, Effect: WritesGroups},
	{Key: kmsg.LeaveGroup, Effect: WritesGroups},
	{Key: kmsg.SyncGroup, Effect: WritesGroups},
	{Key: kmsg.DescribeGroups, Effect: Reads, Elsewhere: true, GroupList: "Groups"},
	{Key: kmsg.ListGroups, Effect: Reads, Elsewhere: true},
	{Key: kmsg.SASLHandshake, Effect: Reads},
	{Key: kmsg.ApiVersions, Effect: Reads},
	{Key: kmsg.CreateTopics, Effect: WritesData, TopicList: "Topics", HasBrokerIDs: true},
	{Key: kmsg.DeleteTopics, Effect: WritesData, TopicList: "Topics"},
	{Key: kmsg.DeleteRecords, Effect: WritesData, TopicList: "Topics"},
	{Key: kmsg.InitProducerID, Effect: WritesData},
	{Key: kmsg.OffsetForLeaderEpoch, Effect: Reads, TopicList: "Topics"},
	{
		Key: kmsg.AddPartitionsToTxn, Effect: WritesData, BoundTo: Transaction,
		GroupList: "Transactions", GroupListSince: 4,
	},
	{Key: kmsg.AddOffsetsToTxn, Effect: WritesData},
	{Key: kmsg.EndTxn, Effect: WritesData},
	{Key: kmsg.WriteTxnMarkers, Effect: WritesData, Elsewhere: true},
	{Key: kmsg.TxnOffsetCommit, Effect: WritesData, BoundTo: Transaction},
	{Key: kmsg.DescribeACLs, Effect: Reads},
	{Key: kmsg.CreateACLs, Effect: WritesData},
	{Key: kmsg.DeleteACLs, Effect: WritesData},
	{Key: kmsg.DescribeConfigs, Effect: Reads, Addresses: InBody, Elsewhere: true},
	{Key: kmsg.AlterConfigs, Effect: WritesData, Elsewhere: true},
	{Key: kmsg.AlterReplicaLogDirs, Effect: WritesData, Elsewhere: true},
	{Key: kmsg.DescribeLogDirs, Effect: Reads, TopicList: "Topics", NamesTopics: true},
	{Key: kmsg.SASLAuthenticate, Effect: Reads, Secret: true},
	{Key: kmsg.CreatePartitions, Effect: WritesData, TopicList: "Topics", HasBrokerIDs: true},
	{Key: kmsg.CreateDelegationToken, Effect: WritesData, Secret: true},
	{Key: kmsg.RenewDelegationToken, Effect: WritesData, Secret: true},
	{Key: kmsg.ExpireDelegationToken, Effect: WritesData, Secret: true},
	{Key: kmsg.DescribeDelegationToken, Effect: Reads, Secret: true},
	{Key: kmsg.DeleteGroups, Effect: WritesGroups, Elsewhere: true, GroupList: "Groups"},
	{Key: kmsg.ElectLeaders, Effect: WritesData, TopicList: "Topics", NamesTopics: true},
	{Key: kmsg.IncrementalAlterConfigs, Effect: WritesData, Elsewhere: true},
	{
		Key: kmsg.AlterPartitionAssignments, Effect: WritesData, TopicList: "Topics",
		HasBrokerIDs: true,
	},
	{Key: kmsg.ListPartitionReassignments, Effect: Reads, TopicList: "Topics", NamesTopics: true},
	{Key: kmsg.OffsetDelete, Effect: WritesGroups, Elsewhere: true},
	{Key: kmsg.DescribeClientQuotas, Effect: Reads},
	{Key: kmsg.AlterClientQuotas, Effect: WritesData},
	{Key: kmsg.DescribeUserSCRAMCredentials, Effect: Reads},
	{Key: kmsg.AlterUserSCRAMCredentials, Effect: WritesData, Secret: true},
	{Key: kmsg.Vote, Effect: BetweenNodes},
	{Key: kmsg.BeginQuorumEpoch, Effect: BetweenNodes},
	{Key: kmsg.EndQuorumEpoch, Effect: BetweenNodes},
	{Key: kmsg.DescribeQuorum, Effect: Reads, Addresses: InBody, AddressesSince: 2},
	{Key: kmsg.AlterPartition, Effect: BetweenNodes},
	{Key: kmsg.UpdateFeatures, Effect: WritesData},
	{Key: kmsg.Envelope, Effect: BetweenNodes},
	{Key: kmsg.FetchSnapshot, Effect: BetweenNodes},
	{Key: kmsg.DescribeCluster, Effect: Reads, Addresses: InBody},
	{Key: kmsg.DescribeProducers, Effect: Reads, TopicList: "Topics"},
	{Key: kmsg.BrokerRegistration, Effect: BetweenNodes},
	{Key: kmsg.BrokerHeartbeat, Effect: BetweenNodes},
	{Key: kmsg.UnregisterBroker, Effect: WritesData, Elsewhere: true, HasBrokerIDs: true},
	{Key: kmsg.DescribeTransactions, Effect: Reads, GroupList: "TransactionalIDs"},
	{Key: kmsg.ListTransactions, Effect: Reads},
	{Key: kmsg.AllocateProducerIDs, Effect: BetweenNodes},
	{Key: kmsg.ConsumerGroupHeartbeat, Effect: WritesGroups, BoundTo: Group},
	{Key: kmsg.ConsumerGroupDescribe, Effect: Reads, GroupList: "Groups"},
	{Key: kmsg.ControllerRegistration, Effect: BetweenNodes},
	{Key: kmsg.GetTelemetrySubscriptions, Effect: Reads},
	{Key: kmsg.PushTelemetry, Effect: Reads},
	{Key: kmsg.AssignReplicasToDirs, Effect: BetweenNodes},
	{Key: kmsg.ListConfigResources, Effect: Reads, Elsewhere: true, NamesTopics: true},
	{Key: kmsg.DescribeTopicPartitions, Effect: Reads},
	{Key: kmsg.ShareGroupHeartbeat, Effect: WritesGroups, BoundTo: ShareGroup},
	{Key: kmsg.ShareGroupDescribe, Effect: Reads, GroupList: "GroupIDs"},
	{Key: kmsg.ShareFetch, Effect: WritesGroups, Addresses: InBody},
	{Key: kmsg.ShareAcknowledge, Effect: WritesGroups, Addresses: InBody},
	{Key: kmsg.AddRaftVoter, Effect: WritesData},
	{Key: kmsg.RemoveRaftVoter, Effect: WritesData},
	{Key: kmsg.UpdateRaftVoter, Effect: BetweenNodes},
	{Key: kmsg.InitializeShareGroupState, Effect: WritesData},
	{Key: kmsg.ReadShareGroupState, Effect: Reads},
	{Key: kmsg.WriteShareGroupState, Effect: WritesData},
	{Key: kmsg.DeleteShareGroupState, Effect: WritesData},
	{Key: kmsg.ReadShareGroupStateSummary, Effect: Reads},
	{Key: kmsg.StreamsGroupHeartbeat, Effect: WritesData, BoundTo: Group}, // creates topics
	{Key: kmsg.StreamsGroupDescribe, Effect: Reads, GroupList: "Groups"},
	{Key: kmsg.DescribeShareGroupOffsets, Effect: Reads, GroupList: "Groups"},
	{Key: kmsg.AlterShareGroupOffsets, Effect: WritesGroups, BoundTo: ShareGroup},
	{Key: kmsg.DeleteShareGroupOffsets, Effect: WritesGroups, BoundTo: ShareGroup},
	{Key: kmsg.StreamsGroupTopologyDescriptionUpdate, Effect: WritesGroups},
	{Key: kmsg.UnregisterController, Effect: WritesData},
}

// byKey has the rows of All by API key. The rows of other keys are empty.
var byKey = func() (rows [kmsg.MaxKey + 1]API) {
	for _, a := range All {
		rows[a.Key] = a
	}
	return rows
}()

// Lookup returns the row of an API key. The row of a key that Kafka does not have is empty.
func Lookup(key int16) *API {
	if key < 0 || int(key) >= len(byKey) {
		return new(API)
	}
	return &byKey[key]
}

// AddressesIn says where responses of a version contain addresses of brokers.
func (a *API) AddressesIn(version int16) Place {
	if version < a.AddressesSince {
		return Nowhere
	}
	return a.Addresses
}

// AnsweredElsewhere reports whether other clusters than the home answer requests.
func (a *API) AnsweredElsewhere() bool { return a.TopicList != "" || a.Elsewhere }
