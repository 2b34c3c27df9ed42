package console

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"weir/client"
	"weir/client/peek"
	"weir/protocol"
)

// offsetChange is a partition in which a group will go on at another offset.
type offsetChange peek.OffsetChange

// Field is what the form to set the offset sends: topic/partition/offset.
func (c offsetChange) Field() string { return fmt.Sprintf("%s/%d/%d", c.Topic, c.Partition, c.After) }

// Again returns the number of offsets that the group will read again.
func (c offsetChange) Again() int64 {
	if c.Before < 0 {
		return 0
	}
	return max(0, c.Before-c.After)
}

// Skipped returns the number of offsets that the group will not read.
func (c offsetChange) Skipped() int64 {
	if c.Before < 0 {
		return 0
	}
	return max(0, c.After-c.Before)
}

// offsetsPage shows what a change of a group's offsets will do.
type offsetsPage struct {
	Name    string
	Rows    []offsetChange
	Again   int64
	Skipped int64
	Confirm confirmation
}

// offsets shows which offsets a group will have, before the user sets them. After a mistake in the
// form, the page of the group appears again with what was typed.
func (s *Console) offsets(k *cluster, r *http.Request) (*page, error) {
	name := r.URL.Query().Get("id")
	group, ok, err := k.FindGroup(r.Context(), name)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, notFound("Group %s does not exist.", safe(name))
	}
	changes, err := k.planOffsets(r.Context(), group, r.URL.Query())
	if err != nil {
		p, broken := s.group(k, r, form{r.URL.Query(), safeText(cause(err).Error())})
		if broken != nil {
			return nil, broken
		}
		p.Status = http.StatusUnprocessableEntity
		return p, nil
	}
	back := "/group?id=" + url.QueryEscape(name)
	p := &offsetsPage{Name: name, Rows: changes, Confirm: confirmation{Action: back,
		Fields: url.Values{"offset": joinFields(changes)}, Button: "Reset offsets", Cancel: back}}
	for _, c := range changes {
		p.Again += c.Again()
		p.Skipped += c.Skipped()
	}
	return &page{Template: "offsets", Title: "Offsets of " + name, Section: "groups", Data: p}, nil
}

// confirmGroupDeletion asks whether to delete a group, or its offsets for one topic.
func confirmGroupDeletion(k *cluster, r *http.Request) (*page, error) {
	query := r.URL.Query()
	name := query.Get("id")
	group, ok, err := k.FindGroup(r.Context(), name)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, notFound("Group %s does not exist.", safe(name))
	}
	back := "/group?id=" + url.QueryEscape(name)
	q := &question{Text: "Delete group " + safe(name) + " with its offsets for all topics?",
		Details: []string{"This cannot be undone. If the group reads again, it starts where auto.offset.reset says."},
		Confirm: confirmation{Action: back, Fields: url.Values{"action": {"delete"}}, Button: "Delete the group",
			Danger: true, Cancel: back}}
	if !query.Has("offsets-of") {
		return q.page("groups"), nil
	}
	topic := query.Get("offsets-of")
	committed, err := k.OffsetsOf(r.Context(), group)
	if err != nil {
		return nil, err
	}
	for p := range committed {
		if p.Topic == topic {
			q.Text = "Delete the offsets of group " + safe(name) + " for topic " + topic + "?"
			q.Confirm.Fields = url.Values{"action": {"delete-offsets"}, "offsets-of": {topic}}
			q.Confirm.Button = "Delete the offsets"
			return q.page("groups"), nil
		}
	}
	return nil, notFound("Group %s has no committed offsets for this topic.", safe(name))
}

// changeGroup resets a group's offsets, deletes its offsets for one topic, or deletes the group.
func (s *Console) changeGroup(k *cluster, r *http.Request) (string, error) {
	name := r.URL.Query().Get("id")
	if r.PostFormValue("action") == "delete" {
		return "/groups?done=group", k.DeleteGroup(r.Context(), name)
	}
	group, _, err := k.FindGroup(r.Context(), name)
	if err != nil {
		return "", err
	}
	if r.PostFormValue("action") == "delete-offsets" {
		group.ID = name // also if it is not listed: the broker says why
		topic := r.PostFormValue("offsets-of")
		if topic == "" {
			return "", invalid("Choose the topic whose offsets to delete.")
		}
		_, err := k.DeleteTopicOffsets(r.Context(), group, topic, false)
		if err != nil && !client.IsDenied(err) {
			err = invalid("Cannot delete the offsets for topic %s. %s", safe(topic), sentence(cause(err).Error()))
		}
		return "/group?done=offsets&id=" + url.QueryEscape(name), err
	}
	offsets, err := k.previewedOffsets(r.Context(), r.PostForm["offset"])
	if err != nil {
		return "", err
	}
	if len(offsets) == 0 { // the form was sent without the page that shows the changes
		changes, err := k.planOffsets(r.Context(), group, r.PostForm)
		if err != nil {
			return "", err
		}
		for _, c := range changes {
			offsets[c.TopicPartition] = c.After
		}
	}
	err = k.ResetOffsets(r.Context(), client.Group{ID: name, Type: group.Type}, offsets)
	if client.Is(err, protocol.UnknownMemberID) || client.Is(err, protocol.NonEmptyGroup) {
		err = invalid("The group has active members. Stop them first: they would overwrite the offsets.")
	}
	return "/group?done=reset&id=" + url.QueryEscape(name), err
}

// previewedOffsets reads fields as offsetChange.Field writes them. It checks all of them against the
// end offsets, because a topic may have been recreated since the preview.
func (c *connection) previewedOffsets(ctx context.Context, fields []string) (map[client.TopicPartition]int64, error) {
	offsets := map[client.TopicPartition]int64{}
	for _, field := range splitFields(fields) {
		parts := strings.Split(field, "/")
		if len(parts) != 3 {
			return nil, invalid("%s is not a topic, a partition and an offset.", safe(field))
		}
		partition, err := strconv.ParseInt(parts[1], 10, 32)
		offset, wrong := strconv.ParseInt(parts[2], 10, 64)
		if err != nil || wrong != nil || offset < 0 {
			return nil, invalid("%s is not a topic, a partition and an offset.", safe(field))
		}
		offsets[client.TopicPartition{Topic: parts[0], Partition: int32(partition)}] = offset
	}
	if len(offsets) == 0 {
		return offsets, nil
	}
	const latestOffset = -1
	partitions := client.SortedPartitions(offsets)
	ends, err := c.ListOffsets(ctx, partitions, latestOffset)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if ends[p].Err != nil {
			return nil, partitionError(p, ends[p].Err)
		}
		if offsets[p] > ends[p].Offset {
			return nil, invalid("Offset %d is beyond the end of partition %d of topic %s, so nothing was changed. "+
				"Preview the change again.", offsets[p], p.Partition, safe(p.Topic))
		}
	}
	return offsets, nil
}

// planOffsets returns the changes that a form asks for: in one partition, or in all partitions of
// one or all topics that the group has read. In a partition without a committed offset, the next
// consumer would begin at its own default, which can be the first record.
func (c *cluster) planOffsets(ctx context.Context, group client.Group, typed url.Values) ([]offsetChange, error) {
	committed, err := c.OffsetsOf(ctx, group)
	if err != nil {
		return nil, err
	}
	var topics []string
	for p := range committed {
		if only := typed.Get("topic"); only == "" || only == p.Topic {
			topics = append(topics, p.Topic)
		}
	}
	slices.Sort(topics)
	partitions, err := c.partitionsOf(ctx, slices.Compact(topics))
	if err != nil {
		return nil, err
	}
	if len(partitions) == 0 {
		return nil, invalid("The group has no committed offsets for this topic.")
	}
	if partitions, err = selectPartition(partitions, typed.Get("partition")); err != nil {
		return nil, err
	}
	to, err := parseTarget(typed, "To skip all unread records, choose “latest”.")
	if err != nil {
		return nil, err
	}
	plan, err := peek.PlanReset(ctx, c.Client, partitions, committed, to, 0)
	changes := make([]offsetChange, len(plan))
	for i := range plan {
		changes[i] = offsetChange(plan[i])
	}
	return changes, err
}

// selectPartition returns the partition with a typed number, or all of them without one. They must be
// sorted by topic.
func selectPartition(all []client.TopicPartition, typed string) ([]client.TopicPartition, error) {
	number, err := parsePartition(typed)
	if err != nil || number < 0 {
		return all, err
	}
	wanted := client.TopicPartition{Topic: all[0].Topic, Partition: number}
	if wanted.Topic != all[len(all)-1].Topic {
		return nil, invalid("Choose the topic of partition %d.", number)
	}
	if !slices.Contains(all, wanted) {
		return nil, invalid("Topic %s has no partition %d.", wanted.Topic, number)
	}
	return []client.TopicPartition{wanted}, nil
}

// partitionsOf returns all partitions of topics, in order. It leaves out topics that were deleted.
func (c *connection) partitionsOf(ctx context.Context, topics []string) ([]client.TopicPartition, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	details, err := c.admin.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return nil, err
	}
	var partitions []client.TopicPartition
	for _, t := range details.Sorted() {
		if t.Err != nil && t.Err != kerr.UnknownTopicOrPartition {
			return nil, fmt.Errorf("topic %s: %w", t.Topic, t.Err)
		}
		for _, p := range t.Partitions.Numbers() {
			partitions = append(partitions, client.TopicPartition{Topic: t.Topic, Partition: p})
		}
	}
	return partitions, nil
}

// parseTarget returns the position that a form asks for. explicit says how to select all records on purpose.
func parseTarget(typed url.Values, explicit string) (to peek.ResetTarget, err error) {
	switch text := strings.TrimSpace(typed.Get("at")); typed.Get("to") {
	case "start":
	case "end":
		to.Offset = math.MaxInt64
	case "offset":
		var ok bool
		if to.Offset, ok = parseOffset(text); !ok {
			return to, invalid("Enter an offset, such as 1200.")
		}
	case "time":
		now := time.Now()
		if to.Since, err = parseTime(text, typed.Get("zone"), now); err != nil {
			return to, err
		}
		if err := client.CheckTimeLimit(to.Since, now); err != nil {
			return to, invalid("%v. Enter an earlier date and time. %s", err, explicit)
		}
	default:
		return to, invalid("Choose earliest, latest, a time or an offset.")
	}
	return to, nil
}

// partitionError adds the name of a partition to an error.
func partitionError(p client.TopicPartition, err error) error {
	return fmt.Errorf("partition %d of topic %s: %w", p.Partition, p.Topic, err)
}
