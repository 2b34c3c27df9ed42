package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The settings that slow the copying of partitions down. The rates are of brokers, and the replicas
// of topics.
const (
	LeaderRate       = "leader.replication.throttled.rate"
	FollowerRate     = "follower.replication.throttled.rate"
	LeaderReplicas   = "leader.replication.throttled.replicas"
	FollowerReplicas = "follower.replication.throttled.replicas"
)

// Copying has the brokers between which a partition is copied.
type Copying struct{ Sources, Targets []int32 }

// PlanCopies returns the partitions that running and new reassignments copy. wanted has the new
// replicas of partitions, and current those of now.
func PlanCopies(
	running map[TopicPartition]Reassignment, wanted, current map[TopicPartition][]int32,
) map[TopicPartition]Copying {
	without := func(all, some []int32) []int32 {
		return slices.DeleteFunc(slices.Clone(all), func(id int32) bool { return slices.Contains(some, id) })
	}
	out := map[TopicPartition]Copying{}
	for p, r := range running {
		out[p] = Copying{without(r.Replicas, r.Adding), r.Adding}
	}
	for p, replicas := range wanted {
		present := current[p]
		if c, ok := out[p]; ok {
			present = c.Sources
		}
		out[p] = Copying{present, without(replicas, present)}
	}
	return out
}

// LimitCopies limits the copying of partitions: each broker sends and receives at most rate bytes a
// second for them.
func (c *Client) LimitCopies(ctx context.Context, all map[TopicPartition]Copying, rate int64) error {
	leaders := map[string][]string{}
	followers := map[string][]string{}
	var brokers []int32
	for p, copied := range all {
		for _, id := range copied.Sources {
			leaders[p.Topic] = append(leaders[p.Topic], fmt.Sprintf("%d:%d", p.Partition, id))
		}
		for _, id := range copied.Targets {
			followers[p.Topic] = append(followers[p.Topic], fmt.Sprintf("%d:%d", p.Partition, id))
		}
		brokers = append(append(brokers, copied.Sources...), copied.Targets...)
	}
	var before string
	for _, p := range SortedPartitions(all) {
		if p.Topic == before {
			continue
		}
		before = p.Topic
		slices.Sort(leaders[p.Topic])
		slices.Sort(followers[p.Topic])
		set := Properties{LeaderReplicas: strings.Join(leaders[p.Topic], ","),
			FollowerReplicas: strings.Join(followers[p.Topic], ",")}
		if err := c.AlterConfigs(ctx, TopicResource, p.Topic, set, nil); err != nil {
			return err
		}
	}
	text := strconv.FormatInt(rate, 10)
	return c.AlterBrokers(ctx, brokers, Properties{LeaderRate: text, FollowerRate: text}, nil)
}

// AlterBrokers alters the settings of brokers. A broker that does not answer keeps no other broker
// from its settings.
func (c *Client) AlterBrokers(ctx context.Context, ids []int32, set Properties, remove []string) error {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	errs := make([]error, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() {
			errs[i] = c.AlterConfigs(ctx, BrokerResource, strconv.Itoa(int(id)), set, remove)
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// FindCopyLimit returns the lowest limit that LimitCopies has set on a broker, or 0. Brokers that
// do not answer are left out.
func (c *Client) FindCopyLimit(ctx context.Context, ids []int32) int64 {
	rates := make([]int64, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() { rates[i] = c.readCopyLimit(ctx, id) })
	}
	all.Wait()
	rates = slices.DeleteFunc(rates, func(rate int64) bool { return rate <= 0 })
	if len(rates) == 0 {
		return 0
	}
	return slices.Min(rates)
}

func (c *Client) readCopyLimit(ctx context.Context, broker int32) int64 {
	req := kmsg.NewPtrDescribeConfigsRequest()
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType = BrokerResource
	r.ResourceName = strconv.Itoa(int(broker))
	r.ConfigNames = []string{FollowerRate}
	req.Resources = append(req.Resources, r)
	resp, err := c.CallNode(ctx, broker, "describeConfigs", req)
	if err != nil {
		return 0
	}
	for _, answer := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		for _, e := range answer.Configs {
			if e.Name == FollowerRate && e.Value != nil {
				rate, _ := strconv.ParseInt(*e.Value, 10, 64)
				return rate
			}
		}
	}
	return 0
}

// RemoveCopyLimit removes the throttles of all brokers in service and all topics.
func (c *Client) RemoveCopyLimit(ctx context.Context) error {
	m, err := kadm.NewClient(c.Client).Metadata(ctx)
	if err != nil {
		return err
	}
	var brokers []int32
	for _, b := range m.Brokers {
		brokers = append(brokers, b.NodeID)
	}
	rates := []string{LeaderRate, FollowerRate}
	err = c.AlterBrokers(ctx, brokers, nil, rates)
	if err != nil {
		return err
	}
	for described := range c.DescribeEach(ctx, TopicResource, m.Topics.Names()) {
		if described.Err != nil {
			return described.Err
		}
		var lists []string
		for _, e := range described.Entries {
			if (e.Name == LeaderReplicas || e.Name == FollowerReplicas) &&
				e.Source == kmsg.ConfigSourceDynamicTopicConfig {
				lists = append(lists, e.Name)
			}
		}
		if lists == nil {
			continue
		}
		if err := c.AlterConfigs(ctx, TopicResource, described.Name, nil, lists); err != nil {
			return err
		}
	}
	return nil
}
