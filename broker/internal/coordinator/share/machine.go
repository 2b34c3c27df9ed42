package share

import (
	"cmp"
	"maps"
	"slices"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// Config has the settings of the machine.
type Config struct {
	UpdatesPerSnapshot int32 // share.coordinator.snapshot.update.records.per.snapshot
	ColdSnapshotMs     int64 // share.coordinator.cold.partition.snapshot.interval.ms
	PruneMs            int64 // share.coordinator.state.topic.prune.interval.ms
}

// Metadata looks up the number of partitions of a topic. It returns 0 if the topic does not exist.
type Metadata func(topic protocol.UUID) int32

// Key identifies a share partition: a partition as a share group reads it.
type Key struct {
	Group     string
	Topic     protocol.UUID
	Partition int32
}

// Batch is a range of records with the same state. The states are those of Kafka's RecordState.
type Batch struct {
	First, Last int64 // inclusive
	State       int8
	Count       int16 // deliveries so far
}

// Prune is the request of a coordinator.Send. It asks the runtime to delete the records before
// Offset in a partition of __share_group_state.
type Prune struct {
	Partition int32
	Offset    int64
}

// state is the state of a share partition. It is hard state.
type state struct {
	snapshotEpoch, stateEpoch, leaderEpoch int32
	startOffset                            int64   // -1: not decided yet
	completeCount                          int32   // deliveries from start on; -1: not known
	createdAt, writtenAt                   int64   // times of the snapshot, in milliseconds
	batches                                []Batch // disjoint, ascending

	updates        int32 // records since the snapshot
	snapshotOffset int64 // offset of the first record that a load needs
	writtenIn      int32 // the leader epoch of the last record
}

// Machine holds the share partitions of one partition of __share_group_state.
type Machine struct {
	cfg            *Config
	partitionCount Metadata
	limit          coordinator.Limit
	hasLostStates  bool
	partition      int32
	states         map[string]*state                     // by the record key without its type
	byTopic        map[protocol.UUID]map[string]struct{} // the keys of states

	pruned     int64 // soft state: the newest Prune
	effects    coordinator.Effects
	buf        []byte
	oldBatches []Batch // scratch
	newBatches []Batch // scratch
}

var _ coordinator.Machine = (*Machine)(nil)

// New returns a machine without state.
func New(cfg *Config, md Metadata, partition int32) *Machine {
	return &Machine{cfg: cfg, partitionCount: md, limit: coordinator.Unlimited, partition: partition, states: map[string]*state{},
		byTopic: map[protocol.UUID]map[string]struct{}{}}
}

// SetConfig applies changed settings. It does not change timers that are already set.
func (m *Machine) SetConfig(cfg *Config) coordinator.Effects {
	m.cfg = cfg
	return *m.startOperation()
}

// startOperation starts an operation. The Effects of the previous one become invalid.
func (m *Machine) startOperation() *coordinator.Effects {
	clear(m.effects.Replies)
	m.effects = coordinator.Effects{
		Records: m.effects.Records[:0],
		Replies: m.effects.Replies[:0],
		Timers:  m.effects.Timers[:0],
		Sends:   m.effects.Sends[:0],
	}
	if m.buf = m.buf[:0]; cap(m.buf) > maxKept {
		m.buf = nil
	}
	return &m.effects
}

// maxKept limits the memory that the machine keeps between operations, in bytes. maxSweep limits
// the records of an operation over all share partitions, which become one batch.
const (
	maxKept  = 64 << 10
	maxSweep = 256 << 10
)

// Kinds of timers. The machine has one timer of each kind.
const (
	timerCold    uint8 = iota + 1 // writes snapshots of idle share partitions
	timerPrune                    // deletes old records
	timerDeleted                  // removes the state of deleted topics
)

func (m *Machine) setTimer(kind uint8, at int64) {
	m.effects.Timers = append(m.effects.Timers, coordinator.Timer{
		Key: coordinator.TimerKey{Kind: kind},
		At:  at,
	})
}

// Elected sets the timers.
func (m *Machine) Elected(now int64) coordinator.Effects {
	m.startOperation()
	m.setTimer(timerCold, now+m.cfg.ColdSnapshotMs)
	m.setTimer(timerPrune, now+m.cfg.PruneMs)
	m.setTimer(timerDeleted, now)
	return m.effects
}

// Resigned returns no replies, because no request waits.
func (m *Machine) Resigned(int64) []coordinator.Reply { return nil }

// Answered does nothing: a failed Prune is repeated with the next one.
func (m *Machine) Answered(int64, any, any, error) coordinator.Effects {
	return *m.startOperation()
}

// Expired handles a timer.
func (m *Machine) Expired(now int64, k coordinator.TimerKey) coordinator.Effects {
	m.startOperation()
	switch k.Kind {
	case timerCold:
		next := now + m.cfg.ColdSnapshotMs
		if !m.snapshotCold(now) {
			next = now
		}
		m.setTimer(timerCold, next)
	case timerPrune:
		m.pruneLog()
		m.setTimer(timerPrune, now+m.cfg.PruneMs)
	case timerDeleted:
		m.removeDeletedTopics(now)
	}
	return m.effects
}

// TopicsDeleted removes the state of deleted topics.
func (m *Machine) TopicsDeleted(now int64) coordinator.Effects {
	m.startOperation()
	m.removeDeletedTopics(now)
	return m.effects
}

func (m *Machine) removeDeletedTopics(now int64) {
	var gone []string
	for topic, ids := range m.byTopic {
		if m.partitionCount(topic) == 0 {
			gone = slices.AppendSeq(gone, maps.Keys(ids))
		}
	}
	slices.Sort(gone)
	for _, id := range gone {
		if len(m.buf) > maxSweep {
			m.setTimer(timerDeleted, now)
			return
		}
		m.deleteState(id)
	}
}

// setState stores the state of a share partition, or removes it if s is nil.
func (m *Machine) setState(id string, s *state) {
	topic, _ := topicOf(id)
	if s == nil {
		delete(m.states, id)
		if delete(m.byTopic[topic], id); len(m.byTopic[topic]) == 0 {
			delete(m.byTopic, topic)
		}
		return
	}
	if m.byTopic[topic] == nil {
		m.byTopic[topic] = map[string]struct{}{}
	}
	m.states[id], m.byTopic[topic][id] = s, struct{}{}
}

// sortedIDs returns the sorted keys of all states, because the order of records in the log must not
// depend on the order of a map.
func (m *Machine) sortedIDs() []string { return slices.Sorted(maps.Keys(m.states)) }

// snapshotCold writes a new snapshot of each share partition whose last snapshot is old. Otherwise
// the old snapshot of an idle share partition would keep all later records from being deleted.
// snapshotCold returns false if it reached the limit of the operation before the end.
func (m *Machine) snapshotCold(now int64) bool {
	if !slices.ContainsFunc(slices.Collect(maps.Values(m.states)), func(s *state) bool {
		return s.writtenAt == s.createdAt || s.updates > 0
	}) {
		return true // nothing was written since the last snapshots
	}
	for _, id := range m.sortedIDs() {
		s := m.limited(id, m.states[id])
		if s == nil || now-s.writtenAt < m.cfg.ColdSnapshotMs {
			continue
		}
		if len(m.buf) > maxSweep {
			return false
		}
		next := *s
		next.snapshotEpoch = s.snapshotEpoch + 1
		next.writtenAt = now
		m.addSnapshot(id, &next)
	}
	return true
}

// pruneLog asks the runtime to delete the records that no future load needs.
func (m *Machine) pruneLog() {
	if len(m.states) == 0 {
		return
	}
	oldest := slices.MinFunc(slices.Collect(maps.Values(m.states)), func(a, b *state) int {
		return cmp.Compare(a.snapshotOffset, b.snapshotOffset)
	}).snapshotOffset
	if oldest > m.pruned {
		m.pruned = oldest
		m.effects.Sends = append(m.effects.Sends, coordinator.Send{
			Request: Prune{m.partition, oldest},
		})
	}
}

// Replay applies one record. Only this method changes hard state.
func (m *Machine) Replay(at coordinator.Position, r coordinator.Record) error {
	kind, id, err := decodeKey(r.Key)
	if err != nil {
		return err
	}
	s := m.states[string(id)]
	switch {
	case r.Value == nil:
		if kind == typeSnapshot {
			m.setState(string(id), nil)
		}
		return nil
	case kind == typeSnapshot:
		next := &state{snapshotOffset: at.Offset, writtenIn: at.LeaderEpoch}
		if err := next.decodeSnapshot(r.Value); err != nil {
			return err
		}
		m.setState(string(id), next)
		return nil
	}
	var u update
	if m.newBatches, err = u.decode(r.Value, m.newBatches[:0]); err != nil {
		return err
	}
	if s == nil { // the snapshot was lost with the beginning of the log
		s = &state{startOffset: -1, snapshotOffset: at.Offset}
		m.setState(string(id), s)
	}
	if u.startOffset != -1 {
		s.startOffset = u.startOffset
	}
	s.leaderEpoch = max(s.leaderEpoch, u.leaderEpoch)
	s.completeCount = u.completeCount
	m.oldBatches = append(m.oldBatches[:0], s.batches...)
	s.batches = mergeBatches(s.batches[:0], m.oldBatches, m.newBatches, s.startOffset)
	s.updates++
	s.writtenIn = at.LeaderEpoch
	return nil
}

// ReplayMarker does nothing, because __share_group_state contains no transactions.
func (m *Machine) ReplayMarker(coordinator.Position, bool) {}
