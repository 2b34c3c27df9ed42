package sim

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/partition/memlog"
	"weir/controller"
	"weir/internal/report/reach"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// broker is a broker with all of its incarnations. Its metadata survives a crash. How much of its
// logs survives depends on the Options.
type broker struct {
	w         *World
	id        int32
	logs      map[partition.ID]*memlog.Log
	img       *controller.Image
	disk      disk
	nextBatch int // index of the next batch in the quorum's log

	up          bool
	incarnation int   // number of the incarnation; calls that an earlier one planned are dropped
	epoch       int64 // broker epoch of the registration; -1: not registered
	isCurrent   bool  // this incarnation has had the metadata up to its registration
	hasServed   bool  // see partition.Standing
	leaving     bool  // it has asked the controller for a shutdown
	unclean     bool  // it has crashed and not registered again
	cleanEpoch  int64 // broker epoch at the last clean shutdown or kill; otherwise -1
	replicas    map[partition.ID]*replica
	checkpoints map[partition.ID]int64 // checkpointed high watermarks
	// compactedByAll and cleanBelow are checkpointed together with the high watermark.
	compactedByAll map[partition.ID]int64
	cleanBelow     map[partition.ID]int64
	wasCompacted   map[partition.ID]int64 // how far a log was compacted before it lost its end
	marked         map[partition.ID]bool  // the logs that have wal.HintShortened on disk
	asksForUsage   bool                   // the last response to a heartbeat does
	// Nil until the broker is first unfenced. Until then it answers no requests.
	coordinators *coordinators
}

func newBroker(w *World, id int32) *broker {
	return &broker{
		w:              w,
		id:             id,
		cleanEpoch:     -1,
		logs:           map[partition.ID]*memlog.Log{},
		img:            controller.NewImage(),
		checkpoints:    map[partition.ID]int64{},
		compactedByAll: map[partition.ID]int64{},
		cleanBelow:     map[partition.ID]int64{},
		wasCompacted:   map[partition.ID]int64{},
		marked:         map[partition.ID]bool{},
	}
}

// schedule plans a call of do in ms milliseconds. It is dropped if the broker crashes or stops
// first.
func (b *broker) schedule(ms int64, do func()) {
	life := b.incarnation
	b.w.schedule(ms, func() {
		if b.up && b.incarnation == life {
			do()
		}
	})
}

// submit sends a request to the quorum. The answer is lost if the broker crashes first.
func (b *broker) submit(q kmsg.Request, reply func(kmsg.Response)) {
	b.submitWhile(func() bool { return true }, q, reply)
}

// submitWhile is like submit, but the request is lost if isWaiting returns false when it arrives,
// as if the sender had closed its connection.
func (b *broker) submitWhile(isWaiting func() bool, q kmsg.Request, reply func(kmsg.Response)) {
	life := b.incarnation
	b.w.sendMessage(b.id, 0, func() {
		if !isWaiting() {
			return
		}
		b.w.quorum.submit(q, func(r kmsg.Response) {
			b.w.sendMessage(0, b.id, func() {
				if b.up && b.incarnation == life {
					reply(r)
				}
			})
		})
	})
}

// start begins a new incarnation, unless the broker is running.
func (b *broker) start() {
	if b.up {
		return
	}
	b.incarnation++
	b.up = true
	b.epoch = -1
	b.leaving, b.isCurrent, b.hasServed = false, false, false
	b.coordinators = nil
	b.replicas = map[partition.ID]*replica{}
	b.w.note("broker %d starts, incarnation %d", b.id, b.incarnation)
	for t := range b.img.Topics() {
		b.applyTopic(t)
	}
	b.pollMetadata()
	b.runHeartbeats()
	b.runTimers()
	if b.w.Corruption {
		b.runRepairs()
	}
	if b.w.Compaction {
		b.runCleaner()
	}
}

// crash ends the incarnation. With PowerLoss, unsynced data is lost. With ELR alone, all logs are
// lost, and a broker whose data is still needed does not crash. The quorum hears of half of the
// crashes at once, and of the others by the missing heartbeats.
func (b *broker) crash() {
	forget := b.w.ELR && !b.w.PowerLoss
	if !b.up || forget && (!b.w.quorum.canSpare(b.id) || slices.ContainsFunc(b.w.partitions, b.w.hasRot)) {
		return
	}
	b.w.note("broker %d crashes", b.id)
	b.up = false
	b.unclean = true
	b.cleanEpoch = -1
	if b.w.Corruption && !forget && b.w.chance(500) {
		b.cleanEpoch = b.epoch // only the process was killed
	} else if forget {
		clear(b.logs)
		clear(b.checkpoints)
		clear(b.compactedByAll)
		clear(b.cleanBelow)
		clear(b.marked)
	} else if b.w.PowerLoss {
		for _, l := range b.logs {
			l.Crash()
		}
	}
	if !forget {
		b.damageLogs()
	}
	if epoch := b.epoch; epoch >= 0 && b.w.chance(500) {
		b.w.schedule(b.w.randomBetween(1, 10), func() { b.w.quorum.brokerGone(b.id, epoch) })
	}
}

// beginShutdown begins a controlled shutdown: the broker hands over its leaderships and then stops
// for a while.
func (b *broker) beginShutdown() {
	if b.up {
		b.w.note("broker %d shuts down", b.id)
		b.leaving = true
	}
}

// endShutdown ends a controlled shutdown. No data is lost.
func (b *broker) endShutdown() {
	b.w.note("broker %d stops", b.id)
	b.up = false
	b.cleanEpoch = b.epoch
	for _, l := range b.logs {
		if err := l.Sync(); err != nil {
			b.w.fail("sync: %w", err)
		}
	}
	b.damageLogs()
	b.w.schedule(b.w.randomBetween(5, 500), b.start)
}

// pollMetadata asks the quorum for new batches every 100 ms, because messages with batches may be
// lost.
func (b *broker) pollMetadata() {
	b.schedule(100, b.pollMetadata)
	from := b.nextBatch
	b.w.sendMessage(b.id, 0, func() {
		if log := b.w.quorum.log; from < len(log) {
			b.w.quorum.sendBatches(b, log[from:], from)
		}
	})
}

// applyBatches applies batches of the quorum's log. from is the index of the first.
func (b *broker) applyBatches(batches []committedBatch, from int) {
	if !b.up || from > b.nextBatch || from+len(batches) <= b.nextBatch ||
		b.disk.hung && b.disk.holdsMetadata {
		return
	}
	for _, x := range batches[b.nextBatch-from:] {
		img, d, err := controller.Merge(b.img, x.records, x.offset, x.term)
		if err != nil {
			b.w.fail("broker %d cannot apply metadata: %w", b.id, err)
			return
		}
		b.img = img
		b.nextBatch++
		b.hasServed = b.hasServed || b.isCurrent && img.Active(b.id)
		for i := range d.Topics {
			b.applyTopic(d.Topics[i].Topic)
		}
		if b.coordinators != nil {
			b.coordinators.apply(d)
		}
		b.catchUp()
	}
}

// catchUp gives the replicas their roles when the metadata first contains the broker's registration.
func (b *broker) catchUp() {
	if b.isCurrent || b.epoch < 0 || b.img.Offset < b.epoch {
		return
	}
	b.isCurrent = true
	for t := range b.img.Topics() {
		b.applyTopic(t)
	}
}

// applyTopic applies the metadata of a topic to its partitions on this broker.
func (b *broker) applyTopic(topic *controller.Topic) {
	for n, m := range topic.Partitions {
		id := partition.ID{Topic: topic.ID, Partition: int32(n)}
		if !slices.Contains(m.Replicas, b.id) {
			b.removeReplica(id)
			continue
		}
		r := b.openReplica(topic, id)
		if !b.isCurrent {
			continue
		}
		if _, epoch := r.partition.Leader(); epoch > m.LeaderEpoch {
			b.w.fail("%s: broker %d is in leader epoch %d, but its metadata has the older epoch %d",
				b.w.partitionName(id), b.id, epoch, m.LeaderEpoch)
		}
		var effects partition.Effects
		md := partition.Metadata{
			Leader:         m.Leader,
			LeaderEpoch:    m.LeaderEpoch,
			PartitionEpoch: m.PartitionEpoch,
			Replicas:       m.Replicas,
			ISR:            m.ISR,
			Replacing:      m.IsReplacing(),
			IsAdded:        slices.Contains(m.Adding, b.id),
		}
		if m.Leader == b.id {
			r.fetchID = 0
			r.partition.BecomeLeader(b.w.now, &md, &effects)
		} else if r.partition.BecomeFollower(&md, &effects) && m.Leader >= 0 {
			r.fetchNext(0)
		}
		r.settleIntegrity(&effects)
		r.carryOut(&effects)
	}
}

// removeReplica stops a partition that has moved to other brokers, and deletes its log.
func (b *broker) removeReplica(id partition.ID) {
	if r := b.replicas[id]; r != nil {
		var e partition.Effects
		r.partition.Stop(protocol.NotLeaderOrFollower, &e)
		r.fetchID = 0
		r.carryOut(&e)
	}
	delete(b.replicas, id)
	delete(b.logs, id)
	delete(b.checkpoints, id)
	delete(b.compactedByAll, id)
	delete(b.cleanBelow, id)
	delete(b.marked, id)
	delete(b.wasCompacted, id)
}

// Broker implements partition.Brokers.
func (b *broker) Broker(id int32) (epoch int64, alive, eligible bool) {
	x := b.img.Broker(id)
	if x == nil {
		return -1, false, false
	}
	return x.Epoch, !x.Fenced, !x.Fenced && !x.ShuttingDown
}

// runHeartbeats registers the broker and sends its heartbeats.
func (b *broker) runHeartbeats() {
	pause := int64(100)
	if b.coordinators == nil || b.leaving {
		pause = 20
	}
	b.schedule(pause, b.runHeartbeats)
	if b.epoch < 0 {
		b.register()
		return
	}
	q := kmsg.NewPtrBrokerHeartbeatRequest()
	q.BrokerID = b.id
	q.BrokerEpoch = b.epoch
	q.CurrentMetadataOffset = b.img.Offset
	q.WantShutdown = b.leaving
	b.logReport().AddTo(q)
	b.sickness().AddTo(q)
	b.diskUsage().AddTo(q)
	var probed reach.Report // probes are not simulated, and moves wait for them
	for _, other := range b.img.Brokers() {
		probed.Confirmed = append(probed.Confirmed, other.ID)
	}
	tagged.SetJSON(&q.UnknownTags, protocol.ReachTag, probed)
	b.submit(q, func(r kmsg.Response) {
		a := r.(*kmsg.BrokerHeartbeatResponse)
		switch b.asksForUsage = controller.AsksForDiskUsage(a); {
		case protocol.Code(a.ErrorCode) == protocol.StaleBrokerEpoch:
			b.epoch = -1
		case a.ErrorCode != 0:
		case a.ShouldShutdown:
			b.endShutdown()
		case !a.IsFenced && b.coordinators == nil:
			b.coordinators = newCoordinators(b)
		}
	})
}

func (b *broker) register() {
	q := kmsg.NewPtrBrokerRegistrationRequest()
	q.BrokerID = b.id
	q.ClusterID = clusterID
	q.Rack = b.rack()
	q.IncarnationID = [16]byte{byte(b.id), byte(b.incarnation >> 8), byte(b.incarnation)}
	q.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "P", Host: "h", Port: uint16(b.id)}}
	for _, f := range controller.BrokerFeatures() {
		q.Features = append(q.Features, kmsg.BrokerRegistrationRequestFeature{
			Name:                f.Name,
			MinSupportedVersion: f.Min,
			MaxSupportedVersion: f.Max,
		})
	}
	q.LogDirs = [][16]byte{b.dirID()}
	q.PreviousBrokerEpoch = b.cleanEpoch
	b.submit(q, func(r kmsg.Response) {
		if a := r.(*kmsg.BrokerRegistrationResponse); a.ErrorCode == 0 {
			b.epoch = a.BrokerEpoch
			b.unclean = false
			b.catchUp()
		}
	})
}

// runTimers runs the timers of this broker's partitions and checkpoints some high watermarks.
func (b *broker) runTimers() {
	b.schedule(b.w.randomBetween(100, 300), b.runTimers)
	for _, id := range b.w.partitions {
		r := b.replicas[id]
		if r == nil {
			continue
		}
		var e partition.Effects
		r.partition.Tick(b.w.now, &e)
		r.carryOut(&e)
		if b.w.chance(300) {
			r.checkpoint()
		}
	}
}
