package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	sharestate "weir/broker/internal/coordinator/share"
	"weir/protocol"
)

// shareKeysCode returns Kafka's error for partitions that the share coordinator cannot have.
func shareKeysCode(
	group string, topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic,
) protocol.Code {
	for i := range topics {
		for j := range topics[i].Partitions {
			if group == "" || topics[i].Partitions[j].Partition < 0 {
				return protocol.UnknownServerError
			}
		}
	}
	return protocol.None
}

// describeOffset fills in one partition.
func (s *Server) describeOffset(
	id string, t *kmsg.DescribeShareGroupOffsetsResponseGroupTopic,
	p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, done func(),
) {
	s.Shares.Summarize(&sharestate.Key{
		Group:     id,
		Topic:     t.TopicID,
		Partition: p.Partition,
	}, func(r *sharestate.Summary) {
		if r.Code != protocol.None {
			p.StartOffset = -1
			done()
			return
		}
		p.StartOffset, p.LeaderEpoch = r.Start, r.LeaderEpoch
		if r.Start == -1 || r.Complete == -1 {
			done()
			return
		}
		s.Shares.LatestOffset(t.Topic, p.Partition, func(end int64, code protocol.Code) {
			if code != protocol.None {
				*p = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{
					Partition:    p.Partition,
					Lag:          -1,
					ErrorCode:    int16(code),
					ErrorMessage: text(code.Message()),
				}
			} else {
				p.Lag = end - r.Start - int64(r.Complete)
			}
			done()
		})
	})
}
