package tools

import (
	"context"
	"encoding/csv"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/client"
	"weir/protocol"
)

// newOffsets are the offsets that partitions get.
type newOffsets = map[client.TopicPartition]int64

// resetOffsets is --reset-offsets.
func (t *groupTool) resetOffsets(ctx context.Context) error {
	ids, err := t.chosen(ctx)
	if err != nil {
		return err
	}
	ids = unique(ids)
	client.HashOrder(ids, 0)
	plan := map[string]newOffsets{}
	for _, id := range ids {
		g, err := t.kafka.DescribeGroup(ctx, id)
		switch {
		case client.Is(err, protocol.GroupIDNotFound):
		case err != nil:
			return client.Execution(client.Execution(err))
		case g.State != "Empty" && g.State != "Dead":
			t.actionFailed("Assignments can only be reset if the group '" + id +
				"' is inactive, but the current state is " + g.State + ".")
			plan[id] = nil
			continue
		}
		if plan[id], err = t.newOffsets(ctx, id); err != nil {
			return err
		}
		if t.execute.Given() && !t.dryRun.Given() && len(plan[id]) > 0 {
			if err := t.kafka.Commit(ctx, id, plan[id]); err != nil {
				return err
			}
		}
	}
	if t.export.Given() {
		t.exportOffsets(ids, plan)
	} else {
		t.printNewOffsets(ids, plan)
	}
	return nil
}

func ordered(offsets newOffsets) []client.TopicPartition {
	var order []client.TopicPartition
	for p := range offsets {
		order = append(order, p)
	}
	client.SortPartitions(order)
	client.HashOrderFunc(order, 0, client.TopicPartition.HashCode)
	return order
}

func (t *groupTool) printNewOffsets(ids []string, plan map[string]newOffsets) {
	group, topic := 15, 15
	for id, offsets := range plan {
		group = max(group, length(id))
		for p := range offsets {
			topic = max(topic, length(p.Topic))
		}
	}
	if len(ids) > 0 {
		fmt.Fprintf(t.Out, "\n%-*s %-*s %-10s %s", group, "GROUP", topic, "TOPIC", "PARTITION", "NEW-OFFSET")
	}
	for _, id := range ids {
		for _, p := range ordered(plan[id]) {
			fmt.Fprintf(t.Out, "\n%-*s %-*s %-10d %d", group, id, topic, p.Topic, p.Partition, plan[id][p])
		}
	}
	fmt.Fprintln(t.Out)
}

// exportOffsets prints lines for --from-file. The lines name the group only if the command can
// reset several groups.
func (t *groupTool) exportOffsets(ids []string, plan map[string]newOffsets) {
	for _, id := range ids {
		for _, p := range ordered(plan[id]) {
			if len(t.group.Values()) != 1 {
				fmt.Fprint(t.Out, quoted(id), ",")
			}
			fmt.Fprintf(t.Out, "%s,%d,%d\n", quoted(p.Topic), p.Partition, plan[id][p])
		}
	}
	fmt.Fprintln(t.Out)
}

// quoted quotes a field like Kafka's CSV library, which also quotes long fields.
func quoted(field string) string {
	if len(field) <= 24 && !strings.ContainsFunc(field, func(r rune) bool { return r < '-' }) {
		return field
	}
	return `"` + strings.ReplaceAll(field, `"`, `""`) + `"`
}

// scope returns the partitions whose offsets are reset.
func (t *groupTool) scope(ctx context.Context, group string) ([]client.TopicPartition, error) {
	switch {
	case t.allTopics.Given():
		committed, err := t.kafka.Committed(ctx, group)
		if err != nil {
			return nil, client.Execution(client.Execution(err))
		}
		var all []client.TopicPartition
		for partition := range committed {
			all = append(all, partition)
		}
		client.SortPartitions(all)
		return all, nil
	case !t.topic.Given() && t.fromFile.Given():
		return nil, nil
	case !t.topic.Given():
		return nil, t.Misuse("One of the reset scopes should be defined: --all-topics, --topic.")
	}
	var all []client.TopicPartition
	var whole []string
	for _, topic := range t.topic.Values() {
		if !strings.Contains(topic, ":") {
			whole = append(whole, topic)
			continue
		}
		some, err := t.partitionsOf(topic)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	if len(whole) == 0 {
		return all, nil
	}
	topics, err := t.kafka.DescribeTopics(ctx, whole, 2000)
	for _, topic := range topics {
		for _, part := range topic.Partitions {
			all = append(all, client.TopicPartition{Topic: topic.Name, Partition: part.Partition})
		}
	}
	return all, err
}

// partitionsOf reads topic:0,1,2.
func (t *groupTool) partitionsOf(text string) ([]client.TopicPartition, error) {
	parts := strings.Split(strings.TrimRight(text, ":"), ":")
	if len(parts) != 2 {
		return nil, t.Misuse("Invalid topic arg '%s', expected topic name and partitions", text)
	}
	var all []client.TopicPartition
	for id := range strings.SplitSeq(strings.TrimRight(parts[1], ","), ",") {
		n, err := strconv.ParseInt(id, 10, 32)
		if err != nil {
			return nil, t.Misuse("Invalid partition '%s' specified in topic arg '%s''", id, text)
		}
		all = append(all, client.TopicPartition{Topic: parts[0], Partition: int32(n)})
	}
	return all, nil
}

// newOffsets computes the new offsets by the options.
func (t *groupTool) newOffsets(ctx context.Context, group string) (newOffsets, error) {
	partitions, err := t.scope(ctx, group)
	if err != nil {
		return nil, err
	}
	if err := t.checkPartitions(ctx, partitions); err != nil {
		return nil, err
	}
	return t.offsetsOf(ctx, group, partitions)
}

// offsetsOf returns the new offsets of partitions.
func (t *groupTool) offsetsOf(
	ctx context.Context, group string, partitions []client.TopicPartition,
) (newOffsets, error) {
	switch {
	case t.toOffset.Given():
		wanted := newOffsets{}
		for _, p := range partitions {
			wanted[p] = t.toOffset.Int64()
		}
		return t.inRange(ctx, wanted)
	case t.toEarliest.Given():
		return t.offsetsAt(ctx, partitions, -2)
	case t.toLatest.Given():
		return t.offsetsAt(ctx, partitions, -1)
	case t.shiftBy.Given():
		return t.shifted(ctx, group, partitions)
	case t.toDatetime.Given():
		since, err := parseDatetime(t.toDatetime.Text())
		if err != nil {
			return nil, err
		}
		return t.atTime(ctx, partitions, since)
	case t.byDuration.Given():
		ago, err := parseDuration(t.byDuration.Text())
		if err != nil {
			return nil, err
		}
		return t.atTime(ctx, partitions, time.Now().Add(-ago))
	case t.fromFile.Given():
		return t.fromPlan(ctx, group)
	case t.toCurrent.Given():
		return t.current(ctx, group, partitions)
	}
	return nil, t.Misuse("Option '%s' requires one of the following scenarios: [%s]", t.reset, joinOptions(t.scenarios))
}

// checkPartitions returns an error if a partition does not exist or has no leader.
func (t *groupTool) checkPartitions(ctx context.Context, partitions []client.TopicPartition) error {
	leaders, err := t.describePartitions(ctx, partitions)
	if err != nil {
		return client.Execution(client.Execution(err))
	}
	var absent, leaderless []string
	for _, p := range partitions {
		if leader, ok := leaders[p]; !ok {
			absent = append(absent, p.String())
		} else if leader < 0 {
			leaderless = append(leaderless, p.String())
		}
	}
	if len(absent) > 0 {
		return fmt.Errorf("The partitions \"%s\" do not exist", strings.Join(absent, ","))
	}
	if len(leaderless) > 0 {
		return fmt.Errorf("The partitions \"%s\" have no leader", strings.Join(leaderless, ","))
	}
	return nil
}

// offsetsAt returns the offsets for a timestamp of the protocol.
func (t *groupTool) offsetsAt(
	ctx context.Context, partitions []client.TopicPartition, timestamp int64,
) (newOffsets, error) {
	found, err := t.kafka.ListOffsets(ctx, partitions, timestamp)
	out := newOffsets{}
	for _, p := range partitions {
		if err = first(err, found[p].Err); err != nil {
			return nil, client.Execution(client.Execution(err))
		}
		out[p] = found[p].Offset
	}
	return out, nil
}

// atTime returns the offsets of the first records since a time, or the ends.
func (t *groupTool) atTime(
	ctx context.Context, partitions []client.TopicPartition, since time.Time,
) (newOffsets, error) {
	found, err := t.offsetsAt(ctx, partitions, since.UnixMilli())
	if err != nil {
		return nil, err
	}
	var none []client.TopicPartition
	for _, p := range ordered(found) {
		if found[p] < 0 {
			none = append(none, p)
			fmt.Fprintf(t.Out, "\nWarn: Partition %d from topic %s is empty. Falling back to latest known offset.\n",
				p.Partition, p.Topic)
		}
	}
	ends, err := t.offsetsAt(ctx, none, -1)
	for _, p := range none {
		found[p] = ends[p]
	}
	return found, err
}

// inRange replaces offsets outside the log with the start or the end of the log.
func (t *groupTool) inRange(ctx context.Context, wanted newOffsets) (newOffsets, error) {
	partitions := ordered(wanted)
	starts, err := t.offsetsAt(ctx, partitions, -2)
	if err != nil {
		return nil, err
	}
	ends, err := t.offsetsAt(ctx, partitions, -1)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if offset := wanted[p]; offset > ends[p] {
			t.warnOffset(offset, "higher than latest", p, ends[p])
			wanted[p] = ends[p]
		} else if offset < starts[p] {
			t.warnOffset(offset, "lower than earliest", p, starts[p])
			wanted[p] = starts[p]
		}
	}
	return wanted, nil
}

func (t *groupTool) warnOffset(offset int64, is string, p client.TopicPartition, set int64) {
	client.Warn(t.Err, fmt.Sprintf("New offset (%d) is %s offset for topic partition %s. Value will be set to %d.",
		offset, is, p, set),
		"org.apache.kafka.tools.GroupOffsetsResetter")
}

func (t *groupTool) shifted(ctx context.Context, group string, partitions []client.TopicPartition) (newOffsets, error) {
	committed, err := t.kafka.Committed(ctx, group)
	if err != nil {
		return nil, client.Execution(client.Execution(err))
	}
	wanted := newOffsets{}
	for _, p := range partitions {
		c, ok := committed[p]
		if !ok {
			return nil, t.Misuse("Cannot shift offset for partition %s since there is no current committed offset", p)
		}
		wanted[p] = c.Offset + t.shiftBy.Int64()
	}
	return t.inRange(ctx, wanted)
}

// current returns the committed offsets, and the ends of partitions without one.
func (t *groupTool) current(ctx context.Context, group string, partitions []client.TopicPartition) (newOffsets, error) {
	committed, err := t.kafka.Committed(ctx, group)
	if err != nil {
		return nil, client.Execution(client.Execution(err))
	}
	missing := slices.DeleteFunc(slices.Clone(partitions), func(p client.TopicPartition) bool {
		_, ok := committed[p]
		return ok
	})
	out, err := t.offsetsAt(ctx, missing, -1)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if c, ok := committed[p]; ok {
			out[p] = c.Offset
		}
	}
	return out, nil
}

// fromPlan reads the offsets of a group from --from-file.
func (t *groupTool) fromPlan(ctx context.Context, group string) (newOffsets, error) {
	path := t.fromFile.Values()[0]
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("java.io.IOException: Unable to read file %s", path)
	}
	defer file.Close()
	r := csv.NewReader(file)
	r.FieldsPerRecord = -1
	lines, err := r.ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	wanted, found := newOffsets{}, false
	for i, line := range lines {
		id := group
		if len(line) == 4 {
			id, line = line[0], line[1:]
		} else if len(line) == 3 && len(t.group.Values()) != 1 {
			return nil, fmt.Errorf("%s: line %d has no group", path, i+1)
		}
		if len(line) != 3 {
			return nil, fmt.Errorf("%s: line %d needs a topic, a partition and an offset", path, i+1)
		}
		partition, bad := strconv.ParseInt(strings.TrimSpace(line[1]), 10, 32)
		offset, worse := strconv.ParseInt(strings.TrimSpace(line[2]), 10, 64)
		if err := first(bad, worse); err != nil {
			return nil, fmt.Errorf("%s: line %d: %w", path, i+1, err)
		}
		if id == group {
			found = true
			wanted[client.TopicPartition{Topic: line[0], Partition: int32(partition)}] = offset
		}
	}
	if !found {
		t.actionFailed("No reset plan for group " + group + " found.")
		return nil, nil
	}
	if err := t.checkTopics(ctx, ordered(wanted)); err != nil {
		return nil, err
	}
	return t.inRange(ctx, wanted)
}

// checkTopics returns an error if a topic does not exist. ListOffsets would wait until the timeout
// for such a topic, because another broker may have created it a moment ago.
func (t *groupTool) checkTopics(ctx context.Context, partitions []client.TopicPartition) error {
	_, err := t.describePartitions(ctx, partitions)
	if !client.Is(err, protocol.UnknownTopicOrPartition) {
		return nil // ListOffsets reports all other errors
	}
	for _, p := range partitions {
		_, err := t.kafka.DescribeTopics(ctx, []string{p.Topic}, 2000)
		if client.Is(err, protocol.UnknownTopicOrPartition) {
			message := "Failed to fetch metadata for partition " + p.String() + " because metadata for topic `" + p.Topic +
				"` could not be found"
			return client.Execution(client.Execution(client.Failure(int16(protocol.UnknownTopicOrPartition), &message)))
		}
	}
	return nil
}
