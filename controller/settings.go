package controller

import (
	"strconv"
	"strings"

	"weir/config"
)

// Layers returns the sources of a broker's settings: those that it was started with, and the
// image's dynamic settings for all brokers and for this one.
func (m *configTable) Layers(s *config.Static, broker int32) config.Layers {
	return config.Layers{
		Static:  s,
		Cluster: m.Config(BrokerConfig, ""),
		Broker:  m.Config(BrokerConfig, strconv.Itoa(int(broker))),
	}
}

// topicLayers returns the sources of a topic's settings on this node. topic holds the topic's own
// settings.
func (c *Controller) topicLayers(m *Image, topic map[string]string) *config.Layers {
	l := m.Layers(c.cfg.Static, c.cfg.NodeID)
	l.Topic = topic
	return &l
}

// topicDefaults returns the configuration of a topic without settings of its own.
func (c *Controller) topicDefaults(m *Image) *config.Topic {
	return c.topicLayers(m, nil).TopicConfig()
}

// electionOf returns which replicas may be elected when a partition of the topic loses its leader.
func electionOf(m *Image, t *Topic, base *config.Topic) election {
	unclean := base.UncleanLeaderElection
	if v, ok := m.Config(TopicConfig, t.Name)["unclean.leader.election.enable"]; ok {
		unclean = strings.EqualFold(strings.TrimSpace(v), "true")
	}
	if unclean {
		return electUnclean
	}
	return electOnline
}

// minISROf returns the topic's min.insync.replicas, but at most its number of replicas.
func minISROf(m *Image, t *Topic, base *config.Topic) int {
	n := int(base.MinInsyncReplicas)
	if v, ok := m.Config(TopicConfig, t.Name)["min.insync.replicas"]; ok {
		if own, err := strconv.Atoi(strings.TrimSpace(v)); err == nil {
			n = own
		}
	}
	if len(t.Partitions) > 0 {
		n = min(n, len(t.Partitions[0].Replicas))
	}
	return n
}
