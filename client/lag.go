package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"weir/internal/report/findings"
	"weir/internal/text/quantity"
)

// GroupPartition has the progress of a group in one partition. A number is -1 if it is not known.
// Without a committed offset, the lag is known only if the partition is empty. With one beyond
// the end, it is unknown: the consumer continues where auto.offset.reset says.
type GroupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
	// OutOfRange is set if the committed offset is beyond the end, or if records after it were deleted.
	OutOfRange bool `json:"outOfRange,omitempty"`
	// OldestUnread is the timestamp of the next record of the group. Only FindOldestUnread sets it.
	OldestUnread time.Time `json:"oldestUnread,omitzero"`
}

// GroupLag has the progress of a group, or the error with which it could not be read.
type GroupLag struct {
	Partitions []GroupPartition // sorted; all of each topic that has a committed offset or that members read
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
	// These count the partitions whose committed offset is after or before the log.
	beyond, before int
}

// Sum returns the lag of the partitions for which it is known.
func (l *GroupLag) Sum() (sum int64) {
	for _, p := range l.Partitions {
		sum += max(0, p.Lag)
	}
	return sum
}

// IsExact reports whether Sum is the whole lag.
func (l *GroupLag) IsExact() bool {
	return l.Err == nil && l.MembersErr == nil && len(l.Hidden) == 0 &&
		!slices.ContainsFunc(l.Partitions, func(p GroupPartition) bool { return p.Lag < 0 })
}

// AtMost returns the highest possible lag if only partitions without a committed offset make it
// inexact, and otherwise 0.
func (l *GroupLag) AtMost() int64 {
	if l.Uncommitted == 0 || l.Unknown+l.beyond+len(l.Hidden) > 0 || l.MembersErr != nil || l.Err != nil {
		return 0
	}
	return l.Sum() + l.UncommittedRecords
}

// FormatLag returns a lag for people. A lower bound of 0 is "unknown".
func FormatLag(sum int64, isExact bool, number func(int64) string) string {
	switch {
	case isExact:
		return number(sum)
	case sum > 0:
		return "at least " + number(sum)
	}
	return "unknown"
}

// Problem says in a few words why the group needs attention, or returns "". A partition without a
// committed offset is no problem: each new group has some.
func (l *GroupLag) Problem(group string, report findings.Report) string {
	var all []string
	if l.Err != nil {
		all = append(all, "offsets unknown")
	}
	if l.Unknown > 0 {
		all = append(all, quantity.Of(l.Unknown, "end offset")+" unknown")
	}
	if n := l.beyond + l.before; n > 0 {
		all = append(all, quantity.Of(n, "offset")+" out of range")
	}
	return strings.Join(append(all, report.Problems(group, l.Topics())...), ", ")
}

// OfTopic returns the progress in one topic. Only its Partitions are set.
func (l *GroupLag) OfTopic(topic string) GroupLag {
	all := l.Partitions
	all = all[sort.Search(len(all), func(i int) bool { return all[i].Topic >= topic }):]
	return GroupLag{Partitions: all[:sort.Search(len(all), func(i int) bool { return all[i].Topic > topic })]}
}

// Doubt says why the lag can be more than Sum. It is "" if Sum is exact.
func (l *GroupLag) Doubt() string {
	var reasons []string
	if l.Unknown > 0 {
		reasons = append(reasons, "the end offset of "+quantity.Of(l.Unknown, "partition")+" is unknown")
	}
	if l.Uncommitted > 0 {
		reasons = append(reasons, "no offset is committed for "+quantity.Of(l.Uncommitted, "partition")+" with "+
			quantity.Of(l.UncommittedRecords, "offset"))
	}
	if l.beyond > 0 {
		reasons = append(reasons, "the committed offset of "+quantity.Of(l.beyond, "partition")+" is beyond the end offset")
	}
	if len(l.Hidden) > 0 {
		reasons = append(reasons, "the user lacks Describe on topic "+strings.Join(l.Hidden, ", "))
	}
	if l.MembersErr != nil {
		reasons = append(reasons, "the members are unknown: "+l.MembersErr.Error())
	}
	return strings.Join(reasons, "; ")
}

// Topics returns the names of the topics, without repetitions.
func (l *GroupLag) Topics() []string {
	var topics []string
	for _, p := range l.Partitions {
		if len(topics) == 0 || topics[len(topics)-1] != p.Topic {
			topics = append(topics, p.Topic)
		}
	}
	return topics
}

// GroupLags returns the progress of groups of any type, in the order of groups.
func (c *Client) GroupLags(ctx context.Context, groups []Group) ([]GroupLag, error) {
	all := c.readProgress(ctx, groups) // before the ends, so that no valid offset is beyond them
	topics, uncommitted := map[string]bool{}, map[string]bool{}
	for i := range all {
		maps.Copy(topics, all[i].topics())
	}
	maps.Copy(uncommitted, topics)
	for i := range all {
		for p := range all[i].offsets {
			delete(uncommitted, p.Topic)
		}
	}
	// Classic groups reveal their whole assignment, but only the offsets of topics that the user may describe.
	hidden, err := c.deniedTopics(ctx, uncommitted)
	if err != nil {
		return nil, err
	}
	for _, topic := range hidden {
		delete(topics, topic)
	}
	admin := kadm.NewClient(c.Client)
	var starts kadm.ListedOffsets
	var startsErr error
	var listing sync.WaitGroup
	listing.Go(func() { starts, startsErr = listPartially(ctx, admin, admin.ListStartOffsets, topics) })
	ends, err := listPartially(ctx, admin, admin.ListEndOffsets, topics)
	listing.Wait()
	if err := cmp.Or(err, startsErr); err != nil {
		return nil, err
	}
	lags := make([]GroupLag, len(all))
	for i := range all {
		lags[i] = all[i].lag(starts, ends, hidden)
	}
	return lags, nil
}

// progress is what the coordinator of a group knows.
type progress struct {
	Group
	membership
	offsets    map[TopicPartition]*ShareOffset // none is nil
	offsetsErr error
}

// parallelShareGroups limits the requests that are sent at the same time, one for each share group.
const parallelShareGroups = 8

// readProgress sends a coordinator one request for the offsets of all its groups, except for share groups.
func (c *Client) readProgress(ctx context.Context, groups []Group) []progress {
	all, memberships := make([]progress, len(groups)), c.memberships(ctx, groups)
	var names []string
	var reading sync.WaitGroup
	slots := make(chan struct{}, parallelShareGroups)
	for i, g := range groups {
		p := &all[i]
		if p.Group, p.membership = g, memberships[g.ID]; !g.IsShare() {
			names = append(names, g.ID)
			continue
		}
		slots <- struct{}{}
		reading.Go(func() {
			p.offsets, p.offsetsErr = c.ShareOffsets(ctx, g.ID)
			maps.DeleteFunc(p.offsets, func(_ TopicPartition, o *ShareOffset) bool { return o == nil })
			<-slots
		})
	}
	reading.Wait()
	if len(names) == 0 {
		return all
	}
	fetched := kadm.NewClient(c.Client).FetchManyOffsets(ctx, names...)
	for i := range all {
		if p := &all[i]; !p.IsShare() {
			p.offsets, p.offsetsErr = map[TopicPartition]*ShareOffset{}, fetched[p.ID].Err
			fetched[p.ID].Fetched.Each(func(o kadm.OffsetResponse) {
				if p.offsetsErr = cmp.Or(p.offsetsErr, o.Err); o.At >= 0 {
					p.offsets[TopicPartition{o.Topic, o.Partition}] = &ShareOffset{Start: o.At, Lag: -1}
				}
			})
		}
	}
	return all
}

// topics returns the topics that the group has offsets for, or that its members read.
func (g *progress) topics() map[string]bool {
	topics := subscribed(g.members)
	for _, m := range g.members {
		for _, p := range m.Assigned {
			topics[p.Topic] = true
		}
	}
	for p := range g.offsets {
		topics[p.Topic] = true
	}
	return topics
}

func subscribed(members []GroupMember) map[string]bool {
	topics := map[string]bool{}
	for _, m := range members {
		for _, topic := range m.subscribed {
			topics[topic] = true
		}
	}
	return topics
}

// lag is the only definition of a group's lag. hidden has the topics that the user may not describe.
func (g *progress) lag(starts, ends kadm.ListedOffsets, hidden []string) GroupLag {
	l := GroupLag{Members: g.members, Assignor: g.assignor, MembersErr: g.err, Err: g.offsetsErr}
	partitions := slices.Collect(maps.Keys(g.offsets))
	for _, m := range g.members {
		partitions = append(partitions, m.Assigned...)
	}
	for topic := range g.topics() { // records also wait in partitions that no member has
		for index := range ends[topic] {
			if index >= 0 { // -1 stands for a topic that does not exist
				partitions = append(partitions, TopicPartition{topic, index})
			}
		}
	}
	SortPartitions(partitions)
	for _, p := range slices.Compact(partitions) {
		if !slices.Contains(hidden, p.Topic) {
			l.add(p, g.offsets[p], starts, ends)
		} else if !slices.Contains(l.Hidden, p.Topic) {
			l.Hidden = append(l.Hidden, p.Topic)
		}
	}
	return l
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
	var first int64
	if start, ok := starts.Lookup(p.Topic, p.Partition); ok && start.Err == nil {
		first = start.Offset
	}
	switch {
	case row.End < 0:
		l.Unknown++
	case offset == nil && row.End <= first:
		row.Lag = 0
	case offset == nil:
		l.Uncommitted++
		l.UncommittedRecords += row.End - first
	case offset.Start > row.End:
		row.OutOfRange = true
		l.beyond++
	case offset.Lag >= 0: // a share group's coordinator has counted the completed records
		row.Lag = offset.Lag
	default:
		row.Lag = row.End - offset.Start
		if row.OutOfRange = findings.IsLoss(offset.Start, first); row.OutOfRange {
			l.before++
		}
	}
	l.Partitions = append(l.Partitions, row)
}

// WithUnlisted adds an error to ends for each partition that it lacks, so that no lag ignores an offline partition.
func WithUnlisted(ends kadm.ListedOffsets, topics kadm.TopicDetails) kadm.ListedOffsets {
	if ends == nil {
		ends = kadm.ListedOffsets{}
	}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if ends[p.Topic] == nil {
			ends[p.Topic] = map[int32]kadm.ListedOffset{}
		}
		if _, ok := ends[p.Topic][p.Partition]; !ok {
			ends[p.Topic][p.Partition] = kadm.ListedOffset{Topic: p.Topic, Partition: p.Partition, Offset: -1, Err: kerr.LeaderNotAvailable}
		}
	})
	return ends
}

// listPartially lists offsets of topics. The partitions of brokers that do not respond have an error.
func listPartially(
	ctx context.Context, admin *kadm.Client, list func(context.Context, ...string) (kadm.ListedOffsets, error),
	topics map[string]bool,
) (kadm.ListedOffsets, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	names := slices.Sorted(maps.Keys(topics))
	offsets, err := list(ctx, names...)
	if !Partial(err) {
		return offsets, err
	}
	metadata, err := admin.Metadata(ctx, names...)
	return WithUnlisted(offsets, metadata.Topics), err
}

// Age returns the age of a record for people. The clock of its producer may be ahead.
func Age(timestamp time.Time) string {
	age := max(time.Since(timestamp), 0).Round(time.Second)
	if days := age / (24 * time.Hour); days >= 2 {
		return quantity.Of(int64(days), "day")
	}
	return age.String()
}
