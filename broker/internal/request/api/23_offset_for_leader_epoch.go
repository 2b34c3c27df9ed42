package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/security/acl"
)

// OffsetForLeaderEpoch (23), v2-4. Answered by the partition leader.
//
// Versions: 2 the client's leader epoch · 3 replica id · 4 flexible.
// Needs: DESCRIBE on Topic, or CLUSTER_ACTION on Cluster.
// Differs from Kafka: a broker that has lost its controller returns NOT_LEADER_OR_FOLLOWER for an
// epoch after its own. Kafka returns an undefined offset, which can make a consumer reset its position.

func offsetForLeaderEpoch(server *Server, call *Call, q *kmsg.OffsetForLeaderEpochRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	img := server.Image()
	broker := server.allows(call.Session, acl.ClusterAction, acl.Cluster, acl.ClusterName)
	for i := range q.Topics {
		t := &q.Topics[i]
		rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
		rt.Topic = t.Topic
		topic := img.Topic(t.Topic)
		allowed := broker || server.may(call.Session, acl.Describe, acl.Topic, t.Topic)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			rp := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			rp.Partition = p.Partition
			rp.LeaderEpoch = -1
			rp.EndOffset = -1
			switch {
			case !allowed:
				rp.ErrorCode = int16(protocol.TopicAuthorizationFailed)
			case topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			case p.LeaderEpoch > topic.Partitions[p.Partition].LeaderEpoch && server.mayBeDeposed():
				rp.ErrorCode = int16(protocol.NotLeaderOrFollower)
			default:
				end, code := server.Replicas.EpochEnd(partition.ID{
					Topic:     topic.ID,
					Partition: p.Partition,
				}, p.CurrentLeaderEpoch, p.LeaderEpoch)
				rp.ErrorCode = int16(code)
				rp.LeaderEpoch = end.Epoch
				rp.EndOffset = end.End
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp, nil
}
