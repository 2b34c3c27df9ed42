package replica

import (
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/protocol"
	"weir/wal"
)

// Copyable is a partition of which this broker can make copies elsewhere.
type Copyable struct {
	Config      *config.Topic
	IsLeader    bool
	LeaderEpoch int32
	Start, End  int64 // of the log
	// Stable is the offset up to which all records are committed, and all transactions have ended.
	Stable int64
	// Epochs are the leader epochs of the log, in rising order.
	Epochs []partition.EpochStart
	Log    *wal.Log
	// ProducerExpireMs is producer.id.expiration.ms.
	ProducerExpireMs int64
	// ProducerLimit bounds an earlier state of the log. It is nil without a memory limit.
	ProducerLimit partition.ProducerLimit
}

// BytesFrom estimates the size of the log from an offset to its end.
func (c *Copyable) BytesFrom(offset int64) int64 { return c.Log.Bytes(offset, c.End) }

// Copyable returns what can be copied of a partition. The log can be used without a lock.
func (m *Manager) Copyable(id partition.ID) (c Copyable, code protocol.Code) {
	code, _ = m.withReplica(id, func(r *replica) {
		log, ok := r.log.(*wal.Log)
		if !ok {
			return // a test has its logs in memory
		}
		leader, epoch := r.p.Leader()
		c = Copyable{
			Config:           r.topic.cfg,
			IsLeader:         leader == m.cfg.NodeID,
			LeaderEpoch:      epoch,
			Start:            log.Start(),
			End:              log.End(),
			Stable:           r.p.Decided(),
			Epochs:           slices.Clone(r.p.Epochs()),
			Log:              log,
			ProducerExpireMs: m.settings.Load().ProducerExpireMs,
			ProducerLimit:    r.limitForCopies(),
		}
	})
	return c, code
}

// Copied tells the manager that more of a partition is copied, so that retention may delete more of
// the log.
func (m *Manager) Copied(id partition.ID) {
	if r := m.replicas.get(id); r != nil {
		r.mu.Lock()
		r.retainAtMs = 0
		r.mu.Unlock()
	}
}
