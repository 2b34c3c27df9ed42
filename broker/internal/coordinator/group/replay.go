package group

import (
	"bytes"
	"slices"
	"strings"

	"weir/broker/internal/coordinator"
)

// Replay applies one record. Only this method and ReplayMarker change hard state.
func (m *Machine) Replay(at coordinator.Position, r coordinator.Record) error {
	k, err := decodeKey(r.Key)
	if err != nil {
		return err
	}
	switch k.kind {
	case typeLegacyOffsetCommit, typeOffsetCommit:
		return m.replayOffset(at, &k, r.Value)
	case typeGroupMetadata:
		return m.replayGroupMetadata(&k, r.Value)
	}
	defer m.checkRebalance(k.group)
	switch k.kind {
	case typeShareMember, typeShareMetadata, typeShareTarget, typeShareTargetMember,
		typeShareCurrent, typeShareState:
		return m.replayShare(&k, r.Value)
	}
	if k.kind >= typeStreamsMetadata {
		return m.replayStreams(&k, r.Value)
	}
	return m.replayConsumer(&k, r.Value)
}

// findOrAddGroup returns the group of a record. It creates the group if there is none.
func (m *Machine) findOrAddGroup(id []byte) *group {
	g := m.groups[string(id)]
	if g == nil {
		g = &group{id: string(id)}
		m.groups[g.id] = g
	}
	return g
}

// removeIfEmpty removes a group that has no state left.
func (m *Machine) removeIfEmpty(g *group) {
	if g.metadata == nil && g.consumer == nil && g.share == nil && g.streams == nil &&
		g.classic == nil && g.offsets.empty() {
		delete(m.groups, g.id)
	}
}

// replayGroupMetadata stores the value of the record, which is the hard state of a classic group.
// The operation that wrote the record has already changed the soft state. A tombstone removes both.
func (m *Machine) replayGroupMetadata(k *recordKey, value []byte) error {
	if value == nil {
		if g := m.groups[string(k.group)]; g != nil {
			g.metadata, g.classic = nil, nil
			m.removeIfEmpty(g)
		}
		return nil
	}
	if _, err := decodeGroupValue(value); err != nil {
		return err
	}
	g := m.findOrAddGroup(k.group)
	g.metadata = bytes.Clone(value)
	g.consumer = nil
	m.index.updateRegexes(g)
	return nil
}

func (m *Machine) replayOffset(at coordinator.Position, k *recordKey, value []byte) error {
	if value == nil {
		m.replayOffsetTombstone(k)
		return nil
	}
	v, err := decodeOffsetValue(value)
	if err != nil {
		return err
	}
	g := m.findOrAddGroup(k.group)
	if at.ProducerID == -1 {
		c, _ := g.findOrAddOffset(k.topic, k.partition, m.names)
		c.setValue(at, &v)
		return nil
	}
	c := committedOffset{partition: k.partition}
	c.setValue(at, &v)
	key := pendingKey{g.id, openKey{string(k.topic), k.partition}}
	m.pending.add(at.ProducerID, key, c)
	g.offsets.addOpen(key.openKey, at.ProducerID)
	return nil
}

func (c *committedOffset) setValue(at coordinator.Position, v *offsetValue) {
	c.leaderEpoch = v.leaderEpoch
	c.offset = v.offset
	c.recordOffset, c.writtenIn = at.Offset, at.LeaderEpoch
	c.committedAt = v.committedAt
	c.expiresAt = v.expiresAt
	c.topicID = v.topicID
	if c.metadata != string(v.metadata) {
		c.metadata = string(v.metadata)
	}
}

// replayOffsetTombstone removes an offset, also from open transactions.
func (m *Machine) replayOffsetTombstone(k *recordKey) {
	g := m.groups[string(k.group)]
	if g == nil {
		return
	}
	g.dropOffset(k.topic, k.partition, m.names)
	key := openKey{string(k.topic), k.partition}
	for _, producer := range slices.Clone(g.offsets.open[key]) {
		g.offsets.removeOpen(key, producer)
		m.pending.remove(producer, pendingKey{g.id, key})
	}
	m.removeIfEmpty(g)
}

// pendingOffsets has the offsets of open transactions by producer id.
type pendingOffsets map[int64]map[pendingKey]committedOffset

func (x pendingOffsets) add(producer int64, key pendingKey, c committedOffset) {
	if x[producer] == nil {
		x[producer] = map[pendingKey]committedOffset{}
	}
	x[producer][key] = c
}

func (x pendingOffsets) remove(producer int64, key pendingKey) {
	delete(x[producer], key)
	if len(x[producer]) == 0 {
		delete(x, producer)
	}
}

// ReplayMarker ends a producer's transaction. If it commits, its offsets replace those with earlier
// records. As in Kafka, a group that an abort leaves without offsets exists until it expires or is
// deleted.
func (m *Machine) ReplayMarker(at coordinator.Position, commit bool) {
	pending := m.pending[at.ProducerID]
	delete(m.pending, at.ProducerID)
	for _, p := range sortedPending(pending) {
		g := m.groups[p.group]
		// This cannot happen, because an open transaction keeps its group.
		if g == nil {
			continue
		}
		g.offsets.removeOpen(p.openKey, at.ProducerID)
		if commit {
			if c, isNew := g.findOrAddOffset([]byte(p.topic), p.partition, m.names); isNew ||
				pending[p].recordOffset > c.recordOffset {
				*c = pending[p]
			}
		}
	}
}

// sortedPending returns the keys in a fixed order. Slices in the hard state must not depend on the
// order of a map.
func sortedPending(pending map[pendingKey]committedOffset) []pendingKey {
	keys := make([]pendingKey, 0, len(pending))
	for p := range pending {
		keys = append(keys, p)
	}
	slices.SortFunc(keys, func(a, b pendingKey) int {
		if c := strings.Compare(a.group, b.group); c != 0 {
			return c
		}
		if c := strings.Compare(a.topic, b.topic); c != 0 {
			return c
		}
		return int(a.partition) - int(b.partition)
	})
	return keys
}
