package mirror

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// detach ends the following of topics that are to be detached and have reached the end of the
// source. A topic has reached it when all records are here, no transaction is open, and nothing was
// added since the last round. A topic that the source no longer has gets no more records, so its
// following ends, and the records that were copied stay.
func (c *copier) detach(
	ctx context.Context, img *controller.Image, states map[string]string,
) error {
	due := map[source.TopicPartition]bool{}
	var names []source.TopicPartition
	for _, name := range slices.Sorted(maps.Keys(states)) {
		if states[name] != config.Detaching {
			delete(c.quiet, name)
			continue
		}
		for n := range img.Topic(name).Partitions {
			p := source.TopicPartition{Topic: name, Partition: int32(n)}
			due[p] = true
			names = append(names, p)
		}
	}
	if len(names) == 0 {
		return nil
	}
	ends, err := c.source.Ends(ctx, names)
	if err != nil {
		return err
	}
	ids := make([]protocol.UUID, len(names))
	for i, p := range names {
		ids[i] = sourceID(img, p.Topic)
	}
	if err := checkIdentity(ctx, c.source, names, ids, ends); err != nil {
		return err
	}
	stable, err := c.source.StableEnds(ctx, names)
	if err != nil {
		return err
	}
	here, err := c.cfg.endsHere(ctx, img, due)
	if err != nil {
		return err
	}
	open := map[string]bool{} // topics that are not complete
	gone := GoneTopics(ctx, c.source, names, ends)
	sums := map[string]int64{}
	for i, p := range names {
		end, known := here[p]
		sums[p.Topic] += ends[i].Offset + 1
		if gone[p.Topic] {
			continue
		}
		if ends[i].Code != protocol.None || stable[i].Code != protocol.None || !known ||
			stable[i].Offset < ends[i].Offset || end < ends[i].Offset {
			open[p.Topic] = true
		}
	}
	var complete []string
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		before, seen := c.quiet[name]
		c.quiet[name] = sums[name]
		if !open[name] && seen && before == sums[name] && (gone[name] || c.isSame(img, name)) {
			complete = append(complete, name)
		}
	}
	if len(complete) == 0 {
		return nil
	}
	return c.finishDetaching(ctx, img, states, complete, names, ends)
}

// isSame reports whether the source still has the topic that was followed.
func (c *copier) isSame(img *controller.Image, name string) bool {
	t := c.source.Topic(name)
	return t != nil && t.ID == sourceID(img, name) && len(t.Partitions) <= len(img.Topic(name).Partitions)
}

// finishDetaching copies the offsets of groups for the last time, and lets producers write to
// topics.
func (c *copier) finishDetaching(
	ctx context.Context, img *controller.Image, states map[string]string, complete []string,
	names []source.TopicPartition, ends []partition.OffsetResult,
) error {
	if err := c.groups.copy(ctx, img, states); err != nil {
		return err
	}
	end := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	end.Name = config.FollowState
	end.Op = kmsg.IncrementalAlterConfigOpDelete
	message, err := alterTopics(ctx, c.cfg.Controller, complete, end)
	if err != nil {
		return err
	}
	if message != "" {
		c.cfg.Log.Error("topics could not be detached", "reason", message)
		return nil
	}
	for _, name := range complete {
		delete(c.quiet, name)
	}
	c.cfg.Log.Info("topics were detached from the source cluster", "topics", len(complete),
		"first", complete[0])
	c.warnOfLateRecords(ctx, complete, names, ends)
	return nil
}

// warnOfLateRecords logs which topics have got records at the source since their end was read.
// These records can be missing here.
func (c *copier) warnOfLateRecords(
	ctx context.Context, complete []string, names []source.TopicPartition,
	ends []partition.OffsetResult,
) {
	now, err := c.source.Ends(ctx, names)
	if err != nil {
		return
	}
	for i, p := range names {
		if slices.Contains(complete, p.Topic) && now[i].Offset > ends[i].Offset {
			c.cfg.Log.Error("a producer is still writing to the source cluster: its newest records may be "+
				"missing here", "topic", p.Topic, "partition", p.Partition,
				"from", ends[i].Offset, "to", now[i].Offset)
		}
	}
}
