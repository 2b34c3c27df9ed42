package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// GroupPartition has the progress of a group in one partition. A number is -1 if it is not known.
// Without a committed offset, the lag is known only if the partition is empty.
type GroupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
	// OldestUnread is the timestamp of the next record of the group. Only FindOldestUnread sets it.
	OldestUnread time.Time `json:"oldestUnread,omitzero"`
}

// GroupLag has the progress of a group, or the error with which it could not be read.
type GroupLag struct {
	Partitions []GroupPartition // those with a committed offset, and those that members have or subscribe to
	Members    []GroupMember
	Assignor   string
	Unknown    int // number of partitions whose end is not known
	// Uncommitted is the number of partitions that have records and no committed offset, and
	// UncommittedRecords the number of their offsets. Any of them can be unread.
	Uncommitted        int
	UncommittedRecords int64
	Hidden             []string // topics that members read, and that the user may not describe
	MembersErr         error    // if set, partitions without a committed offset can be missing
	Err                error
}

// Sum returns the lag of the partitions for which it is known.
func (l *GroupLag) Sum() (sum int64) {
	for _, p := range l.Partitions {
		sum += max(0, p.Lag)
	}
	return sum
}

// Doubt says why the lag can be more than Sum. It is "" if Sum is exact.
func (l *GroupLag) Doubt() string {
	var reasons []string
	if l.Unknown > 0 {
		reasons = append(reasons, "the end offset of "+plural(l.Unknown, "partition")+" is unknown")
	}
	if l.Uncommitted > 0 {
		reasons = append(reasons, "no offset is committed for "+plural(l.Uncommitted, "partition")+" with "+
			plural(l.UncommittedRecords, "record"))
	}
	if len(l.Hidden) > 0 {
		reasons = append(reasons, "the user lacks Describe on topic "+strings.Join(l.Hidden, ", "))
	}
	if l.MembersErr != nil {
		reasons = append(reasons, "the members are unknown: "+l.MembersErr.Error())
	}
	return strings.Join(reasons, "; ")
}

func plural[T int | int64](n T, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprint(n, " ", what)
}

// Topics returns the names of the topics, without repetitions.
func (l *GroupLag) Topics() []string {
	var topics []string
	for _, p := range l.Partitions {
		if !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
		}
	}
	return topics
}

// GroupLags returns the progress of groups of any type, in the order of groups.
func (c *Client) GroupLags(ctx context.Context, groups []Group) ([]GroupLag, error) {
	admin := kadm.NewClient(c.Client)
	var names []string
	for _, g := range groups {
		if !g.IsShare() {
			names = append(names, g.ID)
		}
	}
	var fetched kadm.FetchOffsetsResponses
	if len(names) > 0 {
		fetched = admin.FetchManyOffsets(ctx, names...)
	}
	memberships := c.memberships(ctx, groups)
	lags := make([]GroupLag, len(groups))
	offsets := make([]map[TopicPartition]*ShareOffset, len(groups)) // nil for a partition without a commit
	topics, uncommitted := map[string]bool{}, map[string]bool{}
	for i, g := range groups {
		m := memberships[g.ID]
		lags[i] = GroupLag{Members: m.members, Assignor: m.assignor, MembersErr: m.err, Err: fetched[g.ID].Err}
		offsets[i] = map[TopicPartition]*ShareOffset{}
		for _, member := range m.members {
			for _, p := range member.Assigned {
				offsets[i][p] = nil
			}
		}
		if g.IsShare() {
			var shared map[TopicPartition]*ShareOffset
			shared, lags[i].Err = c.ShareOffsets(ctx, g.ID)
			maps.DeleteFunc(shared, func(_ TopicPartition, o *ShareOffset) bool { return o == nil })
			maps.Copy(offsets[i], shared)
		}
		fetched[g.ID].Fetched.Each(func(o kadm.OffsetResponse) {
			if lags[i].Err = cmp.Or(lags[i].Err, o.Err); o.At >= 0 {
				offsets[i][TopicPartition{o.Topic, o.Partition}] = &ShareOffset{Start: o.At, Lag: -1}
			}
		})
		for p, o := range offsets[i] {
			if topics[p.Topic] = true; o == nil {
				uncommitted[p.Topic] = true
			}
		}
	}
	for i := range lags {
		for topic := range lags[i].subscribed() {
			if !topics[topic] {
				topics[topic], uncommitted[topic] = true, true
			}
		}
	}
	// Classic groups reveal their whole assignment, but only the offsets of topics that the user may describe.
	hidden, err := c.deniedTopics(ctx, uncommitted)
	if err != nil {
		return nil, err
	}
	for _, topic := range hidden {
		delete(topics, topic)
		delete(uncommitted, topic)
	}
	ends, err := listPartially(ctx, admin.ListEndOffsets, topics)
	if err != nil {
		return nil, err
	}
	for i := range lags { // records also wait in partitions that no member has
		for topic := range lags[i].subscribed() {
			for index := range ends[topic] { // -1 stands for a topic that does not exist
				if p := (TopicPartition{topic, index}); index >= 0 && offsets[i][p] == nil {
					offsets[i][p], uncommitted[topic] = nil, true
				}
			}
		}
	}
	starts, err := listPartially(ctx, admin.ListStartOffsets, uncommitted)
	if err != nil {
		return nil, err
	}
	for i := range lags {
		for _, p := range SortedPartitions(offsets[i]) {
			if topics[p.Topic] {
				lags[i].add(p, offsets[i][p], starts, ends)
			} else if !slices.Contains(lags[i].Hidden, p.Topic) {
				lags[i].Hidden = append(lags[i].Hidden, p.Topic)
			}
		}
	}
	return lags, nil
}

func (l *GroupLag) subscribed() map[string]bool {
	topics := map[string]bool{}
	for _, m := range l.Members {
		for _, topic := range m.subscribed {
			topics[topic] = true
		}
	}
	return topics
}

// add adds a partition. offset is nil if the group has committed none.
func (l *GroupLag) add(p TopicPartition, offset *ShareOffset, starts, ends kadm.ListedOffsets) {
	row := GroupPartition{Topic: p.Topic, Partition: p.Partition, Committed: -1, End: -1, Lag: -1}
	if offset != nil {
		row.Committed = offset.Start
	}
	if end, ok := ends.Lookup(p.Topic, p.Partition); ok && end.Err == nil {
		row.End = end.Offset
	}
	records := row.End
	if start, ok := starts.Lookup(p.Topic, p.Partition); ok && start.Err == nil {
		records -= start.Offset
	}
	switch {
	case row.End < 0:
		l.Unknown++
	case offset != nil:
		row.Lag = offset.lagTo(row.End)
	case records <= 0:
		row.Lag = 0
	default:
		l.Uncommitted++
		l.UncommittedRecords += records
	}
	l.Partitions = append(l.Partitions, row)
}

// listPartially lists offsets of topics. It leaves out the partitions of brokers that do not
// respond.
func listPartially(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics map[string]bool,
) (kadm.ListedOffsets, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	offsets, err := list(ctx, slices.Sorted(maps.Keys(topics))...)
	if Partial(err) {
		err = nil
	}
	return offsets, err
}
