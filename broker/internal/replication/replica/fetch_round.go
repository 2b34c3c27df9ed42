package replica

import (
	"cmp"
	"math"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// fetchSettings are the broker settings for a follower's Fetch requests.
type fetchSettings struct {
	waitMs    int64 // replica.fetch.wait.max.ms
	minBytes  int32 // replica.fetch.min.bytes
	maxBytes  int32 // replica.fetch.response.max.bytes
	partBytes int32 // replica.fetch.max.bytes
	backoffMs int64 // replica.fetch.backoff.ms
	// idleWaitMs replaces waitMs after an empty response. The leader still responds within its own
	// waitMs if a partition changes.
	idleWaitMs  int64
	sizesToLink bool // neither maxBytes nor partBytes is configured
}

// fetchOnce sends one Fetch request and processes the response.
func (f *fetcher) fetchOnce() {
	f.reportStartMoves()
	if f.syncRecords(); f.active == 0 {
		return
	}
	conn := f.conn // only this goroutine changes it
	f.sizeRequest(conn)
	f.buildRequest()
	f.mu.Lock()
	// Do not wait at the leader if partitions have changed: they need another request at once.
	f.isWaitingAtLeader = len(f.changed) == 0
	if !f.isWaitingAtLeader {
		f.req.MaxWait = 0
	}
	f.isSleeping = f.req.MaxWait.Milliseconds() > f.m.fetchers.fetchSettings.waitMs
	f.mu.Unlock()
	f.isIdle, f.requestedMs = true, f.m.steadyMs()
	head, err := conn.Fetch(&f.req, f.handlePartition)
	f.beginStartMoves()
	f.req.IsResumed = false
	f.mu.Lock()
	f.isWaitingAtLeader, f.isSleeping = false, false
	interrupted := f.interrupted.Swap(false)
	f.mu.Unlock()
	switch {
	case err != nil:
		f.disconnect()
		if !interrupted {
			f.waitAfterFailure("fetch from a leader failed", err)
		}
		return
	case head.Code == protocol.FetchSessionIDNotFound,
		head.Code == protocol.InvalidFetchSessionEpoch,
		head.Code == protocol.FetchSessionTopicIDError:
		f.endSession() // the leader has dropped the session
		f.failures++
		if f.failures > 1 {
			f.waitForChange(backoff(f.failures, f.m.fetchers.fetchSettings.backoffMs))
		}
		return
	case head.Code != protocol.None:
		f.endSession()
		f.waitAfterFailure("the leader rejected a fetch", head.Code)
		return
	}
	f.failures = 0
	f.previousSession = 0
	if f.req.SessionEpoch == 0 {
		f.sessionID = head.SessionID
	}
	if f.sessionID == 0 { // the leader's session cache is full
		f.endSession()
	} else {
		f.sessionEpoch = nextSessionEpoch(f.req.SessionEpoch)
	}
	f.findOffsets(conn)
}

// waitAfterFailure waits after an error that concerns all partitions of this leader.
func (f *fetcher) waitAfterFailure(what string, err error) {
	f.failures++
	if f.failures == 1 {
		f.m.log.Debug(what, "leader", f.key.leader, "error", err)
	}
	f.waitForChange(backoff(f.failures, f.m.fetchers.fetchSettings.backoffMs))
}

func nextSessionEpoch(e int32) int32 {
	if e == math.MaxInt32 {
		return 1
	}
	return e + 1
}

// buildRequest creates the next request. A full request contains all partitions; a request within a
// session contains only those that have changed.
func (f *fetcher) buildRequest() {
	s := &f.m.fetchers.fetchSettings
	q := &f.req
	q.ReplicaID = f.m.cfg.NodeID
	q.BrokerEpoch = f.m.fetchers.epoch.Load()
	wait := s.waitMs
	if f.isIdle && f.sessionID != 0 {
		wait = s.idleWaitMs
	}
	// Partitions that are waiting for a retry must not wait for records of other partitions.
	if len(f.paused) > 0 {
		wait = min(wait, f.msUntilResume())
	}
	if len(f.moving) > 0 {
		wait = min(wait, f.startWaitMs())
	}
	if f.reading != nil {
		wait = min(wait, f.reading.maxWaitMs(f.m.steadyMs()))
	}
	q.MaxWait = time.Duration(wait) * time.Millisecond
	q.MinBytes = s.minBytes
	q.SessionID, q.SessionEpoch = f.sessionID, f.sessionEpoch
	q.Want, q.Forget = q.Want[:0], q.Forget[:0]
	for _, id := range f.forget {
		if p := f.partitions[id]; f.sessionID != 0 && (p == nil || p.state != fetchActive) {
			q.Forget = append(q.Forget, id)
		}
	}
	f.forget = f.forget[:0]
	if f.sessionID == 0 {
		q.SessionID = f.previousSession
		q.SessionEpoch = 0
		for _, p := range f.partitions {
			if p.state == fetchActive {
				f.addToRequest(p)
			}
		}
	}
	for _, p := range f.toInclude {
		p.isToInclude = false
		if f.sessionID != 0 && p.state == fetchActive && f.partitions[p.id] == p {
			f.addToRequest(p)
		}
	}
	clear(f.toInclude)
	f.toInclude = f.toInclude[:0]
}

func (f *fetcher) addToRequest(p *followedPartition) {
	p.inSession = true
	f.req.Want = append(f.req.Want, FetchWant{
		ID:          p.id,
		Offset:      p.offset,
		LogStart:    p.logStart,
		Compacted:   p.compacted,
		LeaderEpoch: p.epoch,
		LastEpoch:   p.lastEpoch,
		MaxBytes:    f.partitionLimit(p),
	})
}

// handlePartition processes the response for one partition.
func (f *fetcher) handlePartition(a *protocol.FetchedPartition) {
	f.isIdle = false
	p := f.partitions[partition.ID{Topic: a.Topic, Partition: a.Index}]
	if p == nil || p.state != fetchActive {
		return
	}
	switch a.Code {
	case protocol.None:
		f.handleRecords(p, a)
	case protocol.OffsetOutOfRange, protocol.OffsetMovedToTieredStorage:
		f.outOfRange = append(f.outOfRange, p)
	case protocol.FencedLeaderEpoch:
		f.handleFenced(p)
	default:
		f.pauseAfterError(p, a.Code)
	}
}

// handleFenced stops fetching the partition until this broker receives the metadata of the newer
// leader epoch.
func (f *fetcher) handleFenced(p *followedPartition) {
	var epoch int32
	code, _ := f.m.withReplica(p.id, func(r *replica) { _, epoch = r.p.Leader() })
	if code != protocol.None {
		f.pauseAfterError(p, code)
		return
	}
	if epoch != p.epoch {
		f.beginPartition(p)
		return
	}
	f.stopPartition(p, fetchNone)
}

const corruptFetchMessage = "fetched records are corrupt, so the replica waits until the leader " +
	"has repaired its log"

// handleRecords appends the fetched records, or truncates the log where it diverges from the
// leader's.
func (f *fetcher) handleRecords(p *followedPartition, a *protocol.FetchedPartition) {
	intact, set, err := record.CheckPrefix(a.Records)
	if err != nil {
		if !p.isAtDamage {
			f.m.log.Error(corruptFetchMessage, "partition", p.id.String(),
				"leader", f.key.leader, "offset", p.offset, "error", err)
		}
		p.isAtDamage = true
		f.m.repairs.suspect(p.id, f.key.leader, p.offset)
		f.pauseAfterError(p, protocol.CorruptMessage)
		return
	}
	a.Records = intact
	p.isAtDamage = p.isAtDamage && len(intact) == 0
	var r *replica
	var log Log
	var refusal protocol.Code
	limited, wasBehind := false, p.lag > 0
	code, _ := f.m.changeReplica(p.id, func(found *replica, effects *partition.Effects) {
		r, log = found, found.log
		refusal, err = f.storeRecords(p, a, set, r, effects)
		limited = r.topic.throttledAsFollower.contains(p.id.Partition)
	})
	if code != protocol.None {
		f.pauseAfterError(p, code)
		return
	}
	code = refusal
	f.sizer.count(len(a.Records), wasBehind || p.lag > 0)
	if f.key.paced {
		f.countPaced(len(a.Records))
		f.syncCopy(p, log, len(a.Records))
	}
	if limited {
		f.m.throttles.follower.countBytes(f.m.nowMs(), len(a.Records))
	}
	switch {
	case err != nil:
		r.logError("append to replica failed", err)
		f.pauseAfterError(p, protocol.KafkaStorageError)
	case code == protocol.FencedLeaderEpoch,
		code == protocol.NotLeaderOrFollower,
		code == protocol.OffsetOutOfRange:
		f.beginPartition(p) // the metadata has changed in the meantime
	case code != protocol.None:
		f.pauseAfterError(p, code)
	default:
		p.failures = 0
		if limited {
			f.pauseIfThrottled(p)
		}
	}
}

// storeRecords appends the fetched records, or truncates the log. The caller holds r.mu.
func (f *fetcher) storeRecords(
	p *followedPartition, a *protocol.FetchedPartition, set record.Set, r *replica,
	effects *partition.Effects,
) (code protocol.Code, err error) {
	before := p.offset
	if a.DivergingEpoch >= 0 {
		if _, epoch := r.p.Leader(); epoch == p.epoch {
			diverging := partition.EpochEnd{Epoch: a.DivergingEpoch, End: a.DivergingEnd}
			if p.divergedAt == before { // the leader rejects what it has sent
				f.doubtCopied(p, before-1)
			}
			p.divergedAt = before
			if r.integrity.MustPostpone(diverging, r.newestStanding(), r.damage()) {
				f.m.repairs.noteBlocked(r.id)
				return protocol.CorruptMessage, nil
			}
			err = r.p.Diverged(diverging, effects)
			// After every restart of a leader that was this broker, only its own epoch entry is
			// removed and no records. That is not worth a log message.
			if end := r.log.End(); err == nil && end < before {
				f.m.log.Info("replica truncated because its log diverges from the leader's",
					"partition", r.name, "leader", f.key.leader, "from", before, "to", end)
			}
		}
	} else {
		_, isOnDisk := r.log.(*wal.Log)
		fetched := partition.Fetched{
			Records:        a.Records,
			Offset:         p.offset,
			LeaderEpoch:    p.epoch,
			HighWatermark:  a.HighWatermark,
			LastStable:     a.LastStable,
			LogStart:       a.LogStart,
			CompactedByAll: a.CompactedByAll,
			DefersStart:    isOnDisk,
		}
		if code, err = r.p.AppendAsFollower(&fetched, set, effects); code == protocol.None && err == nil {
			err = cmp.Or(r.expectOlderOfLeader(a.LogStart), r.saveCopiedClean())
			if end := r.log.End(); end < before {
				f.m.log.Warn("replica is refetching records because the leader's compaction removed "+
					"tombstones or transaction markers that the replica missed",
					"partition", r.name, "leader", f.key.leader, "from", end, "to", before)
			}
		}
		if effects.MoveStart && a.LogStart <= r.log.End() { // also after a failed append, to free space
			err = cmp.Or(err, f.proposeStart(p, r, a.LogStart))
		}
	}
	if len(a.Records) > 0 && err == nil && code == protocol.None {
		r.topic.meter[metrics.ReplicationBytesIn].Add(int64(len(a.Records)))
		r.retainAtMs = math.MinInt64
		r.startFlushTimer()
	}
	f.doubtCopied(p, r.p.TakeDoubts()...)
	f.updateOffset(p, r, effects)
	p.lag = a.HighWatermark - p.offset
	if err != nil && effects.Cut {
		r.unloadTruncated(effects)
	}
	return code, err
}

// throttleMs is how long a replica over the replication quota pauses before the quota is checked
// again.
const throttleMs = 100

// pauseIfThrottled pauses a throttled replica that lags behind its leader while the quota is
// exceeded, as Kafka's shouldFollowerThrottle decides.
func (f *fetcher) pauseIfThrottled(p *followedPartition) bool {
	if p.lag <= 0 || !f.m.throttles.follower.isExceeded(f.m.nowMs()) {
		return false
	}
	f.pausePartition(p, throttleMs)
	return true
}

// updateOffset records the offset of the next fetch. The caller holds r.mu.
func (f *fetcher) updateOffset(p *followedPartition, r *replica, e *partition.Effects) {
	p.hasThrottles = r.topic.hasThrottles
	offset, epoch := r.p.FetchFrom(e)
	if e.SaveCopy {
		r.noteHints()
		f.unsynced = append(f.unsynced, unsynced{p: p, log: r.log, added: r})
	} else if e.SyncUpTo > 0 {
		f.unsynced = append(f.unsynced, unsynced{p: p, log: r.log, upTo: e.SyncUpTo})
	}
	start, compacted := r.log.Start(), r.p.Compacted()
	if offset != p.offset || epoch != p.lastEpoch || start != p.logStart || compacted != p.compacted {
		p.compacted = compacted
		p.offset = offset
		p.lastEpoch = epoch
		p.logStart = start
		f.includeInNext(p)
	}
}
