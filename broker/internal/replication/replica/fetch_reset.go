package replica

import (
	"context"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
)

// findOffsets finds a new fetch offset for partitions whose offset the leader does not have, as
// Kafka's fetchOffsetAndTruncate does.
func (f *fetcher) findOffsets(conn Leader) {
	for _, p := range f.outOfRange {
		if p.state == fetchActive {
			f.findOffset(conn, p)
		}
	}
	clear(f.outOfRange)
	f.outOfRange = f.outOfRange[:0]
}

func (f *fetcher) findOffset(conn Leader, p *followedPartition) {
	var tier remotelog.Stateful
	var logEnd int64
	code, _ := f.m.withReplica(p.id, func(r *replica) {
		if logEnd = r.log.End(); r.topic.cfg.Tiered {
			tier, _ = r.older.(remotelog.Stateful)
		}
	})
	if code != protocol.None {
		f.pauseAfterError(p, code)
		return
	}
	if tier != nil && f.reading != nil {
		f.stopPartition(p, fetchAwaitsState)
		f.toRead = append(f.toRead, p)
		return
	}
	switch start, end, code := f.leaderRange(conn, p); {
	case code != protocol.None:
		f.pauseAfterError(p, code)
	case tier == nil || start <= logEnd:
		f.resumeAfter(p, f.resetLog(p, start, end, nil))
	default:
		f.stopPartition(p, fetchAwaitsState)
		f.readState(p, tier, start, end)
	}
}

// leaderRange returns the offsets between which a follower can fetch.
func (f *fetcher) leaderRange(conn Leader, p *followedPartition) (start, end int64, code protocol.Code) {
	topic := f.m.image.Load().TopicByID(p.id.Topic)
	if topic == nil {
		return 0, 0, protocol.UnknownTopicID
	}
	r, err := conn.ListOffset(topic.Name, p.id.Partition, latest, p.epoch)
	if end = r.Offset; err == nil && r.Code == protocol.None {
		r, err = f.findStart(conn, topic.Name, p)
	}
	if err != nil {
		f.m.log.Debug("could not list the offsets of a leader", "partition", p.id.String(),
			"leader", f.key.leader, "error", err)
		return 0, 0, protocol.NetworkException
	}
	return r.Offset, end, r.Code
}

// findStart returns where a follower begins that is behind the log of its leader. That is the start
// of that log. If follower.fetch.last.tiered.offset.enable is set, a new follower begins after the
// records that are in tiered storage (KIP-1023).
func (f *fetcher) findStart(
	conn Leader, topic string, p *followedPartition,
) (partition.OffsetResult, error) {
	layers := f.m.layers(f.m.image.Load())
	if p.offset == p.logStart && layers.Bool("follower.fetch.last.tiered.offset.enable") {
		r, err := conn.ListOffset(topic, p.id.Partition, pendingUpload, p.epoch)
		if err != nil || r.Code != protocol.None || r.Offset >= 0 {
			return r, err
		}
	}
	return conn.ListOffset(topic, p.id.Partition, earliestLocal, p.epoch)
}

// stateRead reads from tiered storage the producer state with which a follower's log begins.
//
//  1. It runs in the background, so a slow store does not delay the leader's other partitions.
//  2. A fetcher has one at a time, which bounds the load on the store.
//  3. The leader's offsets are listed right before the read, and the partition is fetched right after
//     it. Otherwise local retention could overtake the follower while other partitions take their turns.
//     It still can if one read takes longer than the leader keeps a segment; the follower then starts over.
type stateRead struct {
	p          *followedPartition
	epoch      int32 // the result applies only if p still has this epoch and offset
	offset     int64
	start, end int64 // of the leader's log
	beganMs    int64
	cancel     context.CancelFunc

	done  atomic.Bool // publishes the fields below
	state []byte
	err   error
}

// stateWait limits a stateRead, which lists all objects of the partition.
const stateWait = 30 * time.Second

// maxWaitMs returns how long a Fetch request may wait at the leader, so that it delays the result by at
// most a quarter of the store's latency.
func (r *stateRead) maxWaitMs(nowMs int64) int64 { return max(1, (nowMs-r.beganMs)/4) }

func (f *fetcher) readState(p *followedPartition, tier remotelog.Stateful, start, end int64) {
	ctx, cancel := context.WithTimeout(context.Background(), stateWait)
	r := &stateRead{p: p, epoch: p.epoch, offset: p.offset, start: start, end: end, beganMs: f.m.steadyMs(), cancel: cancel}
	f.reading = r
	f.m.fetchers.wg.Go(func() {
		defer cancel()
		r.state, r.err = tier.StateAt(ctx, start)
		r.done.Store(true)
		f.wakeUp()
	})
}

func (f *fetcher) cancelStateRead() {
	if f.reading != nil {
		f.reading.cancel()
	}
}

// advanceStateReads applies a finished stateRead, and starts the next one.
func (f *fetcher) advanceStateReads() {
	r := f.reading
	if r != nil && (r.p.state == fetchNone || r.p.epoch != r.epoch) {
		r.cancel()
	}
	if r == nil || !r.done.Load() {
		return
	}
	f.reading = nil
	switch p := r.p; {
	case p.state != fetchAwaitsState || p.epoch != r.epoch || p.offset != r.offset:
		// The partition was removed or has begun again. If it waits again, it is in toRead.
	case r.err != nil:
		if topic := f.m.image.Load().TopicByID(p.id.Topic); topic != nil {
			f.m.log.Warn("a follower cannot read the producer state of the remote log yet", "topic", topic.Name,
				"partition", p.id.Partition, "error", r.err)
		}
		f.pauseAfterError(p, protocol.KafkaStorageError)
	default:
		f.resumeAfter(p, f.resetLog(p, r.start, r.end, r.state))
	}
	for f.reading == nil && len(f.toRead) > 0 {
		p := f.toRead[0]
		f.toRead = f.toRead[1:]
		switch {
		case p.state != fetchAwaitsState:
		case f.conn == nil: // only this goroutine changes it
			f.beginPartition(p)
		default:
			f.findOffset(f.conn, p)
		}
	}
}

// resumeAfter fetches a partition again: immediately, or after a pause if code is an error.
func (f *fetcher) resumeAfter(p *followedPartition, code protocol.Code) {
	if code != protocol.None {
		f.pauseAfterError(p, code)
	} else {
		f.beginPartition(p)
	}
}

// resetLog makes the log end between the leader's start and end, unless the leader epoch has changed.
// state has the producers at start, or is nil.
func (f *fetcher) resetLog(p *followedPartition, start, end int64, state []byte) protocol.Code {
	var err error
	var r *replica
	var from, to int64
	code := protocol.None
	unusable, _ := f.m.changeReplica(p.id, func(found *replica, e *partition.Effects) {
		r = found
		if _, epoch := r.p.Leader(); epoch != p.epoch {
			return
		}
		from = r.log.End()
		switch {
		case end < from:
			err = r.p.TruncateToLeader(end, e)
		case start > from:
			err = r.p.TruncateFullyAt(start, e)
			if err == nil && state != nil && r.p.AdoptProducers(state) != nil {
				f.m.log.Warn("the producer state of the remote log was written by a newer version", "partition", r.name)
			}
			e.Snapshot = r.p.Incomplete()
		// The leader does have the offset now, or does not know the last epoch. Try again after a pause.
		default:
			f.doubtCopied(p, from-1)
			code = protocol.OffsetOutOfRange
		}
		to = r.log.End()
		f.updateOffset(p, r, e)
		if err != nil && e.Cut {
			r.unloadTruncated(e)
		}
	})
	if unusable != protocol.None {
		return unusable
	}
	if err != nil {
		r.logError("replica could not be truncated", err)
		return protocol.KafkaStorageError
	}
	if from != to {
		f.m.log.Warn("replica offset was reset because it is out of range on the leader",
			"partition", r.name, "leader", f.key.leader, "from", from, "to", to)
	}
	return code
}
