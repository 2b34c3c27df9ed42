package group

import (
	"cmp"
	"slices"
	"strings"

	"weir/protocol"
)

// offsets has the committed offsets of one group. It is hard state. It uses sorted slices instead
// of maps, because the offsets of all groups are always in memory, and there may be ten thousand
// groups.
type offsets struct {
	topics []topicOffsets // sorted by name
	open   map[openKey][]int64
}

// topicOffsets has the offsets of a group for one topic.
type topicOffsets struct {
	name       *topicName
	partitions []committedOffset // sorted by partition
}

// topicName is the name of a topic, shared by all groups that have offsets for it.
type topicName struct {
	name   string
	groups map[*group]struct{}
}

// committedOffset is a committed offset.
type committedOffset struct {
	partition   int32
	leaderEpoch int32 // -1 if not known
	offset      int64
	// The offset of its record in the log. Of two commits, the later record wins.
	recordOffset int64
	committedAt  int64 // time of the commit
	expiresAt    int64 // -1 if offsets.retention.minutes applies
	topicID      protocol.UUID
	metadata     string
	writtenIn    int32 // the leader epoch of its record
}

// openKey is a partition with offsets of open transactions. The value of the map has their producer
// ids in ascending order.
type openKey struct {
	topic     string
	partition int32
}

// pendingKey is an offset in a producer's transaction.
type pendingKey struct {
	group string
	openKey
}

func (o *offsets) empty() bool { return len(o.topics) == 0 && len(o.open) == 0 }

func (o *offsets) findTopic(topic []byte) (int, bool) {
	return slices.BinarySearchFunc(o.topics, topic, func(t topicOffsets, name []byte) int {
		switch {
		case t.name.name < string(name):
			return -1
		case t.name.name > string(name):
			return 1
		}
		return 0
	})
}

func (t *topicOffsets) findPartition(partition int32) (int, bool) {
	return slices.BinarySearchFunc(t.partitions, partition, func(c committedOffset, p int32) int {
		return cmp.Compare(c.partition, p)
	})
}

// get returns the committed offset of a partition, or nil.
func (o *offsets) get(topic string, partition int32) *committedOffset {
	i, ok := slices.BinarySearchFunc(o.topics, topic, func(t topicOffsets, name string) int {
		return strings.Compare(t.name.name, name)
	})
	if !ok {
		return nil
	}
	t := &o.topics[i]
	if j, ok := t.findPartition(partition); ok {
		return &t.partitions[j]
	}
	return nil
}

// findOrAddOffset returns the committed offset of a partition. It creates an entry if there is
// none.
func (g *group) findOrAddOffset(
	topic []byte, partition int32, names topicNames,
) (offset *committedOffset, isNew bool) {
	o := &g.offsets
	i, ok := o.findTopic(topic)
	if !ok {
		o.topics = slices.Insert(o.topics, i, topicOffsets{name: names.share(topic, g)})
	}
	t := &o.topics[i]
	j, ok := t.findPartition(partition)
	if !ok {
		t.partitions = slices.Insert(t.partitions, j, committedOffset{
			partition:    partition,
			recordOffset: -1,
		})
	}
	return &t.partitions[j], !ok
}

// dropOffset deletes the committed offset of a partition.
func (g *group) dropOffset(topic []byte, partition int32, names topicNames) {
	o := &g.offsets
	i, ok := o.findTopic(topic)
	if !ok {
		return
	}
	t := &o.topics[i]
	j, ok := t.findPartition(partition)
	if !ok {
		return
	}
	if t.partitions = removeAt(t.partitions, j); len(t.partitions) > 0 {
		return
	}
	names.release(t.name, g)
	if o.topics = removeAt(o.topics, i); len(o.topics) == 0 {
		o.topics = nil
	}
}

// removeAt removes one element. Tombstones arrive in order, so it usually is the first, for which
// no element has to move.
func removeAt[T any](list []T, i int) []T {
	if i == 0 {
		clear(list[:1])
		return list[1:]
	}
	return slices.Delete(list, i, i+1)
}

// topicNames has the topics with committed offsets, so that all groups share the strings.
type topicNames map[string]*topicName

// share returns the name of a topic for one more group.
func (x topicNames) share(topic []byte, g *group) *topicName {
	n := x[string(topic)]
	if n == nil {
		n = &topicName{name: string(topic), groups: map[*group]struct{}{}}
		x[n.name] = n
	}
	n.groups[g] = struct{}{}
	return n
}

// release takes the name back from one group.
func (x topicNames) release(n *topicName, g *group) {
	delete(n.groups, g)
	if len(n.groups) == 0 {
		delete(x, n.name)
	}
}

// addOpen and removeOpen update the producers with an open transaction for a partition.
func (o *offsets) addOpen(k openKey, producer int64) {
	if o.open == nil {
		o.open = map[openKey][]int64{}
	}
	list := o.open[k]
	if i, ok := slices.BinarySearch(list, producer); !ok {
		o.open[k] = slices.Insert(list, i, producer)
	}
}

func (o *offsets) removeOpen(k openKey, producer int64) {
	list := o.open[k]
	i, ok := slices.BinarySearch(list, producer)
	switch {
	case !ok:
	case len(list) > 1:
		o.open[k] = slices.Delete(list, i, i+1)
	default:
		delete(o.open, k)
		if len(o.open) == 0 {
			o.open = nil
		}
	}
}

// openKeys returns the keys of open in order.
func (o *offsets) openKeys() []openKey {
	if len(o.open) == 0 {
		return nil
	}
	keys := make([]openKey, 0, len(o.open))
	for k := range o.open {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b openKey) int {
		return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return keys
}
