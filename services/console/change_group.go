package console

import (
	"context"
	"fmt"
	"maps"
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
type offsetChange struct {
	peek.OffsetChange
	// Completed is up to how many records after Before a share group has completed. Every reset forgets which.
	Completed int64
}

// Field is what the form to set the offset sends: topic/partition/offset.
func (c offsetChange) Field() string { return fmt.Sprintf("%s/%d/%d", c.Topic, c.Partition, c.After) }

// position returns the first offset of the log that the group has not read. Deleted records cannot be read, and
// without a commit all others may be unread.
func (c offsetChange) position() int64 { return min(max(c.Before, c.Start), c.End) }

// Again returns the number of offsets that the group will read again.
func (c offsetChange) Again() int64 {
	return max(0, c.position()-c.After) + min(c.Completed, c.End-max(c.position(), c.After))
}

// Skipped returns the number of offsets that the group will not read.
func (c offsetChange) Skipped() int64 { return max(0, c.After-c.position()) }

// offsetsPage shows what a change of a group's offsets will do.
type offsetsPage struct {
	Name    string
	IsShare bool
	Since   time.Time // zero unless the offsets were selected by time
	Rows    []offsetChange
	Again   int64
	Skipped int64
	Confirm confirmation
}

// committedGroup is a group with its offsets.
type committedGroup struct {
	client.Group
	offsets map[client.TopicPartition]int64
	shares  map[client.TopicPartition]*client.ShareOffset // nil unless it is a share group
	// epoch is a share group's epoch. Its members can complete records without moving an offset, but they
	// change the epoch when they join or leave.
	epoch int32
}

// findCommitted fails for a group that does not exist, because a commit would create it.
func (c *cluster) findCommitted(ctx context.Context, name string) (*committedGroup, error) {
	group, ok, err := c.FindGroup(ctx, name)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, notFound("Group %s does not exist.", safe(name))
	}
	g := &committedGroup{Group: group}
	if group.IsShare() {
		described, err := c.DescribeShareGroup(ctx, name)
		if err != nil {
			return nil, err
		}
		g.epoch = described.GroupEpoch
		if g.shares, err = c.ShareOffsets(ctx, name); err != nil {
			return nil, err
		}
	}
	g.offsets, err = c.OffsetsOf(ctx, group)
	return g, err
}

// completed returns offsetChange.Completed. The end was read after the lag, so new records only raise the bound.
// Without a lag, all records may be completed.
func (g *committedGroup) completed(c peek.OffsetChange) int64 {
	if share := g.shares[c.TopicPartition]; share != nil && share.Start >= 0 {
		return max(0, c.End-share.Start-max(0, share.Lag))
	}
	return 0
}

// resetConfig returns the config that decides where a group starts without a valid offset.
func resetConfig(g client.Group) string {
	if g.IsShare() {
		return "share.auto.offset.reset"
	}
	return "auto.offset.reset"
}

// offsetsOf returns the offsets for a topic, or all for "".
func (g *committedGroup) offsetsOf(topic string) map[client.TopicPartition]int64 {
	offsets := maps.Clone(g.offsets)
	maps.DeleteFunc(offsets, func(p client.TopicPartition, _ int64) bool { return topic != "" && p.Topic != topic })
	return offsets
}

const commitsChanged = "The group's committed offsets changed"

// resetState identifies what a reset to these offsets relies on: the group's commits, and the IDs of the topics.
func (c *cluster) resetState(
	ctx context.Context, g *committedGroup, offsets map[client.TopicPartition]int64,
) (string, error) {
	state := []any{g.offsets, g.epoch}
	for name := range client.ByTopic(client.SortedPartitions(offsets)) {
		t, err := c.topic(ctx, name)
		if err != nil {
			return "", err
		}
		state = append(state, t.ID)
	}
	return stateOf(state...), nil
}

func newOffsets(changes []offsetChange) map[client.TopicPartition]int64 {
	offsets := map[client.TopicPartition]int64{}
	for _, c := range changes {
		offsets[c.TopicPartition] = c.After
	}
	return offsets
}

// offsets shows which offsets a group will have, before the user sets them. After a mistake in the
// form, the page of the group appears again with what was typed.
func (s *Console) offsets(k *cluster, r *http.Request) (*page, error) {
	typed := r.URL.Query()
	name := typed.Get("id")
	group, err := k.findCommitted(r.Context(), name)
	if err != nil {
		return nil, err
	}
	changes, since, err := k.planOffsets(r.Context(), group, typed)
	if err != nil {
		p, broken := s.group(k, r, form{typed, problemOf(err)})
		if broken != nil {
			return nil, broken
		}
		p.Status = http.StatusUnprocessableEntity
		return p, nil
	}
	state, err := k.resetState(r.Context(), group, newOffsets(changes))
	if err != nil {
		return nil, err
	}
	back := "/group?id=" + url.QueryEscape(name)
	p := &offsetsPage{Name: name, IsShare: group.IsShare(), Since: since, Rows: changes}
	p.Confirm = confirmation{Action: back, Fields: url.Values{"offset": joinFields(changes), shownField: {state}},
		Button: "Reset offsets", Cancel: back}
	for _, field := range []string{"to", "at", "topic", "partition"} { // only to fill the form after a rejection
		p.Confirm.Fields.Set(field, typed.Get(field))
	}
	for _, c := range changes {
		p.Again += c.Again()
		p.Skipped += c.Skipped()
	}
	return &page{Template: "offsets", Title: "Offsets of " + name, Section: "groups", Data: p}, nil
}

// confirmGroupDeletion asks whether to delete a group, or its offsets for one topic.
func confirmGroupDeletion(k *cluster, r *http.Request) (*page, error) {
	query := r.URL.Query()
	name, topic := query.Get("id"), query.Get("offsets-of")
	group, err := k.findCommitted(r.Context(), name)
	if err != nil {
		return nil, err
	}
	back, lost := "/group?id="+url.QueryEscape(name), group.offsetsOf(topic)
	q := &question{Text: "Delete group " + safe(name) + " with its offsets for all topics?",
		Details: []string{"This deletes " + plural(len(lost), "committed offset") + ", and cannot be undone. If the group " +
			"reads again, it starts where " + resetConfig(group.Group) + " says."},
		Confirm: confirmation{Action: back, Fields: url.Values{"action": {"delete"}, shownField: {stateOf(lost)}},
			Button: "Delete the group", Danger: true, Cancel: back}}
	if query.Has("offsets-of") {
		if topic == "" || len(lost) == 0 {
			return nil, notFound("Group %s has no committed offsets for this topic.", safe(name))
		}
		q.Text = "Delete the offsets of group " + safe(name) + " for topic " + topic + "?"
		q.Confirm.Fields.Set("action", "delete-offsets")
		q.Confirm.Fields.Set("offsets-of", topic)
		q.Confirm.Button = "Delete the offsets"
	}
	return q.page("groups"), nil
}

// changeGroup resets a group's offsets, deletes its offsets for one topic, or deletes the group.
func (s *Console) changeGroup(k *cluster, r *http.Request) (string, error) {
	name, action := r.URL.Query().Get("id"), r.PostFormValue("action")
	if action == "delete" && !r.PostForm.Has(shownField) { // a script's denial names the deletion
		return k.deleteGroup(r, name)
	}
	group, err := k.findCommitted(r.Context(), name)
	if isMissing(err) && r.PostForm.Has(shownField) {
		return "", outdated("The group was deleted")
	} else if err != nil {
		return "", err
	}
	if action != "delete" && action != "delete-offsets" {
		return k.resetGroup(r, group)
	}
	topic := r.PostFormValue("offsets-of")
	if err := checkUnchanged(r, stateOf(group.offsetsOf(topic)), commitsChanged); err != nil {
		return "", err
	}
	if action == "delete" {
		return k.deleteGroup(r, name)
	}
	if topic == "" {
		return "", invalid("Choose the topic whose offsets to delete.")
	}
	_, err = k.DeleteTopicOffsets(r.Context(), group.Group, topic, false)
	if err != nil && !client.IsDenied(err) && !isUnanswered(err) {
		err = invalid("Cannot delete the offsets for topic %s. %s", safe(topic), sentence(problemOf(err)))
	}
	return "/group?done=offsets&id=" + url.QueryEscape(name), err
}

func (c *cluster) deleteGroup(r *http.Request, name string) (string, error) {
	err := c.DeleteGroup(r.Context(), name)
	if client.Is(err, protocol.NonEmptyGroup) {
		err = invalid("The group has active members, so it was not deleted. Stop them first.")
	}
	return "/groups?done=group", err
}

func (c *cluster) resetGroup(r *http.Request, group *committedGroup) (string, error) {
	ctx := r.Context()
	offsets, err := c.previewedOffsets(ctx, r.PostForm["offset"])
	if err != nil {
		return "", err
	}
	if len(offsets) == 0 { // the form was sent without the page that shows the changes
		changes, _, err := c.planOffsets(ctx, group, r.PostForm)
		if err != nil {
			return "", err
		}
		offsets = newOffsets(changes)
	}
	errActive := invalid("The group has active members, so nothing was changed. Stop them first: they would " +
		"overwrite the offsets.")
	if isActive(group.Group) { // their commits would only be reported as a change
		return "", errActive
	}
	state, err := c.resetState(ctx, group, offsets)
	if err != nil {
		return "", err
	}
	changed := commitsChanged
	if group.IsShare() {
		changed = "The group's offsets or members changed"
	}
	if err := checkUnchanged(r, state, changed+", or a topic was recreated,"); err != nil {
		return "", err
	}
	needed := countDifferent(offsets, group.offsets)
	err = c.ResetOffsets(ctx, client.Group{ID: group.ID, Type: group.Type}, offsets)
	if client.Is(err, protocol.UnknownMemberID) || client.Is(err, protocol.NonEmptyGroup) {
		return "", errActive
	}
	if err != nil { // each partition is committed or rejected by itself
		if now, unknown := c.OffsetsOf(ctx, group.Group); unknown == nil {
			err = failedPartly(r, max(0, needed-countDifferent(offsets, now)), needed, "offsets were reset", err)
		}
	}
	isSame := needed == 0 && !group.IsShare()
	return "/group?done=" + doneUnless(isSame, "reset") + "&id=" + url.QueryEscape(group.ID), err
}

// countDifferent returns the number of wanted offsets that are not committed.
func countDifferent(wanted, committed map[client.TopicPartition]int64) (n int) {
	for p, offset := range wanted {
		old, ok := committed[p]
		n += flag(!ok || old != offset)
	}
	return n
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
// one topic or of all that the group has read. In a partition without a committed offset, the next
// consumer would begin at its own default, which can be the first record. since is the time that the form
// specifies, if any.
func (c *cluster) planOffsets(
	ctx context.Context, group *committedGroup, typed url.Values,
) (changes []offsetChange, since time.Time, err error) {
	var topics []string
	if name := strings.TrimSpace(typed.Get("topic")); name != "" {
		if _, err := c.topic(ctx, name); err != nil {
			return nil, since, err
		}
		topics = []string{name}
	} else {
		for name := range client.ByTopic(client.SortedPartitions(group.offsets)) {
			topics = append(topics, name)
		}
	}
	partitions, err := c.partitionsOf(ctx, topics)
	if err != nil {
		return nil, since, err
	}
	if len(partitions) == 0 {
		return nil, since, invalid("The group has no committed offsets. Enter the topic that it consumes.")
	}
	if partitions, err = selectPartition(partitions, typed.Get("partition")); err != nil {
		return nil, since, err
	}
	to, err := parseTarget(typed, "To skip all unread records, choose “latest”.")
	if err != nil {
		return nil, since, err
	}
	plan, err := peek.PlanReset(ctx, c.Client, partitions, group.offsets, to, 0)
	for _, change := range plan {
		changes = append(changes, offsetChange{change, group.completed(change)})
	}
	return changes, to.Since, err
}

// selectPartition returns the partition with a typed number, or all of them without one. They must be
// sorted by topic.
func selectPartition(all []client.TopicPartition, typed string) ([]client.TopicPartition, error) {
	number, err := parsePartition(strings.TrimSpace(typed))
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
			return to, invalid("Enter a time in “Offset or time”: %s.", timeExamples)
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
