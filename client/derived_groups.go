package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/internal/text/quantity"
)

// groupFindings returns the findings that two looks at the groups agree on.
func (x *deriver) groupFindings(ctx context.Context, brokers []Node) []findings.Finding {
	allowed, err := inStep(ctx, x.c, x.Timeout, x.c.ClusterOperations)
	if err == nil && allowed.Lacks(kmsg.ACLOperationDescribe) {
		err = errors.New("the user lacks Describe on the cluster, and sees only the groups that it is " +
			"authorized to describe")
	}
	x.gap("groups may be hidden", err)
	first := x.lookAtGroups(ctx, brokers, func(string) bool { return true })
	if len(first) == 0 {
		return nil
	}
	select {
	case <-time.After(x.Pause):
	case <-ctx.Done():
	}
	groups, seen := map[string]bool{}, map[[4]string]bool{}
	key := func(f findings.Finding) [4]string { return [4]string{string(f.Name), f.Group, f.Topic, f.Instance} }
	for _, f := range first {
		groups[f.Group], seen[key(f)] = true, true
	}
	second := x.lookAtGroups(ctx, brokers, func(id string) bool { return groups[id] })
	return slices.DeleteFunc(second, func(f findings.Finding) bool { return !seen[key(f)] })
}

func (x *deriver) lookAtGroups(ctx context.Context, brokers []Node, wanted func(string) bool) (all []findings.Finding) {
	lists, err := askInStep(ctx, x.c, x.Timeout, brokers, func(ctx context.Context, id int32) ([]findings.Group, error) {
		return x.c.consumersAt(ctx, id, wanted)
	})
	x.gap("groups", err)
	groups := slices.DeleteFunc(slices.Concat(lists...), func(g findings.Group) bool {
		return len(g.Members) == 0 || x.Topic != "" && !slices.Contains(subscribedTopics(&g), x.Topic)
	})
	if len(groups) == 0 {
		return nil
	}
	x.countPartitions(ctx, groups)
	for i := range groups {
		// The order decides which topic a finding names, and must be the same in both looks.
		slices.SortFunc(groups[i].Members, func(a, b findings.Member) int { return strings.Compare(a.ID, b.ID) })
		all = append(all, findings.Uneven(&groups[i])...)
	}
	return append(all, x.losses(ctx, groups)...)
}

// consumersAt describes the active classic and consumer groups of a coordinator. The result is valid
// also with an error.
func (c *Client) consumersAt(ctx context.Context, id int32, wanted func(string) bool) ([]findings.Group, error) {
	resp, err := c.Broker(int(id)).RetriableRequest(ctx, kmsg.NewPtrListGroupsRequest())
	if err != nil {
		return nil, err
	}
	listed := resp.(*kmsg.ListGroupsResponse)
	active, tooMany := limitPerBroker(slices.DeleteFunc(listed.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
		return g.GroupState == "Empty" || g.GroupState == "Dead" || !wanted(g.Group)
	}))
	var classic, consumer []string
	var unsupported error
	for _, g := range active {
		switch kind := strings.ToLower(g.GroupType); {
		case kind == "consumer":
			consumer = append(consumer, g.Group)
		case kind != "" && kind != "classic":
			unsupported = fmt.Errorf("groups of type %q were not examined", kind)
		case g.ProtocolType == "consumer":
			classic = append(classic, g.Group)
		}
	}
	all, classicErr := c.classicConsumersAt(ctx, id, classic)
	more, consumerErr := c.consumerGroupsAt(ctx, id, consumer)
	for _, e := range []error{kerr.ErrorForCode(listed.ErrorCode), tooMany, unsupported, classicErr, consumerErr} {
		if e != nil {
			err = joinInLine(err, e)
		}
	}
	return append(all, more...), err
}

func (c *Client) classicConsumersAt(ctx context.Context, id int32, names []string) (all []findings.Group, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	resp, err := c.Broker(int(id)).RetriableRequest(ctx, &kmsg.DescribeGroupsRequest{Groups: names})
	if err != nil {
		return nil, err
	}
	for _, d := range resp.(*kmsg.DescribeGroupsResponse).Groups {
		if d.ErrorCode != 0 {
			err = fmt.Errorf("group %q: %w", d.Group, kerr.ErrorForCode(d.ErrorCode))
			continue
		}
		g := findings.Group{ID: d.Group, IsStable: d.State == "Stable"}
		for i, m := range classicGroup(&d).Members {
			var subscription kmsg.ConsumerMemberMetadata
			if subscription.ReadFrom(d.Members[i].ProtocolMetadata) != nil && g.IsStable {
				g.IsStable, err = false, fmt.Errorf("group %q has a subscription in an unknown format", d.Group)
			}
			g.Members = append(g.Members, derivedMember(&m, subscription.Topics))
		}
		all = append(all, g)
	}
	return all, err
}

func (c *Client) consumerGroupsAt(ctx context.Context, id int32, names []string) (all []findings.Group, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	resp, err := c.Broker(int(id)).RetriableRequest(ctx, &kmsg.ConsumerGroupDescribeRequest{Groups: names})
	if err != nil {
		return nil, err
	}
	for _, d := range resp.(*kmsg.ConsumerGroupDescribeResponse).Groups {
		if d.ErrorCode != 0 {
			err = fmt.Errorf("group %q: %w", d.Group, kerr.ErrorForCode(d.ErrorCode))
			continue
		}
		g := findings.Group{ID: d.Group, IsStable: d.State == "Stable"}
		patterns := map[string]bool{} // "" for members without one
		for i, m := range consumerGroup(&d).Members {
			g.Members = append(g.Members, derivedMember(&m, d.Members[i].SubscribedTopics))
			patterns[*cmp.Or(d.Members[i].SubscribedTopicRegex, new(""))] = true
		}
		if len(patterns) > 1 {
			g.IsStable, err = false, fmt.Errorf("the different subscription patterns in group %q were not compared", d.Group)
		} else if !patterns[""] { // only the assignment shows what the pattern matches
			topics := subscribedTopics(&g)
			for i := range g.Members {
				g.Members[i].Topics = topics
			}
		}
		all = append(all, g)
	}
	return all, err
}

// derivedMember converts a member. Admin requests do not reveal whether it is still connected.
func derivedMember(m *GroupMember, topics []string) findings.Member {
	out := findings.Member{ID: m.ID, Client: findings.NewClient(m.ClientID, m.Host, ""), IsConnected: true,
		Topics: slices.Compact(slices.Sorted(slices.Values(topics)))}
	for _, p := range m.Assigned {
		out.Assigned = append(out.Assigned,
			findings.Assignment{Partition: findings.Partition{Topic: p.Topic, Index: p.Partition}, Committed: -1})
	}
	return out
}

// subscribedTopics returns the sorted topics that members subscribe to, or have partitions of.
func subscribedTopics(g *findings.Group) []string {
	topics := map[string]bool{}
	for _, m := range g.Members {
		for _, name := range m.Topics {
			topics[name] = true
		}
		for _, a := range m.Assigned {
			topics[a.Topic] = true
		}
	}
	return slices.Sorted(maps.Keys(topics))
}

// countPartitions sets Partitions in groups with an idle member. It is -1 where the count is unknown.
func (x *deriver) countPartitions(ctx context.Context, groups []findings.Group) {
	var idle []*findings.Group
	var names []string
	for i := range groups {
		g := &groups[i]
		g.Partitions = -1
		if g.IsStable && slices.ContainsFunc(g.Members, func(m findings.Member) bool { return len(m.Assigned) == 0 }) {
			idle, names = append(idle, g), append(names, subscribedTopics(g)...)
		}
	}
	counts := x.partitionCounts(ctx, slices.Compact(slices.Sorted(slices.Values(names))))
	for _, g := range idle {
		g.Partitions = 0
		for _, name := range subscribedTopics(g) {
			n, ok := counts[name]
			if g.Partitions += n; !ok {
				g.Partitions = -1
				break
			}
		}
	}
}

// partitionCounts has 0 for topics that do not exist, and lacks those that cannot be described.
func (x *deriver) partitionCounts(ctx context.Context, names []string) map[string]int {
	const what = "partition counts"
	if len(names) == 0 {
		return nil
	}
	if len(names) > maxDerivedPartitions {
		x.gap(what, fmt.Errorf("only %d of %d topics were examined", maxDerivedPartitions, len(names)))
		names = names[:maxDerivedPartitions]
	}
	resp, err := inStep(ctx, x.c, x.Timeout, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
		req := kmsg.NewPtrMetadataRequest()
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		return req.RequestWith(ctx, x.c.Client)
	})
	if x.gap(what, err); err != nil {
		return nil
	}
	counts := map[string]int{}
	for _, t := range resp.Topics {
		name := *cmp.Or(t.Topic, new(""))
		switch t.ErrorCode {
		case 0, kerr.UnknownTopicOrPartition.Code, kerr.InvalidTopicException.Code:
			counts[name] = len(t.Partitions)
		default:
			x.gap(what, fmt.Errorf("topic %q: %w", name, kerr.ErrorForCode(t.ErrorCode)))
		}
	}
	return counts
}

// losses compares committed offsets with log start offsets. It reads the start offsets first, so that a
// group that keeps ahead of retention is never seen behind it.
func (x *deriver) losses(ctx context.Context, groups []findings.Group) (all []findings.Finding) {
	starts := x.logStarts(ctx, groups)
	var names []string
	for _, g := range groups {
		if slices.ContainsFunc(x.assigned(&g), func(p TopicPartition) bool { return findings.IsLoss(0, starts[p]) }) {
			names = append(names, g.ID)
		}
	}
	if len(names) == 0 {
		return nil
	}
	const what = "committed offsets"
	fetched, err := inStep(ctx, x.c, x.Timeout, func(ctx context.Context) (kadm.FetchOffsetsResponses, error) {
		return kadm.NewClient(x.c.Client).FetchManyOffsets(ctx, names...), nil
	})
	x.gap(what, err)
	for _, g := range groups {
		failure, lost := fetched[g.ID].Err, map[string]map[int32]int64{}
		for _, p := range x.assigned(&g) {
			o, ok := fetched[g.ID].Fetched.Lookup(p.Topic, p.Partition)
			if failure = cmp.Or(failure, o.Err); ok && o.Err == nil && findings.IsLoss(o.At, starts[p]) {
				if lost[p.Topic] == nil {
					lost[p.Topic] = map[int32]int64{}
				}
				lost[p.Topic][p.Partition] = starts[p] - o.At
			}
		}
		if failure != nil {
			x.gap(what, fmt.Errorf("group %q: %w", g.ID, failure))
		}
		for topic, amounts := range lost {
			all = append(all, derivedLoss(g.ID, topic, amounts))
		}
	}
	return all
}

// derivedLoss claims less than a broker can: admin requests show neither what has deleted the records,
// nor whether the group had read them.
func derivedLoss(group, topic string, amounts map[int32]int64) findings.Finding {
	var sum int64
	for _, n := range amounts {
		sum += n
	}
	f := findings.LostRecords(group, topic, findings.Client{}, amounts)
	f.Evidence = fmt.Sprintf("The group has members, and its committed offset is below the log start offset in %s: "+
		"retention or DeleteRecords removed %s that it has not committed. It may not have read them.",
		quantity.Of(len(amounts), "partition"), quantity.Of(sum, "offset"))
	f.Fix += " If the application had read the records, check that it commits."
	return f
}

// assigned returns the partitions of a group's members in the wanted topics.
func (x *deriver) assigned(g *findings.Group) (all []TopicPartition) {
	for _, m := range g.Members {
		for _, a := range m.Assigned {
			if x.Topic == "" || a.Topic == x.Topic {
				all = append(all, TopicPartition{a.Topic, a.Index})
			}
		}
	}
	return all
}

// logStarts returns the log start offsets of assigned partitions, as far as they are known.
func (x *deriver) logStarts(ctx context.Context, groups []findings.Group) map[TopicPartition]int64 {
	const what = "log start offsets"
	var partitions []TopicPartition
	for i := range groups {
		partitions = append(partitions, x.assigned(&groups[i])...)
	}
	partitions = x.limitPartitions(what, partitions)
	// The request ends before the step, so that a silent leader does not hide the others.
	listed, err := inStep(ctx, x.c, x.Timeout, func(ctx context.Context) (map[TopicPartition]Offset, error) {
		hurried := *x.c
		hurried.caller = *x.c.within(x.Timeout * 3 / 4)
		return hurried.listOffsets(ctx, partitions, firstTimestamp)
	})
	x.gap(what, err)
	starts := map[TopicPartition]int64{}
	for _, p := range partitions {
		if o := listed[p]; o.Err != nil {
			x.gap(what, fmt.Errorf("partition %q: %w", p, o.Err))
		} else {
			starts[p] = o.Offset
		}
	}
	return starts
}

// limitPartitions sorts partitions, removes repetitions, and keeps at most maxDerivedPartitions.
func (x *deriver) limitPartitions(what string, all []TopicPartition) []TopicPartition {
	SortPartitions(all)
	if all = slices.Compact(all); len(all) > maxDerivedPartitions {
		x.gap(what, fmt.Errorf("only %d of %d partitions were examined", maxDerivedPartitions, len(all)))
		return all[:maxDerivedPartitions]
	}
	return all
}
