package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/text/java"
	"weir/protocol"
)

// Status codes of a heartbeat's response. Clients react to them.
const (
	statusStaleTopology int8 = iota
	statusMissingSources
	statusBadPartitions
	statusMissingInternal
	statusShutdown
	statusDelayed
	statusMissingTags
)

// The statuses of a group whose source topics or internal topics do not exist yet.
const (
	StatusMissingSourceTopics   = statusMissingSources
	StatusMissingInternalTopics = statusMissingInternal
)

// configuredTopology is a topology with the number of partitions of each internal topic, for one
// version of the metadata.
type configuredTopology struct {
	// problem is the reason why the group cannot work yet, or nil.
	problem *kmsg.StreamsGroupHeartbeatResponseStatus
	// subtopologies is a copy of the topology's, in which all internal topics have a number of
	// partitions. It is nil if there is a problem other than missing internal topics.
	subtopologies []streamsSubtopology
	tasks         map[string]int32                // by subtopology
	missing       []kmsg.CreateTopicsRequestTopic // internal topics that the broker must create
}

func (c *configuredTopology) ready() bool { return c.problem == nil }

// partitionCounter computes the number of partitions of each internal topic.
type partitionCounter struct {
	topology *streamsTopology
	metadata Metadata
	order    []*streamsSubtopology // in the order in which Kafka handles them
	counts   map[string]int32
}

// topologyProblem is an error that goes away when topics are created or changed.
type topologyProblem struct {
	status int8
	detail string
}

// configureTopology looks up the topics of a topology in the metadata, by the rules of Kafka's
// InternalTopicManager. It returns a refusal for a topology that cannot work with any topics.
func configureTopology(v *streamsTopology, md Metadata) (*configuredTopology, *refusal) {
	c := &partitionCounter{topology: v, metadata: md, counts: map[string]int32{}}
	ids := make([]string, len(v.subtopologies))
	for i := range v.subtopologies {
		ids[i] = v.subtopologies[i].id
	}
	for _, i := range hashOrder(ids, len(ids)) {
		c.order = append(c.order, &v.subtopologies[i])
	}
	out := &configuredTopology{}
	p, err := c.countPartitions(out)
	if err != nil {
		return nil, err
	}
	if p != nil {
		out.problem = &kmsg.StreamsGroupHeartbeatResponseStatus{
			StatusCode:   p.status,
			StatusDetail: p.detail,
		}
	}
	return out, nil
}

func (c *partitionCounter) countPartitions(out *configuredTopology) (*topologyProblem, *refusal) {
	var missing []string
	for i := range c.topology.subtopologies {
		for _, topic := range c.topology.subtopologies[i].sources {
			if c.metadata.Partitions(topic) == 0 {
				missing = append(missing, topic)
			}
		}
	}
	slices.Sort(missing)
	if len(missing) > 0 {
		return &topologyProblem{
			statusMissingSources,
			"Source topics " + summarizeTopics(slices.Compact(missing)) + " are missing.",
		}, nil
	}
	if err := c.sizeRepartitionTopics(); err != nil {
		return nil, err
	}
	if p, err := c.enforceCopartitioning(); p != nil || err != nil {
		return p, err
	}
	out.tasks = map[string]int32{}
	for _, x := range c.order {
		for topic := range x.inputs {
			out.tasks[x.id] = max(out.tasks[x.id], c.partitionCount(topic))
		}
		if out.tasks[x.id] == 0 {
			return nil, invalidTopology("No source topics found for subtopology " + x.id)
		}
		for i := range x.changelogs {
			c.counts[x.changelogs[i].name] = out.tasks[x.id]
		}
	}
	for _, x := range c.topology.subtopologies {
		x.repartitions, x.changelogs = c.withCounts(x.repartitions), c.withCounts(x.changelogs)
		if slices.ContainsFunc(x.repartitions, func(t streamsTopic) bool {
			return t.partitions < 0
		}) {
			return nil, refuseWithoutMessage()
		}
		out.subtopologies = append(out.subtopologies, x)
	}
	p := c.findMissing(out)
	if p != nil && p.status != statusMissingInternal {
		out.subtopologies = nil
	}
	return p, nil
}

func invalidTopology(message string) *refusal {
	return &refusal{protocol.StreamsInvalidTopology, message}
}

// withCounts returns the topics with their number of partitions.
func (c *partitionCounter) withCounts(list []streamsTopic) []streamsTopic {
	list = slices.Clone(list)
	for i := range list {
		if list[i].partitions == 0 {
			list[i].partitions = c.counts[list[i].name]
		}
	}
	return list
}

// partitionCount returns the number of partitions that a topic has or will have, or 0.
func (c *partitionCounter) partitionCount(topic string) int32 {
	if n := c.metadata.Partitions(topic); n > 0 {
		return n
	}
	return c.counts[topic]
}

// sizeRepartitionTopics sets the number of partitions of repartition topics for which the topology
// has none. Each gets the highest number of the topics that are read by the subtopology that writes
// it.
func (c *partitionCounter) sizeRepartitionTopics() *refusal {
	counts := map[string]int32{}
	for _, x := range c.order {
		for i := range x.repartitions {
			if t := &x.repartitions[i]; t.partitions != 0 {
				counts[t.name] = t.partitions
			}
		}
	}
	for open := c.order; len(open) > 0; {
		var next []*streamsSubtopology
		for _, x := range open {
			n := int32(0)
			for i := range x.repartitions {
				n = max(n, counts[x.repartitions[i].name])
			}
			for _, topic := range x.sources {
				n = max(n, c.metadata.Partitions(topic))
			}
			for _, sink := range x.sinks {
				if _, ok := counts[sink]; ok {
					continue
				}
				if n == 0 {
					next = append(next, x)
					break
				}
				counts[sink] = n
			}
		}
		if len(next) == len(open) {
			return invalidTopology("Failed to compute number of partitions for all repartition " +
				"topics. There may be loops in the topology that cannot be resolved.")
		}
		open = next
	}
	for _, x := range c.order {
		for i := range x.repartitions {
			if _, ok := counts[x.repartitions[i].name]; !ok {
				return invalidTopology("Failed to compute number of partitions for all " +
					"repartition topics, " +
					"because a repartition source topic is never used as a sink topic.")
			}
		}
	}
	c.counts = counts
	return nil
}

// enforceCopartitioning gives repartition topics that are joined the same number of partitions. It
// also checks that all joined topics have the same number.
func (c *partitionCounter) enforceCopartitioning() (*topologyProblem, *refusal) {
	fixed, flexible := map[string]int32{}, map[string]struct{}{}
	for _, subtopology := range c.order {
		for i := range subtopology.repartitions {
			if streamsTopic := &subtopology.repartitions[i]; streamsTopic.partitions != 0 {
				fixed[streamsTopic.name] = 0
			} else {
				flexible[streamsTopic.name] = struct{}{}
			}
		}
	}
	for _, subtopology := range c.order {
		for _, g := range subtopology.copartitions {
			internal, external := map[string]int32{}, map[string]int32{}
			put := func(topic string) {
				_, a := fixed[topic]
				_, b := flexible[topic]
				if a || b {
					internal[topic] = c.partitionCount(topic)
				} else {
					external[topic] = c.partitionCount(topic)
				}
			}
			for _, i := range g[0] {
				if i < 0 || int(i) >= len(subtopology.sources) {
					return nil, refuseWithoutMessage()
				}
				put(subtopology.sources[i])
			}
			for _, i := range g[2] {
				if i < 0 || int(i) >= len(subtopology.repartitions) {
					return nil, refuseWithoutMessage()
				}
				put(subtopology.repartitions[i].name)
			}
			if problem := c.alignCopartitions(internal, external, fixed); problem != nil {
				return problem, nil
			}
		}
	}
	return nil, nil
}

// refuseWithoutMessage is the error for topologies that Kafka does not check, but fails to process:
// a copartition group that names a missing topic, or a negative number of partitions.
func refuseWithoutMessage() *refusal { return &refusal{code: protocol.UnknownServerError} }

// alignCopartitions gives the topics of one copartition group the same number of partitions.
func (c *partitionCounter) alignCopartitions(
	internal, external, fixed map[string]int32,
) *topologyProblem {
	if len(internal)+len(external) == 0 {
		return nil
	}
	unequal := func(counts map[string]int32) *topologyProblem {
		return &topologyProblem{
			statusBadPartitions,
			"Following topics do not have the same number of partitions: [" + javaMap(counts) + "]",
		}
	}
	var n int32
	switch {
	case len(external) > 0:
		for _, k := range external {
			if n != 0 && k != n {
				return unequal(external)
			}
			n = k
		}
	case len(fixed) > 0: // as in Kafka, the fixed numbers of the whole topology count
		for name := range fixed {
			k := c.partitionCount(name)
			if n != 0 && k != n {
				return unequal(internal)
			}
			n = k
		}
	default:
		for _, k := range internal {
			n = max(n, k)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(internal)) {
		c.counts[name] = n
		if _, ok := fixed[name]; ok && internal[name] != n {
			return &topologyProblem{statusBadPartitions, fmt.Sprintf(
				"Number of partitions [%d] of repartition topic [%s] doesn't match number of "+
					"partitions [%d] of the source topic.", internal[name], name, n)}
		}
	}
	return nil
}

// findMissing lists the internal topics that do not exist, and checks the numbers of partitions of
// those that exist.
func (c *partitionCounter) findMissing(out *configuredTopology) *topologyProblem {
	want := map[string]*streamsTopic{}
	var names []string
	for i := range out.subtopologies {
		x := &out.subtopologies[i]
		for _, list := range [2][]streamsTopic{x.repartitions, x.changelogs} {
			for j := range list {
				if want[list[j].name] == nil {
					names = append(names, list[j].name)
				}
				want[list[j].name] = &list[j]
			}
		}
	}
	var missing []string
	for _, i := range hashOrder(names, len(names)) {
		name := names[i]
		t := want[name]
		has := c.metadata.Partitions(name)
		if has == 0 {
			missing = append(missing, name)
			out.missing = append(out.missing, t.createRequest())
		} else if has != t.partitions {
			out.missing = nil
			return &topologyProblem{
				statusBadPartitions,
				fmt.Sprintf("Existing topic %s has different number of partitions: expected "+
					"%d, found %d", name, t.partitions, has),
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &topologyProblem{
		statusMissingInternal, "Internal topics are missing: " + summarizeTopics(missing),
	}
}

func (t *streamsTopic) createRequest() kmsg.CreateTopicsRequestTopic {
	q := kmsg.NewCreateTopicsRequestTopic()
	q.Topic = t.name
	q.NumPartitions = t.partitions
	q.ReplicationFactor = t.replicas
	if t.replicas == 0 {
		q.ReplicationFactor = -1
	}
	for _, s := range t.settings {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name = s.key
		c.Value = &s.value
		q.Configs = append(q.Configs, c)
	}
	return q
}

// summarizeTopics lists the first three topics.
func summarizeTopics(topics []string) string {
	if n := len(topics); n > 3 {
		return fmt.Sprintf("%s and %d additional topics", strings.Join(topics[:3], ", "), n-3)
	}
	return strings.Join(topics, ", ")
}

// javaMap formats a map like Java's TreeMap.
func javaMap(m map[string]int32) string {
	var b strings.Builder
	for i, name := range slices.Sorted(maps.Keys(m)) {
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%s=%d", name, m[name])
	}
	return "{" + b.String() + "}"
}

// hashOrder returns the indexes of keys in the order in which a Java HashMap iterates that once
// held n keys. In some topologies, the number of partitions that Kafka chooses depends on this
// order.
func hashOrder(keys []string, n int) []int {
	size := 16
	for 4*n > 3*size {
		size *= 2
	}
	slots := make([]int, len(keys))
	order := make([]int, len(keys))
	for i, key := range keys {
		slots[i] = java.Bucket(java.HashCode(key), size)
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return slots[a] - slots[b] })
	return order
}
