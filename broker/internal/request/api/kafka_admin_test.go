package api

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// elections are lists of partitions for ElectLeaders. The script has created topic admin with one
// partition.
var elections = []struct {
	what   string
	topics []kmsg.ElectLeadersRequestTopic
}{
	{"no partition", []kmsg.ElectLeadersRequestTopic{}},
	{"one partition", []kmsg.ElectLeadersRequestTopic{{Topic: "admin", Partitions: []int32{0}}}},
	{"unknown partitions", []kmsg.ElectLeadersRequestTopic{{Topic: "admin", Partitions: []int32{9, -1}}, {Topic: "nope", Partitions: []int32{0}}}},
	{"a topic without partitions", []kmsg.ElectLeadersRequestTopic{{Topic: "admin"}}},
}

// reassignment asks for the replicas of one partition; nil cancels a reassignment.
func reassignment(topic string, partition int32, replicas []int32) *kmsg.AlterPartitionAssignmentsRequest {
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.TimeoutMillis = 10_000
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic,
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}}}}
	return q
}

func scriptElections(do ask) {
	do("create for elections", 7, createOf(10_000, "admin"))
	for v := int16(0); v <= 2; v++ {
		for _, kind := range []int8{0, 1, 2, -1} {
			for _, e := range elections {
				do(fmt.Sprintf("elect %d %s", kind, e.what), v, &kmsg.ElectLeadersRequest{ElectionType: kind, Topics: e.topics, TimeoutMillis: 10_000})
			}
		}
		do("elect 2 all partitions", v, &kmsg.ElectLeadersRequest{ElectionType: 2, TimeoutMillis: 10_000})
	}
}

func scriptReassignments(do ask) {
	for v := int16(0); v <= 1; v++ {
		do("reassign to the same broker", v, reassignment("admin", 0, []int32{1}))
		do("reassign to an unknown broker", v, reassignment("admin", 0, []int32{7}))
		do("reassign to a negative broker", v, reassignment("admin", 0, []int32{-1}))
		do("reassign to a broker twice", v, reassignment("admin", 0, []int32{1, 1}))
		do("reassign to no broker", v, reassignment("admin", 0, []int32{}))
		do("reassign cancelled", v, reassignment("admin", 0, nil))
		do("reassign an unknown partition", v, reassignment("admin", 9, []int32{1}))
		do("reassign an unknown topic", v, reassignment("nope", 0, []int32{1}))
		do("reassign nothing", v, kmsg.NewPtrAlterPartitionAssignmentsRequest())
	}
	list := func(what string, topics []kmsg.ListPartitionReassignmentsRequestTopic) {
		do("reassignments "+what, 0, &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 10_000, Topics: topics})
	}
	list("all", nil)
	list("none", []kmsg.ListPartitionReassignmentsRequestTopic{})
	list("of one partition", []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "admin", Partitions: []int32{0}}})
	list("of unknown partitions", []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "admin", Partitions: []int32{9, -1}}, {Topic: "nope", Partitions: []int32{0}}})
}

func scriptNodes(do ask) {
	for _, id := range []int32{7, -1, math.MaxInt32} {
		do(fmt.Sprintf("unregister %d", id), 0, &kmsg.UnregisterBrokerRequest{BrokerID: id})
	}
	for v := int16(0); v <= 2; v++ {
		do("quorum of another topic", v, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: "nope", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}, {Partition: 1}}}}})
		do("quorum of another partition", v, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: metadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 1}}}}})
		do("quorum of nothing", v, kmsg.NewPtrDescribeQuorumRequest())
	}
}

func feature(name string, level int16, kind int8) kmsg.UpdateFeaturesRequestFeatureUpdate {
	return kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: level, UpgradeType: kind, AllowDowngrade: kind == 2}
}

func scriptFeatures(do ask) {
	for v := int16(0); v <= 2; v++ {
		update := func(what string, updates ...kmsg.UpdateFeaturesRequestFeatureUpdate) {
			do("features "+what, v, &kmsg.UpdateFeaturesRequest{TimeoutMillis: 10_000, ValidateOnly: v > 0, FeatureUpdates: updates})
		}
		update("none")
		update("unknown", feature("no.such", 1, 1))
		update("unknown, removed", feature("no.such", 0, 2))
		update("without a name", feature("", 1, 1))
		update("too high", feature("group.version", 99, 1))
		update("negative", feature("group.version", -1, 1))
		update("good and unknown", feature("transaction.version", 2, 1), feature("no.such", 1, 1))
		if v > 0 {
			update("kind 0", feature("group.version", 1, 0))
			update("kind 9", feature("group.version", 1, 9))
		}
	}
}

// scriptTimeouts sends every request that the controller decides, and that carries a timeout, with
// timeouts that have expired on arrival.
func scriptTimeouts(do ask) {
	for _, ms := range []int32{0, -1, math.MinInt32} {
		named := func(what string) string { return fmt.Sprintf("timeout %d %s", ms, what) }
		do(named("create"), 7, createOf(ms, "late"))
		do(named("create nothing"), 7, createOf(ms))
		remove := deleteOf("admin")
		remove.TimeoutMillis = ms
		do(named("delete"), 6, remove)
		remove = deleteOf("nope")
		remove.TimeoutMillis = ms
		do(named("delete an unknown topic"), 6, remove)
		grow := kmsg.NewPtrCreatePartitionsRequest()
		grow.TimeoutMillis, grow.Topics = ms, []kmsg.CreatePartitionsRequestTopic{{Topic: "admin", Count: 3}}
		do(named("grow"), 3, grow)
		for _, e := range elections {
			do(named("elect "+e.what), 2, &kmsg.ElectLeadersRequest{TimeoutMillis: ms, Topics: e.topics})
		}
		do(named("elect all"), 2, &kmsg.ElectLeadersRequest{TimeoutMillis: ms})
		q := reassignment("admin", 0, []int32{1})
		q.TimeoutMillis = ms
		do(named("reassign"), 1, q)
		do(named("reassign nothing"), 1, &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: ms})
		do(named("reassignments"), 0, &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: ms})
		do(named("reassignments of a partition"), 0, &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: ms,
			Topics: []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "admin", Partitions: []int32{0}}}})
		do(named("features"), 2, &kmsg.UpdateFeaturesRequest{TimeoutMillis: ms, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{feature("group.version", 99, 1)}})
	}
}
