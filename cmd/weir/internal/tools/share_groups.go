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

const aboutShareGroups = "This tool helps to list, describe, delete and manage the offsets of share groups."

func runShareGroups(ctx context.Context, args []string, s Streams) int {
	t := newShareGroups(s)
	if err := t.Parse(args); err != nil {
		return s.misuse(err)
	}
	if code, done := s.begin(t.Options, t.Named("help"), t.Named("version"), aboutShareGroups); done {
		return code
	}
	if err := t.checkShareFlags(); err != nil {
		return s.misuse(err)
	}
	p, err := t.cluster.properties()
	if err != nil {
		return shareGroupError(s, errors.New(client.Java(err)))
	}
	p["default.api.timeout.ms"] = t.timeout.Text()
	if err := t.ValueError(); err != nil {
		return s.misuse(err)
	}
	if t.kafka, err = client.New(p, client.Admin, s.Err); err != nil {
		return shareGroupError(s, err)
	}
	defer t.kafka.Close()
	return shareGroupError(s, t.actOnShareGroups(ctx))
}

// refusal is the reason why offsets cannot be reset.
type refusal struct{ error }

// shareGroupError prints why an action failed. As in Kafka, most failures do not change the exit
// code.
func shareGroupError(s Streams, err error) int {
	var m *flags.Misuse
	var r refusal
	switch {
	case errors.As(err, &m):
		return s.misuse(m)
	case errors.As(err, &r):
		s.printError(r.Error())
		return 1
	case err != nil:
		s.actionFailed("Executing share group command failed due to " + err.Error())
	}
	return 0
}

func (t *groupTool) actOnShareGroups(ctx context.Context) error {
	switch {
	case t.list.Given():
		return t.listOf(ctx, "Share", []string{"Empty", "Stable", "Dead"})
	case t.describe.Given():
		return t.describeShareGroups(ctx)
	case t.delete.Given():
		return t.deleteShareGroups(ctx)
	case t.reset.Given():
		return t.resetShareOffsets(ctx)
	}
	return t.deleteShareOffsets(ctx)
}

// existingShareGroups returns the share groups of the cluster.
func (t *groupTool) existingShareGroups(ctx context.Context, states []string) ([]client.Group, error) {
	return t.kafka.ListGroups(ctx, states, []string{"Share"})
}

// deleteShareGroups is --delete.
func (t *groupTool) deleteShareGroups(ctx context.Context) error {
	known, err := t.existingShareGroups(ctx, nil)
	if err != nil {
		return client.Execution(client.Execution(err))
	}
	ids := t.group.Values()
	if t.allGroups.Given() {
		for _, g := range known {
			ids = append(ids, g.ID)
		}
	}
	failed, deleted := map[string]error{}, []string{}
	for _, id := range unique(ids) {
		i := slices.IndexFunc(known, func(g client.Group) bool { return g.ID == id })
		switch {
		case i < 0:
			message := "Group '" + id + "' is not a share group."
			err = client.Failure(int16(protocol.GroupIDNotFound), &message)
		case known[i].State != "Empty":
			message := "Share group '" + id + "' is not EMPTY."
			err = client.Failure(int16(protocol.NonEmptyGroup), &message)
		default:
			err = t.kafka.DeleteGroup(ctx, id)
		}
		if err != nil {
			failed[id] = err
		} else {
			deleted = append(deleted, id)
		}
	}
	client.HashOrder(deleted, 0)
	names := "'" + strings.Join(deleted, "', '") + "'"
	if len(failed) == 0 {
		fmt.Fprintf(t.Out, "Deletion of requested share groups (%s) was successful.\n", strings.TrimPrefix(names, "''"))
		return nil
	}
	t.actionFailed("Deletion of some share groups failed:")
	order := slices.Sorted(maps.Keys(failed))
	client.HashOrder(order, 0)
	for _, id := range order {
		fmt.Fprintf(t.Out, "* Group '%s' could not be deleted due to: %s\n", id, client.Java(failed[id]))
	}
	if len(deleted) > 0 {
		fmt.Fprintf(t.Out, "\nThese share groups were deleted successfully: %s\n", names)
	}
	return nil
}

// deleteShareOffsets is --delete-offsets.
func (t *groupTool) deleteShareOffsets(ctx context.Context) error {
	topics := unique(t.topic.Values())
	failed, err := t.kafka.DeleteShareOffsets(ctx, t.group.Text(), topics)
	if err != nil {
		failed = map[string]error{}
		for _, topic := range topics {
			failed[topic] = err
		}
		switch e, _ := errors.AsType[*client.Exception](err); {
		case e != nil && slices.Contains([]protocol.Code{protocol.InvalidGroupID, protocol.GroupIDNotFound,
			protocol.GroupAuthorizationFailed, protocol.NonEmptyGroup}, e.Code):
			t.actionFailed(err.Error())
		case e != nil && (e.Code == protocol.TopicAuthorizationFailed || e.Code == protocol.UnknownTopicOrPartition):
		default:
			t.actionFailed("Encounter some unknown error: " + client.Java(err))
		}
	}
	slices.Sort(topics)
	width := 15
	for _, topic := range topics {
		width = max(width, length(topic))
	}
	fmt.Fprintf(t.Out, "\n%-*s %s", width, "TOPIC", "STATUS")
	for _, topic := range topics {
		status := "Successful"
		if failed[topic] != nil {
			status = "Error: " + failed[topic].Error()
		}
		fmt.Fprintf(t.Out, "\n%-*s %s", width, topic, status)
	}
	fmt.Fprintln(t.Out)
	return nil
}

// resetShareOffsets is --reset-offsets.
func (t *groupTool) resetShareOffsets(ctx context.Context) error {
	id := t.group.Text()
	g, err := t.kafka.DescribeShareGroup(ctx, id)
	switch {
	case client.Is(err, protocol.GroupIDNotFound):
	case err != nil:
		return refusal{err}
	case g.GroupState != "Empty" && g.GroupState != "Dead":
		return refusal{errors.New("Share group '" + id + "' is not empty.")}
	}
	offsets, err := t.plannedShareOffsets(ctx, id)
	if err != nil {
		return err
	}
	if t.execute.Given() {
		if err := t.kafka.SetShareOffsets(ctx, id, offsets); err != nil {
			return err
		}
	}
	var ids []string
	if len(offsets) > 0 {
		ids = []string{id}
	}
	plan := map[string]newOffsets{id: offsets}
	if t.export.Given() {
		t.exportOffsets(ids, plan)
	} else {
		t.printNewOffsets(ids, plan)
	}
	return nil
}

// plannedShareOffsets returns the new offsets of a group.
func (t *groupTool) plannedShareOffsets(ctx context.Context, id string) (newOffsets, error) {
	known, err := t.kafka.ShareOffsets(ctx, id)
	if err != nil && (t.toCurrent.Given() || !t.topic.Given()) {
		return nil, err
	}
	partitions := client.SortedPartitions(known)
	if t.topic.Given() {
		if partitions, err = t.scope(ctx, id); err != nil {
			return nil, err
		}
	}
	if err := t.checkPartitions(ctx, partitions); err != nil {
		return nil, err
	}
	if !t.toCurrent.Given() {
		return t.offsetsOf(ctx, id, partitions)
	}
	unread := slices.DeleteFunc(slices.Clone(partitions), func(p client.TopicPartition) bool { return known[p] != nil })
	offsets, err := t.offsetsAt(ctx, unread, -1)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if known[p] != nil {
			offsets[p] = known[p].Start
		}
	}
	return offsets, nil
}
