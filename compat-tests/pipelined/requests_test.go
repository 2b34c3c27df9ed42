package pipelined

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// request is a request that concerns the topics, the group, the transaction or the user of a world.
type request struct {
	name      string
	build     func(w *world) kmsg.Request
	usesGroup bool
}

const timeoutMs = 30_000

var controllerRequests = []request{
	{name: "create the topic", build: func(w *world) kmsg.Request { return w.createTopic(w.name) }},
	{name: "create another topic", build: func(w *world) kmsg.Request { return w.createTopic(w.other()) }},
	{name: "delete the topic", build: func(w *world) kmsg.Request { return deleteTopics(w.name) }},
	{name: "delete the other topic", build: func(w *world) kmsg.Request { return deleteTopics(w.other()) }},
	{name: "grow the topic", build: func(w *world) kmsg.Request { return grow(w.name, 2) }},
	{name: "grow the topic more", build: func(w *world) kmsg.Request { return grow(w.name, 3) }},
	{name: "configure the topic", build: func(w *world) kmsg.Request { return configure(w.name, "10000000") }},
	{name: "configure the topic differently", build: func(w *world) kmsg.Request { return configure(w.name, "20000000") }},
	{name: "configure the other topic", build: func(w *world) kmsg.Request { return configure(w.other(), "-1") }},
	{name: "create an ACL", build: func(w *world) kmsg.Request {
		return &kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: w.name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:" + w.name, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}}
	}},
	{name: "delete the ACLs", build: func(w *world) kmsg.Request {
		return &kmsg.DeleteACLsRequest{Version: 2, Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &w.name, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}}
	}},
	{name: "set a quota", build: func(w *world) kmsg.Request { return w.alterQuota(false) }},
	{name: "remove the quota", build: func(w *world) kmsg.Request { return w.alterQuota(true) }},
}

var brokerRequests = []request{
	{name: "describe the topics", build: (*world).metadata},
	{name: "describe the configs", build: (*world).describeConfigs},
	{name: "describe the ACLs", build: (*world).describeACLs},
	{name: "produce", build: func(w *world) kmsg.Request { return w.produce(false) }},
	{name: "produce in the transaction", build: func(w *world) kmsg.Request { return w.produce(true) }},
	{name: "list the end offset", build: func(w *world) kmsg.Request { return w.listOffset(-1) }},
	{name: "delete all records", build: func(w *world) kmsg.Request {
		return &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: w.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}},
		}}}
	}},
	{name: "commit", usesGroup: true, build: func(w *world) kmsg.Request { return w.commit(2) }},
	{name: "commit another offset", usesGroup: true, build: func(w *world) kmsg.Request { return w.commit(3) }},
	{name: "fetch the offset", usesGroup: true, build: (*world).fetchOffset},
	{name: "delete the group", usesGroup: true, build: func(w *world) kmsg.Request {
		return &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{w.group}}
	}},
	{name: "delete the offset", usesGroup: true, build: func(w *world) kmsg.Request {
		return &kmsg.OffsetDeleteRequest{Group: w.group, Topics: []kmsg.OffsetDeleteRequestTopic{{
			Topic: w.name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}},
		}}}
	}},
}

// lastRequests only come second. The coordinator writes markers after its response, so even a
// request that waits for that response may or may not see them.
var lastRequests = []request{
	{name: "commit the transaction", build: func(w *world) kmsg.Request { return w.endTxn(true) }},
	{name: "abort the transaction", build: func(w *world) kmsg.Request { return w.endTxn(false) }},
}

func (w *world) other() string { return w.name + "-other" }

func (w *world) createTopic(name string) kmsg.Request {
	return &kmsg.CreateTopicsRequest{Version: 6, TimeoutMillis: timeoutMs, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: w.replicas}},
	}}}
}

func deleteTopics(names ...string) kmsg.Request {
	return &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: timeoutMs, TopicNames: names}
}

func grow(topic string, count int32) kmsg.Request {
	return &kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: timeoutMs, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}}}
}

func configure(topic, retentionMs string) kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &retentionMs}},
	}}}
}

func (w *world) alterQuota(remove bool) kmsg.Request {
	return &kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &w.name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000, Remove: remove}},
	}}}
}

func (w *world) describeQuota() kmsg.Request {
	return &kmsg.DescribeClientQuotasRequest{Version: 1, Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: &w.name}}}
}

func (w *world) metadata() kmsg.Request {
	return &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &w.name}, {Topic: new(w.other())}}}
}

func (w *world) describeConfigs() kmsg.Request {
	q := &kmsg.DescribeConfigsRequest{Version: 4}
	for _, topic := range []string{w.name, w.other()} {
		q.Resources = append(q.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"retention.ms"},
		})
	}
	return q
}

func (w *world) describeACLs() kmsg.Request {
	return &kmsg.DescribeACLsRequest{
		Version: 2, ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &w.name,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
}

// produce returns a request with one record. Version 12 adds the partition to the transaction.
func (w *world) produce(inTxn bool) kmsg.Request {
	record := kmsg.Record{Length: 6}
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: record.AppendTo(nil),
	}
	q := &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: timeoutMs}
	if inTxn {
		q.TransactionID = &w.txn
		batch.Attributes, batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = 1<<4, w.producer, w.epoch, w.sequence
		w.sequence++
	}
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: w.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b}}}}
	return q
}

func (w *world) listOffset(timestamp int64) kmsg.Request {
	return &kmsg.ListOffsetsRequest{Version: 6, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: w.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}},
	}}}
}

func (w *world) commit(offset int64) kmsg.Request {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: w.group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: w.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
	}}}
}

func (w *world) fetchOffset() kmsg.Request {
	return &kmsg.OffsetFetchRequest{Version: 7, Group: w.group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: w.name, Partitions: []int32{0}}}}
}

func (w *world) endTxn(commit bool) kmsg.Request {
	return &kmsg.EndTxnRequest{Version: 5, TransactionalID: w.txn, ProducerID: w.producer, ProducerEpoch: w.epoch, Commit: commit}
}
