package group

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"iter"
	"slices"

	"weir/broker/internal/coordinator/group/assignor"
	"weir/broker/internal/coordinator/wire"
)

// clusterTopics is what the coordinator knows of the topics in the cluster. It is soft state.
type clusterTopics struct {
	metadata  Metadata
	hashes    topicHashes
	newTopics int64 // the version of the metadata that last had new topics
}

// topicHashes has the hashes for one version of the metadata.
type topicHashes struct {
	version int64
	topics  map[string]uint64
}

// partitionCount returns the number of partitions of a topic.
func (c *clusterTopics) partitionCount(id assignor.TopicID) int {
	name, ok := c.metadata.TopicName(id)
	if !ok {
		return 0
	}
	return int(c.metadata.Partitions(name))
}

// matchingTopics returns the topics whose whole name matches the expression, sorted. It leaves out
// topics that the client may not describe.
func (c *clusterTopics) matchingTopics(regex string, may func(topic string) bool) []string {
	re, err := compileRegex(regex)
	if err != nil {
		// The expression comes from the log, so it was valid for an earlier version. It matches no
		// topic.
		return nil
	}
	var out []string
	for name := range c.metadata.Topics() {
		if at := re.FindStringIndex(name); at != nil && at[0] == 0 && at[1] == len(name) &&
			(may == nil || may(name)) {
			out = append(out, name)
		}
	}
	return out
}

// noteNewTopics stores the version of the metadata if it has new topics. Expressions that were
// resolved earlier must then be resolved again.
func (c *clusterTopics) noteNewTopics(old Metadata) {
	for name := range c.metadata.Topics() {
		id, _ := c.metadata.TopicID(name)
		if before, ok := old.TopicID(name); !ok || before != id {
			c.newTopics = c.metadata.Version()
			return
		}
	}
}

// metadataHash returns a hash of the topics of a group: ids, names, partitions and the racks of the
// replicas. It is zero if no topic exists.
func (c *clusterTopics) metadataHash(topics iter.Seq[string]) int64 {
	type topicHash struct {
		name string
		hash uint64
	}
	var list []topicHash
	for name := range topics {
		if h, ok := c.topicHash(name); ok {
			list = append(list, topicHash{name, h})
		}
	}
	if len(list) == 0 {
		return 0
	}
	slices.SortFunc(list, func(a, b topicHash) int { return cmp.Compare(a.name, b.name) })
	h := fnv.New64a()
	var b [8]byte
	for _, t := range list {
		binary.BigEndian.PutUint64(b[:], t.hash)
		h.Write(b[:])
	}
	return int64(h.Sum64())
}

// topicHash returns the hash of one topic. It is stored until the metadata changes.
func (c *clusterTopics) topicHash(name string) (uint64, bool) {
	if c.hashes.version != c.metadata.Version() || c.hashes.topics == nil {
		c.hashes.version = c.metadata.Version()
		c.hashes.topics = map[string]uint64{}
	}
	if h, ok := c.hashes.topics[name]; ok {
		return h, true
	}
	id, ok := c.metadata.TopicID(name)
	if !ok {
		return 0, false
	}
	b := append(id[:], name...)
	n := c.metadata.Partitions(name)
	b = wire.Append32(append(b, 0), n)
	for p := range n {
		b = wire.Append32(b, p)
		for _, rack := range c.metadata.Racks(name, p) {
			b = append(append(b, rack...), 0)
		}
	}
	h := fnv.New64a()
	h.Write(b)
	c.hashes.topics[name] = h.Sum64()
	return c.hashes.topics[name], true
}
