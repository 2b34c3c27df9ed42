package coordinators

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/metrics"
	"weir/controller"
	"weir/internal/net/peer"
)

// Measure adds the groups that this broker coordinates to a snapshot for metrics. To compute the
// lag, it asks other brokers for the ends of partitions that have no replica here. It leaves out
// groups whose coordinator is still loading when ctx is done. measureReplicas adds this broker's replicas to a snapshot.
func (g *Groups) Measure(ctx context.Context, s *metrics.Snapshot, others *peer.Pool, measureReplicas func(*metrics.Snapshot)) {
	partitions := g.Partitions()
	answers := make(chan []group.Measured, len(partitions))
	for _, p := range partitions {
		g.Do(p, func(m *group.Machine, now int64, token coordinator.Token) coordinator.Effects {
			return m.Measure(now, token)
		}, func(response any, _ error) {
			list, _ := response.([]group.Measured)
			answers <- list
		})
	}
	for range partitions {
		select {
		case list := <-answers:
			for _, x := range list {
				s.Groups = append(s.Groups, groupMetrics(&x, s.Image))
			}
		case <-ctx.Done():
			return
		}
	}
	var committed, uncommitted []*metrics.Offset
	for _, x := range s.Groups {
		for i := range x.Offsets {
			committed = append(committed, &x.Offsets[i])
		}
		for i := range x.Uncommitted {
			uncommitted = append(uncommitted, &x.Uncommitted[i])
		}
	}
	const latest, earliest = -1, -2
	setEnd := func(o *metrics.Offset, end int64) { o.End = end }
	listOffsets(ctx, s, others, latest, slices.Concat(committed, uncommitted), setEnd)
	listOffsets(ctx, s, others, earliest, uncommitted, func(o *metrics.Offset, start int64) { o.Committed = start })
	// The replicas were measured before the groups, and followers learn the end late. Only a leader's current end
	// proves that an offset is beyond it.
	if ahead := slices.DeleteFunc(committed, func(o *metrics.Offset) bool { return o.End < 0 || o.Committed <= o.End }); len(ahead) > 0 {
		now := metrics.Snapshot{NodeID: s.NodeID, Image: s.Image}
		measureReplicas(&now)
		now.Replicas = slices.DeleteFunc(now.Replicas, func(r metrics.Replica) bool { return r.Meta.Leader != s.NodeID })
		listOffsets(ctx, &now, others, latest, ahead, setEnd)
	}
}

// groupMetrics converts what the group coordinator has measured of a group.
func groupMetrics(x *group.Measured, img *controller.Image) metrics.Group {
	out := metrics.Group{
		ID:      x.ID,
		Type:    x.Type,
		State:   x.State,
		Members: x.Members,
		Offsets: make([]metrics.Offset, len(x.Offsets)),
	}
	topics, isCommitted := x.Subscribed, map[topicPartition]bool{}
	for i, o := range x.Offsets {
		topics, isCommitted[topicPartition{o.Topic, o.Partition}] = append(topics, o.Topic), o.Offset >= 0
		out.Offsets[i] = metrics.Offset{
			Topic:     o.Topic,
			Partition: o.Partition,
			Committed: o.Offset,
			End:       -1,
		}
	}
	slices.Sort(topics)
	for _, name := range slices.Compact(topics) {
		for i, t := int32(0), img.Topic(name); t != nil && int(i) < len(t.Partitions); i++ {
			if !isCommitted[topicPartition{name, i}] {
				out.Uncommitted = append(out.Uncommitted, metrics.Offset{Topic: name, Partition: i})
			}
		}
	}
	return out
}

// topicPartition is a partition, identified by the name of its topic.
type topicPartition struct {
	topic     string
	partition int32
}

// listOffsets calls set with the latest or earliest offset of each partition, or -1 if it is unknown. It reads
// the snapshot's replicas, and asks the leaders of the other partitions.
func listOffsets(
	ctx context.Context, s *metrics.Snapshot, others *peer.Pool, timestamp int64, wanted []*metrics.Offset,
	set func(*metrics.Offset, int64),
) {
	if len(wanted) == 0 {
		return
	}
	known := map[topicPartition]int64{}
	for i := range s.Replicas {
		// The high watermark of a replica that is not in sync can be far behind.
		if r := &s.Replicas[i]; r.High >= 0 && slices.Contains(r.Meta.ISR, s.NodeID) {
			known[topicPartition{r.Topic, r.ID}] = r.High
			if timestamp != -1 {
				known[topicPartition{r.Topic, r.ID}] = r.Start
			}
		}
	}
	requests := map[int32][]kmsg.ListOffsetsRequestTopic{} // by leader
	for _, o := range wanted {
		at := topicPartition{o.Topic, o.Partition}
		if _, ok := known[at]; ok {
			continue
		}
		known[at] = -1
		partition := s.Image.Topic(o.Topic).Partition(o.Partition)
		if partition == nil || partition.Leader < 0 || partition.Leader == s.NodeID {
			continue
		}
		topics := requests[partition.Leader]
		if len(topics) == 0 || topics[len(topics)-1].Topic != o.Topic {
			topics = append(topics, kmsg.ListOffsetsRequestTopic{Topic: o.Topic})
		}
		p, last := kmsg.NewListOffsetsRequestTopicPartition(), &topics[len(topics)-1]
		p.Partition, p.Timestamp = o.Partition, timestamp
		last.Partitions, requests[partition.Leader] = append(last.Partitions, p), topics
	}
	var waiting sync.WaitGroup
	var mu sync.Mutex
	for leader, topics := range requests {
		waiting.Go(func() {
			q := kmsg.NewPtrListOffsetsRequest()
			q.Version, q.ReplicaID, q.Topics = 7, -1, topics
			resp, err := others.Request(ctx, leader, q)
			response, ok := resp.(*kmsg.ListOffsetsResponse)
			if err != nil || !ok {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, t := range response.Topics {
				for _, part := range t.Partitions {
					if part.ErrorCode == 0 {
						known[topicPartition{t.Topic, part.Partition}] = part.Offset
					}
				}
			}
		})
	}
	waiting.Wait()
	for _, o := range wanted {
		set(o, known[topicPartition{o.Topic, o.Partition}])
	}
}
