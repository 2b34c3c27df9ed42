package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/permits"
	"weir/protocol"
)

// Reassignment is a partition whose replicas are being changed.
type Reassignment struct{ Replicas, Adding, Removing []int32 }

// ListReassignments returns all partitions whose replicas are being changed.
func (c *Client) ListReassignments(ctx context.Context) (map[TopicPartition]Reassignment, error) {
	if permits.LacksOnCluster(ctx, kmsg.ACLOperationDescribe) {
		return nil, Failure(kerr.ClusterAuthorizationFailed.Code, nil)
	}
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = 30000
	answer, err := c.Manage(ctx, "listPartitionReassignments", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.ListPartitionReassignmentsResponse)
	return ReassignmentsOf(resp), Failure(resp.ErrorCode, resp.ErrorMessage)
}

// ReassignmentsOf returns the reassignments in a response.
func ReassignmentsOf(resp *kmsg.ListPartitionReassignmentsResponse) map[TopicPartition]Reassignment {
	all := map[TopicPartition]Reassignment{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all[TopicPartition{t.Topic, p.Partition}] = Reassignment{p.Replicas, p.AddingReplicas, p.RemovingReplicas}
		}
	}
	return all
}

// Reassign changes the replicas of partitions. An empty list of replicas cancels a reassignment.
// failed has the errors of partitions that could not be changed. If fixed is set, the number of
// replicas must stay the same.
func (c *Client) Reassign(
	ctx context.Context, replicas map[TopicPartition][]int32, fixed bool,
) (failed map[TopicPartition]error, err error) {
	req := ReassignRequest(replicas, fixed)
	if fixed {
		if version, err := c.newestVersion(ctx, req.Key()); err != nil {
			return nil, err
		} else if version < 1 {
			return nil, tooOld("The broker does not support the AllowReplicationFactorChange option for the " +
				"AlterPartitionReassignments API. Consider re-sending the request without the option or updating the " +
				"server version")
		}
	}
	return c.SendReassignments(ctx, req)
}

// ReassignRequest returns the request of Reassign. Brokers before Kafka 4.1 ignore fixed.
func ReassignRequest(replicas map[TopicPartition][]int32, fixed bool) *kmsg.AlterPartitionAssignmentsRequest {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = 30000
	req.AllowReplicationFactorChange = !fixed
	for _, partition := range SortedPartitions(replicas) {
		n := len(req.Topics)
		if n == 0 || req.Topics[n-1].Topic != partition.Topic {
			topic := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			topic.Topic = partition.Topic
			req.Topics = append(req.Topics, topic)
			n++
		}
		r := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		r.Partition = partition.Partition
		r.Replicas = replicas[partition]
		req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, r)
	}
	return req
}

// SendReassignments sends a request, and returns like Reassign.
func (c *Client) SendReassignments(
	ctx context.Context, req *kmsg.AlterPartitionAssignmentsRequest,
) (failed map[TopicPartition]error, err error) {
	answer, err := c.Manage(ctx, "alterPartitionReassignments", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.AlterPartitionAssignmentsResponse)
	if err := Failure(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	failed = map[TopicPartition]error{}
	for _, responseTopic := range resp.Topics {
		for _, part := range responseTopic.Partitions {
			if err := Failure(part.ErrorCode, part.ErrorMessage); err != nil {
				failed[TopicPartition{responseTopic.Topic, part.Partition}] = err
			}
		}
	}
	return failed, nil
}

// SortedPartitions returns the keys of a map by topic and partition.
func SortedPartitions[V any](m map[TopicPartition]V) []TopicPartition {
	all := make([]TopicPartition, 0, len(m))
	for p := range m {
		all = append(all, p)
	}
	SortPartitions(all)
	return all
}

// Replica is a partition on a broker.
type Replica struct {
	TopicPartition
	Broker int32
}

// String returns the replica as Kafka prints it, such as orders-3-1 for broker 1.
func (r Replica) String() string { return fmt.Sprintf("%s-%d", r.TopicPartition, r.Broker) }

// CompareReplicas compares by broker, topic and partition.
func CompareReplicas(a, b Replica) int {
	if a.Broker != b.Broker {
		return int(a.Broker) - int(b.Broker)
	}
	return ComparePartitions(a.TopicPartition, b.TopicPartition)
}

// LogDirs has the current log directory of a replica, and the directory to which it is being moved.
// Either can be "".
type LogDirs struct{ Current, Future string }

// ReplicaLogDirs finds replicas in the log directories of their brokers.
func (c *Client) ReplicaLogDirs(ctx context.Context, replicas []Replica) (map[Replica]LogDirs, error) {
	found := map[Replica]LogDirs{}
	for broker, some := range byBroker(replicas) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		for _, r := range some {
			topic := kmsg.NewDescribeLogDirsRequestTopic()
			topic.Topic = r.Topic
			topic.Partitions = []int32{r.Partition}
			req.Topics = append(req.Topics, topic)
			found[r] = LogDirs{}
		}
		answer, err := c.CallBroker(ctx, broker, "describeReplicaLogDirs", req)
		if err != nil {
			return nil, err
		}
		for _, d := range answer.(*kmsg.DescribeLogDirsResponse).Dirs {
			for _, dirTopic := range d.Topics {
				for _, p := range dirTopic.Partitions {
					r := Replica{TopicPartition{dirTopic.Topic, p.Partition}, broker}
					dirs, asked := found[r]
					if !asked || d.ErrorCode != 0 {
						continue
					}
					if p.IsFuture {
						dirs.Future = d.Dir
					} else {
						dirs.Current = d.Dir
					}
					found[r] = dirs
				}
			}
		}
	}
	return found, nil
}

func byBroker(replicas []Replica) map[int32][]Replica {
	m := map[int32][]Replica{}
	for _, r := range replicas {
		m[r.Broker] = append(m[r.Broker], r)
	}
	return m
}

// MoveReplicas moves replicas to log directories of their brokers. It returns those that the
// brokers have accepted; a broker that does not have a replica yet cannot move it.
func (c *Client) MoveReplicas(ctx context.Context, dirs map[Replica]string) ([]Replica, error) {
	var replicas, accepted []Replica
	for r := range dirs {
		replicas = append(replicas, r)
	}
	for broker, some := range byBroker(replicas) {
		req := kmsg.NewPtrAlterReplicaLogDirsRequest()
		for _, r := range some {
			topic := kmsg.NewAlterReplicaLogDirsRequestDirTopic()
			topic.Topic = r.Topic
			topic.Partitions = []int32{r.Partition}
			i := slices.IndexFunc(req.Dirs, func(d kmsg.AlterReplicaLogDirsRequestDir) bool { return d.Dir == dirs[r] })
			if i < 0 {
				i = len(req.Dirs)
				req.Dirs = append(req.Dirs, kmsg.NewAlterReplicaLogDirsRequestDir())
				req.Dirs[i].Dir = dirs[r]
			}
			req.Dirs[i].Topics = append(req.Dirs[i].Topics, topic)
		}
		answer, err := c.CallBroker(ctx, broker, "alterReplicaLogDirs", req)
		if err != nil {
			return nil, err
		}
		for _, responseTopic := range answer.(*kmsg.AlterReplicaLogDirsResponse).Topics {
			for _, p := range responseTopic.Partitions {
				r := Replica{TopicPartition{responseTopic.Topic, p.Partition}, broker}
				switch err := Failure(p.ErrorCode, nil); {
				case err == nil:
					accepted = append(accepted, r)
				case !Is(err, protocol.ReplicaNotAvailable):
					return nil, &Exception{Class: "org.apache.kafka.server.common.AdminCommandFailedException",
						Message: "Failed to alter dir for " + r.String(), Cause: err}
				}
			}
		}
	}
	slices.SortFunc(accepted, CompareReplicas)
	return accepted, nil
}
