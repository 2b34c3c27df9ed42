package hostile_test

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// These requests are about share groups. The broker has none, and it does not know the topics.

// shareRequests returns such requests for the keys of share groups.
func shareRequests() map[int16]func() []kmsg.Request {
	none := func(r ...kmsg.Request) func() []kmsg.Request { return func() []kmsg.Request { return r } }
	text := func(s string) *string { return &s }
	topic := protocol.UUID{1}
	type (
		readTopic   = kmsg.ReadShareGroupStateRequestTopic
		writeTopic  = kmsg.WriteShareGroupStateRequestTopic
		deleteTopic = kmsg.DeleteShareGroupStateRequestTopic
		summary     = kmsg.ReadShareGroupStateSummaryRequestTopic
		batch       = kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch
		askedGroup  = kmsg.DescribeShareGroupOffsetsRequestGroup
	)
	return map[int16]func() []kmsg.Request{
		76: none(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "share", MemberID: "m",
			SubscribedTopicNames: many(100e3, func(e *string, i int) { *e = fmt.Sprintf("%05x", i) })}),
		77: none(&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: groupNames(200e3, "none")}),
		78: none(
			&kmsg.ShareFetchRequest{Version: 2, GroupID: text("share"), MemberID: text("m"), MaxWaitMillis: 100, MinBytes: 1, MaxBytes: 1 << 30, MaxRecords: 1 << 30, BatchSize: 1,
				Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topic, Partitions: many(150e3, func(e *kmsg.ShareFetchRequestTopicPartition, i int) { e.Partition = int32(i) })}}},
			&kmsg.ShareFetchRequest{Version: 2, GroupID: text("share"), MemberID: text("m"), MaxWaitMillis: 100, MinBytes: 1, MaxBytes: 1 << 30, MaxRecords: 1 << 30, BatchSize: 1,
				Topics: many(35e3, func(e *kmsg.ShareFetchRequestTopic, i int) {
					e.TopicID, e.Partitions = protocol.UUID{byte(i), byte(i >> 8), byte(i >> 16)}, make([]kmsg.ShareFetchRequestTopicPartition, 1)
				})},
		),
		79: none(&kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: text("share"), MemberID: text("m"), ShareSessionEpoch: 1,
			Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: topic, Partitions: many(150e3, func(e *kmsg.ShareAcknowledgeRequestTopicPartition, i int) { e.Partition = int32(i) })}}}),
		83: none(&kmsg.InitializeShareGroupStateRequest{GroupID: "share", Topics: []kmsg.InitializeShareGroupStateRequestTopic{{TopicID: topic,
			Partitions: many(55e3, func(e *kmsg.InitializeShareGroupStateRequestTopicPartition, i int) { e.Partition = int32(i) })}}}),
		84: none(&kmsg.ReadShareGroupStateRequest{GroupID: "share", Topics: []readTopic{{TopicID: topic,
			Partitions: many(110e3, func(e *kmsg.ReadShareGroupStateRequestTopicPartition, i int) { e.Partition = int32(i) })}}}),
		85: none(
			&kmsg.WriteShareGroupStateRequest{GroupID: "share", Topics: []writeTopic{{TopicID: topic,
				Partitions: many(45e3, func(e *kmsg.WriteShareGroupStateRequestTopicPartition, i int) { e.Partition = int32(i) })}}},
			&kmsg.WriteShareGroupStateRequest{GroupID: "share", Topics: []writeTopic{{TopicID: topic,
				Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{StateBatches: many(50e3, func(e *batch, i int) { e.LastOffset = int64(i) })}}}}},
		),
		86: none(&kmsg.DeleteShareGroupStateRequest{GroupID: "share", Topics: []deleteTopic{{TopicID: topic,
			Partitions: many(200e3, func(e *kmsg.DeleteShareGroupStateRequestTopicPartition, i int) { e.Partition = int32(i) })}}}),
		87: none(&kmsg.ReadShareGroupStateSummaryRequest{GroupID: "share", Topics: []summary{{TopicID: topic,
			Partitions: many(110e3, func(e *kmsg.ReadShareGroupStateSummaryRequestTopicPartition, i int) { e.Partition = int32(i) })}}}),
		90: none(
			&kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: many(140e3, func(e *askedGroup, i int) { e.GroupID = "none" })},
			&kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []askedGroup{{GroupID: "none", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{
				Topic: "wide", Partitions: many(240e3, func(e *int32, i int) { *e = int32(i) })}}}}},
		),
		91: none(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "share", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "wide",
			Partitions: many(75e3, func(e *kmsg.AlterShareGroupOffsetsRequestTopicPartition, i int) { e.Partition = int32(i) })}}}),
		92: none(&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "share", Topics: many(140e3, func(e *kmsg.DeleteShareGroupOffsetsRequestTopic, i int) { e.Topic = fmt.Sprintf("%05x", i) })}),
	}
}
