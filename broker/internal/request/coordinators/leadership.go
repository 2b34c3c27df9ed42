package coordinators

import (
	"slices"
	"sync"
	"sync/atomic"

	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/controller"
)

// leadership tells a coordinator's runtime which partitions of its topic this broker leads.
type leadership struct {
	topic    string
	nodeID   int32
	settings *config.Static
	log      *topicLog
	runtime  interface {
		Elected(partition, epoch int32)
		Resigned(partition, epoch int32)
		Repaired(partition int32)
		TopicDeleted()
	}
}

// noteRepair lets a coordinator load a partition whose log was damaged.
func (l *leadership) noteRepair(id partition.ID) {
	if t := l.log.topic.Load(); t != nil && t.id == id.Topic {
		l.runtime.Repaired(id.Partition)
	}
}

// applyImage reads the topic's partitions and leaders from a new image. It reports whether the
// settings of the topic may have changed.
func (l *leadership) applyImage(img *controller.Image, delta *controller.Delta) (settings bool) {
	for _, t := range delta.Deleted {
		if t.Name == l.topic {
			l.log.topic.Store(nil)
			l.runtime.TopicDeleted()
		}
	}
	t := img.Topic(l.topic)
	if t == nil {
		return false
	}
	if known := l.log.topic.Load(); known == nil || known.id != t.ID ||
		slices.ContainsFunc(delta.Configs, func(resource controller.Resource) bool {
			return resource.Type == controller.TopicConfig && resource.Name == l.topic ||
				resource.Type == controller.BrokerConfig
		}) {
		layers := img.Layers(l.settings, l.nodeID)
		layers.Topic = img.Config(controller.TopicConfig, l.topic)
		l.log.topic.Store(&logTopic{id: t.ID, maxBytes: int(layers.TopicConfig().MaxMessageBytes)})
		settings = true
	}
	for i := range delta.Topics {
		if delta.Topics[i].Topic.Name != l.topic {
			continue
		}
		for _, n := range delta.Topics[i].Partitions {
			if p := t.Partition(n); p.Leader == l.nodeID {
				l.runtime.Elected(n, p.LeaderEpoch)
			} else {
				l.runtime.Resigned(n, p.LeaderEpoch)
			}
		}
	}
	return settings
}

// updates passes new settings and metadata to the machines of a coordinator. It runs in its own
// goroutine, because the publisher of images must not wait for coordinators. If there are several
// changes in a row, only the last one is passed on.
type updates struct {
	updateAll func() // passes the newest state to all machines
	mu        sync.Mutex
	due       bool        // something has changed since the last round began
	running   atomic.Bool // written with mu held
	finished  sync.WaitGroup
}

// request starts a round, or another one after the round in progress.
func (u *updates) request() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.due = true
	if !u.running.Swap(true) {
		u.finished.Go(u.run)
	}
}

func (u *updates) run() {
	for u.beginRound() {
		u.updateAll()
	}
}

// beginRound reports whether another round is due.
func (u *updates) beginRound() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	due := u.due
	u.due = false
	u.running.Store(due)
	return due
}
