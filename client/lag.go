package client

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// GroupPartition has the progress of a group in one partition.
type GroupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
}

// GroupLag has the progress of a group, or the error with which it could not be read.
type GroupLag struct {
	Partitions []GroupPartition
	Unknown    int // number of partitions whose end is not known
	Err        error
}

// Sum returns the lag of all partitions together.
func (l *GroupLag) Sum() (sum int64) {
	for _, p := range l.Partitions {
		sum += p.Lag
	}
	return sum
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

// GroupLags returns the progress of groups of any type, in the order of groups. If a broker does
// not answer, it leaves out the partitions whose end is not known.
func (c *Client) GroupLags(ctx context.Context, groups []Group) ([]GroupLag, error) {
	admin := kadm.NewClient(c.Client)
	var names []string
	for _, g := range groups {
		if !g.IsShare() {
			names = append(names, g.ID)
		}
	}
	committed, err := committedLags(ctx, admin, names)
	if err != nil {
		return nil, err
	}
	lags := make([]GroupLag, len(groups))
	for i, g := range groups {
		if g.IsShare() {
			lags[i] = c.shareLag(ctx, admin, g.ID)
		} else {
			lags[i] = committed[g.ID]
		}
	}
	return lags, nil
}

// committedLags returns the progress of groups that commit offsets, by name.
func committedLags(ctx context.Context, admin *kadm.Client, names []string) (map[string]GroupLag, error) {
	lags := map[string]GroupLag{}
	if len(names) == 0 {
		return lags, nil
	}
	fetched := admin.FetchManyOffsets(ctx, names...)
	var topics []string
	for _, f := range fetched {
		for topic := range f.Fetched {
			topics = append(topics, topic)
		}
	}
	ends, err := endOffsets(ctx, admin, topics)
	for name, f := range fetched {
		l := GroupLag{Err: f.Err}
		for _, o := range f.Fetched.Sorted() {
			if o.At < 0 {
				continue
			}
			end, ok := ends.Lookup(o.Topic, o.Partition)
			if !ok || end.Err != nil {
				l.Unknown++
				continue
			}
			l.Partitions = append(l.Partitions, GroupPartition{
				Topic: o.Topic, Partition: o.Partition, Committed: o.At, End: end.Offset, Lag: max(0, end.Offset-o.At),
			})
		}
		lags[name] = l
	}
	return lags, err
}

// shareLag returns how far a share group has read. Members may complete records out of order, so
// the lag can be smaller than the distance between the offsets.
func (c *Client) shareLag(ctx context.Context, admin *kadm.Client, name string) (l GroupLag) {
	offsets, err := c.ShareOffsets(ctx, name)
	if err != nil {
		return GroupLag{Err: err}
	}
	var topics []string
	for p := range offsets {
		topics = append(topics, p.Topic)
	}
	ends, err := endOffsets(ctx, admin, topics)
	l.Err = err
	for _, p := range SortedPartitions(offsets) {
		offset := offsets[p]
		if offset == nil {
			continue
		}
		end, ok := ends.Lookup(p.Topic, p.Partition)
		if !ok || end.Err != nil {
			l.Unknown++
			continue
		}
		l.Partitions = append(l.Partitions, GroupPartition{
			Topic: p.Topic, Partition: p.Partition, Committed: offset.Start, End: end.Offset,
			Lag: offset.lagTo(end.Offset),
		})
	}
	return l
}

// endOffsets returns the ends of topics, which may be named several times. It leaves out the
// partitions of brokers that do not answer.
func endOffsets(ctx context.Context, admin *kadm.Client, topics []string) (kadm.ListedOffsets, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	slices.Sort(topics)
	ends, err := admin.ListEndOffsets(ctx, slices.Compact(topics)...)
	if Partial(err) {
		err = nil
	}
	return ends, err
}
