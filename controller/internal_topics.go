package controller

import (
	"maps"
	"slices"
)

// InternalTopic describes how to create a topic in which Kafka keeps its own state.
type InternalTopic struct {
	Partitions, Replicas string            // the names of the broker settings with the counts
	Fixed                map[string]string // its fixed settings
	From                 map[string]string // its settings that take the value of a broker setting
}

// InternalTopics holds the internal topics by name.
var InternalTopics = map[string]InternalTopic{
	"__consumer_offsets": {
		Partitions: "offsets.topic.num.partitions", Replicas: "offsets.topic.replication.factor",
		Fixed: map[string]string{"cleanup.policy": "compact", "compression.type": "producer"},
		From:  map[string]string{"segment.bytes": "offsets.topic.segment.bytes"},
	},
	"__transaction_state": {
		Partitions: "transaction.state.log.num.partitions",
		Replicas:   "transaction.state.log.replication.factor",
		Fixed: map[string]string{
			"cleanup.policy":                 "compact",
			"compression.type":               "uncompressed",
			"unclean.leader.election.enable": "false",
		},
		From: map[string]string{
			"min.insync.replicas": "transaction.state.log.min.isr",
			"segment.bytes":       "transaction.state.log.segment.bytes",
		},
	},
	"__share_group_state": {
		Partitions: "share.coordinator.state.topic.num.partitions",
		Replicas:   "share.coordinator.state.topic.replication.factor",
		Fixed: map[string]string{
			"cleanup.policy":   "delete",
			"compression.type": "producer",
			"retention.ms":     "-1",
		},
		From: map[string]string{
			"min.insync.replicas": "share.coordinator.state.topic.min.isr",
			"segment.bytes":       "share.coordinator.state.topic.segment.bytes",
		},
	},
}

var internalNames = slices.Sorted(maps.Keys(InternalTopics))

// SmallMinISR is min.insync.replicas of an internal topic that has fewer replicas than configured.
// The configured value could be more than the topic has replicas.
const SmallMinISR = "1"

// topicToGrow returns the name of an internal topic that can have one more replica, or "". Unless
// the replication factor is set explicitly, a small cluster creates these topics with one replica
// on each broker. They then grow with the cluster, by one replica at a time: the next step starts
// when all replicas are in sync, so the topic stays available.
func (c *Controller) topicToGrow(m *Image) string {
	for _, name := range internalNames {
		t := m.Topic(name)
		kind := InternalTopics[name]
		if t == nil || len(m.brokers) <= len(t.Partitions[0].Replicas) ||
			c.cfg.Static.IsSet(kind.Replicas) {
			continue
		}
		all := t.Partitions[0].Replicas
		cordoned := slices.ContainsFunc(all,
			func(id int32) bool { b := m.Broker(id); return b == nil || !b.acceptsReplicas() })
		if len(all) >= c.cfg.Static.Int(kind.Replicas) || cordoned ||
			len(c.brokersForReplica(m, all)) == 0 {
			continue
		}
		settled := func(p *Partition) bool {
			return !p.isReassigning() && len(p.Replicas) == len(all) && len(p.ISR) == len(all) &&
				containsAll(all, p.Replicas)
		}
		if !slices.ContainsFunc(t.Partitions, func(p *Partition) bool { return !settled(p) }) {
			return name
		}
	}
	return ""
}

// brokersForReplica returns the active brokers without a replica that accept new replicas. It
// prefers brokers in racks without a replica, if there are any.
func (c *Controller) brokersForReplica(m *Image, replicas []int32) []int32 {
	racks := map[string]bool{}
	for _, r := range replicas {
		if b := m.Broker(r); b != nil {
			racks[b.Rack] = true
		}
	}
	var all, elsewhere []int32
	for _, b := range m.brokers {
		if !m.Active(b.ID) || !b.acceptsReplicas() || c.sick.rejectsReplicas(b) ||
			slices.Contains(replicas, b.ID) {
			continue
		}
		all = append(all, b.ID)
		if !racks[b.Rack] {
			elsewhere = append(elsewhere, b.ID)
		}
	}
	if len(elsewhere) > 0 {
		return elsewhere
	}
	return all
}

// growTopic adds one replica to each partition of an internal topic, and spreads the leaders. The
// step that reaches the configured replication factor also sets the configured min.insync.replicas.
func (c *Controller) growTopic(m *Image, name string) []Record {
	t := m.Topic(name)
	kind := InternalTopics[name]
	have := slices.Sorted(slices.Values(t.Partitions[0].Replicas))
	more := c.brokersForReplica(m, have)
	last := len(have)+1 == c.cfg.Static.Int(kind.Replicas)
	if !last {
		more = more[:1] // until then, all partitions stay on the same brokers
	}
	base := c.topicDefaults(m)
	var records []Record
	for id := range t.Partitions {
		want := append(slices.Clone(have), more[id%len(more)])
		first := id % len(want)
		want = slices.Concat(want[first:], want[:first])
		if rec, _ := changeReassignment(m, base, t, int32(id), want, false); rec != nil {
			records = append(records, rec)
		}
	}
	const key = "min.insync.replicas"
	setting, ok := kind.From[key]
	if last && ok && !c.cfg.Static.IsSet(setting) &&
		m.Config(TopicConfig, name)[key] == SmallMinISR {
		value := c.cfg.Static.String(setting)
		records = append(records, &ConfigRecord{
			ResourceType: TopicConfig,
			ResourceName: name,
			Name:         key,
			Value:        &value,
		})
	}
	return records
}
