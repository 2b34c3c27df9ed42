package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// SourceEnd is where a partition ends in the cluster that it follows.
type SourceEnd struct {
	Offset int64         // -1 if it is not known
	Code   protocol.Code // why the partition cannot follow, see protocol.ExplainSource
}

// SourceEnds asks the leaders of partitions where these end in the cluster that they follow. Only
// Weir can answer. It leaves out partitions whose leader does not answer.
func (c *Client) SourceEnds(
	ctx context.Context, partitions []TopicPartition,
) (map[TopicPartition]SourceEnd, error) {
	q := kmsg.NewPtrListOffsetsRequest()
	q.ReplicaID = -1
	for topic, ids := range ByTopic(partitions) {
		requestTopic := kmsg.NewListOffsetsRequestTopic()
		requestTopic.Topic = topic
		for _, id := range ids {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition = id
			partition.Timestamp = protocol.SourceEnd
			requestTopic.Partitions = append(requestTopic.Partitions, partition)
		}
		q.Topics = append(q.Topics, requestTopic)
	}
	ends := map[TopicPartition]SourceEnd{}
	for _, shard := range c.Client.RequestSharded(ctx, q) {
		if shard.Err != nil {
			continue
		}
		for _, responseTopic := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, part := range responseTopic.Partitions {
				ends[TopicPartition{responseTopic.Topic, part.Partition}] =
					SourceEnd{part.Offset, protocol.Code(part.ErrorCode)}
			}
		}
	}
	return ends, ctx.Err()
}
