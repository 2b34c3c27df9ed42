package sim

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/partition/memlog"
	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// replica is a partition on a broker. It does for the partition what broker/internal/replication/replica does in a real
// broker.
type replica struct {
	b         *broker
	id        partition.ID
	partition *partition.Partition
	integrity partition.Integrity
	log       *memlog.Log
	fetchID   int64 // identifies the current fetch; answers to earlier fetches are ignored. 0: none
	changes   int   // counts truncations, damage and repairs, which end a repair in progress
	isBlocked bool  // has postponed a truncation since the last attempt to repair it
	isMarked  bool  // wal.HintShortened, which the next checkpoint saves
}

var settings = partition.Settings{ReplicaLagMs: 300, ProducerExpireMs: -1, SnapshotBytes: 4 << 10}

// openReplica returns a partition on this broker. It loads the partition on first use.
func (b *broker) openReplica(t *controller.Topic, id partition.ID) *replica {
	if r := b.replicas[id]; r != nil {
		return r
	}
	return b.loadReplica(t, id, partition.Integrity{})
}

// loadReplica loads a partition. integrity is that of its previous load in this incarnation, if any.
func (b *broker) loadReplica(t *controller.Topic, id partition.ID, integrity partition.Integrity) *replica {
	l := b.logs[id]
	if l == nil {
		l = &memlog.Log{}
		b.logs[id] = l
	}
	layers := config.Layers{Topic: b.img.Config(controller.TopicConfig, t.Name)}
	r := &replica{b: b, id: id, log: l, integrity: integrity}
	r.partition = partition.New(id, b.id, l, layers.TopicConfig(), &settings, b)
	hw, ok := b.checkpoints[id]
	if !ok {
		hw = -1
	}
	if err := r.partition.Load(hw); err != nil {
		b.w.fail("broker %d cannot load %s: %w", b.id, b.w.partitionName(id), err)
	}
	r.partition.RestoreCompactedByAll(b.compactedByAll[id])
	r.partition.RestoreCleanBelow(b.cleanBelow[id])
	r.partition.SetCompacted(l.Compacted())
	r.loadIntegrity(hw)
	b.replicas[id] = r
	return r
}

// carryOut carries out the effects of a step.
func (r *replica) carryOut(e *partition.Effects) {
	b := r.b
	if e.Cut {
		r.changes++
		r.integrity.Rebuilt(r.standing(), r.damage())
	}
	if e.Snapshot {
		if err := r.partition.SaveSnapshot(); err != nil {
			b.w.fail("snapshot: %w", err)
		}
	}
	if e.HWMoved {
		b.w.checker.checkHighWatermark(r)
	}
	if e.SyncUpTo > 0 {
		b.afterSync(r.syncLog)
	}
	if e.Alter != nil {
		r.proposeISR(e.Alter)
	}
	for _, w := range e.Wake {
		w.Wake()
	}
	for _, d := range e.Done {
		d.To.Complete(d.Code)
	}
}

// syncTime returns how long a sync takes. Some take long, as if the disk were busy.
func (w *World) syncTime() int64 {
	if w.chance(50) {
		return w.randomBetween(0, 150)
	}
	return w.randomBetween(0, 3)
}

func (r *replica) syncLog() {
	if r.log.Synced() == r.log.End() {
		return
	}
	if err := r.log.Sync(); err != nil {
		r.b.w.fail("sync: %w", err)
	}
	var e partition.Effects
	r.partition.Synced(r.b.w.now, &e)
	r.carryOut(&e)
}

// checkpoint saves what a restart cannot derive from the log.
func (r *replica) checkpoint() {
	r.b.checkpoints[r.id] = r.partition.HighWatermark()
	r.b.compactedByAll[r.id] = r.partition.CompactedByAll()
	r.b.cleanBelow[r.id] = r.partition.CleanBelow()
	r.b.marked[r.id] = r.isMarked
}

// proposeISR asks the quorum to change the in-sync replicas. It repeats the request until it gets
// an answer.
func (r *replica) proposeISR(p *partition.Proposal) {
	b := r.b
	if b.replicas[r.id] != r {
		return
	}
	answered := false
	q := kmsg.NewPtrAlterPartitionRequest()
	q.Version = 3
	q.BrokerID = b.id
	q.BrokerEpoch = b.epoch
	part := kmsg.NewAlterPartitionRequestTopicPartition()
	part.Partition = p.ID.Partition
	part.LeaderEpoch = p.LeaderEpoch
	part.PartitionEpoch = p.PartitionEpoch
	if p.Recovering {
		part.LeaderRecoveryState = 1
	}
	for _, member := range p.ISR {
		part.NewEpochISR = append(part.NewEpochISR,
			kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: member.ID, BrokerEpoch: member.Epoch})
	}
	q.Topics = []kmsg.AlterPartitionRequestTopic{{
		TopicID:    p.ID.Topic,
		Partitions: []kmsg.AlterPartitionRequestTopicPartition{part},
	}}
	// When the quorum refuses a proposal, the leader goes on without it, as in Kafka. An earlier
	// copy of the proposal must not arrive after that.
	b.submitWhile(func() bool { return !answered }, q, func(resp kmsg.Response) {
		response := resp.(*kmsg.AlterPartitionResponse)
		if answered || response.ErrorCode != 0 {
			return
		}
		answered = true
		one := response.Topics[0].Partitions[0]
		var effects partition.Effects
		r.partition.AlterAnswered(b.w.now, p,
			&partition.Answer{
				Code:           protocol.Code(one.ErrorCode),
				LeaderEpoch:    one.LeaderEpoch,
				PartitionEpoch: one.PartitionEpoch,
				ISR:            one.ISR,
				Recovering:     one.LeaderRecoveryState == 1,
			}, &effects)
		if effects.Alter != nil { // wait before the next proposal
			again := effects.Alter
			effects.Alter = nil
			b.schedule(50, func() { r.proposeISR(again) })
		}
		r.carryOut(&effects)
	})
	b.schedule(b.w.randomBetween(150, 400), func() {
		if !answered {
			answered = true // ignore a late answer
			r.proposeISR(p)
		}
	})
}

// appendAsLeader appends a batch as the leader. It completes to, unless to is nil, once the batch
// is acknowledged or refused.
func (r *replica) appendAsLeader(a *partition.Append, to partition.Completer) partition.Appended {
	h := record.Batch(a.Records)
	a.Set = record.Set{
		Next:               h.NextOffset(),
		MaxTimestamp:       h.MaxTimestamp(),
		MaxTimestampOffset: h.LastOffset(),
		LeaderEpoch:        -1,
		Records:            h.Count(),
	}
	var effects partition.Effects
	var out partition.Appended
	done := r.b.rejectWrites(r.log)
	r.partition.AppendAsLeader(r.b.w.now, a, &out, &effects)
	done()
	if out.Code == protocol.None {
		_, epoch := r.partition.Leader()
		r.b.w.checker.checkLeader(r.id, epoch, r.b.id)
	}
	switch {
	case to == nil:
	case out.Code == protocol.None && (out.WaitHW || out.WaitSync):
		r.partition.Await(&out, to)
	default:
		defer to.Complete(out.Code)
	}
	r.carryOut(&effects)
	return out
}

// completer implements partition.Completer.
type completer func(protocol.Code)

func (c completer) Complete(code protocol.Code) { c(code) }

// waker implements partition.Waiter.
type waker struct{ wake func() }

func (w *waker) Wake() { w.wake() }
