package partition

import (
	"fmt"

	"weir/config"
	"weir/protocol"
)

// Settings are the broker settings that partitions need. They are shared and immutable.
type Settings struct {
	ReplicaLagMs int64 // replica.lag.time.max.ms
	// ProducerExpireMs is producer.id.expiration.ms, for ExpireProducers.
	ProducerExpireMs int64
	SnapshotBytes    int64 // how many bytes are appended between two snapshots; 0 means 32 MiB
}

const defaultSnapshotBytes = 32 << 20

// Partition is the replica of a partition on this broker. Its methods are steps: they change the
// state, read and write the log, and add to Effects. They must not be called concurrently. The
// argument nowMs is the current time in milliseconds since 1970.
//
// The leader epochs and the producers are hard state, which can be rebuilt from the log. All other
// state is lost at a restart.
type Partition struct {
	history
	members
	waiters
	role
	compaction

	id            ID
	topic         *config.Topic
	settings      *Settings
	subscribers   *subscribers // nil until the first subscription
	highWatermark int64
	added         addedCopy
	forgotten     EpochEnd // the epoch at a damaged end, which a reload has lost; see Integrity
}

// New returns a partition with the given log. Load must be called next. topic and settings are
// shared and immutable. brokers may be nil if there are no other brokers.
func New(
	id ID, self int32, log Log, topic *config.Topic, settings *Settings, brokers Brokers,
) *Partition {
	p := &Partition{
		history:  history{hardState: hardState{log: log}},
		members:  members{self: self, brokers: brokers},
		role:     role{leaderID: -1, leaderEpoch: -1, partitionEpoch: -1, epochStartOffset: -1},
		id:       id,
		topic:    topic,
		settings: settings,
	}
	p.producers.clear()
	return p
}

// Load rebuilds the hard state from the newest snapshot and the batch headers after it. hw is the
// high watermark of the last checkpoint, or -1. Expired producers are removed by the next Tick.
// After an error, which is the log's, the partition must not be used.
func (p *Partition) Load(hw int64) error {
	if err := p.rebuild(); err != nil {
		return err
	}
	p.expected = EpochEnd{} // a truncation would outdate it
	p.highWatermark = min(max(hw, p.log.Start()), p.log.End())
	p.producers.ended.dropReplicated(p.highWatermark)
	return nil
}

// HighWatermark returns the offset up to which all in-sync replicas have the log.
func (p *Partition) HighWatermark() int64 { return p.highWatermark }

// LastStable returns the last stable offset, which limits reads with read_committed. It is not below
// the log start offset. It is below the local log while a transaction that began in the remote log is
// unstable, as after a start on Kafka's segments.
func (p *Partition) LastStable() int64 {
	if u := p.producers.firstUnstable(); u >= 0 && u < p.highWatermark {
		return p.firstKept(u)
	}
	return p.highWatermark
}

// Replicas returns the number of replicas, including the leader. It returns 0 on a follower.
func (p *Partition) Replicas() int {
	if !p.isLeader {
		return 0
	}
	return len(p.followers) + 1
}

// Configure applies a changed configuration of the topic, and changed settings.
func (p *Partition) Configure(nowMs int64, t *config.Topic, s *Settings, e *Effects) {
	p.settings = s
	if p.topic == t {
		return
	}
	if old := p.topic; old.SegmentBytes != t.SegmentBytes || old.SegmentMs != t.SegmentMs ||
		old.SegmentJitterMs != t.SegmentJitterMs ||
		old.CleanupCompact != t.CleanupCompact || old.MaxCompactionLagMs != t.MaxCompactionLagMs {
		e.Policy = true
	}
	followed := p.topic.Follows
	p.topic = t
	if followed && !t.Follows && p.isLeader {
		p.startEpoch(e)
	}
	p.requestSync(e)
	p.advanceHighWatermark(nowMs, e)
}

// Tick removes lagging followers from the ISR. Call it on leaders with followers every half of
// replica.lag.time.max.ms.
func (p *Partition) Tick(nowMs int64, e *Effects) {
	if p.failure != protocol.None {
		return
	}
	p.proposeSmallerISR(nowMs, e)
	p.advanceHighWatermark(nowMs, e)
}

// NeedsTick reports whether Tick may have work to do, now or later, if no other step comes first.
func (p *Partition) NeedsTick() bool {
	if p.Replicas() <= 1 || p.failure != protocol.None {
		return false
	}
	end := p.log.End()
	for _, id := range p.isr.committed {
		if f := p.follower(id); id != p.self && (f == nil || f.end != end) {
			return true
		}
	}
	return p.highWatermark < end || len(p.produces) > 0
}

// Fail completes all waiting requests with code, and makes all later ones fail with it. The
// partition cannot be used again. When the log directory is back, create a new one.
func (p *Partition) Fail(code protocol.Code, e *Effects) {
	p.failure = code
	p.failAll(code, e)
	p.wakeAll(e)
	if p.subscribers != nil { // the caller may drop p without calling Notify
		for i := range p.subscribers.byIsolation {
			p.notifyReaders(Isolation(i), true, e)
		}
	}
}

// Stop ends the partition because its topic was deleted or this broker is no longer one of its
// replicas.
func (p *Partition) Stop(code protocol.Code, e *Effects) {
	p.isLeader = false
	p.followers = nil
	p.epochStartOffset = -1
	p.Fail(code, e)
}

// String describes the partition for messages.
func (p *Partition) String() string {
	return fmt.Sprintf("%v-%d leader %d epoch %d.%d log %d..%d hw %d", p.id.Topic, p.id.Partition,
		p.leaderID, p.leaderEpoch, p.partitionEpoch, p.LogStart(), p.log.End(), p.highWatermark)
}
