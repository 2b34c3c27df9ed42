package txn

import (
	"slices"

	"weir/broker/internal/coordinator"
)

// Kinds of timers. The machine has one timer of each kind.
const (
	timerAbort   uint8 = iota // aborts transactions that have timed out or lost records
	timerExpire               // removes transactional ids that have expired
	timerMarkers              // sends markers again
	timerIDs                  // continues requests that wait for producer ids
)

// Machine coordinates the transactional ids of one partition of __transaction_state. Most
// operations have the name of their API key. The machine may keep a request. The caller owns the
// response. The slices of Effects are valid until the next operation.
type Machine struct {
	cfg      *Config
	metadata Metadata
	losses   Losses
	epoch    int32 // leader epoch of the partition, which is the epoch of the coordinator
	txns     map[string]*txn

	names  map[string]string // topic names, so that transactions share their strings
	wanted []partition       // scratch

	lastRound     uint64
	retries       []*txn // transactions whose markers must be sent again (soft state)
	retryTimerSet bool   // timerMarkers is set
	ids           producerIDs

	step step
}

var _ coordinator.Machine = (*Machine)(nil)

// New returns a machine without transactional ids. Its epoch is the leader epoch of the partition.
// Brokers refuse the markers of an older epoch.
func New(cfg *Config, md Metadata, epoch int32) *Machine {
	return &Machine{
		cfg:      cfg,
		metadata: md,
		epoch:    epoch,
		txns:     map[string]*txn{},
		names:    map[string]string{},
	}
}

// SetConfig applies changed settings and the level of the feature. It does not change timers that
// are already set.
func (m *Machine) SetConfig(now int64, cfg *Config) coordinator.Effects {
	m.cfg = cfg
	return m.startStep(now).effects
}

// MetadataChanged applies new metadata. Markers that wait for a leader are tried again.
func (m *Machine) MetadataChanged(now int64, md Metadata) coordinator.Effects {
	s := m.startStep(now)
	m.metadata = md
	if len(m.retries) > 0 {
		s.setTimer(timerMarkers, now)
	}
	return s.effects
}

// sortedIDs returns the transactional ids that match. They are sorted, so that the order of
// the log does not depend on that of a map.
func (m *Machine) sortedIDs(matches func(t *txn) bool) []string {
	var ids []string
	for id, t := range m.txns {
		if matches(t) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Elected sends the markers of transactions whose outcome is decided, and sets the timers.
func (m *Machine) Elected(now int64) coordinator.Effects {
	s := m.startStep(now)
	for _, id := range m.sortedIDs(func(t *txn) bool { return t.state.isPreparing() }) {
		t := m.txns[id]
		t.startMarks(m, m.resumedPartitions(t))
		s.retryMarkersAt(t, now)
	}
	abortAt := now + m.cfg.AbortCheckMs
	for _, t := range m.txns {
		if t.startedAt > now {
			t.futureStart, t.aheadMs = t.startedAt, t.startedAt-now
		}
		if m.isIncomplete(t) {
			abortAt = now
		}
	}
	s.setTimer(timerAbort, abortAt)
	s.setTimer(timerExpire, now+m.cfg.ExpirationCheckMs)
	return s.effects
}

// Resigned returns no replies. The runtime tells the clients that this broker is no longer the
// coordinator.
func (m *Machine) Resigned(int64) []coordinator.Reply { return nil }

// Expired handles a timer.
func (m *Machine) Expired(now int64, k coordinator.TimerKey) coordinator.Effects {
	s := m.startStep(now)
	switch k.Kind {
	case timerAbort:
		s.abortFailed()
	case timerExpire:
		s.removeExpired()
	case timerMarkers:
		s.retryMarkers()
	case timerIDs:
		s.runWaiting()
	}
	s.sendAllMarkers()
	return s.effects
}

// Answered handles a WriteTxnMarkers response, or new producer ids.
func (m *Machine) Answered(now int64, key, answer any, err error) coordinator.Effects {
	s := m.startStep(now)
	switch k := key.(type) {
	case *markersRequest:
		s.handleResponse(k, answer, err)
	case idsKey:
		s.handleIDs(answer, err)
	}
	s.sendAllMarkers()
	return s.effects
}

// Replay applies one record. Only this method changes hard state.
func (m *Machine) Replay(at coordinator.Position, r coordinator.Record) error {
	id, err := decodeKey(r.Key)
	if err != nil {
		return err
	}
	if r.Value == nil {
		delete(m.txns, string(id))
		return nil
	}
	v, err := decodeValue(r.Value, m.wanted[:0], m.shareName)
	if err != nil {
		return err
	}
	if m.wanted = v.partitions[:0]; cap(m.wanted) > maxScratch {
		m.wanted = nil
	}
	t := m.txns[string(id)]
	if t == nil {
		t = &txn{id: string(id), lastEpoch: -1}
		m.txns[t.id] = t
	}
	parts := append(t.partitions[:0], v.partitions...)
	if !v.state.isPreparing() {
		t.marks = t.marks[:0]
		t.unmarked = 0
		t.fenced = false
		if len(parts) == 0 && (cap(parts) > maxKeptPartitions || v.state == empty) {
			parts = nil
		}
		if cap(t.marks) > maxKeptPartitions || v.state == empty {
			t.marks = nil
		}
	}
	v.partitions = parts
	t.value, t.writtenIn = v, at.LeaderEpoch
	return nil
}

// maxScratch is the largest number of partitions for which the machine keeps memory between
// operations.
const maxScratch = 1024

// ReplayMarker does nothing, because __transaction_state contains no transactions.
func (m *Machine) ReplayMarker(coordinator.Position, bool) {}

// maxNames limits the number of shared topic names. When it is reached, the map is cleared, and
// existing transactions keep their strings.
const maxNames = 4096

// shareName returns the topic as a string that all transactions share.
func (m *Machine) shareName(topic []byte) string {
	if s, ok := m.names[string(topic)]; ok {
		return s
	}
	if len(m.names) >= maxNames {
		clear(m.names)
	}
	s := string(topic)
	m.names[s] = s
	return s
}

// abortFailed aborts transactions that have exceeded their time-out, or may have lost records.
func (s *step) abortFailed() {
	m := s.machine
	for _, id := range m.sortedIDs(func(t *txn) bool { return t.timedOut(s.now) || m.isIncomplete(t) }) {
		if s.isFull() {
			s.setTimer(timerAbort, s.now)
			return
		}
		t := m.txns[id]
		if !s.abortTxn(t) {
			break // there is no producer id: the next check tries again
		}
		if m.isIncomplete(t) {
			m.losses.OnAbort(id)
		}
	}
	s.setTimer(timerAbort, s.now+m.cfg.AbortCheckMs)
}

// removeExpired removes transactional ids that have not been used for
// transactional.id.expiration.ms.
func (s *step) removeExpired() {
	for _, id := range s.machine.sortedIDs(func(t *txn) bool {
		return t.isExpired(s.now, s.machine.cfg.ExpirationMs)
	}) {
		if s.isFull() {
			s.setTimer(timerExpire, s.now)
			return
		}
		s.deleteID(id)
	}
	s.setTimer(timerExpire, s.now+s.machine.cfg.ExpirationCheckMs)
}
