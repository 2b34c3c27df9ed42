package controller

import (
	"maps"
	"slices"

	"weir/config"
	"weir/internal/report/balance"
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

// Configs returns the configs of a new topic. A small one has fewer replicas than configured.
func (t InternalTopic) Configs(s *config.Static, isSmall bool) map[string]string {
	configs := maps.Clone(t.Fixed)
	for name, setting := range t.From {
		configs[name] = s.String(setting)
		if isSmall && name == minISRSetting && !s.IsSet(setting) {
			configs[name] = SmallMinISR
		}
	}
	return configs
}

// followsCluster reports whether a topic is an internal one whose replication factor is not set
// explicitly. A small cluster creates it with one replica on each broker. It then grows with the
// cluster, and shrinks when brokers are removed.
func (c *Controller) followsCluster(name string) bool {
	kind, internal := InternalTopics[name]
	return internal && !c.cfg.Static.IsSet(kind.Replicas)
}

// topicToGrow returns the name of an internal topic that can have one more replica, or "". The next
// step starts when all replicas are in sync, so the topic stays available.
func (c *Controller) topicToGrow(m *Image) string {
	for _, name := range internalNames {
		t := m.Topic(name)
		if t == nil || !c.followsCluster(name) {
			continue
		}
		factor := t.smallestFactor()
		if factor >= min(len(m.brokers), c.cfg.Static.Int(InternalTopics[name].Replicas)) {
			continue
		}
		// Partitions on different brokers are a user's choice, unless Weir has moved them.
		mayDiffer := m.partitionsOf(t, movedKey) != "" && m.partitionsOf(t, placedKey) == ""
		first := t.Partitions[0].Replicas
		cordoned := func(id int32) bool { b := m.Broker(id); return b == nil || !b.acceptsReplicas() }
		blocked := func(p *Partition) bool {
			return p.isReassigning() || len(p.ISR) < len(p.Replicas) ||
				!mayDiffer && (len(p.Replicas) != len(first) || !containsAll(first, p.Replicas)) ||
				slices.ContainsFunc(p.Replicas, cordoned) ||
				len(p.Replicas) == factor && len(c.brokersForReplica(m, p.Replicas)) == 0
		}
		if !slices.ContainsFunc(t.Partitions, blocked) {
			return name
		}
	}
	return ""
}

func (t *Topic) smallestFactor() int {
	factor := len(t.Partitions[0].Replicas)
	for _, p := range t.Partitions {
		factor = min(factor, len(p.Replicas))
	}
	return factor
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
			m.isLeaving(b.ID) || slices.Contains(replicas, b.ID) {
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
	factor := t.smallestFactor()
	last := factor+1 == c.cfg.Static.Int(kind.Replicas)
	e := c.elections(m)
	var records []Record
	// With the mark of an own move, the new preferred leader is elected when the move ends.
	k, elects := marks{image: m}, m.BalanceMode(c.cfg.Static, c.cfg.NodeID) == balance.Auto
	for id, p := range t.Partitions {
		if len(p.Replicas) > factor {
			continue
		}
		have := slices.Sorted(slices.Values(p.Replicas))
		more := c.brokersForReplica(m, have)
		if !last {
			more = more[:1] // until then, all partitions stay on the same brokers
		}
		want := append(have, more[id%len(more)])
		first := id % len(want)
		want = slices.Concat(want[first:], want[:first])
		if rec, _ := e.changeReassignment(t, int32(id), want, false); rec != nil {
			records = append(records, rec)
			if elects {
				k.set(t.ID, ownKey, int32(id), true)
			}
		}
	}
	records = append(records, k.records()...)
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

// lowerMinISR returns the records that undo the last step of growTopic for topics that shrink.
func (c *Controller) lowerMinISR(m *Image, names []string) (records []Record) {
	for _, name := range names {
		setting, ok := InternalTopics[name].From[minISRSetting]
		if ok && !c.cfg.Static.IsSet(setting) && m.Config(TopicConfig, name)[minISRSetting] == c.cfg.Static.String(setting) {
			records = append(records,
				&ConfigRecord{ResourceType: TopicConfig, ResourceName: name, Name: minISRSetting, Value: new(SmallMinISR)})
		}
	}
	return records
}
