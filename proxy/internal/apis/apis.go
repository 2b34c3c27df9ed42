package apis

import "github.com/twmb/franz-go/pkg/kmsg"

// API says what an API key means to the proxy. If the proxy routes topics to several clusters, one
// of them is the home, which has the groups and transactions.
type API struct {
	Key kmsg.Key
	// Does is what every request does, and May what some do in addition. EffectsOf tells which.
	Does, May Effect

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
		Key: kmsg.Produce, Does: WritesRecords, Addresses: InTags, AddressesSince: 10,
		TopicList: "Topics",
	},
	{
		Key: kmsg.Fetch, Does: ReadsRecords, May: Replicates,
		Addresses: InTags, AddressesSince: 16, TopicList: "Topics",
	},
	{Key: kmsg.ListOffsets, Does: Describes, TopicList: "Topics"},
	{Key: kmsg.Metadata, Does: CreatesMissingTopics, Addresses: InBody, Elsewhere: true, NamesTopics: true},
	{Key: kmsg.OffsetCommit, Does: TakesPartInGroups, May: AdministersGroups, Elsewhere: true},
	{
		Key: kmsg.OffsetFetch, Does: Describes, Elsewhere: true, NamesTopics: true,
		GroupList: "Groups", GroupListSince: 8,
	},
	{Key: kmsg.FindCoordinator, Does: Describes, Addresses: InBody},
	{Key: kmsg.JoinGroup, Does: TakesPartInGroups},
	{Key: kmsg.Heartbeat, Does: TakesPartInGroups},
	{Key: kmsg.LeaveGroup, Does: TakesPartInGroups, May: AdministersGroups},
	{Key: kmsg.SyncGroup, Does: TakesPartInGroups},
	{Key: kmsg.DescribeGroups, Does: Describes, Elsewhere: true, GroupList: "Groups"},
	{Key: kmsg.ListGroups, Does: Describes, Elsewhere: true},
	{Key: kmsg.SASLHandshake, Does: Describes},
	{Key: kmsg.ApiVersions, Does: Describes},
	{Key: kmsg.CreateTopics, Does: ChangesTopics, TopicList: "Topics", HasBrokerIDs: true},
	{Key: kmsg.DeleteTopics, Does: ChangesTopics, TopicList: "Topics"},
	{Key: kmsg.DeleteRecords, Does: ChangesTopics, TopicList: "Topics"},
	{Key: kmsg.InitProducerID, Does: WritesRecords},
	{Key: kmsg.OffsetForLeaderEpoch, Does: Describes, TopicList: "Topics"},
	{
		Key: kmsg.AddPartitionsToTxn, Does: WritesRecords, BoundTo: Transaction,
		GroupList: "Transactions", GroupListSince: 4,
	},
	{Key: kmsg.AddOffsetsToTxn, Does: WritesRecords},
	{Key: kmsg.EndTxn, Does: WritesRecords},
	{Key: kmsg.WriteTxnMarkers, Does: WritesRecords, Elsewhere: true},
	{
		Key: kmsg.TxnOffsetCommit, Does: WritesRecords | TakesPartInGroups, May: AdministersGroups, BoundTo: Transaction,
	},
	{Key: kmsg.DescribeACLs, Does: Describes},
	{Key: kmsg.CreateACLs, Does: ChangesACLs, May: ChangesCluster},
	{Key: kmsg.DeleteACLs, Does: ChangesACLs, May: ChangesCluster},
	{Key: kmsg.DescribeConfigs, Does: Describes, Addresses: InBody, Elsewhere: true},
	{Key: kmsg.AlterConfigs, Does: ChangesConfigs, May: ChangesCluster, Elsewhere: true},
	{Key: kmsg.AlterReplicaLogDirs, Does: ChangesCluster, Elsewhere: true},
	{Key: kmsg.DescribeLogDirs, Does: Describes, TopicList: "Topics", NamesTopics: true},
	{Key: kmsg.SASLAuthenticate, Does: Describes, Secret: true},
	{Key: kmsg.CreatePartitions, Does: ChangesTopics, TopicList: "Topics", HasBrokerIDs: true},
	{Key: kmsg.CreateDelegationToken, Does: ChangesTokens, May: ChangesCluster, Secret: true},
	{Key: kmsg.RenewDelegationToken, Does: ChangesTokens, Secret: true},
	{Key: kmsg.ExpireDelegationToken, Does: ChangesTokens, Secret: true},
	{Key: kmsg.DescribeDelegationToken, Does: Describes, Secret: true},
	{Key: kmsg.DeleteGroups, Does: AdministersGroups, Elsewhere: true, GroupList: "Groups"},
	{Key: kmsg.ElectLeaders, Does: ChangesTopics, TopicList: "Topics", NamesTopics: true},
	{Key: kmsg.IncrementalAlterConfigs, Does: ChangesConfigs, May: ChangesCluster, Elsewhere: true},
	{
		Key: kmsg.AlterPartitionAssignments, Does: ChangesTopics, TopicList: "Topics",
		HasBrokerIDs: true,
	},
	{Key: kmsg.ListPartitionReassignments, Does: Describes, TopicList: "Topics", NamesTopics: true},
	{Key: kmsg.OffsetDelete, Does: AdministersGroups, Elsewhere: true},
	{Key: kmsg.DescribeClientQuotas, Does: Describes},
	{Key: kmsg.AlterClientQuotas, Does: ChangesCluster},
	{Key: kmsg.DescribeUserSCRAMCredentials, Does: Describes},
	{Key: kmsg.AlterUserSCRAMCredentials, Does: ChangesCluster, Secret: true},
	{Key: kmsg.Vote, Does: BetweenNodes},
	{Key: kmsg.BeginQuorumEpoch, Does: BetweenNodes},
	{Key: kmsg.EndQuorumEpoch, Does: BetweenNodes},
	{Key: kmsg.DescribeQuorum, Does: Describes, Addresses: InBody, AddressesSince: 2},
	{Key: kmsg.AlterPartition, Does: BetweenNodes},
	{Key: kmsg.UpdateFeatures, Does: ChangesCluster},
	{Key: kmsg.Envelope, Does: BetweenNodes},
	{Key: kmsg.FetchSnapshot, Does: BetweenNodes},
	{Key: kmsg.DescribeCluster, Does: Describes, Addresses: InBody},
	{Key: kmsg.DescribeProducers, Does: Describes, TopicList: "Topics"},
	{Key: kmsg.BrokerRegistration, Does: BetweenNodes},
	{Key: kmsg.BrokerHeartbeat, Does: BetweenNodes},
	{Key: kmsg.UnregisterBroker, Does: ChangesCluster, Elsewhere: true, HasBrokerIDs: true},
	{Key: kmsg.DescribeTransactions, Does: Describes, GroupList: "TransactionalIDs"},
	{Key: kmsg.ListTransactions, Does: Describes},
	{Key: kmsg.AllocateProducerIDs, Does: BetweenNodes},
	{Key: kmsg.ConsumerGroupHeartbeat, Does: TakesPartInGroups, BoundTo: Group},
	{Key: kmsg.ConsumerGroupDescribe, Does: Describes, GroupList: "Groups"},
	{Key: kmsg.ControllerRegistration, Does: BetweenNodes},
	{Key: kmsg.GetTelemetrySubscriptions, Does: Describes},
	{Key: kmsg.PushTelemetry, Does: Describes},
	{Key: kmsg.AssignReplicasToDirs, Does: BetweenNodes},
	{Key: kmsg.ListConfigResources, Does: Describes, Elsewhere: true, NamesTopics: true},
	{Key: kmsg.DescribeTopicPartitions, Does: Describes},
	{Key: kmsg.ShareGroupHeartbeat, Does: TakesPartInGroups, BoundTo: ShareGroup},
	{Key: kmsg.ShareGroupDescribe, Does: Describes, GroupList: "GroupIDs"},
	{Key: kmsg.ShareFetch, Does: ReadsRecords | TakesPartInGroups, Addresses: InBody},
	{Key: kmsg.ShareAcknowledge, Does: TakesPartInGroups, Addresses: InBody},
	{Key: kmsg.AddRaftVoter, Does: ChangesCluster},
	{Key: kmsg.RemoveRaftVoter, Does: ChangesCluster},
	{Key: kmsg.UpdateRaftVoter, Does: BetweenNodes},
	{Key: kmsg.InitializeShareGroupState, Does: AdministersGroups},
	{Key: kmsg.ReadShareGroupState, Does: Describes},
	{Key: kmsg.WriteShareGroupState, Does: AdministersGroups},
	{Key: kmsg.DeleteShareGroupState, Does: AdministersGroups},
	{Key: kmsg.ReadShareGroupStateSummary, Does: Describes},
	{Key: kmsg.StreamsGroupHeartbeat, Does: TakesPartInGroups | ChangesTopics, BoundTo: Group},
	{Key: kmsg.StreamsGroupDescribe, Does: Describes, GroupList: "Groups"},
	{Key: kmsg.DescribeShareGroupOffsets, Does: Describes, GroupList: "Groups"},
	{Key: kmsg.AlterShareGroupOffsets, Does: AdministersGroups, BoundTo: ShareGroup},
	{Key: kmsg.DeleteShareGroupOffsets, Does: AdministersGroups, BoundTo: ShareGroup},
	{Key: kmsg.StreamsGroupTopologyDescriptionUpdate, Does: TakesPartInGroups},
	{Key: kmsg.UnregisterController, Does: ChangesCluster},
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
