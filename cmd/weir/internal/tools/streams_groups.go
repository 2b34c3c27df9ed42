package tools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/protocol"
)

// streamsGroups is a run of kafka-streams-groups. It resets and deletes offsets like
// kafka-consumer-groups.
type streamsGroups struct {
	*groupTool
	topology, allInternal, internal *flags.Option
}

const aboutStreamsGroups = "This tool helps to list, describe, delete and manage the offsets of streams groups."

func runStreamsGroups(ctx context.Context, args []string, s Streams) int {
	t := newStreamsGroups(s)
	if err := t.Parse(args); err != nil {
		return s.misuse(err)
	}
	if code, done := s.begin(t.Options, t.Named("help"), t.Named("version"), aboutStreamsGroups); done {
		return code
	}
	if err := t.check(); err != nil {
		return s.misuse(err)
	}
	p, err := t.cluster.properties()
	if err != nil {
		return streamsGroupError(s, client.Execution(err))
	}
	p["default.api.timeout.ms"] = t.timeout.Text()
	if err := t.ValueError(); err != nil {
		return s.misuse(err)
	}
	if t.kafka, err = client.New(p, client.Admin, s.Err); err != nil {
		return streamsGroupError(s, err)
	}
	defer t.kafka.Close()
	return streamsGroupError(s, t.act(ctx))
}

// errNoTopology ends the command with an exit code. Its message is already printed.
var errNoTopology = errors.New("no description of the topology")

func streamsGroupError(s Streams, err error) int {
	var m *flags.Misuse
	switch {
	case err == nil:
		return 0
	case errors.As(err, &m):
		return s.misuse(m)
	case !errors.Is(err, errNoTopology):
		s.actionFailed("Executing streams group command failed due to " + err.Error())
	}
	return 1
}

func (t *streamsGroups) act(ctx context.Context) error {
	switch {
	case t.list.Given():
		return t.listOf(ctx, "Streams", []string{"Empty", "NotReady", "Stable", "Assigning", "Reconciling", "Dead"})
	case t.describe.Given():
		return t.describeGroups(ctx)
	case t.delete.Given():
		return t.deleteGroups(ctx)
	case t.reset.Given():
		return t.resetOffsets(ctx)
	}
	return t.deleteInputOffsets(ctx)
}

// chosen returns the groups that the options name.
func (t *streamsGroups) chosen(ctx context.Context) ([]string, error) {
	if !t.allGroups.Given() {
		return t.group.Values(), nil
	}
	groups, err := t.kafka.ListGroups(ctx, nil, []string{"Streams"})
	ids := make([]string, len(groups))
	for i, g := range groups {
		ids[i] = g.ID
	}
	return ids, err
}

// deleteGroups is --delete.
func (t *streamsGroups) deleteGroups(ctx context.Context) error {
	ids, err := t.chosen(ctx)
	if err != nil {
		return err
	}
	known, err := t.kafka.ListGroups(ctx, nil, []string{"Streams"})
	if err != nil {
		return client.Execution(err)
	}
	failed := map[string]string{}
	deleted := []string{}
	internal := map[string][]string{}
	for _, id := range unique(ids) {
		i := slices.IndexFunc(known, func(g client.Group) bool { return g.ID == id })
		switch {
		case i < 0:
			failed[id] = "java.lang.IllegalArgumentException: Group '" + id +
				"' does not exist or is not a streams group."
			continue
		case known[i].State != "Empty":
			failed[id] = "org.apache.kafka.common.errors.GroupNotEmptyException: Streams group '" + id +
				"' is not EMPTY."
			continue
		}
		if t.allInternal.Given() {
			if internal[id], err = t.internalTopics(ctx, id); err != nil {
				return client.Execution(err)
			}
		}
		if err := t.kafka.DeleteGroup(ctx, id); err != nil {
			failed[id] = client.Java(err)
			continue
		}
		deleted = append(deleted, id)
	}
	client.HashOrder(deleted, 0)
	names := "'" + strings.Join(deleted, "', '") + "'"
	if len(failed) == 0 {
		fmt.Fprintf(t.Out, "Deletion of requested streams groups (%s) was successful.\n", names)
	} else {
		t.actionFailed("Deletion of some streams groups failed:")
		order := slices.Sorted(maps.Keys(failed))
		client.HashOrder(order, 0)
		for _, id := range order {
			fmt.Fprintf(t.Out, "* Group '%s' could not be deleted due to: %s\n", id, failed[id])
		}
		if len(deleted) > 0 {
			fmt.Fprintf(t.Out, "\nThese streams groups were deleted successfully: %s.\n", names)
		}
	}
	return t.deleteInternal(ctx, deleted, internal)
}

// deleteInternal deletes the internal topics of groups that were deleted.
func (t *streamsGroups) deleteInternal(ctx context.Context, groups []string, internal map[string][]string) error {
	var done, failures []string
	for _, id := range groups {
		if len(internal[id]) == 0 {
			continue
		}
		failed, err := t.kafka.DeleteTopics(ctx, internal[id])
		for _, name := range slices.Sorted(maps.Keys(failed)) {
			fmt.Fprintln(t.Out, "Failed to delete internal topic: "+name)
			err = first(err, failed[name])
		}
		if err != nil {
			failures = append(failures, fmt.Sprintf("* Internal topics of the streams group '%s' could not be "+
				"deleted due to: %s", id, client.Java(err)))
		}
		done = append(done, id)
	}
	switch {
	case len(failures) > 0:
		fmt.Fprintf(t.Out, "Deletion of some associated internal topics failed:\n%s\n", strings.Join(failures, "\n"))
	case len(done) > 0:
		fmt.Fprintf(t.Out, "Deletion of associated internal topics of the streams groups ('%s') was successful.\n",
			strings.Join(done, "', '"))
	}
	return nil
}

// internalTopics returns the topics that Kafka Streams has created for a group.
func (t *streamsGroups) internalTopics(ctx context.Context, id string) ([]string, error) {
	g, err := t.kafka.DescribeStreamsGroup(ctx, id, false)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, x := range g.Topology.Subtopologies {
		for _, topic := range append(x.RepartitionSourceTopics, x.StateChangelogTopics...) {
			if !strings.HasPrefix(topic.Topic, id+"-") || !internalTopics().MatchString(topic.Topic) {
				t.actionFailed("The internal topic '" + topic.Topic +
					"' is not inferred as internal and thus will not be deleted with the group '" + id + "'.")
				continue
			}
			out = append(out, topic.Topic)
		}
	}
	return unique(out), nil
}

// inputs returns the partitions of input topics for which the group has offsets.
func (t *streamsGroups) inputs(ctx context.Context, id string) ([]client.TopicPartition, error) {
	g, err := t.kafka.DescribeStreamsGroup(ctx, id, false)
	if err != nil {
		return nil, client.Execution(client.Execution(err))
	}
	committed, err := t.kafka.Committed(ctx, id)
	var out []client.TopicPartition
	for p := range committed {
		for _, x := range g.Topology.Subtopologies {
			if slices.Contains(x.SourceTopics, p.Topic) {
				out = append(out, p)
				break
			}
		}
	}
	client.SortPartitions(out)
	return out, err
}

// resetOffsets is --reset-offsets.
func (t *streamsGroups) resetOffsets(ctx context.Context) error {
	ids, err := t.chosen(ctx)
	if err != nil {
		return err
	}
	ids = unique(ids)
	client.HashOrder(ids, 0)
	plan := map[string]newOffsets{}
	for _, id := range ids {
		g, err := t.kafka.DescribeStreamsGroup(ctx, id, false)
		switch {
		case client.Is(err, protocol.GroupIDNotFound):
		case err != nil:
			return client.Execution(err)
		case g.State != "Empty" && g.State != "Dead":
			t.actionFailed("Assignments can only be reset if the group '" + id +
				"' is inactive, but the current state is " + g.State + ".")
			continue
		}
		if plan[id], err = t.planned(ctx, id); err != nil {
			return err
		}
		if !t.execute.Given() {
			continue
		}
		if len(plan[id]) > 0 {
			if err := t.kafka.Commit(ctx, id, plan[id]); err != nil {
				return err
			}
		}
		if err := t.resetInternal(ctx, id); err != nil {
			return err
		}
	}
	if t.export.Given() {
		t.exportOffsets(ids, plan)
		return nil
	}
	const format = "\n%-30s %-30s %-10v %-15v"
	if len(ids) > 0 {
		fmt.Fprintf(t.Out, format, "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET")
	}
	for _, id := range ids {
		for _, p := range ordered(plan[id]) {
			fmt.Fprintf(t.Out, format, id, p.Topic, p.Partition, plan[id][p])
		}
	}
	fmt.Fprintln(t.Out)
	return nil
}

// planned returns the new offsets of a group.
func (t *streamsGroups) planned(ctx context.Context, id string) (newOffsets, error) {
	if t.toOffset.Given() {
		t.toOffset.Int64()
		if err := t.ValueError(); err != nil {
			return nil, t.Misuse("%s", err)
		}
	}
	var partitions []client.TopicPartition
	var err error
	switch {
	case t.allTopics.Given():
		partitions, err = t.inputs(ctx, id)
	case t.topic.Given():
		if partitions, err = t.scope(ctx, id); err != nil {
			return nil, err
		}
		if err = t.checkPartitions(ctx, partitions); err != nil {
			return nil, err
		}
		committed, err := t.kafka.Committed(ctx, id)
		if err != nil {
			return nil, client.Execution(err)
		}
		if slices.ContainsFunc(partitions, func(p client.TopicPartition) bool {
			_, ok := committed[p]
			return !ok
		}) {
			t.actionFailed("One or more topics are not part of the group '" + id + "'.")
			partitions = nil
		}
		if t.toCurrent.Given() || t.shiftBy.Given() {
			if _, err := t.inputs(ctx, id); err != nil { // the group must exist
				return nil, err
			}
		}
	case !t.fromFile.Given():
		return nil, t.Misuse("One of the reset scopes should be defined: --all-input-topics, --input-topic.")
	}
	if err != nil {
		return nil, err
	}
	return t.offsetsOf(ctx, id, partitions)
}

// resetInternal deletes the internal topics that the options name.
func (t *streamsGroups) resetInternal(ctx context.Context, id string) error {
	names := t.internal.Values()
	if t.allInternal.Given() {
		var err error
		if names, err = t.internalTopics(ctx, id); err != nil {
			return client.Execution(err)
		}
	}
	if len(names) == 0 {
		return nil
	}
	failed, err := t.kafka.DeleteTopics(ctx, names)
	for _, e := range failed {
		err = first(err, e)
	}
	switch {
	case client.Is(err, protocol.UnknownTopicOrPartition):
		t.actionFailed("Deleting internal topics for group '" + id + "' failed because the topics do not exist.")
	case err != nil:
		t.actionFailed("Deleting internal topics for group '" + id + "' failed due to " + client.Execution(err).Error())
	}
	return nil
}

// deleteInputOffsets is --delete-offsets.
func (t *streamsGroups) deleteInputOffsets(ctx context.Context) error {
	if !t.allTopics.Given() {
		return t.deleteGroupOffsets(ctx)
	}
	partitions, err := t.inputs(ctx, t.group.Text())
	if err != nil {
		return err
	}
	return t.deleteOffsetsOf(ctx, partitions, map[client.TopicPartition]error{})
}
