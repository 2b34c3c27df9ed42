package share

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	coordinator "weir/broker/internal/coordinator/share"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share/inflight"
	"weir/internal/sys/budget"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// Replicas are the partitions of this broker.
type Replicas interface {
	Read(id partition.ID, q *partition.ReadRequest, r *partition.ReadResult)
	ReadOlder(ctx context.Context, reads []partition.OlderRead, limit func() int32)
	Available(id partition.ID, offset int64, i partition.Isolation, epoch int32, onlyLeader bool) int64
	Watch(id partition.ID, offset int64, i partition.Isolation, w partition.Waiter)
	Unwatch(id partition.ID, w partition.Waiter)
	ListOffset(id partition.ID, timestampMs int64, i partition.Isolation, leaderEpoch int32,
		onlyLeader bool) partition.OffsetResult
	ListOlder(ctx context.Context, id partition.ID, timestampMs int64, i partition.Isolation,
		leaderEpoch int32, onlyLeader bool) partition.OffsetResult
}

// Store sends requests to the share coordinator, which may be on another broker. Its methods call
// done once, possibly before they return. Write may use w until it calls done.
type Store interface {
	Read(k *coordinator.Key, leaderEpoch int32, done func(*coordinator.State))
	Write(k *coordinator.Key, w *coordinator.Write, done func(*coordinator.Result))
}

// DeadLetters copies records to the dead-letter topic of a group. Copy calls done when the records
// are copied, or when the copy has failed for good.
type DeadLetters interface {
	Copy(d *DeadLetter, done func())
}

// DeadLetter is a range of records that are not delivered again.
type DeadLetter struct {
	Group    string
	ID       partition.ID
	First    int64
	Last     int64
	Count    int16
	Rejected bool // by a member; otherwise they were delivered too often
}

// GroupConfig has the settings of one group.
type GroupConfig struct {
	inflight.Config
	Isolation partition.Isolation
	// ResetMs is the timestamp at which a new group starts to read, or one of the special
	// timestamps of ListOffsets. If ResetAgo is set, it is a duration before the present time.
	ResetMs  int64
	ResetAgo bool
}

// Config configures a Manager.
type Config struct {
	Replicas    Replicas
	Store       Store
	DeadLetters DeadLetters // may be nil
	// LeaderEpoch returns the leader epoch of a partition that this broker leads, or an error code.
	LeaderEpoch func(id partition.ID) (int32, protocol.Code)
	Group       func(id string) *GroupConfig
	MaxSessions int          // group.share.max.share.sessions
	Memory      *budget.Pool // for sessions; may be nil
	Log         *slog.Logger
	Now         func() time.Time
	// WasReset reports whether the cluster has ever been reset. It may be nil.
	WasReset func() bool
}

// partitionKey identifies a share partition.
type partitionKey struct {
	group string
	id    partition.ID
}

// Manager manages the share partitions and the share sessions of this broker. It is safe for
// concurrent use.
type Manager struct {
	cfg     Config
	configs atomic.Pointer[sync.Map] // *GroupConfig by group

	mu            sync.Mutex
	partitions    map[partitionKey]*sharePartition
	sessions      map[sessionKey]*Session
	requests      uint64         // counts the calls of Fetch.Begin
	sessionCounts map[string]int // number of sessions by group
	// remembered is the number of partitions in all sessions, and rememberedLimit is its limit.
	remembered, rememberedLimit int
	memory                      budget.Lease // of all sessions
	closed                      bool
	sessionRoom                 chan struct{} // has an element if there may be room for a session
}

// New returns a manager without partitions and sessions.
func New(cfg Config) *Manager {
	if cfg.Memory == nil {
		cfg.Memory = budget.NewPool("sessions", budget.Unlimited, "")
	}
	m := &Manager{
		memory:          cfg.Memory.Empty(),
		cfg:             cfg,
		partitions:      map[partitionKey]*sharePartition{},
		sessions:        map[sessionKey]*Session{},
		sessionCounts:   map[string]int{},
		rememberedLimit: maxRemembered,
		sessionRoom:     make(chan struct{}, 1),
	}
	m.configs.Store(new(sync.Map))
	return m
}

// SettingsChanged makes the manager read the settings of the groups again.
func (m *Manager) SettingsChanged() { m.configs.Store(new(sync.Map)) }

// Config returns the settings of a group.
func (m *Manager) Config(group string) *GroupConfig {
	all := m.configs.Load()
	if c, ok := all.Load(group); ok {
		return c.(*GroupConfig)
	}
	c := m.cfg.Group(group)
	m.mu.Lock()
	known := m.sessionCounts[group] > 0 // otherwise requests could fill the map
	m.mu.Unlock()
	if known {
		all.Store(group, c)
	}
	return c
}

// nowMs returns the time for acquisition locks, which must not end early or late when the system
// clock is set.
func (m *Manager) nowMs() int64 { return steady.Ms(m.cfg.Now()) }

// openPartition returns a share partition. If the broker does not have it yet, openPartition starts
// to load its state, and the returned share partition is still loading.
func (m *Manager) openPartition(k partitionKey) (*sharePartition, protocol.Code) {
	m.mu.Lock()
	s := m.partitions[k]
	m.mu.Unlock()
	if s != nil {
		return s, protocol.None
	}
	epoch, code := m.cfg.LeaderEpoch(k.id)
	if code != protocol.None {
		return nil, code
	}
	m.mu.Lock()
	if s = m.partitions[k]; s != nil || m.closed {
		m.mu.Unlock()
		return s, protocol.None
	}
	s = &sharePartition{manager: m, key: k, beyondEnd: -1}
	s.leaderEpoch.Store(epoch)
	m.partitions[k] = s
	m.mu.Unlock()
	s.loadState()
	return s, protocol.None
}

// findPartition returns a share partition, or nil if the broker does not have it.
func (m *Manager) findPartition(k partitionKey) *sharePartition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.partitions[k]
}

// removePartition removes a share partition from memory. The broker loads its state again when a
// member needs it.
func (m *Manager) removePartition(s *sharePartition, code protocol.Code) {
	m.mu.Lock()
	if m.partitions[s.key] == s {
		delete(m.partitions, s.key)
	}
	m.mu.Unlock()
	s.fence(code)
}

// LeadersChanged removes the share partitions of all partitions whose leader has changed. If this
// broker still leads a partition in the next epoch, no other broker has led it in between: the
// partition has lost a replica, and its members keep their records.
func (m *Manager) LeadersChanged() {
	m.removePartitions(func(s *sharePartition) bool {
		epoch, code := m.cfg.LeaderEpoch(s.key.id)
		if code != protocol.None {
			return true
		}
		old := s.leaderEpoch.Load()
		if epoch == old+1 {
			s.leaderEpoch.Store(epoch)
		}
		return epoch != old && epoch != old+1
	})
}

// Reload removes all share partitions from memory. The broker loads their state again when a member
// needs them.
func (m *Manager) Reload() { m.removePartitions(func(*sharePartition) bool { return true }) }

// removePartitions removes the share partitions for which matches returns true, all at the same
// moment. The manager's lock is held during the calls of matches.
func (m *Manager) removePartitions(matches func(*sharePartition) bool) {
	var gone []*sharePartition
	m.mu.Lock()
	for k, s := range m.partitions {
		if matches(s) {
			gone = append(gone, s)
			delete(m.partitions, k)
		}
	}
	m.mu.Unlock()
	for _, s := range gone {
		s.fence(protocol.NotLeaderOrFollower)
	}
}

// Close removes all share partitions. Later requests do not load them again.
func (m *Manager) Close() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.Reload()
}
