package hostile_test

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testenv"
)

// many makes n elements with set.
func many[T any](n int, set func(e *T, i int)) []T {
	all := make([]T, n)
	for i := range all {
		set(&all[i], i)
	}
	return all
}

// multiplying has for each key the request of at most a megabyte whose response is the largest that
// we know. "wide" is a topic with 2,000 partitions.
var multiplying = map[int16]func() []kmsg.Request{
	0: func() []kmsg.Request {
		parts := func(e *kmsg.ProduceRequestTopicPartition, i int) { e.Partition = int32(i) % 2000 }
		return []kmsg.Request{
			&kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{{Topic: "wide", Partitions: many(160e3, parts)}}},
			&kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: many(160e3, func(e *kmsg.ProduceRequestTopic, i int) {
				e.Topic, e.Partitions = "x", nil
			})},
		}
	},
	1: func() []kmsg.Request {
		parts := func(e *kmsg.FetchRequestTopicPartition, i int) { e.Partition, e.FetchOffset = int32(i)%2000, 1 }
		return []kmsg.Request{&kmsg.FetchRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.FetchRequestTopic{{Topic: "wide", Partitions: many(60e3, parts)}}}}
	},
	2: func() []kmsg.Request {
		parts := func(e *kmsg.ListOffsetsRequestTopicPartition, i int) { e.Partition, e.Timestamp = int32(i), -1 }
		return []kmsg.Request{&kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "wide", Partitions: many(80e3, parts)}}}}
	},
	3: func() []kmsg.Request {
		return []kmsg.Request{
			&kmsg.MetadataRequest{Version: 9, Topics: many(140e3, func(e *kmsg.MetadataRequestTopic, i int) {
				name := fmt.Sprintf("%05x", i)
				e.Topic = &name
			})},
			&kmsg.MetadataRequest{Version: 9, IncludeTopicAuthorizedOperations: true, Topics: many(150e3, func(e *kmsg.MetadataRequestTopic, i int) {
				name := "wide"
				e.Topic = &name
			})},
			&kmsg.MetadataRequest{Version: 9},
		}
	},
	17: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: strings.Repeat("x", math.MaxInt16)}}
	},
	18: func() []kmsg.Request { return []kmsg.Request{&kmsg.ApiVersionsRequest{Version: 0}} },
	19: func() []kmsg.Request {
		topics := func(name string) func(e *kmsg.CreateTopicsRequestTopic, i int) {
			return func(e *kmsg.CreateTopicsRequestTopic, i int) {
				e.Topic, e.NumPartitions, e.ReplicationFactor = fmt.Sprintf(name, i), -1, -1
			}
		}
		return []kmsg.Request{
			&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 15000, ValidateOnly: true, Topics: many(9999, topics("%05x"))},
			&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 15000, ValidateOnly: true, Topics: many(65e3, topics("%05x"))},
			&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 15000, ValidateOnly: true, Topics: many(60e3, topics("%05x/"))},
		}
	},
	20: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 15000, TopicNames: many(140e3, func(e *string, i int) { *e = fmt.Sprintf("%05x", i) })}}
	},
	21: func() []kmsg.Request {
		parts := func(e *kmsg.DeleteRecordsRequestTopicPartition, i int) { e.Partition = int32(i) % 2000 }
		return []kmsg.Request{&kmsg.DeleteRecordsRequest{Version: 1, TimeoutMillis: 15000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "wide", Partitions: many(80e3, parts)}}}}
	},
	22: func() []kmsg.Request { return []kmsg.Request{kmsg.NewPtrInitProducerIDRequest()} },
	23: func() []kmsg.Request {
		parts := func(e *kmsg.OffsetForLeaderEpochRequestTopicPartition, i int) {
			e.Partition, e.CurrentLeaderEpoch = int32(i)%2000, -1
		}
		return []kmsg.Request{&kmsg.OffsetForLeaderEpochRequest{Version: 3, ReplicaID: -2, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "wide", Partitions: many(80e3, parts)}}}}
	},
	29: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.DescribeACLsRequest{Version: 3, ResourceType: kmsg.ACLResourceTypeAny,
			ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}}
	},
	30: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.CreateACLsRequest{Version: 3, Creations: many(40e3, func(e *kmsg.CreateACLsRequestCreation, i int) {
			e.ResourceType, e.ResourceName, e.ResourcePatternType = kmsg.ACLResourceTypeTopic, fmt.Sprintf("%05x", i), kmsg.ACLResourcePatternTypeLiteral
			e.Principal, e.Host, e.Operation, e.PermissionType = "User:a", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		})}}
	},
	31: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.DeleteACLsRequest{Version: 3, Filters: many(110e3, func(e *kmsg.DeleteACLsRequestFilter, i int) {
			e.ResourceType, e.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
			e.Operation, e.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
		})}}
	},
	32: func() []kmsg.Request {
		var all []kmsg.Request
		for _, r := range []struct {
			kind kmsg.ConfigResourceType
			name string
		}{{kmsg.ConfigResourceTypeBroker, "1"}, {kmsg.ConfigResourceTypeTopic, "wide"}, {kmsg.ConfigResourceTypeGroupConfig, "g"}, {kmsg.ConfigResourceTypeBrokerLogger, "1"}, {kmsg.ConfigResourceTypeTopic, "/"}} {
			for _, extra := range []bool{false, true} {
				n := 100_000
				all = append(all, &kmsg.DescribeConfigsRequest{Version: 3, IncludeSynonyms: extra, IncludeDocumentation: extra,
					Resources: many(min(n, 900_000/(7+len(r.name))), func(e *kmsg.DescribeConfigsRequestResource, i int) {
						e.ResourceType, e.ResourceName = r.kind, r.name
					})})
			}
		}
		return all
	},
	33: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.AlterConfigsRequest{Version: 1, Resources: many(80e3, func(e *kmsg.AlterConfigsRequestResource, i int) {
			e.ResourceType, e.ResourceName = kmsg.ConfigResourceTypeBroker, fmt.Sprintf("%05d", i+2)
		})}}
	},
	34: func() []kmsg.Request {
		return []kmsg.Request{
			&kmsg.AlterReplicaLogDirsRequest{Version: 1, Dirs: many(70e3, func(e *kmsg.AlterReplicaLogDirsRequestDir, i int) {
				e.Topics = []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "x"}}
			})},
			&kmsg.AlterReplicaLogDirsRequest{Version: 1, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
				Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "wide", Partitions: many(240e3, func(e *int32, i int) { *e = int32(i) })}}}}},
		}
	},
	35: func() []kmsg.Request {
		return []kmsg.Request{
			&kmsg.DescribeLogDirsRequest{Version: 1},
			&kmsg.DescribeLogDirsRequest{Version: 1, Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: "wide", Partitions: many(240e3, func(e *int32, i int) { *e = int32(i) })}}},
		}
	},
	36: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: make([]byte, 1e6)}}
	},
	37: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.CreatePartitionsRequest{Version: 2, TimeoutMillis: 15000, Topics: many(80e3, func(e *kmsg.CreatePartitionsRequestTopic, i int) {
			e.Topic, e.Count = fmt.Sprintf("%05x", i), 1
		})}}
	},
	38: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.CreateDelegationTokenRequest{Version: 3, Renewers: many(70e3, func(e *kmsg.CreateDelegationTokenRequestRenewer, i int) {
			e.PrincipalType, e.PrincipalName = "User", fmt.Sprintf("%05x", i)
		})}}
	},
	39: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.RenewDelegationTokenRequest{Version: 2, HMAC: make([]byte, 1e6)}}
	},
	40: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.ExpireDelegationTokenRequest{Version: 2, HMAC: make([]byte, 1e6)}}
	},
	41: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.DescribeDelegationTokenRequest{Version: 3, Owners: many(70e3, func(e *kmsg.DescribeDelegationTokenRequestOwner, i int) {
			e.PrincipalType, e.PrincipalName = "User", fmt.Sprintf("%05x", i)
		})}}
	},
	43: func() []kmsg.Request {
		ids := func(e *int32, i int) { *e = int32(i) }
		return []kmsg.Request{
			&kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 15000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "wide", Partitions: many(240e3, ids)}}},
			&kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 15000, Topics: many(140e3, func(e *kmsg.ElectLeadersRequestTopic, i int) { e.Topic = "x" })},
		}
	},
	45: func() []kmsg.Request {
		parts := func(e *kmsg.AlterPartitionAssignmentsRequestTopicPartition, i int) { e.Partition = int32(i) }
		return []kmsg.Request{&kmsg.AlterPartitionAssignmentsRequest{Version: 1, TimeoutMillis: 15000,
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "wide", Partitions: many(160e3, parts)}}}}
	},
	46: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 15000,
			Topics: []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "wide", Partitions: many(240e3, func(e *int32, i int) { *e = int32(i) % 2000 })}}}}
	},
	44: func() []kmsg.Request {
		return []kmsg.Request{
			&kmsg.IncrementalAlterConfigsRequest{Version: 0, Resources: many(80e3, func(e *kmsg.IncrementalAlterConfigsRequestResource, i int) {
				e.ResourceType, e.ResourceName = kmsg.ConfigResourceTypeTopic, fmt.Sprintf("%05x", i)
			})},
			&kmsg.IncrementalAlterConfigsRequest{Version: 0, ValidateOnly: true, Resources: many(60e3, func(e *kmsg.IncrementalAlterConfigsRequestResource, i int) {
				// all ids are broker 1, or unknown
				e.ResourceType, e.ResourceName = kmsg.ConfigResourceTypeBroker, fmt.Sprintf("%06d1", i)
			})},
		}
	},
	48: func() []kmsg.Request { return []kmsg.Request{&kmsg.DescribeClientQuotasRequest{Version: 1}} },
	49: func() []kmsg.Request {
		entries := func(key string) func(e *kmsg.AlterClientQuotasRequestEntry, i int) {
			return func(e *kmsg.AlterClientQuotasRequestEntry, i int) {
				name := fmt.Sprintf("%05x", i)
				e.Entity = []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "ip", Name: &name}}
				e.Ops = many(len(key), func(e *kmsg.AlterClientQuotasRequestEntryOp, i int) { e.Key = key[i : i+1] })
			}
		}
		return []kmsg.Request{
			&kmsg.AlterClientQuotasRequest{Version: 1, Entries: many(70e3, entries(""))},
			&kmsg.AlterClientQuotasRequest{Version: 1, Entries: many(35e3, entries("x"))},
		}
	},
	50: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.DescribeUserSCRAMCredentialsRequest{Users: many(140e3, func(e *kmsg.DescribeUserSCRAMCredentialsRequestUser, i int) { e.Name = fmt.Sprintf("%05x", i) })}}
	},
	51: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: many(110e3, func(e *kmsg.AlterUserSCRAMCredentialsRequestDeletion, i int) {
			e.Name, e.Mechanism = fmt.Sprintf("%05x", i), 1
		})}}
	},
	55: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{{
			Topic: "wide", Partitions: many(200e3, func(e *kmsg.DescribeQuorumRequestTopicPartition, i int) { e.Partition = int32(i) }),
		}}}}
	},
	60: func() []kmsg.Request { return []kmsg.Request{kmsg.NewPtrDescribeClusterRequest()} },
	64: func() []kmsg.Request { return []kmsg.Request{&kmsg.UnregisterBrokerRequest{BrokerID: 77}} },
	71: func() []kmsg.Request { return []kmsg.Request{kmsg.NewPtrGetTelemetrySubscriptionsRequest()} },
	72: func() []kmsg.Request {
		var requests []kmsg.Request
		// an empty resource, and a metric with an empty gauge
		for i, b := range [][]byte{{10, 0}, {10, 6, 18, 4, 18, 2, 42, 0}} {
			q := kmsg.NewPtrPushTelemetryRequest()
			q.ClientInstanceID, q.Metrics = [16]byte{byte(i + 2)}, bytes.Repeat(b, 1e6/len(b))
			// the id of no subscriptions, as in Kafka
			q.SubscriptionID = int32(crc32.Checksum([]byte("[]300000"), crc32.MakeTable(crc32.Castagnoli)) ^ uint32(i+2)<<24)
			requests = append(requests, q)
		}
		return requests
	},
	75: func() []kmsg.Request {
		return []kmsg.Request{
			&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1 << 30, Topics: many(140e3, func(e *kmsg.DescribeTopicPartitionsRequestTopic, i int) { e.Topic = fmt.Sprintf("%05x", i) })},
			&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1 << 30, Topics: many(150e3, func(e *kmsg.DescribeTopicPartitionsRequestTopic, i int) { e.Topic = "wide" })},
		}
	},
	80: func() []kmsg.Request {
		return []kmsg.Request{&kmsg.AddRaftVoterRequest{Version: 1, TimeoutMillis: 1000, VoterID: 77, Listeners: many(200e3, func(e *kmsg.AddRaftVoterRequestListener, i int) { e.Port = uint16(i) })}}
	},
	81: func() []kmsg.Request { return []kmsg.Request{&kmsg.RemoveRaftVoterRequest{VoterID: 77}} },
	94: func() []kmsg.Request { return []kmsg.Request{&kmsg.UnregisterControllerRequest{ControllerID: 77}} },
}

// multiplyingRequests returns such requests for all keys.
func multiplyingRequests() map[int16]func() []kmsg.Request {
	// Package variables would hold these requests in the brokers' processes too.
	all := maps.Clone(multiplying)
	maps.Copy(all, groupRequests())
	maps.Copy(all, shareRequests())
	maps.Copy(all, streamsRequests())
	maps.Copy(all, txnRequests())
	return all
}

// TestHostileAnswers checks that no request of a megabyte costs 150 MB, however large its response
// is.
func TestHostileAnswers(t *testing.T) {
	testbed.Long(t)
	if testenv.RaceEnabled {
		t.Skip("the race detector multiplies memory")
	}
	const bound = 150_000_000
	all := multiplyingRequests()
	for _, row := range api.Table {
		requests := all[row.Key]
		if requests == nil {
			t.Errorf("%s: no request that multiplies: add one", kmsg.NameForKey(row.Key))
			continue
		}
		for i, r := range requests() {
			t.Run(fmt.Sprintf("%s %d", kmsg.NameForKey(row.Key), i), func(t *testing.T) {
				bytes := testbed.Sized(testbed.Encode(r, 1))
				if len(bytes) > 1<<20 {
					t.Fatalf("a request of %d bytes", len(bytes))
				}
				b := newChild(t)
				w := b.Witness(t)
				createWide(t, &b.Bed)
				createGroups(t, &b.Bed)
				createTransactions(t, &b.Bed)
				before, _ := b.rss(t)
				answer := b.Send(t, bytes)
				_, peak := b.rss(t)
				t.Logf("%d bytes cost %d MB and are answered with %d bytes", len(bytes), (peak-before)/1e6, len(answer))
				if peak-before > bound {
					t.Errorf("it costs %d MB, allowed are %d MB", (peak-before)/1e6, int64(bound)/1e6)
				}
				w.Check(t)
			})
		}
	}
}

// createWide creates a topic with 2,000 partitions.
func createWide(t *testing.T, b *testbed.Bed) {
	nc := b.Dial(t)
	defer nc.Close()
	r := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: int32(testbed.Patience.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "wide", NumPartitions: 2000, ReplicationFactor: 1}}}
	resp, err := testbed.Exchange(nc, r, 1)
	if err != nil || resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
		t.Fatalf("create: %+v, %v", resp, err)
	}
}
