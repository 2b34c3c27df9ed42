package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/remote/source"
	"weir/controller"
	"weir/protocol"
)

// groupOffsets copies the offsets that groups have committed at the source. A group that has
// members here keeps its offsets, and so does a group whose offset here was committed by its own
// members and is higher.
type groupOffsets struct {
	cfg    *Config
	source *source.Client
	// copied has the offsets that this node has committed, by group.
	copied map[string]map[source.TopicPartition]int64
}

// forget forgets what was copied, because another node may have copied since.
func (x *groupOffsets) forget() { x.copied = map[string]map[source.TopicPartition]int64{} }

// copy copies the offsets of followed topics that have changed.
func (x *groupOffsets) copy(
	ctx context.Context, img *controller.Image, states map[string]string,
) error {
	groups, err := x.source.Groups(ctx)
	if err != nil {
		return err
	}
	named := map[source.TopicPartition]bool{}
	for i := range groups {
		kept := groups[i].Offsets[:0]
		for _, o := range groups[i].Offsets {
			if states[o.Topic] != "" {
				kept = append(kept, o)
				named[o.TopicPartition] = true
			}
		}
		groups[i].Offsets = kept
	}
	ends, err := x.cfg.endsHere(ctx, img, named)
	if err != nil {
		return err
	}
	changed := map[string][]source.Committed{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			end, ok := ends[o.TopicPartition]
			if !ok {
				continue
			}
			if o.Offset > end { // a consumer would be reset if its offset were not here
				o.Offset = end
				o.LeaderEpoch = -1
			}
			if before, ok := x.copied[g.ID][o.TopicPartition]; !ok || before != o.Offset {
				changed[g.ID] = append(changed[g.ID], o)
			}
		}
	}
	return x.commitChanged(ctx, img, changed)
}

// commitChanged commits offsets, by group.
func (x *groupOffsets) commitChanged(
	ctx context.Context, img *controller.Image, changed map[string][]source.Committed,
) error {
	if len(changed) == 0 {
		return nil
	}
	coordinators, err := x.findCoordinators(ctx, img, changed)
	if err != nil {
		return err
	}
	var all error
	for group, offsets := range changed {
		broker, ok := coordinators[group]
		if !ok {
			continue // in the next round
		}
		if err := x.commitGroup(ctx, broker, group, offsets); err != nil {
			all = errors.Join(all, fmt.Errorf("group %s: %w", group, err))
		}
	}
	return all
}

// findCoordinators returns the coordinators of groups. It leaves out groups whose coordinator is
// not ready.
func (x *groupOffsets) findCoordinators(
	ctx context.Context, img *controller.Image, groups map[string][]source.Committed,
) (map[string]int32, error) {
	q := kmsg.NewPtrFindCoordinatorRequest()
	q.Version = 4
	for name := range groups {
		q.CoordinatorKeys = append(q.CoordinatorKeys, name)
	}
	resp, err := x.cfg.Brokers.Request(ctx, firstBroker(img), q)
	if err != nil {
		return nil, err
	}
	found := map[string]int32{}
	r := resp.(*kmsg.FindCoordinatorResponse)
	for i := range r.Coordinators {
		if c := &r.Coordinators[i]; c.ErrorCode == 0 {
			found[c.Key] = c.NodeID
		}
	}
	return found, nil
}

// firstBroker returns the first broker that is alive, or -1.
func firstBroker(img *controller.Image) int32 {
	for _, b := range img.Brokers() {
		if !b.Fenced && !b.ShuttingDown {
			return b.ID
		}
	}
	return -1
}

// commitGroup commits the offsets of a group.
func (x *groupOffsets) commitGroup(
	ctx context.Context, broker int32, group string, offsets []source.Committed,
) error {
	here, err := x.offsetsHere(ctx, broker, group)
	if err != nil {
		return err
	}
	copied := x.copied[group]
	if copied == nil {
		copied = map[source.TopicPartition]int64{}
		x.copied[group] = copied
	}
	q := kmsg.NewPtrOffsetCommitRequest()
	q.Version = 8
	q.Group = group
	q.Generation = -1
	var sent []source.Committed
	for _, o := range offsets {
		now, exists := here[o.TopicPartition]
		before, mine := copied[o.TopicPartition]
		switch {
		case exists && now == o.Offset: // another broker has copied it
			copied[o.TopicPartition] = now
			continue
		case exists && now > o.Offset && !(mine && now == before):
			continue // its members have committed it here
		}
		sent = append(sent, o)
		addCommit(q, &o)
	}
	if len(sent) == 0 {
		return nil
	}
	resp, err := x.cfg.Brokers.Request(ctx, broker, q)
	if err != nil {
		return err
	}
	failed := protocol.None
	results := map[source.TopicPartition]protocol.Code{}
	r := resp.(*kmsg.OffsetCommitResponse)
	for i := range r.Topics {
		for _, partition := range r.Topics[i].Partitions {
			results[source.TopicPartition{Topic: r.Topics[i].Topic, Partition: partition.Partition}] =
				protocol.Code(partition.ErrorCode)
		}
	}
	for _, o := range sent {
		switch code := results[o.TopicPartition]; code {
		case protocol.None:
			copied[o.TopicPartition] = o.Offset
		case protocol.UnknownMemberID, protocol.IllegalGeneration: // the group has members here
		default:
			failed = code
		}
	}
	if failed != protocol.None {
		return failed
	}
	return nil
}

func addCommit(q *kmsg.OffsetCommitRequest, o *source.Committed) {
	n := len(q.Topics)
	if n == 0 || q.Topics[n-1].Topic != o.Topic {
		t := kmsg.NewOffsetCommitRequestTopic()
		t.Topic = o.Topic
		q.Topics = append(q.Topics, t)
		n++
	}
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition = o.Partition
	p.Offset = o.Offset
	p.LeaderEpoch = o.LeaderEpoch
	p.Metadata = &o.Metadata
	q.Topics[n-1].Partitions = append(q.Topics[n-1].Partitions, p)
}

// offsetsHere returns the offsets that a group has in this cluster.
func (x *groupOffsets) offsetsHere(
	ctx context.Context, broker int32, group string,
) (map[source.TopicPartition]int64, error) {
	q := kmsg.NewPtrOffsetFetchRequest()
	q.Version = 7
	q.Group = group
	resp, err := x.cfg.Brokers.Request(ctx, broker, q)
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.OffsetFetchResponse)
	if r.ErrorCode != 0 {
		return nil, protocol.Code(r.ErrorCode)
	}
	here := map[source.TopicPartition]int64{}
	for i := range r.Topics {
		for _, p := range r.Topics[i].Partitions {
			if p.ErrorCode == 0 && p.Offset >= 0 {
				here[source.TopicPartition{Topic: r.Topics[i].Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}
	return here, nil
}

// endsHere returns the high watermarks of partitions in this cluster. It leaves out partitions
// whose leader does not know it.
func (c *Config) endsHere(
	ctx context.Context, img *controller.Image, wanted map[source.TopicPartition]bool,
) (map[source.TopicPartition]int64, error) {
	byLeader := map[int32]map[string][]int32{}
	for partition := range wanted {
		here := img.Topic(partition.Topic).Partition(partition.Partition)
		if here == nil || here.Leader < 0 {
			continue
		}
		if byLeader[here.Leader] == nil {
			byLeader[here.Leader] = map[string][]int32{}
		}
		byLeader[here.Leader][partition.Topic] = append(byLeader[here.Leader][partition.Topic], partition.Partition)
	}
	ends := map[source.TopicPartition]int64{}
	var all error
	for leader, topics := range byLeader {
		resp, err := c.Brokers.Request(ctx, leader, newEndsRequest(topics))
		if err != nil {
			all = errors.Join(all, err)
			continue
		}
		r := resp.(*kmsg.ListOffsetsResponse)
		for i := range r.Topics {
			for _, part := range r.Topics[i].Partitions {
				if part.ErrorCode == 0 {
					ends[source.TopicPartition{Topic: r.Topics[i].Topic, Partition: part.Partition}] = part.Offset
				}
			}
		}
	}
	return ends, all
}

func newEndsRequest(topics map[string][]int32) *kmsg.ListOffsetsRequest {
	q := kmsg.NewPtrListOffsetsRequest()
	q.Version = 7
	q.ReplicaID = -1
	for name, partitions := range topics {
		t := kmsg.NewListOffsetsRequestTopic()
		t.Topic = name
		for _, n := range partitions {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition = n
			p.Timestamp = -1 // the end
			t.Partitions = append(t.Partitions, p)
		}
		q.Topics = append(q.Topics, t)
	}
	return q
}
