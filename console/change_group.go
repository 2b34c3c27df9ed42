package console

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"weir/client"
	"weir/protocol"
)

// offsetChange is a partition in which a group will go on at another offset.
type offsetChange struct {
	client.TopicPartition
	Before int64 // -1 if the group has committed no offset
	After  int64
}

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
	committed, err := k.committedOffsets(r.Context(), group)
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
	if group.IsShare() {
		err = k.SetShareOffsets(r.Context(), name, offsets)
	} else {
		err = k.Commit(r.Context(), name, offsets)
	}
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
	partitions := client.SortedPartitions(offsets)
	ends, err := c.listOffsets(ctx, partitions, latestOffset)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if offsets[p] > ends[p] {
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
	committed, err := c.committedOffsets(ctx, group)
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
	offsets, err := c.findOffsets(ctx, partitions, typed, forReset)
	if err != nil {
		return nil, err
	}
	var changes []offsetChange
	for _, p := range partitions {
		before, ok := committed[p]
		if !ok {
			before = -1
		}
		changes = append(changes, offsetChange{p, before, offsets[p]})
	}
	return changes, nil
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

// committedOffsets returns the offsets at which a group of any type goes on.
func (c *cluster) committedOffsets(
	ctx context.Context, group client.Group,
) (map[client.TopicPartition]int64, error) {
	committed := map[client.TopicPartition]int64{}
	if !group.IsShare() {
		offsets, err := c.Committed(ctx, group.ID)
		for p, offset := range offsets {
			committed[p] = offset.Offset
		}
		return committed, err
	}
	offsets, err := c.ShareOffsets(ctx, group.ID)
	for p, offset := range offsets {
		if offset != nil {
			committed[p] = offset.Start
		}
	}
	return committed, err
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

// limitUse is what a form does with the records before an offset or a time.
type limitUse struct {
	explicit string // how to select all records on purpose
	clamps   bool   // an offset beyond all partitions means their ends, as in weir groups reset --to
}

var (
	forReset    = limitUse{explicit: "To skip all unread records, choose “latest”.", clamps: true}
	forDeletion = limitUse{explicit: "To delete everything, choose “all records”."}
)

// findOffsets returns the offsets that a form asks for, within those that the partitions have.
func (c *connection) findOffsets(
	ctx context.Context, partitions []client.TopicPartition, typed url.Values, use limitUse,
) (map[client.TopicPartition]int64, error) {
	starts, err := c.listOffsets(ctx, partitions, earliestOffset)
	if err != nil {
		return nil, err
	}
	ends, err := c.listOffsets(ctx, partitions, latestOffset)
	if err != nil {
		return nil, err
	}
	text := strings.TrimSpace(typed.Get("at"))
	wanted := map[client.TopicPartition]int64{}
	switch typed.Get("to") {
	case "start":
		wanted = starts
	case "end":
		wanted = ends
	case "offset":
		offset, ok := parseOffset(text)
		if !ok {
			return nil, invalid("Enter an offset, such as 1200.")
		}
		highestEnd := int64(0)
		for _, p := range partitions {
			wanted[p], highestEnd = offset, max(highestEnd, ends[p])
		}
		if err := client.CheckOffsetLimit(offset, highestEnd); err != nil && !use.clamps {
			return nil, invalid("The %v. %s", err, use.explicit)
		}
	case "time":
		now := time.Now()
		since, err := parseTime(text, typed.Get("zone"), now)
		if err != nil {
			return nil, err
		}
		if err := client.CheckTimeLimit(since, now); err != nil {
			return nil, invalid("%v. Enter an earlier date and time. %s", err, use.explicit)
		}
		// Negative timestamps have special meanings, such as the end.
		if wanted, err = c.listOffsets(ctx, partitions, max(since.UnixMilli(), 0)); err != nil {
			return nil, err
		}
	default:
		return nil, invalid("Choose earliest, latest, a time or an offset.")
	}
	offsets := map[client.TopicPartition]int64{}
	for _, p := range partitions {
		offset := wanted[p]
		if offset < 0 { // no record is as new as the time
			offset = ends[p]
		}
		offsets[p] = min(max(offset, starts[p]), ends[p])
	}
	return offsets, nil
}

// Timestamps with a special meaning in ListOffsets.
const (
	latestOffset   = -1
	earliestOffset = -2
)

// listOffsets returns the offsets for a timestamp of ListOffsets. It fails if one is not known.
func (c *connection) listOffsets(
	ctx context.Context, partitions []client.TopicPartition, timestamp int64,
) (map[client.TopicPartition]int64, error) {
	found, err := c.ListOffsets(ctx, partitions, timestamp)
	if err != nil {
		return nil, err
	}
	offsets := map[client.TopicPartition]int64{}
	for _, p := range partitions {
		if found[p].Err != nil {
			return nil, partitionError(p, found[p].Err)
		}
		offsets[p] = found[p].Offset
	}
	return offsets, nil
}

// partitionError adds the name of a partition to an error.
func partitionError(p client.TopicPartition, err error) error {
	return fmt.Errorf("partition %d of topic %s: %w", p.Partition, p.Topic, err)
}
