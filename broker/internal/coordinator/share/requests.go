package share

import (
	"slices"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// Result is the reply to Initialize, Write and Delete. If the message is "", the default message of
// the code applies.
type Result struct {
	Code    protocol.Code
	Message string
}

// ok is the reply to all requests that succeed. It must not be changed.
var ok = &Result{}

// Write is a request of a partition leader to store the state of its records.
type Write struct {
	StateEpoch, LeaderEpoch int32
	Start                   int64 // -1: unchanged
	Complete                int32 // -1: not known
	Batches                 []Batch
}

// State is the reply to Read. Batches belongs to the caller.
type State struct {
	Result
	StateEpoch int32
	Start      int64
	Batches    []Batch
}

// Summary is the reply to Summarize.
type Summary struct {
	Result
	StateEpoch, LeaderEpoch int32
	Start                   int64
	Complete                int32
}

func (m *Machine) reply(to coordinator.Token, response any) coordinator.Effects {
	m.effects.Replies = append(m.effects.Replies, coordinator.Reply{To: to, Response: response})
	return m.effects
}

// findState returns the id of a share partition and its state, or nil if there is none.
func (m *Machine) findState(k *Key) (string, *state) {
	var scratch [256]byte
	id := appendID(scratch[:0], k)
	return string(id), m.states[string(id)]
}

// checkRequest checks the fields that all requests have.
func (m *Machine) checkRequest(k *Key, leaderEpoch, stateEpoch int32) Result {
	switch {
	case k.Partition < 0:
		return Result{protocol.InvalidRequest, "The partition id cannot be a negative number."}
	case leaderEpoch < 0:
		return Result{protocol.InvalidRequest, "The leader epoch cannot be a negative number."}
	case stateEpoch < 0:
		return Result{protocol.InvalidRequest, "The state epoch cannot be a negative number."}
	}
	return Result{}
}

// checkExists returns an error if the metadata does not contain the partition.
func (m *Machine) checkExists(k *Key) Result {
	if k.Partition >= m.partitionCount(k.Topic) {
		return Result{Code: protocol.UnknownTopicOrPartition}
	}
	return Result{}
}

// Initialize creates or replaces the state of a share partition. Delivery starts at the offset
// start. If start is -1, the partition leader chooses the offset by share.auto.offset.reset. The
// reply is a *Result.
func (m *Machine) Initialize(
	now int64, t coordinator.Token, k *Key, stateEpoch int32, start int64,
) coordinator.Effects {
	m.startOperation()
	r := m.checkRequest(k, 0, stateEpoch)
	id, s := m.findState(k)
	if r.Code == protocol.None && s != nil && s.stateEpoch > stateEpoch {
		r.Code = protocol.FencedStateEpoch
	}
	if r.Code == protocol.None {
		r = m.checkExists(k)
	}
	if r.Code != protocol.None {
		return m.reply(t, &r)
	}
	next := state{
		stateEpoch:    stateEpoch,
		leaderEpoch:   0,
		startOffset:   start,
		completeCount: -1,
		createdAt:     now,
		writtenAt:     now,
	}
	if start != -1 {
		next.completeCount = 0
	}
	if s != nil {
		next.snapshotEpoch = s.snapshotEpoch + 1
	}
	m.addSnapshot(id, &next)
	return m.reply(t, ok)
}

// Write stores the state that the leader reports. The reply is a *Result.
func (m *Machine) Write(now int64, t coordinator.Token, key *Key, w *Write) coordinator.Effects {
	m.startOperation()
	r := m.checkRequest(key, w.LeaderEpoch, w.StateEpoch)
	id, s := m.findOrReplace(key, w.LeaderEpoch)
	switch {
	case r.Code != protocol.None:
	case s == nil:
		r = Result{
			protocol.InvalidRequest,
			"Write operation on uninitialized share partition not allowed.",
		}
	case s.leaderEpoch > w.LeaderEpoch:
		r.Code = protocol.FencedLeaderEpoch
	case s.stateEpoch > w.StateEpoch:
		r.Code = protocol.FencedStateEpoch
	case m.limited(id, s) != s: // the leader has not read the state since the recovery
		r.Code = protocol.FencedLeaderEpoch
	default:
		r = m.checkExists(key)
	}
	if r.Code != protocol.None {
		return m.reply(t, &r)
	}
	m.addUpdate(now, id, s, w)
	return m.reply(t, ok)
}

// addUpdate adds an update record. After share.coordinator.snapshot.update.records.per.snapshot
// update records it adds a snapshot instead.
func (m *Machine) addUpdate(now int64, id string, s *state, w *Write) {
	start := max(w.Start, s.startOffset)
	complete := w.Complete
	switch {
	case w.Start == s.startOffset:
		complete = max(complete, s.completeCount)
	case w.Start < s.startOffset:
		complete = s.completeCount
	}
	m.newBatches = append(m.newBatches[:0], w.Batches...)
	if s.updates < m.cfg.UpdatesPerSnapshot {
		m.oldBatches = mergeBatches(m.oldBatches[:0], nil, m.newBatches, start)
		u := update{
			snapshotEpoch: s.snapshotEpoch,
			leaderEpoch:   s.leaderEpoch,
			startOffset:   start,
			completeCount: complete,
		}
		m.addRecord(typeUpdate, id, func(b []byte) []byte { return u.append(b, m.oldBatches) })
		return
	}
	next := *s
	next.snapshotEpoch = s.snapshotEpoch + 1
	next.startOffset = start
	next.completeCount = complete
	next.createdAt = now
	next.writtenAt = now
	next.batches = mergeBatches(nil, slices.Clone(s.batches), m.newBatches, start)
	m.addSnapshot(id, &next)
}

// Read returns the state of a share partition to its leader. From then on, writes of earlier
// leaders are refused. The reply is a *State.
func (m *Machine) Read(
	now int64, t coordinator.Token, k *Key, leaderEpoch int32,
) coordinator.Effects {
	m.startOperation()
	r := m.checkRequest(k, leaderEpoch, 0)
	id, s := m.findOrReplace(k, -1)
	switch {
	case r.Code != protocol.None:
	case s == nil:
		r = Result{
			protocol.InvalidRequest, "Read operation on uninitialized share partition not allowed.",
		}
	case s.leaderEpoch > leaderEpoch:
		r.Code = protocol.FencedLeaderEpoch
	default:
		r = m.checkExists(k)
	}
	if r.Code != protocol.None {
		return m.reply(t, &State{Result: r})
	}
	stored := s
	if s = m.limited(id, s); s == nil {
		return m.reply(t, &State{Result: Result{Code: protocol.CoordinatorLoadInProgress}})
	}
	resp := &State{
		StateEpoch: s.stateEpoch,
		Start:      s.startOffset,
		Batches:    append([]Batch(nil), s.batches...),
	}
	if s.leaderEpoch != leaderEpoch || s != stored {
		fence := *s
		fence.leaderEpoch = leaderEpoch
		if s != stored { // only a snapshot can move the start offset back
			fence.updates = m.cfg.UpdatesPerSnapshot
		}
		m.addUpdate(now, id, &fence, &Write{Start: s.startOffset, Complete: s.completeCount})
	}
	return m.reply(t, resp)
}

// Summarize returns the progress of a share partition. The reply is a *Summary.
func (m *Machine) Summarize(_ int64, t coordinator.Token, k *Key) coordinator.Effects {
	m.startOperation()
	r := m.checkRequest(k, 0, 0)
	if r.Code == protocol.None {
		r = m.checkExists(k)
	}
	if r.Code != protocol.None {
		return m.reply(t, &Summary{Result: r, Complete: -1})
	}
	if id, s := m.findState(k); s != nil {
		if s = m.limited(id, s); s == nil {
			return m.reply(t, &Summary{Result: Result{Code: protocol.CoordinatorLoadInProgress}, Complete: -1})
		}
		return m.reply(t, &Summary{
			StateEpoch:  s.stateEpoch,
			LeaderEpoch: s.leaderEpoch,
			Start:       s.startOffset,
			Complete:    s.completeCount,
		})
	}
	return m.reply(t, &Summary{Start: -1, Complete: -1})
}

// Delete removes the state of a share partition. The reply is a *Result.
func (m *Machine) Delete(_ int64, t coordinator.Token, k *Key) coordinator.Effects {
	m.startOperation()
	r := m.checkRequest(k, 0, 0)
	if r.Code == protocol.None {
		r = m.checkExists(k)
	}
	if r.Code != protocol.None {
		return m.reply(t, &r)
	}
	if id, s := m.findState(k); s != nil {
		m.deleteState(id)
	}
	return m.reply(t, ok)
}
