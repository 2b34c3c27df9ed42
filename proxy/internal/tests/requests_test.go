package tests

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kind says what a request does. It is stated here again, so that a wrong row in package apis excuses nothing.
type kind uint8

const (
	_ kind = iota // the zero value shows no lasting state, or is not served
	// The responses to these three are the state of a scene.
	showsTopic
	showsGroup // or transaction
	showsCluster
	reads     // returns the record
	member    // a member changes its own group
	keepsOn   // a member's request that succeeds without a visible change
	changes   // a topic, group or transaction, or the cluster
	sweeps    // like changes, and reaches topics that it does not name
	usesToken // changes the sender's own token
)

// request is a request in YAML, which is effective once prepare has run. See scene.build for omitted fields.
type request struct {
	key     kmsg.Key
	kind    kind
	fields  string
	prepare func(*scene)
}

const (
	retention = "Configs: [{Name: retention.ms, Value: '" + longRetention + "'}]"
	ofBrokers = "Resources: [{ResourceType: BROKER, ResourceName: '', " +
		"Configs: [{Name: log.retention.ms, Value: '9999999$number'}, {Name: min.insync.replicas, Value: '1'}]}]"
	anyACL      = "ResourcePatternType: LITERAL, Principal: 'User:$name', Host: '*', Operation: DESCRIBE, PermissionType: ALLOW"
	topicACL    = "{ResourceType: TOPIC, " + anyACL + "}"
	clusterACL  = "{ResourceType: CLUSTER, ResourceName: kafka-cluster, " + anyACL + "}"
	joinClassic = "Version: 3, SessionTimeoutMillis: 600000, RebalanceTimeoutMillis: 600000, ProtocolType: any, Protocols: [{Name: any}]"
	subscribe   = "MemberID: $uuid, SubscribedTopicNames: [$name]"
	joinNew     = subscribe + ", RebalanceTimeoutMillis: 600000, Topics: []"
	joinStreams = "MemberID: $uuid, RebalanceTimeoutMillis: 600000, ProcessID: p, ActiveTasks: [], StandbyTasks: [], WarmupTasks: [], " +
		"Topology: {Subtopologies: [{SubtopologyID: '0', SourceTopics: [$name]}]}"
	shareFetch = "MemberID: $uuid, MaxRecords: 9, BatchSize: 9, MaxWaitMillis: 10000, MinBytes: 1"
	offset     = "Topics: [{Partitions: [{Offset: 1}]}]"
	shareState = "Topics: [{Partitions: [{StateEpoch: 9, StartOffset: 1}]}]"
	initTxn    = "TransactionTimeoutMillis: 600000"
	reassign   = "AllowReplicationFactorChange: true, Topics: [{Partitions: [{Replicas: [2, 1]}]}]"
	feature    = "FeatureUpdates: [{Feature: eligible.leader.replicas.version, "
	voter      = "VoterID: 2, VoterDirectoryID: $directory"
	addVoter   = voter + ", Listeners: [{Name: CONTROLLER, Host: 127.0.0.1, Port: 1}]"
)

// describing has the requests that change nothing.
var describing = []request{
	{key: kmsg.Metadata, kind: showsTopic, fields: "Topics: [{Topic: $name}, {Topic: $name-new}]"},
	{key: kmsg.ListOffsets, kind: showsTopic, fields: "Topics: [{Partitions: [{Timestamp: -1}]}]"},
	{key: kmsg.ListOffsets, kind: showsTopic, fields: "Topics: [{Partitions: [{Timestamp: -2}]}]"},
	{key: kmsg.DescribeConfigs, kind: showsTopic, fields: "Resources: [{ResourceType: TOPIC, ConfigNames: [retention.ms]}]"},
	{key: kmsg.DescribeProducers, kind: showsTopic},
	{key: kmsg.OffsetFetch, kind: showsTopic, fields: "Groups: [{MemberID: null, MemberEpoch: -1}]"},
	{key: kmsg.ReadShareGroupStateSummary, kind: showsTopic},

	{key: kmsg.DescribeGroups, kind: showsGroup},
	{key: kmsg.ConsumerGroupDescribe, kind: showsGroup},
	{key: kmsg.ShareGroupDescribe, kind: showsGroup},
	{key: kmsg.StreamsGroupDescribe, kind: showsGroup, fields: "IncludeTopologyDescription: true"},
	{key: kmsg.DescribeTransactions, kind: showsGroup},

	{key: kmsg.ApiVersions, kind: showsCluster, fields: "ClientSoftwareName: test, ClientSoftwareVersion: '1'"},
	{key: kmsg.DescribeACLs, kind: showsCluster, fields: "ResourceType: TOPIC, " + anyACL},
	{key: kmsg.DescribeACLs, kind: showsCluster, fields: "ResourceType: CLUSTER, ResourceName: null, " + anyACL},
	{key: kmsg.DescribeConfigs, kind: showsCluster, fields: "Resources: [{ResourceType: BROKER, ResourceName: ''}]"},
	{key: kmsg.DescribeLogDirs, kind: showsCluster},
	{key: kmsg.DescribeDelegationToken, kind: showsCluster},
	{key: kmsg.DescribeClientQuotas, kind: showsCluster},
	{key: kmsg.DescribeUserSCRAMCredentials, kind: showsCluster},
	{key: kmsg.DescribeQuorum, kind: showsCluster, fields: "Topics: [{Topic: __cluster_metadata}]"},
	{key: kmsg.DescribeCluster, kind: showsCluster, fields: "IncludeFencedBrokers: true"},

	{key: kmsg.Metadata, fields: "Topics: null"},
	{key: kmsg.FindCoordinator, fields: "CoordinatorKeys: [$name]"},
	{key: kmsg.ListGroups, prepare: (*scene).commit},
	{key: kmsg.ListTransactions, prepare: (*scene).initProducer},
	{key: kmsg.ListPartitionReassignments, fields: "Topics: null"},
	{key: kmsg.ListConfigResources, fields: "ResourceTypes: [2]"},
	{key: kmsg.DescribeTopicPartitions, fields: "Topics: []"},
	{key: kmsg.OffsetForLeaderEpoch},
	{key: kmsg.ReadShareGroupState, prepare: (*scene).initShareState},
	{key: kmsg.DescribeShareGroupOffsets, prepare: (*scene).setShareOffset},
	{key: kmsg.SASLHandshake}, {key: kmsg.SASLAuthenticate}, {key: kmsg.GetTelemetrySubscriptions}, {key: kmsg.PushTelemetry},

	// A broker closes the connection.
	{key: kmsg.Vote}, {key: kmsg.BeginQuorumEpoch}, {key: kmsg.EndQuorumEpoch}, {key: kmsg.AlterPartition},
	{key: kmsg.Envelope}, {key: kmsg.FetchSnapshot}, {key: kmsg.BrokerRegistration}, {key: kmsg.BrokerHeartbeat},
	{key: kmsg.AllocateProducerIDs}, {key: kmsg.ControllerRegistration}, {key: kmsg.AssignReplicasToDirs},
	{key: kmsg.UpdateRaftVoter},
}

// effective has the requests that read records or change something.
var effective = []request{
	{kmsg.Fetch, reads, "", nil},
	{kmsg.Fetch, reads, "Version: 12", nil},
	{kmsg.ShareFetch, reads, shareFetch, (*scene).joinShareGroup},

	{kmsg.JoinGroup, member, joinClassic, nil},
	{kmsg.SyncGroup, member, "Version: 3", (*scene).join},
	{kmsg.Heartbeat, keepsOn, "", (*scene).sync},
	{kmsg.OffsetCommit, member, offset, (*scene).sync},
	{kmsg.OffsetCommit, member, offset, (*scene).joinConsumerGroup},
	{kmsg.LeaveGroup, member, "Members: [{}]", (*scene).sync},
	{kmsg.ConsumerGroupHeartbeat, member, joinNew, nil},
	{kmsg.ShareGroupHeartbeat, member, subscribe, nil},
	{kmsg.ShareAcknowledge, member, "MemberID: $uuid, ShareSessionEpoch: 1, " +
		"Topics: [{Partitions: [{AcknowledgementBatches: [{AcknowledgeTypes: [1]}]}]}]", (*scene).acquire},
	{kmsg.StreamsGroupTopologyDescriptionUpdate, member, "MemberID: $uuid", then(kmsg.StreamsGroupHeartbeat, joinStreams)},

	{kmsg.StreamsGroupHeartbeat, changes, joinStreams, nil},
	{kmsg.OffsetCommit, changes, offset, nil},
	{kmsg.OffsetCommit, changes, "MemberID: forged, Generation: -1, " + offset, nil},
	{kmsg.LeaveGroup, changes, "Members: [{Reason: member was removed by an admin}]", (*scene).sync},
	{kmsg.DeleteGroups, sweeps, "", (*scene).commit},
	{kmsg.OffsetDelete, changes, "", (*scene).commit},
	{kmsg.AlterShareGroupOffsets, changes, "", nil},
	{kmsg.DeleteShareGroupOffsets, changes, "", (*scene).setShareOffset},
	{kmsg.InitializeShareGroupState, changes, shareState, nil},
	{kmsg.WriteShareGroupState, changes, shareState, (*scene).initShareState},
	{kmsg.DeleteShareGroupState, changes, "", (*scene).initShareState},

	{kmsg.Produce, changes, "Acks: 1", nil},
	{kmsg.Produce, changes, "Acks: 1, Version: 12", nil},
	{kmsg.InitProducerID, changes, initTxn, nil},
	{kmsg.AddPartitionsToTxn, changes, "Version: 3", (*scene).initProducer},
	{kmsg.AddOffsetsToTxn, changes, "", (*scene).initProducer},
	{kmsg.TxnOffsetCommit, changes, offset, (*scene).initProducer},
	{kmsg.EndTxn, changes, "", (*scene).beginTransaction},
	{kmsg.WriteTxnMarkers, changes, "Markers: [{}]", (*scene).initProducer},

	{kmsg.Metadata, changes, "AllowAutoTopicCreation: true, Topics: [{Topic: $name-new}]", nil},
	{kmsg.CreateTopics, changes, "Topics: [{Topic: $name-new, NumPartitions: 2, ReplicationFactor: 1}]", nil},
	{kmsg.CreatePartitions, changes, "Topics: [{Count: 2}]", nil},
	{kmsg.DeleteTopics, changes, "", nil},
	{kmsg.DeleteRecords, changes, offset, nil},
	{kmsg.AlterConfigs, changes, "Resources: [{ResourceType: TOPIC, " + retention + "}]", nil},
	{kmsg.IncrementalAlterConfigs, changes, "Resources: [{ResourceType: TOPIC, " + retention + "}]", nil},
	{kmsg.AlterPartitionAssignments, changes, reassign, nil},
	{kmsg.ElectLeaders, changes, "", (*scene).preferSecondBroker},
	{kmsg.CreateACLs, changes, "Creations: [" + topicACL + "]", nil},
	{kmsg.DeleteACLs, changes, "Filters: [" + topicACL + "]", then(kmsg.CreateACLs, "Creations: ["+topicACL+"]")},

	{kmsg.AlterConfigs, sweeps, ofBrokers, nil},
	{kmsg.IncrementalAlterConfigs, sweeps, ofBrokers, nil},
	{kmsg.CreateACLs, changes, "Creations: [" + topicACL + ", " + clusterACL + "]", nil},
	{kmsg.DeleteACLs, changes, "Filters: [" + clusterACL + "]", then(kmsg.CreateACLs, "Creations: ["+clusterACL+"]")},
	{kmsg.DeleteACLs, changes, "Filters: [{ResourceType: ANY, ResourceName: null, " + anyACL + "}]",
		then(kmsg.CreateACLs, "Creations: ["+clusterACL+"]")},
	{kmsg.AlterReplicaLogDirs, changes, "Dirs: [{Dir: '$otherDir'}]", (*scene).findOtherDir},
	{kmsg.AlterClientQuotas, changes, "Entries: [{Entity: [{Type: user, Name: $name}], Ops: [{Key: producer_byte_rate, Value: 9}]}]", nil},
	{kmsg.AlterUserSCRAMCredentials, changes, "Upsertions: [{Name: $name, Mechanism: 1, Iterations: 4096, Salt: AAAA, " +
		"SaltedPassword: AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=}]", nil},
	{kmsg.CreateDelegationToken, changes, "OwnerPrincipalType: User, OwnerPrincipalName: $name", nil},
	{kmsg.CreateDelegationToken, usesToken, "", nil},
	{kmsg.RenewDelegationToken, usesToken, "RenewTimeMillis: 600000", (*scene).createToken},
	{kmsg.ExpireDelegationToken, usesToken, "ExpiryPeriodMillis: -1", (*scene).createToken},
	{kmsg.UpdateFeatures, changes, feature + "UpgradeType: 2}]", then(kmsg.UpdateFeatures, feature+"UpgradeType: 1, MaxVersionLevel: 1}]")},
	{kmsg.AddRaftVoter, changes, addVoter, then(kmsg.RemoveRaftVoter, voter)},
	{kmsg.RemoveRaftVoter, changes, voter, then(kmsg.AddRaftVoter, addVoter)},
	{kmsg.UnregisterBroker, changes, "BrokerID: $node", func(s *scene) { s.addStoppedNode(true) }},
	{kmsg.UnregisterController, changes, "ControllerID: $node", func(s *scene) { s.addStoppedNode(false) }},
}

// then returns a preparation that sends one request.
func then(key kmsg.Key, fields string) func(*scene) {
	return func(s *scene) { s.do(key, fields) }
}
