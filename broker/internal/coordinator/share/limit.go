package share

import (
	"math"
	"slices"

	"weir/broker/internal/coordinator"
)

// The states of records whose delivery is complete.
const (
	stateAcknowledged = 2
	stateArchived     = 4
)

// UseLimit makes the machine limit the states from before a recovery of the cluster.
func (m *Machine) UseLimit(limit coordinator.Limit) { m.limit = limit }

// limited returns a state without the records that a recovery has lost: s itself if it has none, and nil while that is
// unknown. Any further record makes the state count as new, so the first one must be a snapshot of the result.
func (m *Machine) limited(id string, s *state) *state {
	topic, partition := topicOf(id)
	end, known := m.limit(s.writtenIn, topic, partition)
	if !known {
		return nil
	}
	if s.startOffset <= end && !slices.ContainsFunc(s.batches, func(b Batch) bool { return b.Last >= end }) {
		return s
	}
	next := *s
	next.startOffset, next.batches, next.completeCount = min(s.startOffset, end), nil, 0
	for _, b := range s.batches {
		if b.Last = min(b.Last, end-1); b.First > b.Last {
			break
		}
		next.batches = append(next.batches, b)
		if b.State == stateAcknowledged || b.State == stateArchived {
			next.completeCount += int32(b.Last - b.First + 1)
		}
	}
	return &next
}

// LimitRecord replays the next record of the log. If the resulting state is limited, it returns a snapshot of the limited
// state to replace the record, because only a snapshot can move the start offset back.
func (m *Machine) LimitRecord(at coordinator.Position, r coordinator.Record) (_ coordinator.Record, isChanged bool) {
	_, id, err := decodeKey(r.Key)
	if err != nil || m.Replay(at, r) != nil || r.Value == nil {
		return r, false
	}
	stored := m.states[string(id)]
	s := m.limited(string(id), stored)
	if s == nil || s == stored {
		return r, false
	}
	m.startOperation()
	m.addSnapshot(string(id), s)
	return m.effects.Records[0], true
}

// ExpectLostStates tells the machine that its log may lack records. Groups do not initialize a partition twice, so its
// leader may then create a missing state: from what it has in memory, or by share.auto.offset.reset.
func (m *Machine) ExpectLostStates() { m.hasLostStates = true }

// findOrReplace is findState for a leader. The first record of a replacement is a snapshot.
func (m *Machine) findOrReplace(k *Key, leaderEpoch int32) (string, *state) {
	id, s := m.findState(k)
	if s == nil && m.hasLostStates {
		s = &state{leaderEpoch: leaderEpoch, startOffset: -1, completeCount: -1, updates: m.cfg.UpdatesPerSnapshot, writtenIn: math.MaxInt32}
	}
	return id, s
}
