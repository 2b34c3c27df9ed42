package client

import (
	"context"
	"iter"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The special timestamps of ListOffsets for the first offset and the next one.
const (
	firstTimestamp = -2
	nextTimestamp  = -1
)

// FirstAndNext returns the first and the next offsets of topics. It leaves out partitions whose
// leader does not answer. The topics are from metadata that the caller has just read: kadm would
// read it again for each kind of offset, which takes most of the time if there are thousands of
// topics.
func (c *Client) FirstAndNext(
	ctx context.Context, topics kadm.TopicDetails,
) (first, next kadm.ListedOffsets, err error) {
	first = kadm.ListedOffsets{}
	next = kadm.ListedOffsets{}
	leaders := leadersOf(topics)
	var running sync.WaitGroup
	var mu sync.Mutex
	answered := len(leaders) == 0
	for leader, partitions := range leaders {
		for timestamp, found := range map[int64]kadm.ListedOffsets{firstTimestamp: first, nextTimestamp: next} {
			running.Go(func() {
				req := OffsetsRequest(maps.All(partitions), timestamp)
				resp, failed := c.Broker(int(leader)).RetriableRequest(ctx, req)
				mu.Lock()
				defer mu.Unlock()
				if failed != nil {
					err = failed
					return
				}
				answered = true
				AddOffsets(found, resp.(*kmsg.ListOffsetsResponse))
			})
		}
	}
	running.Wait()
	if answered {
		err = nil
	}
	return first, next, err
}

// leadersOf returns the partitions of each leader, by topic.
func leadersOf(topics kadm.TopicDetails) map[int32]map[string][]int32 {
	leaders := map[int32]map[string][]int32{}
	for name, t := range topics {
		for id, p := range t.Partitions {
			if p.Leader < 0 {
				continue
			}
			if leaders[p.Leader] == nil {
				leaders[p.Leader] = map[string][]int32{}
			}
			leaders[p.Leader][name] = append(leaders[p.Leader][name], id)
		}
	}
	return leaders
}

// OffsetsRequest returns a request for the offsets of partitions at a timestamp.
func OffsetsRequest(partitions iter.Seq2[string, []int32], timestamp int64) *kmsg.ListOffsetsRequest {
	q := kmsg.NewPtrListOffsetsRequest()
	q.ReplicaID = -1
	for topic, ids := range partitions {
		t := kmsg.NewListOffsetsRequestTopic()
		t.Topic = topic
		for _, id := range ids {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition = id
			p.Timestamp = timestamp
			t.Partitions = append(t.Partitions, p)
		}
		q.Topics = append(q.Topics, t)
	}
	return q
}

// AddOffsets adds the offsets in a response.
func AddOffsets(found kadm.ListedOffsets, resp *kmsg.ListOffsetsResponse) {
	for _, t := range resp.Topics {
		if found[t.Topic] == nil {
			found[t.Topic] = make(map[int32]kadm.ListedOffset, len(t.Partitions))
		}
		for _, p := range t.Partitions {
			found[t.Topic][p.Partition] = kadm.ListedOffset{Topic: t.Topic, Partition: p.Partition, Offset: p.Offset,
				Timestamp: p.Timestamp, LeaderEpoch: p.LeaderEpoch, Err: kerr.ErrorForCode(p.ErrorCode)}
		}
	}
}
