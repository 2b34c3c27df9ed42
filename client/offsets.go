package client

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/text/java"
	"weir/protocol"
)

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// String returns the name as Kafka prints it, such as orders-3.
func (p TopicPartition) String() string { return p.Topic + "-" + strconv.Itoa(int(p.Partition)) }

// HashCode returns the hash code of the Java object, for HashOrderFunc.
func (p TopicPartition) HashCode() int32 { return 31*(31+p.Partition) + java.HashCode(p.Topic) }

// Offset is the result of ListOffsets for one partition: an offset or an error. The offset is -1 if
// no record matches the timestamp.
type Offset struct {
	Offset int64
	Epoch  int32
	Err    error
}

// ListOffsets finds an offset in each partition. For a timestamp, this is the offset of the first
// record with that time or later. The negative timestamps of the protocol have special meanings,
// such as the end of the log. If the leader of a partition does not answer, ListOffsets tries again
// until default.api.timeout.ms has passed.
func (c *Client) ListOffsets(
	ctx context.Context, partitions []TopicPartition, timestamp int64,
) (map[TopicPartition]Offset, error) {
	all := map[TopicPartition]Offset{}
	end := time.After(c.apiTimeout)
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		some, err := c.listOffsets(ctx, partitions, timestamp)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, some)
		partitions = slices.DeleteFunc(slices.Clone(partitions), func(p TopicPartition) bool {
			e, ok := some[p].Err.(*Exception)
			return !ok || !kerr.IsRetriable(kerr.ErrorForCode(int16(e.Code)))
		})
		if len(partitions) == 0 {
			return all, nil
		}
		select {
		case <-end:
			return all, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pause):
		}
	}
}

// ByTopic yields the ids of the partitions of each topic, in the order of the first of them.
func ByTopic(partitions []TopicPartition) iter.Seq2[string, []int32] {
	var topics []string
	ids := map[string][]int32{}
	for _, p := range partitions {
		if ids[p.Topic] == nil {
			topics = append(topics, p.Topic)
		}
		ids[p.Topic] = append(ids[p.Topic], p.Partition)
	}
	return func(yield func(string, []int32) bool) {
		for _, topic := range topics {
			if !yield(topic, ids[topic]) {
				return
			}
		}
	}
}

// offsetVersions has the first version of ListOffsets that knows a special timestamp. Older brokers
// take it for a time before 1970.
var offsetVersions = map[int64]int16{-3: 7, -4: 8, -5: 9, -6: 11}

// offsetSpecs has Kafka's names of these timestamps.
var offsetSpecs = map[int64]string{-3: "MAX_TIMESTAMP", -4: "EARLIEST_LOCAL", -5: "LATEST_TIERED",
	-6: "EARLIEST_PENDING_UPLOAD"}

// listOffsets is a single attempt of ListOffsets.
func (c *Client) listOffsets(
	ctx context.Context, partitions []TopicPartition, timestamp int64,
) (map[TopicPartition]Offset, error) {
	out := map[TopicPartition]Offset{}
	if len(partitions) == 0 {
		return out, nil
	}
	req := OffsetsRequest(ByTopic(partitions), timestamp)
	req.TimeoutMillis = int32(c.apiTimeout.Milliseconds())
	limited, cancel := context.WithTimeout(ctx, c.apiTimeout)
	defer cancel()
	for _, shard := range c.Client.RequestSharded(limited, req) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if shard.Err != nil {
			for _, requestTopic := range shard.Req.(*kmsg.ListOffsetsRequest).Topics {
				for _, partition := range requestTopic.Partitions {
					key := TopicPartition{requestTopic.Topic, partition.Partition}
					out[key] = Offset{-1, -1, unavailable("listOffsets", shard.Err)}
				}
			}
			continue
		}
		old := shard.Resp.GetVersion() < offsetVersions[timestamp]
		for _, responseTopic := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, part := range responseTopic.Partitions {
				found := Offset{part.Offset, part.LeaderEpoch, Failure(part.ErrorCode, nil)}
				if old {
					found = Offset{-1, -1, tooOld("Broker %d does not support %s offset spec",
						shard.Meta.NodeID, offsetSpecs[timestamp])}
				}
				out[TopicPartition{responseTopic.Topic, part.Partition}] = found
			}
		}
	}
	return out, nil
}

// unavailable returns the exception for a request that failed for good.
func unavailable(call string, err error) error {
	if final := permanent(err); final != nil {
		return final
	}
	if k, ok := errors.AsType[*kerr.Error](err); ok {
		return Failure(k.Code, nil)
	}
	return &Exception{Class: timeoutException, Message: "Timed out waiting for a node assignment. Call: " + call,
		Cause: err}
}

// Is reports whether err is the exception of an error code.
func Is(err error, code protocol.Code) bool {
	var e *Exception
	return errors.As(err, &e) && e.Code == code
}

// Execution returns the exception that Java throws when a program reads the result of a failed
// request. Its message also contains the class of the cause.
func Execution(err error) error {
	return &Exception{Class: "java.util.concurrent.ExecutionException", Message: Java(err), Cause: err}
}

// DeleteRecords deletes the records before an offset in each partition. The results are the offsets
// of the first records that are left.
func (c *Client) DeleteRecords(
	ctx context.Context, partitions []TopicPartition, before map[TopicPartition]int64,
) (map[TopicPartition]Offset, error) {
	out := map[TopicPartition]Offset{}
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.TimeoutMillis = 30000
	for _, partition := range partitions {
		topic := kmsg.NewDeleteRecordsRequestTopic()
		topic.Topic = partition.Topic
		r := kmsg.NewDeleteRecordsRequestTopicPartition()
		r.Partition = partition.Partition
		r.Offset = before[partition]
		topic.Partitions = append(topic.Partitions, r)
		req.Topics = append(req.Topics, topic)
	}
	if _, err := c.Brokers(ctx); err != nil { // waits until a broker answers
		return nil, err
	}
	for _, shard := range c.Client.RequestSharded(ctx, req) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if shard.Err != nil {
			for _, topic := range shard.Req.(*kmsg.DeleteRecordsRequest).Topics {
				for _, part := range topic.Partitions {
					key := TopicPartition{topic.Topic, part.Partition}
					out[key] = Offset{-1, -1, unavailable("deleteRecords", shard.Err)}
				}
			}
			continue
		}
		for _, responseTopic := range shard.Resp.(*kmsg.DeleteRecordsResponse).Topics {
			for _, part := range responseTopic.Partitions {
				key := TopicPartition{responseTopic.Topic, part.Partition}
				out[key] = Offset{part.LowWatermark, -1, Failure(part.ErrorCode, nil)}
			}
		}
	}
	return out, nil
}
