package branch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/protocol"
)

// Options say what belongs to a branch.
type Options struct {
	Topics *regexp.Regexp // matches whole names; nil means all topics
	// At limits the records to those before the first one of this time or later. The zero value
	// means all records.
	At     time.Time
	Logger *slog.Logger // gets a line for everything that is left out
}

// schemasTopic has the schemas of a schema registry. Without it, records cannot be read.
const schemasTopic = "_schemas"

// ReadPoint reads the branch point from the source.
//
// It reads the offsets of the groups before the ends of the partitions. So each record that a group
// has processed is in the branch. The ends are last stable offsets, because the branch could never
// end an open transaction.
func ReadPoint(ctx context.Context, s *source.Client, o Options) (*Point, error) {
	if err := o.matchWholeNames(); err != nil {
		return nil, err
	}
	cluster, err := s.ReadCluster(ctx)
	if err != nil {
		return nil, err
	}
	p := &Point{ClusterID: cluster.ID, TimeMs: time.Now().UnixMilli()}
	if !o.At.IsZero() {
		p.AtMs = o.At.UnixMilli()
	}
	r := pointReader{s: s, o: &o, p: p}
	r.chooseTopics(cluster)

	// The settings do not depend on anything else.
	var wg sync.WaitGroup
	var settingsErr error
	names := make([]string, len(p.Topics))
	for i := range p.Topics {
		names[i] = p.Topics[i].Name
	}
	wg.Go(func() { settingsErr = r.readSettings(ctx, names) })
	err = r.readOffsets(ctx)
	wg.Wait()
	if err := errors.Join(err, settingsErr); err != nil {
		return nil, err
	}
	for i := range p.Topics {
		if all := r.settings[p.Topics[i].Name]; len(all) > 0 {
			p.Topics[i].Settings = all
		}
	}
	if err := p.check(); err != nil {
		return nil, fmt.Errorf("inconsistent responses from the source cluster: %w", err)
	}
	return p, nil
}

// pointReader reads a branch point.
type pointReader struct {
	s        *source.Client
	o        *Options
	p        *Point
	settings map[string]map[string]string // by topic
}

// chooseTopics adds the topics that belong to the branch, without their offsets.
func (r *pointReader) chooseTopics(cluster *source.Cluster) {
	var denied []string
	for i := range cluster.Topics {
		t := &cluster.Topics[i]
		isWanted := r.o.Topics == nil || r.o.Topics.MatchString(t.Name) || t.Name == schemasTopic || protocol.IsKeyTopic(t.Name)
		switch {
		case t.Internal || !isWanted:
			continue
		case !t.CanRead:
			denied = append(denied, t.Name)
			continue
		}
		topic := Topic{Name: t.Name, Partitions: make([]Partition, len(t.Partitions))}
		if t.ID != (protocol.UUID{}) {
			topic.SourceID = t.ID.String()
		}
		for n, leader := range t.Partitions {
			topic.Partitions[n].Epoch = max(leader.Epoch, 0)
		}
		r.p.Topics = append(r.p.Topics, topic)
	}
	r.report("skipping topics on which the user lacks Read permission", denied)
}

// matchWholeNames changes the expression for topics so that it does not match a part of a name.
func (o *Options) matchWholeNames() error {
	if o.Topics == nil {
		return nil
	}
	var err error
	o.Topics, err = regexp.Compile(`\A(?:` + o.Topics.String() + `)\z`)
	return err
}

// maxReported is how many names a line of the log has.
const maxReported = 10

// report logs a line about some topics.
func (r *pointReader) report(what string, topics []string) {
	if len(topics) > 0 && r.o.Logger != nil {
		r.o.Logger.Warn(what, "count", len(topics), "topics", topics[:min(len(topics), maxReported)])
	}
}

// ignoredSettings concern the brokers of the source, and how they store records.
var ignoredSettings = []string{
	"follower.replication.throttled.replicas", "leader.replication.throttled.replicas",
	"local.retention.bytes", "local.retention.ms", "message.downconversion.enable",
	"message.format.version", "remote.log.copy.disable", "remote.log.delete.on.disable",
	"remote.storage.enable",
}

// readSettings reads the settings of all topics. Without the permission, topics have defaults.
func (r *pointReader) readSettings(ctx context.Context, names []string) error {
	settings, denied, err := r.s.Settings(ctx, names)
	if errors.Is(err, source.ErrUnsupported) {
		denied = names
		err = nil
	}
	if err != nil {
		return err
	}
	r.report("using default topic configs because the user lacks DescribeConfigs in the source cluster",
		denied)
	for topic, all := range settings {
		maps.DeleteFunc(all, func(name, value string) bool { return !r.canUse(topic, name, value) })
	}
	r.settings = settings
	return nil
}

// canUse reports whether the branch gives a topic this setting of the source.
func (r *pointReader) canUse(topic, name, value string) bool {
	if slices.Contains(ignoredSettings, name) {
		return false
	}
	if err := config.CheckTopic(name, value); err != nil {
		if r.o.Logger != nil {
			r.o.Logger.Warn("skipping a config of the source cluster", "topic", topic, "error", err)
		}
		return false
	}
	s := config.Lookup(config.TopicScope, name)
	return s.Null || s.Canonical(value) != s.Default
}

// readOffsets reads the groups, and then the offsets of all partitions. It removes the topics whose
// offsets cannot be read.
func (r *pointReader) readOffsets(ctx context.Context) error {
	groups, err := r.s.Groups(ctx)
	if err != nil && !errors.Is(err, source.ErrUnsupported) {
		return fmt.Errorf("groups of the source cluster: %w", err)
	}
	offsets, err := r.readBounds(ctx)
	if err != nil {
		return err
	}
	r.removeFailedTopics(offsets)
	if err := r.readEpochs(ctx); err != nil {
		return err
	}
	r.addGroups(groups)
	return nil
}

// partitionOffsets is what the source has answered for a partition.
type partitionOffsets struct {
	source.TopicPartition
	to    *Partition
	first partition.OffsetResult
	end   partition.OffsetResult
	at    partition.OffsetResult // the first record of the wanted time, if there is a wanted time
}

// partitions returns all partitions, in order.
func (r *pointReader) partitions() []partitionOffsets {
	var all []partitionOffsets
	for i := range r.p.Topics {
		t := &r.p.Topics[i]
		for n := range t.Partitions {
			all = append(all, partitionOffsets{
				TopicPartition: source.TopicPartition{Topic: t.Name, Partition: int32(n)},
				to:             &t.Partitions[n],
				at:             partition.OffsetResult{Offset: -1},
			})
		}
	}
	return all
}

// readBounds reads the first offset and the end of each partition.
func (r *pointReader) readBounds(ctx context.Context) ([]partitionOffsets, error) {
	all := r.partitions()
	names := make([]source.TopicPartition, len(all))
	for i := range all {
		names[i] = all[i].TopicPartition
	}
	var first, end, at []partition.OffsetResult
	var firstErr, endErr, atErr error
	var wg sync.WaitGroup
	wg.Go(func() { first, firstErr = r.s.FirstOffsets(ctx, names) })
	wg.Go(func() { end, endErr = r.s.StableEnds(ctx, names) })
	if r.p.AtMs > 0 {
		wg.Go(func() { at, atErr = r.s.OffsetsAt(ctx, names, r.p.AtMs) })
	}
	wg.Wait()
	if err := errors.Join(firstErr, endErr, atErr); err != nil {
		return nil, fmt.Errorf("offsets of the source cluster: %w", err)
	}
	for i := range all {
		all[i].first = first[i]
		all[i].end = end[i]
		if at != nil {
			all[i].at = at[i]
		}
		if protocol.IsKeyTopic(names[i].Topic) { // compaction may have left only a newer record of an older key
			all[i].at.Offset = -1
		}
	}
	return all, nil
}

// code returns the error of the partition.
func (o *partitionOffsets) code() protocol.Code {
	return cmp.Or(o.first.Code, o.end.Code, o.at.Code)
}

// setBounds sets the offsets of the partition in the branch.
func (o *partitionOffsets) setBounds() {
	o.to.End = o.end.Offset
	if o.at.Offset >= 0 {
		o.to.End = min(o.to.End, o.at.Offset)
	}
	o.to.First = min(o.first.Offset, o.to.End) // the source may have deleted records in between
	// There may be a newer leader than in the metadata, and records of it.
	o.to.Epoch = max(o.to.Epoch, o.end.LeaderEpoch)
}

// removeFailedTopics sets the offsets of all partitions, and removes the topics with an error.
func (r *pointReader) removeFailedTopics(all []partitionOffsets) {
	failed := map[string]protocol.Code{}
	for i := range all {
		if code := all[i].code(); code != protocol.None {
			failed[all[i].Topic] = code
			continue
		}
		all[i].setBounds()
	}
	r.p.Topics = slices.DeleteFunc(r.p.Topics, func(t Topic) bool {
		code, ok := failed[t.Name]
		if ok && r.o.Logger != nil {
			r.o.Logger.Warn("skipping a topic", "topic", t.Name, "error", code)
		}
		return ok
	})
}

// readEpochs reads the older leader epochs. If the source does not know them, all records are those
// of epoch 0, which is enough for consumers: they only ask where the records of an epoch end at the
// latest.
func (r *pointReader) readEpochs(ctx context.Context) error {
	var asked []source.EpochsOf
	var to []*Partition
	all := r.partitions()
	for i := range all {
		p := all[i].to
		if p.First == p.End {
			continue
		}
		to = append(to, p)
		asked = append(asked, source.EpochsOf{
			TopicPartition: all[i].TopicPartition,
			Current:        p.Epoch,
			First:          p.First,
		})
	}
	found, err := r.s.Epochs(ctx, asked)
	if err != nil && !errors.Is(err, source.ErrUnsupported) {
		return fmt.Errorf("leader epochs of the source cluster: %w", err)
	}
	for i, p := range to {
		for _, e := range found[i] {
			if e.Start < p.End && e.Epoch <= p.Epoch {
				p.Epochs = append(p.Epochs, EpochStart(e))
			}
		}
		if len(p.Epochs) == 0 {
			p.Epochs = []EpochStart{{Epoch: 0, Start: p.First}}
		}
	}
	return nil
}

// addGroups adds the groups with offsets in the branch.
func (r *pointReader) addGroups(groups []source.Group) {
	topics := make(map[string]*Topic, len(r.p.Topics))
	for i := range r.p.Topics {
		topics[r.p.Topics[i].Name] = &r.p.Topics[i]
	}
	for i := range groups {
		g := Group{ID: groups[i].ID}
		for k := range groups[i].Offsets {
			if offset, ok := branchOffset(topics, &groups[i].Offsets[k]); ok {
				g.Offsets = append(g.Offsets, offset)
			}
		}
		if len(g.Offsets) > 0 {
			r.p.Groups = append(r.p.Groups, g)
		}
	}
}
