package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// Special timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

// FirstOffsets returns the first offset of each partition, or its error code.
func (c *Client) FirstOffsets(
	ctx context.Context, all []TopicPartition,
) ([]partition.OffsetResult, error) {
	return c.listOffsets(ctx, all, earliest, false)
}

// StableEnds returns the last stable offset of each partition, or its error code. There is no open
// transaction before that offset.
func (c *Client) StableEnds(
	ctx context.Context, all []TopicPartition,
) ([]partition.OffsetResult, error) {
	return c.listOffsets(ctx, all, latest, true)
}

// Ends returns the high watermark of each partition, or its error code.
func (c *Client) Ends(
	ctx context.Context, all []TopicPartition,
) ([]partition.OffsetResult, error) {
	return c.listOffsets(ctx, all, latest, false)
}

// OffsetsAt returns the first record of each partition with a timestamp of at least ms, or an error
// code. The offset is -1 if there is no such record below the last stable offset.
func (c *Client) OffsetsAt(
	ctx context.Context, all []TopicPartition, ms int64,
) ([]partition.OffsetResult, error) {
	return c.listOffsets(ctx, all, max(ms, 0), true)
}

func (c *Client) listOffsets(
	ctx context.Context, all []TopicPartition, timestamp int64, committed bool,
) ([]partition.OffsetResult, error) {
	return askLeaders(ctx, c, &question[partition.OffsetResult]{
		name:       "ListOffsets",
		partitions: all,
		newRequest: func(which []int) kmsg.Request { return newListOffsetsRequest(all, which, timestamp, committed) },
		read:       readListOffsets,
		failure:    partition.NoOffset,
	})
}

func readListOffsets(
	resp kmsg.Response, answer func(TopicPartition, protocol.Code, partition.OffsetResult),
) {
	r := resp.(*kmsg.ListOffsetsResponse)
	for i := range r.Topics {
		t := &r.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			code := protocol.Code(p.ErrorCode)
			answer(TopicPartition{t.Topic, p.Partition}, code, partition.OffsetResult{
				Code:        code,
				Offset:      p.Offset,
				TimestampMs: p.Timestamp,
				LeaderEpoch: p.LeaderEpoch,
			})
		}
	}
}

func newListOffsetsRequest(
	all []TopicPartition, which []int, timestamp int64, committed bool,
) *kmsg.ListOffsetsRequest {
	q := kmsg.NewPtrListOffsetsRequest()
	if committed {
		q.IsolationLevel = 1
	}
	for _, i := range which {
		n := len(q.Topics)
		if n == 0 || q.Topics[n-1].Topic != all[i].Topic {
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = all[i].Topic
			q.Topics = append(q.Topics, t)
			n++
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = all[i].Partition
		p.Timestamp = timestamp
		q.Topics[n-1].Partitions = append(q.Topics[n-1].Partitions, p)
	}
	return q
}
