package api

import "weir/protocol"

// Table registers all handlers, sorted by key. Keys that are not in it are not advertised.
var Table = []Row{
	{0, handle(produce)},
	{1, handle(fetchRecords)},
	{2, handle(listOffsets)},
	{3, handle(metadata)},
	{8, handle(offsetCommit)},
	{9, handle(offsetFetch)},
	{10, handle(findCoordinator)},
	{11, handle(joinGroup)},
	{12, handle(heartbeat)},
	{13, handle(leaveGroup)},
	{14, handle(syncGroup)},
	{15, handle(describeGroups)},
	{16, handle(listGroups)},
	{17, handle(saslHandshake)},
	{18, handle(apiVersions)},
	{19, handle(createTopics)},
	{20, handle(deleteTopics)},
	{21, handle(deleteRecords)},
	{22, handle(initProducerID)},
	{23, handle(offsetForLeaderEpoch)},
	{24, handle(addPartitionsToTxn)},
	{25, handle(addOffsetsToTxn)},
	{26, handle(endTxn)},
	{27, handle(writeTxnMarkers)},
	{28, handle(txnOffsetCommit)},
	{29, handle(describeACLs)},
	{30, handle(createACLs)},
	{31, handle(deleteACLs)},
	{32, handle(describeConfigs)},
	{33, handle(alterConfigs)},
	{34, handle(alterReplicaLogDirs)},
	{35, handle(describeLogDirs)},
	{36, handle(saslAuthenticate)},
	{37, handle(createPartitions)},
	{38, handle(createDelegationToken)},
	{39, handle(renewDelegationToken)},
	{40, handle(expireDelegationToken)},
	{41, handle(describeDelegationToken)},
	{42, handle(deleteGroups)},
	{43, handle(electLeaders)},
	{44, handle(incrementalAlterConfigs)},
	{45, handle(alterPartitionReassignments)},
	{46, handle(listPartitionReassignments)},
	{47, handle(offsetDelete)},
	{48, handle(describeClientQuotas)},
	{49, handle(alterClientQuotas)},
	{50, handle(describeUserScramCredentials)},
	{51, handle(alterUserScramCredentials)},
	{55, handle(describeQuorum)},
	{57, handle(updateFeatures)},
	{60, handle(describeCluster)},
	{61, handle(describeProducers)},
	{64, handle(unregisterBroker)},
	{65, handle(describeTransactions)},
	{66, handle(listTransactions)},
	{68, handle(consumerGroupHeartbeat)},
	{69, handle(consumerGroupDescribe)},
	{71, handle(getTelemetrySubscriptions)},
	{72, handle(pushTelemetry)},
	{74, handle(listConfigResources)},
	{75, handle(describeTopicPartitions)},
	{76, handle(shareGroupHeartbeat)},
	{77, handle(shareGroupDescribe)},
	{78, handle(shareFetch)},
	{79, handle(shareAcknowledge)},
	{80, handle(addRaftVoter)},
	{81, handle(removeRaftVoter)},
	{83, handle(initializeShareGroupState)},
	{84, handle(readShareGroupState)},
	{85, handle(writeShareGroupState)},
	{86, handle(deleteShareGroupState)},
	{87, handle(readShareGroupStateSummary)},
	{88, handle(streamsGroupHeartbeat)},
	{89, handle(streamsGroupDescribe)},
	{90, handle(describeShareGroupOffsets)},
	{91, handle(alterShareGroupOffsets)},
	{92, handle(deleteShareGroupOffsets)},
	{93, handle(streamsGroupTopologyDescriptionUpdate)},
	{94, handle(unregisterController)},
}

// tableEntries calls Entries for the handler of ApiVersions. That handler is itself in Table, so a
// direct call would be an initialization cycle.
var tableEntries interface{ entries() []*Entry } = registered{}

type registered struct{}

func (registered) entries() []*Entry { return Entries() }

// Entry combines a row of Table with the key's entry in protocol.APIs.
type Entry struct {
	Row
	API protocol.API
}

// Served reports whether the key is served on controller listeners, or on other listeners.
func (e *Entry) Served(onController bool) bool {
	if onController {
		return e.API.Listeners&protocol.OnController != 0
	}
	return e.API.Listeners&protocol.OnBroker != 0
}

// Accepts reports whether a version is supported. As in Kafka, Produce is advertised from version 0
// on but supported only from version 3 on: older versions of librdkafka disable compression unless
// they see versions 0 to 2.
func (e *Entry) Accepts(version int16) bool {
	lowest := e.API.Min
	if e.Key == 0 {
		lowest = 3
	}
	return version >= lowest && version <= e.API.Max
}

// AcceptsOld reports whether a version is supported for old clients, as in Kafka 3.9.
func (e *Entry) AcceptsOld(version int16) bool {
	return version >= e.API.OldMin() && version <= e.API.Max
}

// Entries returns the entries indexed by key. An entry is nil if the key is not served.
func Entries() []*Entry {
	out := make([]*Entry, protocol.APIs[len(protocol.APIs)-1].Key+1)
	for _, a := range protocol.APIs {
		for _, r := range Table {
			if r.Key == a.Key {
				out[a.Key] = &Entry{Row: audited(r, a.Name), API: a}
			}
		}
	}
	return out
}
