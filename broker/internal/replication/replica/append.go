package replica

import (
	"math"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/internal/report/findings"
	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
)

// pendingAck is the result of a request that has to wait.
type pendingAck struct {
	done chan struct{}
	code protocol.Code
	// hanging is closed if the directory hangs; may be nil. Completing the request would then need
	// a lock that a blocked write may hold.
	hanging <-chan struct{}
}

// Abandoned returns a channel that is closed if the result may never come.
func (a *pendingAck) Abandoned() <-chan struct{} { return a.hanging }

func newPendingAck() *pendingAck { return &pendingAck{done: make(chan struct{})} }

// Complete implements partition.Completer.
func (a *pendingAck) Complete(code protocol.Code) {
	a.code = code
	close(a.done)
}

// Done implements partition.Ack.
func (a *pendingAck) Done() <-chan struct{} { return a.done }

// Code implements partition.Ack.
func (a *pendingAck) Code() protocol.Code { return a.code }

// Append validates records and appends them to a partition that this broker leads. It keeps no
// reference to q.
func (m *Manager) Append(id partition.ID, q *partition.AppendRequest, res *partition.AppendResult) {
	*res = partition.AppendResult{
		BaseOffset:   -1,
		AppendTimeMs: -1,
		LogStart:     -1,
		LeaderID:     -1,
		LeaderEpoch:  -1,
	}
	var r *replica
	var t *topic
	var isFollowed bool
	code, hint := m.withReplica(id, func(found *replica) {
		r = found
		t = found.topic
		if t.internal && !q.InternalOK && !q.Coordinator {
			res.Code = protocol.InvalidTopicException
		} else if d := r.dir.Load(); d.isHung() && d.Disk.BlocksWrites() {
			res.Code = protocol.NotLeaderOrFollower
		} else if res.Code, isFollowed = r.p.CheckAppend(q.Acks); res.Code != protocol.None {
			r.refuseAppend(res)
		}
	})
	if isFollowed {
		if q.Coordinator { // the marker ends a transaction whose records this topic has rejected
			res.Code = protocol.None
			return
		}
		res.Message = followsMessage
	}
	if code != protocol.None {
		res.Code = code
		setLeaderHint(res, hint)
	}
	if res.Code == protocol.None {
		r.validateAndAppend(t, q, res)
	}
	if t != nil {
		t.meter[metrics.ProduceRequests].Add(1)
		if res.Code != protocol.None {
			t.meter[metrics.FailedProduceRequests].Add(1)
			t.meter[metrics.BytesRejected].Add(int64(len(q.Records)))
		}
	}
}

func (r *replica) validateAndAppend(t *topic, q *partition.AppendRequest, res *partition.AppendResult) {
	now := r.m.nowMs()
	var a partition.Append
	if early, ok := validateRecords(t, r.id.Partition, now, q, &a, res); !ok {
		if res.Code == protocol.MessageTooLarge && res.Message != "" && r.repeats.IsNew(r.m.cfg.Now(), errorLogPause, "too large") {
			r.m.log.Warn("batch rejected", "topic", t.name, "partition", r.id.Partition, "error", res.Message)
		}
		if !early && returnsLogStart(res.Code) {
			res.LogStart = r.logStart()
		}
		return
	}
	if !r.appendRecords(now, &a, q, res) {
		res.Code = r.unloadedCode()
	}
}

// firstCode returns the first code that is an error, or None.
func firstCode(codes ...protocol.Code) protocol.Code {
	for _, code := range codes {
		if code != protocol.None {
			return code
		}
	}
	return protocol.None
}

// CheckAppend returns the error with which a partition refuses any records now, or None. acks is as
// in a Produce request. isFollowed is set if the reason is that the topic follows another cluster.
func (m *Manager) CheckAppend(id partition.ID, acks int16) (code protocol.Code, isFollowed bool) {
	var refusal protocol.Code
	code, _ = m.withReplica(id, func(r *replica) { refusal, isFollowed = r.p.CheckAppend(acks) })
	return firstCode(code, refusal), isFollowed
}

// validateRecords checks the records without holding a lock. early is the field Early of
// record.Error.
func validateRecords(
	t *topic, id int32, now int64, q *partition.AppendRequest, a *partition.Append,
	res *partition.AppendResult,
) (early, ok bool) {
	out, set, verr := record.Validate(q.Records, record.Options{
		ProduceVersion:  q.Version,
		Internal:        q.Coordinator,
		Compacted:       t.cfg.CleanupCompact,
		Topic:           t.name,
		Partition:       id,
		LogAppendTime:   t.cfg.LogAppendTime,
		NowMs:           now,
		BeforeMaxMs:     t.cfg.MessageTimestampBeforeMaxMs,
		AfterMaxMs:      t.cfg.MessageTimestampAfterMaxMs,
		MaxMessageBytes: t.cfg.MaxMessageBytes,
		MaxRecordBytes:  t.cfg.MaxDecompressedMessageBytes,
		Target:          t.compression,
		Convert:         messageset.ToBatch,
	})
	if verr != nil {
		res.Code, res.Message = verr.Code, verr.Message
		res.RecordErrors = verr.Records
		return verr.Early, false
	}
	if int64(len(out)) > t.cfg.SegmentBytes {
		res.Code = protocol.RecordListTooLarge
		return false, false
	}
	a.AppendRequest = q
	a.Records = out
	a.Set = set
	return false, true
}

// appendRecords appends the records. It returns false if the partition has been unloaded.
func (r *replica) appendRecords(
	now int64, a *partition.Append, request *partition.AppendRequest, res *partition.AppendResult,
) bool {
	r.mu.Lock()
	if r.p == nil {
		r.mu.Unlock()
		return false
	}
	e := takeEffects()
	var out partition.Appended
	r.p.AppendAsLeader(now, a, &out, e)
	res.Code = out.Code
	if out.WaitHW || out.WaitSync {
		k := newPendingAck()
		if d := r.dir.Load(); r.p.Replicas() > 1 && !d.isHung() {
			k.hanging = d.Disk.Hanging()
		}
		r.p.Await(&out, k)
		res.Ack = k
	}
	switch {
	case out.Code == protocol.None:
		res.BaseOffset, res.LogStart = out.Base, out.LogStart
		if out.Duplicate {
			res.AppendTimeMs = out.DuplicateMs
		} else {
			if r.topic.cfg.LogAppendTime {
				res.AppendTimeMs = now
			}
			res.Records = out.Next - out.Base
			r.topic.meter[metrics.MessagesIn].Add(res.Records)
			r.topic.meter[metrics.BytesIn].Add(int64(len(a.Records)))
			res.NewestMs = a.Set.MaxTimestamp
			res.IsExpired = r.isExpired(now, res.NewestMs)
			r.retainAtMs = math.MinInt64
			r.startFlushTimer()
		}
	case out.Code == protocol.NotLeaderOrFollower:
		r.refuseAppend(res)
	default:
		res.LogStart = out.LogStart
	}
	// With several directories, the caller's next append could hang on a disk that these waiters do not need.
	if request.Wake != nil && len(r.m.dirs) == 1 {
		if r.p.MustNotify() {
			r.p.Notify(e)
		}
		*request.Wake = append(*request.Wake, e.Wake...)
		e.Wake = slices.Delete(e.Wake, 0, len(e.Wake))
	}
	r.unlockAndFinish(e)
	putEffects(e)
	if out.Err != nil {
		r.logError("append failed", out.Err)
	}
	if out.TooManyProducers {
		res.Message = findings.TooManyProducers
		r.m.warnOfProducers(producersRejected)
	}
	return true
}

// refuseAppend adds the details that Kafka returns with the partition's own errors. The caller
// holds r.mu.
func (r *replica) refuseAppend(res *partition.AppendResult) {
	switch res.Code {
	case protocol.NotLeaderOrFollower:
		res.LeaderID, res.LeaderEpoch = r.p.Leader()
	case protocol.NotEnoughReplicas:
		res.LogStart = r.p.LogStart()
	}
}

func setLeaderHint(res *partition.AppendResult, h leaderHint) {
	if res.Code == protocol.NotLeaderOrFollower {
		res.LeaderID, res.LeaderEpoch = h.leader, h.epoch
	}
}

// returnsLogStart reports whether Kafka returns the log start offset with this error. It does not
// for the errors that ReplicaManager.appendToLocalLog handles by name.
func returnsLogStart(c protocol.Code) bool {
	switch c {
	case protocol.CorruptMessage, protocol.MessageTooLarge, protocol.RecordListTooLarge,
		protocol.KafkaStorageError:
		return false
	}
	return true
}

func (r *replica) logStart() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.p == nil {
		return -1
	}
	return r.p.LogStart()
}

// unloadedCode returns the error for a partition that was unloaded during the request.
func (r *replica) unloadedCode() protocol.Code {
	code, _ := r.m.withReplica(r.id, func(*replica) {})
	// If the partition has been loaded again in the meantime, the client can retry.
	return firstCode(code, protocol.NotLeaderOrFollower)
}
