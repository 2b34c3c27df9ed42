package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchStall limits the time in which a replica returns no records.
const fetchStall = 2 * time.Minute

// CompareReplicas fetches all replicas of all topics from their brokers, and returns an error if they
// differ. The cluster must be in sync. Producers may be active, but no topic may be deleted meanwhile.
func CompareReplicas(ctx context.Context, client *kgo.Client) error {
	return compareAll(ctx, client, func(topic kmsg.MetadataResponseTopic, p kmsg.MetadataResponseTopicPartition, configs map[string]string) ([]replica, error) {
		replicas, err := fetchReplicas(ctx, client, topic, p)
		if err != nil {
			return nil, err
		}
		// The leader is asked last, because DeleteRecords reaches it first.
		start, err := listOffset(ctx, client.Broker(int(p.Leader)), partition{*topic.Topic, p.Partition}, earliest)
		return replicas, cmp.Or(err, checkStarts(replicas, start, configs))
	})
}

// checkStarts checks that no replica starts after the leader, unless retention can explain that.
func checkStarts(replicas []replica, start int64, configs map[string]string) error {
	if strings.Contains(configs["cleanup.policy"], "delete") && (configs["retention.ms"] != "-1" || configs["retention.bytes"] != "-1") {
		return nil
	}
	for _, r := range replicas {
		if r.start > start {
			return fmt.Errorf("the log starts at offset %d on broker %d, and at %d on the leader", r.start, r.broker, start)
		}
	}
	return nil
}

// fetchReplicas reads the leader, and then each follower at least as far.
func fetchReplicas(ctx context.Context, client *kgo.Client, topic kmsg.MetadataResponseTopic, p kmsg.MetadataResponseTopicPartition) ([]replica, error) {
	var replicas []replica
	var upTo int64
	for i, id := range append([]int32{p.Leader}, p.Replicas...) {
		if i > 0 && id == p.Leader {
			continue
		}
		r, err := fetchReplica(ctx, client, id, topic, p.Partition, upTo)
		if err != nil {
			return nil, fmt.Errorf("fetch offset %d from broker %d: %w", r.end, id, err)
		}
		replicas, upTo = append(replicas, r), r.end
	}
	return replicas, nil
}

// fetchReplica reads a replica up to its high watermark, and at least up to the offset upTo.
func fetchReplica(ctx context.Context, client *kgo.Client, id int32, topic kmsg.MetadataResponseTopic, index int32, upTo int64) (replica, error) {
	r, broker := replica{broker: id}, client.Broker(int(id))
	for progress := time.Now(); ; {
		got, err := fetch(ctx, broker, topic, index, r.end)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			start, listErr := listOffset(ctx, broker, partition{*topic.Topic, index}, earliest)
			if listErr == nil && start > r.end {
				r = replica{broker: id, start: start, end: start}
				continue
			}
		}
		if err != nil && !errors.Is(err, kerr.OffsetNotAvailable) {
			return r, err
		}
		before := r.end
		if len(r.batches) == 0 { // later high watermarks are ignored, so that producers cannot prolong the read
			upTo = max(upTo, got.HighWatermark)
		}
		for data := got.RecordBatches; len(data) > 0; {
			b, err := readBatch(data)
			if errors.Is(err, io.ErrUnexpectedEOF) && r.end > before {
				break
			}
			if err != nil {
				return r, err
			}
			r.batches, r.end, data = append(r.batches, b), b.Next(), data[b.Size():]
		}
		// As in Kafka, a response is empty if tiered storage takes longer than remote.fetch.max.wait.ms,
		// or if a follower has yet to learn the high watermark.
		switch {
		case err == nil && r.end >= upTo:
			return r, nil
		case r.end > before:
			progress = time.Now()
		case time.Since(progress) > fetchStall || !sleep(ctx, 100*time.Millisecond):
			return r, fmt.Errorf("no records before offset %d; the high watermark is %d", upTo, got.HighWatermark)
		}
	}
}

func fetch(ctx context.Context, broker *kgo.Broker, topic kmsg.MetadataResponseTopic, index int32, offset int64) (got kmsg.FetchResponseTopicPartition, err error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = index, offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.SessionEpoch = -1, -1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: *topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(ctx, broker)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return got, err
	}
	got = response.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}

// Timestamps of ListOffsets.
const latest, earliest = -1, -2

// listOffset works on followers too.
func listOffset(ctx context.Context, broker *kgo.Broker, of partition, timestamp int64) (int64, error) {
	const debuggingReplica = -2
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = of.index, timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = debuggingReplica
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: of.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return 0, err
	}
	got := response.Topics[0].Partitions[0]
	return got.Offset, kerr.ErrorForCode(got.ErrorCode)
}
