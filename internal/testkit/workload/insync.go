package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// InSync takes one look at a cluster, and returns nil if:
//
//  1. each of the brokers lists exactly these brokers;
//  2. all report the same topics, ids, leaders, leader epochs, replicas and ISRs;
//  3. each partition has a leader and a full ISR;
//  4. the quorum has a leader, and the brokers have caught up with it.
//
// A concurrent change of the metadata can cause an error, so callers retry.
func InSync(ctx context.Context, client *kgo.Client, brokers []int32) error {
	if err := updateAddresses(ctx, client); err != nil {
		return err
	}
	views, errs := make([]*kmsg.MetadataResponse, len(brokers)), make([]error, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() {
			view, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.Broker(int(id)))
			views[i], errs[i] = view, errorIf(err != nil, "metadata of broker %d: %w", id, err)
		})
	}
	requests.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := compareMetadata(brokers, views); err != nil {
		return err
	}
	_, err := countVoters(ctx, client, brokers)
	return err
}

// updateAddresses makes the client learn where the brokers are now. A request to one broker does not
// do that, even if it fails.
func updateAddresses(ctx context.Context, client *kgo.Client) error {
	if _, err := client.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}); err != nil {
		return fmt.Errorf("list the brokers: %w", err)
	}
	return nil
}

func sorted(ids []int32) []int32 { return slices.Sorted(slices.Values(ids)) }

func compareMetadata(brokers []int32, views []*kmsg.MetadataResponse) error {
	var first map[string]string
	for i, view := range views {
		var listed []int32
		for _, b := range view.Brokers {
			listed = append(listed, b.NodeID)
		}
		if !slices.Equal(sorted(listed), sorted(brokers)) {
			return fmt.Errorf("broker %d lists the brokers %v, want %v", brokers[i], sorted(listed), sorted(brokers))
		}
		states := map[string]string{}
		for _, topic := range view.Topics {
			if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
				return fmt.Errorf("topic %s on broker %d: %w", *topic.Topic, brokers[i], err)
			}
			for _, p := range topic.Partitions {
				name := partition{*topic.Topic, p.Partition}.String()
				states[name] = fmt.Sprintf("leader %d, epoch %d, replicas %v, ISR %v, topic id %x", p.Leader, p.LeaderEpoch, p.Replicas, sorted(p.ISR), topic.TopicID)
				if p.ErrorCode != 0 || !slices.Contains(brokers, p.Leader) || !slices.Equal(sorted(p.ISR), sorted(p.Replicas)) {
					return fmt.Errorf("on broker %d, %s is not in sync: %s, error code %d", brokers[i], name, states[name], p.ErrorCode)
				}
			}
		}
		if i == 0 {
			first = states
		}
		if err := difference(first, states); err != nil {
			return fmt.Errorf("brokers %d and %d differ in %w", brokers[0], brokers[i], err)
		}
	}
	return nil
}

// Voters returns the number of voters if the quorum has a leader and the brokers, as voters or
// observers, have caught up with it.
func Voters(ctx context.Context, client *kgo.Client, brokers []int32) (int, error) {
	if err := updateAddresses(ctx, client); err != nil {
		return 0, err
	}
	return countVoters(ctx, client, brokers)
}

func countVoters(ctx context.Context, client *kgo.Client, brokers []int32) (int, error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	response, err := request.RequestWith(ctx, client.Broker(int(brokers[0])))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return 0, fmt.Errorf("describe the quorum: %w", err)
	}
	quorum := response.Topics[0].Partitions[0]
	if quorum.ErrorCode != 0 || quorum.LeaderID < 0 {
		return 0, fmt.Errorf("the quorum has leader %d and error code %d", quorum.LeaderID, quorum.ErrorCode)
	}
	ends := map[int32]int64{}
	for _, node := range slices.Concat(quorum.Observers, quorum.CurrentVoters) {
		ends[node.ReplicaID] = node.LogEndOffset
	}
	const inFlight = 10 // entries, because the metadata may change all the time
	for _, id := range brokers {
		if end, ok := ends[id]; !ok || end < max(0, quorum.HighWatermark-inFlight) {
			return 0, fmt.Errorf("node %d has %d of %d metadata entries", id, end, quorum.HighWatermark)
		}
	}
	return len(quorum.CurrentVoters), nil
}
