package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ElectLeaders elects leaders for partitions, or for all partitions if partitions is nil. The
// results are the errors by partition, and nil for a partition that got a new leader. kind is 0 to
// elect the preferred leader, and 1 to allow any replica (an unclean election).
func (c *Client) ElectLeaders(
	ctx context.Context, kind int8, partitions []TopicPartition,
) (map[TopicPartition]error, error) {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType = kind
	req.TimeoutMillis = int32(c.apiTimeout.Milliseconds())
	for _, partition := range partitions {
		topic := kmsg.NewElectLeadersRequestTopic()
		topic.Topic = partition.Topic
		topic.Partitions = []int32{partition.Partition}
		if n := len(req.Topics); n > 0 && req.Topics[n-1].Topic == partition.Topic {
			req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, partition.Partition)
		} else {
			req.Topics = append(req.Topics, topic)
		}
	}
	if partitions != nil && req.Topics == nil {
		req.Topics = []kmsg.ElectLeadersRequestTopic{} // null means all partitions
	}
	if kind != 0 {
		if version, err := c.newestVersion(ctx, req.Key()); err != nil {
			return nil, err
		} else if version < 1 {
			return nil, tooOld("API Version 0 only supports PREFERRED election type")
		}
	}
	answer, err := c.Call(ctx, "electLeaders", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.ElectLeadersResponse)
	if err := Failure(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	results := map[TopicPartition]error{}
	for _, responseTopic := range resp.Topics {
		for _, part := range responseTopic.Partitions {
			results[TopicPartition{responseTopic.Topic, part.Partition}] = Failure(part.ErrorCode, part.ErrorMessage)
		}
	}
	return results, nil
}
