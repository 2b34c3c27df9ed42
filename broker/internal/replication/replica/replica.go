package replica

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/controller"
	"weir/internal/sys/syserr"
	"weir/internal/text/repeats"
	"weir/protocol"
	"weir/wal"
)

// highWatermarkHint is the key of the hint that stores the high watermark in the log.
const highWatermarkHint = "hw"

// replica is one partition of this broker: its lock, its state and its log.
//
// Lock order: replica.mu first, then the lock of the shard, the topic cache or the log. Effects,
// such as waking a waiter or completing a request, are carried out without any lock.
type replica struct {
	m    *Manager
	id   partition.ID
	name string // name of the log in the log directory

	repeats repeats.Filter // of logAndConvert

	mu        replicaLock
	listed    taskSet              // the lists of its scheduler that contain r
	p         *partition.Partition // nil if not loaded
	log       Log
	older     remotelog.Part      // nil if all records are in the log
	dir       atomic.Pointer[dir] // changed under mu
	topic     *topic
	isRemoved bool // the replica was deleted or moved to another broker; look it up again

	generation int // changes whenever p or log is replaced, or the log is deleted
	cuts       int // how often the log was truncated
	claims     claims
	producers  producerAccount

	syncing    bool  // a goroutine is syncing the log
	syncUpTo   int64 // the offset up to which the log must be synced
	flushTimer Timer // of flush.ms; nil if it is not set
	saving     bool  // a goroutine is saving a snapshot
	brokenMs   int64 // time of the last failure to load the log
	offlineHW  int64 // high watermark when the log directory went offline
	savedHW    int64 // high watermark of the last checkpoint
	retainAtMs int64 // earliest time at which retention may have something to delete
	halfMerged bool  // the merged log is complete, but does not have the name of the log yet

	idle         idleness
	expiredBelow int64 // the end of the last record for consumers that retention has deleted

	shared        *sharedRead // the next checkpoint frees it
	lastReadLimit int64       // see beginSharing

	hinted compactionHints // at the last hintCompaction
	held   heldBack        // tombstones and markers that the last compaction kept for other replicas

	integrity           partition.Integrity // outlasts p
	awaitsRepairUntilMs int64               // steady time; see repairWait
}

// load creates the partition's state from the newest metadata image and the log. The caller holds
// r.mu. load sets r.isRemoved if the image no longer assigns the partition to this broker.
func (r *replica) load() protocol.Code {
	m := r.m
	img := m.image.Load()
	topicMeta := img.TopicByID(r.id.Topic)
	meta := topicMeta.Partition(r.id.Partition)
	if meta == nil || m.closed.Load() {
		r.remove()
		return protocol.UnknownTopicOrPartition
	}
	i := slices.Index(meta.Replicas, m.cfg.NodeID)
	if i < 0 {
		r.remove()
		return protocol.NotLeaderOrFollower
	}
	d := m.dirOf(r.name, meta, i)
	if d == nil || d.offline.Load() {
		return protocol.KafkaStorageError
	}
	if d.isHung() && d.Disk.BlocksWrites() && len(meta.Replicas) > 1 {
		return protocol.NotLeaderOrFollower // loading may write
	}
	if r.dir.Load() == nil {
		r.setDir(d) // for lockUnlessHung, should the disk hang now
	}
	if now := m.steadyMs(); r.brokenMs != 0 && now-r.brokenMs < reloadPause.Milliseconds() {
		return protocol.KafkaStorageError
	}
	if err := r.finishMerge(d.store); err != nil {
		return r.failLoading(err)
	}
	log, err := d.store.Log(r.name)
	if err != nil {
		return r.failLoading(err)
	}
	topic := m.topic(topicMeta)
	log.SetPolicy(topic.policy)
	p := partition.New(r.id, m.cfg.NodeID, log, topic.cfg, m.settings.Load(), m)
	if m.producers.most > 0 {
		p.LimitProducers(&r.producers)
	}
	part := m.olderPart(topic.name, r.id)
	if err = log.Load(); err == nil && part != nil {
		p.SetOlder(part)
		expectOlder(log, part, topic)
		err = continueOlder(log, part, meta.Leader == m.cfg.NodeID)
	}
	hw, ok := log.Hint(highWatermarkHint)
	if !ok {
		hw = -1
	}
	if err == nil {
		p.ExpectEpoch(savedEpoch(log, hw))
		err = p.Load(hw)
	}
	if err != nil {
		return r.failLoading(err)
	}
	r.setPartition(p)
	r.log = log
	r.older = part
	r.topic = topic
	r.setDir(d)
	r.syncing = false
	r.syncUpTo = 0
	r.flushTimer = nil
	r.saving = false
	r.idle = idleness{end: log.End(), atMs: m.steadyMs()}
	r.restoreCompaction()
	r.savedHW = max(hw, 0)
	effects := takeEffects()
	defer putEffects(effects)
	if err = r.checkComplete(d, meta); err == nil {
		err = r.applyLeader(meta, effects)
	}
	if effects.Cut {
		r.noteCut()
	}
	if err != nil {
		r.setPartition(nil)
		return r.failLoading(err)
	}
	// A partition that was not loaded has no waiters, so only effects on its own log are possible.
	if effects.EndMirrored {
		r.endMirroredTxns(effects)
	}
	r.startSync(effects.SyncUpTo)
	m.repairs.doubtEpochs(r.id, p.TakeDoubts()...)
	return protocol.None
}

// setPartition begins a new generation, with the state p or unloaded. The caller holds r.mu.
func (r *replica) setPartition(p *partition.Partition) {
	r.integrity.Unload()
	r.p = p
	r.generation++
}

// remove ends the use of r for good. The caller holds r.mu.
func (r *replica) remove() {
	r.setPartition(nil)
	r.m.replicas.remove(r)
	r.m.cleaner.forget(r)
}

// reloadPause is how long to wait before loading a log again after a failure. Loading may read the
// whole log.
const reloadPause = 5 * time.Second

// failLoading records that the log could not be loaded. The caller holds r.mu.
func (r *replica) failLoading(err error) protocol.Code {
	if !errors.Is(err, wal.ErrOffline) {
		r.brokenMs = r.m.steadyMs()
	}
	if errors.Is(err, wal.ErrCorrupt) {
		r.m.repairs.noteDamage(r.name, true)
	}
	r.logError("log could not be loaded", err)
	return protocol.KafkaStorageError
}

// applyLeader applies the leader and replicas that the controller has decided on. The caller holds
// r.mu. After an error, the partition must be unloaded.
func (r *replica) applyLeader(meta *controller.Partition, e *partition.Effects) error {
	md := partition.Metadata{
		Leader:         meta.Leader,
		LeaderEpoch:    meta.LeaderEpoch,
		PartitionEpoch: meta.PartitionEpoch,
		Replicas:       meta.Replicas,
		ISR:            meta.ISR,
		Replacing:      meta.IsReplacing(),
		IsAdded:        slices.Contains(meta.Adding, r.m.cfg.NodeID),
	}
	if meta.Leader == r.m.cfg.NodeID {
		r.p.BecomeLeader(r.m.nowMs(), &md, e)
	} else {
		r.p.BecomeFollower(&md, e)
	}
	return r.settleIncomplete(meta, e)
}

// unload discards the partition's state because of an error of its log. The next use loads it
// again, if the log directory is online then. The caller holds r.mu.
func (r *replica) unload(e *partition.Effects) {
	r.offlineHW = r.p.HighWatermark()
	r.p.Fail(protocol.KafkaStorageError, e)
	r.setPartition(nil)
}

// unloadTruncated forgets the partition's state after an error during or after a truncation. The
// state may no longer fit the log, so the next use loads it again. The caller holds r.mu.
func (r *replica) unloadTruncated(e *partition.Effects) {
	e.SyncUpTo, e.Snapshot = 0, false
	r.unload(e)
}

// useAndUnlock loads the locked r if necessary, calls use, and unlocks r. removed means that r is no
// longer the replica of its partition.
func (r *replica) useAndUnlock(use func(*replica)) (code protocol.Code, removed bool) {
	defer r.mu.Unlock()
	if r.p == nil {
		if r.isRemoved {
			return protocol.None, true
		}
		if code := r.load(); code != protocol.None {
			return code, r.isRemoved
		}
		r.countProducers()
		r.listDueTasks() // use may set isUnchanged
	}
	use(r)
	return protocol.None, false
}

// unlockAndFinish unlocks r and carries out the effects.
func (r *replica) unlockAndFinish(e *partition.Effects) {
	r.finishLocked(e)
	r.mu.Unlock()
	r.finishUnlocked(e)
}

// finishLocked carries out the effects that need the lock. The caller holds r.mu.
func (r *replica) finishLocked(e *partition.Effects) {
	m := r.m
	if e.EndMirrored {
		r.endMirroredTxns(e)
	}
	if e.Policy {
		r.log.SetPolicy(r.topic.policy)
	}
	if e.SyncUpTo > 0 {
		r.startSync(e.SyncUpTo)
	}
	if e.Snapshot && !r.saving && !m.closed.Load() {
		r.saving = true
		p := r.p
		m.busy.Go(func() { r.saveSnapshot(p) })
	}
	if e.Cut {
		r.noteCut()
	}
}

// noteCut tells those that copy the log that it was truncated. The caller holds r.mu.
func (r *replica) noteCut() {
	r.cuts++
	if part, ok := r.older.(remotelog.Truncator); ok {
		part.Truncated(r.log.Start(), r.log.End())
	}
	if r.log.End() < r.savedHW {
		r.log.SetHint(epochHint, -1)
	}
	r.awaitRepair()
	r.m.repairs.retry(r.id)
	r.claims.noteTruncation(r.log.End())
}

// finishUnlocked carries out the effects that must not delay others that need the lock.
func (r *replica) finishUnlocked(e *partition.Effects) {
	if e.Alter != nil {
		r.proposeISR(e.Alter)
	}
	completeWaiters(e)
}

// completeWaiters carries out the effects that need neither the lock nor the partition.
func completeWaiters(e *partition.Effects) {
	for _, w := range e.Wake {
		w.Wake()
	}
	for _, d := range e.Done {
		d.To.Complete(d.Code)
	}
}

// saveSnapshot saves the state of p unless r has been reloaded since. It syncs without r.mu, because
// DeleteRecords causes a synced snapshot in each partition that has idempotent producers.
func (r *replica) saveSnapshot(p *partition.Partition) {
	var sync func() error
	var err error
	r.mu.Lock()
	if r.p == p {
		r.saving = false
		save := r.log.SaveSnapshot
		if onDisk, ok := r.log.(*wal.Log); ok {
			save = func(at int64, state []byte) (err error) {
				sync, err = onDisk.WriteSnapshot(at, state)
				return err
			}
		}
		err = p.SaveSnapshotWith(save)
	}
	r.mu.Unlock()
	if sync != nil {
		err = errors.Join(err, sync())
	}
	if err != nil {
		r.logError("producer state could not be saved", err)
	}
}

// startSync makes sure that the log is synced at least up to the offset upTo. A single goroutine
// syncs for all waiting requests; batches that are appended during a sync are covered by the next
// one. The caller holds r.mu.
//
// The log also syncs by itself, without r.mu. So each request ends with Partition.Synced, even if
// nothing is left to sync.
func (r *replica) startSync(upTo int64) {
	r.syncUpTo = max(r.syncUpTo, upTo)
	if r.syncing || r.log == nil || upTo == 0 || r.m.closed.Load() {
		return
	}
	r.syncing = true
	r.m.busy.Add(1)
	go r.syncLog(r.p, r.log, min(r.syncUpTo, r.log.End()))
}

// syncLog syncs the log until every requested offset is on disk.
func (r *replica) syncLog(p *partition.Partition, log Log, upTo int64) {
	m := r.m
	defer m.busy.Done()
	for {
		err := log.Sync(upTo)
		e := takeEffects()
		r.mu.Lock()
		if r.p != p || r.log != log || err != nil {
			if r.p == p && r.log == log {
				r.syncing = false
				if p != nil {
					r.unload(e)
				}
			}
			r.mu.Unlock()
			completeWaiters(e)
			putEffects(e)
			if err != nil {
				r.logError("log could not be synced", err)
			}
			return
		}
		synced := log.Synced() // at most what p sees
		p.Synced(m.nowMs(), e)
		// The log may have been truncated below the requested offset.
		upTo = min(r.syncUpTo, log.End())
		more := upTo > synced
		r.syncing = more
		r.unlockAndFinish(e)
		putEffects(e)
		if !more {
			return
		}
	}
}

func (r *replica) proposeISR(q *partition.Proposal) {
	m := r.m
	if m.cfg.AlterISR == nil {
		return
	}
	m.cfg.AlterISR(q, func(answer *partition.Answer) {
		e := takeEffects()
		r.mu.Lock()
		if r.p == nil {
			r.mu.Unlock()
		} else {
			r.p.AlterAnswered(m.nowMs(), q, answer, e)
			r.unlockAndFinish(e)
		}
		putEffects(e)
	})
}

// fullDiskLogPause limits how often a full log directory is logged. Otherwise every append would
// log it.
const fullDiskLogPause = 10 * time.Second

// errorLogPause limits how often logAndConvert logs the same failure of a partition.
const errorLogPause = time.Minute

// logError logs an error of one partition. It does not log that the directory is offline, which was
// logged when it happened, and it logs a full directory only once every fullDiskLogPause.
func (r *replica) logError(message string, err error, attrs ...any) {
	if errors.Is(err, wal.ErrOffline) || errors.Is(err, wal.ErrClosed) {
		return
	}
	if d := r.dir.Load(); d != nil && syserr.IsNoSpace(err) && !d.repeats.IsNew(r.m.cfg.Now(), fullDiskLogPause, "full") {
		return
	}
	r.m.log.Error(message, append([]any{"partition", r.name, "error", err}, attrs...)...)
}
