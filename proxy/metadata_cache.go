package proxy

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxKnown bounds the entries of each kind. Forgotten entries are requested again.
const maxKnown = 1 << 18

// metadataCache remembers which broker is responsible for each partition, group and transactional
// id. It learns from the responses that pass through the proxy. An outdated entry corrects itself:
// the wrong broker returns an error, and all entries that name it are looked up again at their next use.
type metadataCache struct {
	mu           sync.RWMutex
	topics       map[string]*topicLeaders
	topicsByID   map[[16]byte]*topicLeaders
	partitions   int                    // of all topics
	groups       map[string]coordinator // the coordinator of each group
	transactions map[string]coordinator // the coordinator of each transactional id
	controller   int32
	leaderMoves  uint64 // how often a leader has changed

	// An entry is in doubt if it was learned before the last error of its broker.
	doubts              uint64           // counts those errors, and so serves as a clock
	doubtedAt           map[int32]uint64 // by broker
	controllerLearnedAt uint64
}

// coordinator is the broker of a group or transactional id.
type coordinator struct {
	broker    int32
	learnedAt uint64
}

type topicLeaders struct {
	name      string
	id        [16]byte
	leaders   map[int32]partitionLeader // by partition
	learnedAt uint64
}

// partitionLeader is the leader of a partition, -1 if there is none, and its epoch, -1 if it is
// unknown.
type partitionLeader struct{ broker, epoch int32 }

func newMetadataCache() *metadataCache {
	m := &metadataCache{controller: -1, doubtedAt: map[int32]uint64{}}
	m.forgetAll()
	return m
}

// reset forgets everything, because the cluster was replaced.
func (m *metadataCache) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetAll()
	m.controller = -1
	m.leaderMoves++
}

func (m *metadataCache) forgetAll() {
	m.topics = map[string]*topicLeaders{}
	m.topicsByID = map[[16]byte]*topicLeaders{}
	m.partitions = 0
	m.groups = map[string]coordinator{}
	m.transactions = map[string]coordinator{}
}

// learnMetadata learns from a Metadata response.
func (m *metadataCache) learnMetadata(r *kmsg.MetadataResponse) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.Version >= 1 {
		m.controller, m.controllerLearnedAt = r.ControllerID, m.doubts
	}
	for i := range r.Topics {
		// The leader of a partition reports the errors of its topic as well.
		if r.Topics[i].ErrorCode == 0 {
			m.learnTopic(&r.Topics[i])
		}
	}
}

func (m *metadataCache) learnTopic(t *kmsg.MetadataResponseTopic) {
	topic := &topicLeaders{id: t.TopicID, leaders: map[int32]partitionLeader{}, learnedAt: m.doubts}
	if t.Topic != nil {
		topic.name = *t.Topic
	}
	known := m.topicsByID[t.TopicID]
	hasID := t.TopicID != [16]byte{} // before version 10 responses have no topic ids
	if !hasID {
		known = m.topics[topic.name]
		if known != nil {
			topic.id = known.id
		}
	}
	for _, p := range t.Partitions {
		latest := partitionLeader{p.Leader, p.LeaderEpoch}
		topic.leaders[p.Partition] = known.newerLeader(p.Partition, latest, hasID)
	}
	for _, old := range []*topicLeaders{m.topics[topic.name], m.topicsByID[topic.id]} {
		if old == nil {
			continue
		}
		if topic.hasMovedFrom(old) {
			m.leaderMoves++
		}
		m.forgetTopic(old)
	}
	m.partitions += len(topic.leaders)
	if m.partitions > maxKnown || len(m.topics) > maxKnown {
		m.forgetAll()
		m.partitions = len(topic.leaders)
	}
	if topic.name != "" {
		m.topics[topic.name] = topic
	}
	if topic.id != [16]byte{} {
		m.topicsByID[topic.id] = topic
	}
}

// newerLeader returns the leader with the higher epoch: the one in the latest response, or the one
// that t contains. Brokers that were cut off or suspended name old leaders for a while. t is nil if
// the topic was unknown.
//
// sameTopic says that the topic id is unchanged. Without topic ids, a topic may have been deleted
// and created again. The latest leader is then used with the old epoch.
func (t *topicLeaders) newerLeader(partition int32, latest partitionLeader, sameTopic bool) partitionLeader {
	if t == nil {
		return latest
	}
	known, ok := t.leaders[partition]
	switch {
	case !ok || known.epoch <= latest.epoch:
		return latest
	case sameTopic:
		return known
	}
	return partitionLeader{latest.broker, known.epoch}
}

// hasMovedFrom reports whether a partition has another leader than in old.
func (t *topicLeaders) hasMovedFrom(old *topicLeaders) bool {
	for partition, before := range old.leaders {
		if now, ok := t.leaders[partition]; !ok || now.broker != before.broker {
			return true
		}
	}
	return false
}

func (m *metadataCache) forgetTopic(t *topicLeaders) {
	if m.topics[t.name] != t && m.topicsByID[t.id] != t {
		return // a topic that was found by name and by id is forgotten twice
	}
	m.partitions -= len(t.leaders)
	if m.topics[t.name] == t {
		delete(m.topics, t.name)
	}
	if m.topicsByID[t.id] == t {
		delete(m.topicsByID, t.id)
	}
}

// versionForNames returns the Metadata version for requests by topic name. It is one with topic ids
// and epochs if the cluster supports them.
func (m *metadataCache) versionForNames() int16 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if len(m.topicsByID) > 0 {
		return 10 // the first version with topic ids
	}
	return leastMetadataVersion
}

// leaderGeneration returns a number that changes whenever a leader changes.
func (m *metadataCache) leaderGeneration() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.leaderMoves
}

// controllerID returns the id of the controller, or -1 if it is unknown.
func (m *metadataCache) controllerID() int32 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.controller
}

// leaderOf returns the leader of a partition, or -1 if it has none. known is false if the partition
// is unknown.
func (m *metadataCache) leaderOf(p topicPartition) (leader int32, known bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	t := m.topicOf(p)
	if t == nil {
		return -1, false
	}
	l, known := t.leaders[p.partition]
	if !known {
		return -1, false
	}
	return l.broker, true
}

func (m *metadataCache) topicOf(p topicPartition) *topicLeaders {
	if p.topic != "" {
		return m.topics[p.topic]
	}
	return m.topicsByID[p.id]
}

// isCurrent reports whether a partition has a known leader that is not in doubt.
func (m *metadataCache) isCurrent(p topicPartition) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	t := m.topicOf(p)
	if t == nil {
		return false
	}
	l, known := t.leaders[p.partition]
	return known && l.broker >= 0 && t.learnedAt >= m.doubtedAt[l.broker]
}

func (m *metadataCache) isControllerCurrent() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.controllerLearnedAt >= m.doubtedAt[m.controller]
}

// doubt records that a broker has failed, or was not responsible for a request.
func (m *metadataCache) doubt(broker int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.doubts++
	m.doubtedAt[broker] = m.doubts
}

// learnCoordinators learns from a FindCoordinator response. Before version 4, the response does not
// repeat the key of the request.
func (m *metadataCache) learnCoordinators(keyType int8, key string, r *kmsg.FindCoordinatorResponse) {
	m.mu.Lock()
	defer m.mu.Unlock()
	byKey := m.coordinators(keyType)
	if byKey == nil {
		return
	}
	if len(byKey) > maxKnown {
		clear(byKey)
	}
	learn := func(key string, code int16, broker int32) {
		if code == 0 && broker >= 0 {
			byKey[key] = coordinator{broker, m.doubts}
		} else {
			delete(byKey, key)
		}
	}
	if r.Version < 4 {
		learn(key, r.ErrorCode, r.NodeID)
		return
	}
	for _, c := range r.Coordinators {
		learn(c.Key, c.ErrorCode, c.NodeID)
	}
}

// coordinators returns the coordinators of a type of keys, or nil for the keys of share groups.
func (m *metadataCache) coordinators(keyType int8) map[string]coordinator {
	switch keyType {
	case groupKey:
		return m.groups
	case transactionKey:
		return m.transactions
	}
	return nil
}

// coordinatorOf returns the coordinator of a group or transactional id, unless it is in doubt.
func (m *metadataCache) coordinatorOf(keyType int8, key string) (id int32, known bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	c, known := m.coordinators(keyType)[key]
	return c.broker, known && c.learnedAt >= m.doubtedAt[c.broker]
}
