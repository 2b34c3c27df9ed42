package replica

import (
	"strconv"
	"strings"
	"sync"

	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/config"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// topic is what the partitions of a topic share. It is immutable.
type topic struct {
	name        string
	internal    bool
	cfg         *config.Topic
	compression record.Target
	policy      wal.Policy
	// The partitions whose replication is throttled, where this broker is the leader or a follower.
	throttledAsLeader, throttledAsFollower throttled
	hasThrottles                           bool // on any broker
	meter                                  *metrics.Topic
}

// topicCache contains the configuration of the topics in use.
type topicCache struct {
	mu      sync.RWMutex
	byID    map[protocol.UUID]*topic
	meters  map[protocol.UUID]*metrics.Topic // they outlast changes of the configuration
	deleted metrics.Totals                   // of deleted topics
}

// topic returns the compiled configuration of t.
func (m *Manager) topic(t *controller.Topic) *topic {
	c := &m.topics
	c.mu.RLock()
	x := c.byID[t.ID]
	c.mu.RUnlock()
	if x != nil {
		return x
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if x = c.byID[t.ID]; x == nil {
		// Read the image under the lock. Apply stores a new image before it clears the cache, so no
		// old configuration can enter the cache after that.
		x = m.compileTopic(m.image.Load(), t.Name)
		if x.meter = c.meters[t.ID]; x.meter == nil {
			x.meter = new(metrics.Topic)
			c.meters[t.ID] = x.meter
		}
		c.byID[t.ID] = x
	}
	return x
}

// layers returns the sources of this broker's settings.
func (m *Manager) layers(img *controller.Image) config.Layers {
	return img.Layers(m.cfg.Static, m.cfg.NodeID)
}

// readSettings applies the settings that all partitions share.
func (m *Manager) readSettings(img *controller.Image) {
	l := m.layers(img)
	m.throttles.leader.setRate(l.String("leader.replication.throttled.rate"))
	m.throttles.follower.setRate(l.String("follower.replication.throttled.rate"))
	m.moves.limit.setRate(l.String("replica.alter.log.dirs.io.max.bytes.per.second"))
	for _, d := range m.dirs {
		d.cordoned.Store(l.Cordoned(d.Path))
	}
	m.settings.Store(&partition.Settings{
		ReplicaLagMs:     l.Int64("replica.lag.time.max.ms"),
		ProducerExpireMs: l.Int64("producer.id.expiration.ms"),
	})
}

func (m *Manager) compileTopic(img *controller.Image, name string) *topic {
	l := m.layers(img)
	l.Topic = img.Config(controller.TopicConfig, name)
	x := &topic{name: name, internal: isInternalTopic(name), cfg: l.TopicConfig()}
	x.throttledAsLeader = throttledOn(l.Topic["leader.replication.throttled.replicas"], m.cfg.NodeID)
	x.throttledAsFollower = throttledOn(l.Topic["follower.replication.throttled.replicas"], m.cfg.NodeID)
	x.hasThrottles = l.Topic["leader.replication.throttled.replicas"] != "" ||
		l.Topic["follower.replication.throttled.replicas"] != ""
	x.policy = wal.Policy{
		SegmentBytes: x.cfg.SegmentBytes,
		SegmentMs:    x.cfg.SegmentMs,
		JitterMs:     x.cfg.SegmentJitterMs,
		UsesReserve:  x.internal,
	}
	// The active segment is never compacted, so it must end in time (Kafka's
	// LogConfig.maxSegmentMs).
	if x.cfg.CleanupCompact {
		x.policy.SegmentMs = min(x.policy.SegmentMs, x.cfg.MaxCompactionLagMs)
	}
	target, err := record.ParseTarget(x.cfg.CompressionType, x.cfg.CompressionGzipLevel,
		x.cfg.CompressionLz4Level, x.cfg.CompressionZstdLevel)
	if err != nil {
		m.log.Error("ignoring invalid compression configs", "topic", name, "error", err)
	}
	x.compression = target
	return x
}

// isInternalTopic reports whether only the broker itself and clients with the id __admin_client may
// write to the topic.
func isInternalTopic(name string) bool {
	return name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state"
}

// maxTopicInName is how many bytes of the topic's name the log's name contains. File names are
// limited to 255 bytes.
const maxTopicInName = 200

// logName returns the name of a partition's log in a log directory: <topic>-<partition>.<topic id>.
// Because of the id, a topic that is deleted and created again never sees the old data.
func logName(topic string, id partition.ID) string {
	if len(topic) > maxTopicInName {
		topic = topic[:maxTopicInName]
	}
	return topic + "-" + strconv.Itoa(int(id.Partition)) + "." + id.Topic.String()
}

// futureSuffix ends the name of a log that is being copied into a directory, as in Kafka.
const futureSuffix = direntry.FutureSuffix

// A log that gets the records of an older part ends with mergingSuffix, and with mergedSuffix when
// it is complete.
const (
	mergingSuffix = direntry.MergingSuffix
	mergedSuffix  = direntry.MergedSuffix
)

// IsLog reports whether name is the name of a partition's log in a log directory.
func IsLog(name string) bool { return direntry.IsLog(name) }

// IsUnfinishedCopy reports whether the log with this name is still being copied from another.
func IsUnfinishedCopy(name string) bool {
	_, isCurrent := parseLogName(name)
	return IsLog(name) && !isCurrent && !strings.HasSuffix(name, mergedSuffix)
}

// parseLogName parses a name that logName has returned.
func parseLogName(name string) (id partition.ID, ok bool) {
	id.Topic, id.Partition, ok = direntry.ParseLog(name)
	return id, ok
}
