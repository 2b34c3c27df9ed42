package partition

import (
	"weir/protocol"
	"weir/protocol/record"
)

// Append is an AppendRequest whose records record.Validate has accepted. That happens without
// holding the partition's lock.
type Append struct {
	*AppendRequest
	// Records are the accepted records. AppendAsLeader writes offsets and the leader epoch into
	// them.
	Records []byte
	Set     record.Set // the result of Validate, with relative offsets
}

// Appended is the result of an Append.
type Appended struct {
	Code      protocol.Code
	Err       error // the cause of KAFKA_STORAGE_ERROR
	Base      int64 // the first offset; -1 after an error
	Next      int64 // the offset after the last record
	LogStart  int64 // -1 where Kafka does not return it
	Duplicate bool  // the records are in the log already, at Base; nothing was appended
	// TooManyProducers is set if the ProducerLimit is the cause of Code.
	TooManyProducers bool
	// DuplicateMs is the largest timestamp of the duplicated batch, or -1. Kafka returns it as the
	// append time.
	DuplicateMs int64
	// WaitHW and WaitSync are set if the high watermark, or the synced part of the log, must reach
	// Next before the response is sent. If either is set, call Await.
	WaitHW, WaitSync bool
}

// CheckAppend returns the error with which the partition refuses all Produce requests, or None.
// acks is the value in the request. isFollowed is set if the reason is that the topic follows
// another cluster. Callers must not infer that from the code, which is only meant for clients.
func (p *Partition) CheckAppend(acks int16) (code protocol.Code, isFollowed bool) {
	switch {
	case p.failure != protocol.None:
		return p.failure, false
	case !p.isLeader:
		return protocol.NotLeaderOrFollower, false
	case p.topic.Follows:
		return protocol.PolicyViolation, true
	case acks == -1 && len(p.isr.committed) < p.minISR():
		return protocol.NotEnoughReplicas, false
	}
	return protocol.None, false
}

// AppendAsLeader appends validated records. After an error nothing has changed.
func (p *Partition) AppendAsLeader(nowMs int64, a *Append, r *Appended, e *Effects) {
	*r = Appended{Base: -1, Next: -1, LogStart: -1, DuplicateMs: -1}
	if r.Code, _ = p.CheckAppend(a.Acks); r.Code != protocol.None {
		if r.Code == protocol.NotEnoughReplicas {
			r.LogStart = p.LogStart()
		}
		return
	}
	if a.InEpoch && a.LeaderEpoch != p.leaderEpoch {
		r.Code = protocol.FencedLeaderEpoch
		return
	}
	var dup *seqBatch
	var code protocol.Code
	if a.Coordinator {
		code = p.producers.checkCoordinator(record.Batch(a.Records), a.Guard, a.TxnVersion)
	} else {
		p.producers.isCompacted = p.MayBeCompacted()
		dup, code = p.producers.checkBatches(a.Records, a.Guard, Range{p.log.Start(), p.log.End()})
		r.TooManyProducers = code == errTooManyProducers
	}
	if code != protocol.None {
		r.Code = code
		r.LogStart = p.LogStart()
		return
	}
	if dup != nil {
		r.Duplicate = true
		r.DuplicateMs = dup.timestampMs
		r.Base = dup.baseOffset()
		r.Next = dup.lastOffset + 1
	} else if !p.write(a, r, e) {
		if b := record.Batch(a.Records); !a.Coordinator && b.ProducerID() >= 0 {
			p.producers.expectRetry(b)
		}
		return
	}
	r.LogStart = p.LogStart()
	p.acknowledge(nowMs, a, r, e)
}

// write assigns offsets to the records and appends them.
func (p *Partition) write(a *Append, r *Appended, e *Effects) bool {
	base := p.log.End()
	set := a.Set
	shift := base - set.Base
	set.Base, set.LeaderEpoch = base, p.leaderEpoch
	set.Next = record.Assign(a.Records, base, p.leaderEpoch)
	set.MaxTimestampOffset += shift
	if err := p.appendLive(a.Records, set, p.settings.SnapshotBytes, e); err != nil {
		r.Code = protocol.KafkaStorageError
		r.Err = err
		return false
	}
	r.Base, r.Next = base, set.Next
	p.wakeFollowers(set.Next, e)
	return true
}

// acknowledge determines whether the response must wait. A duplicate waits like the original batch.
func (p *Partition) acknowledge(nowMs int64, a *Append, r *Appended, e *Effects) {
	mustSync := p.requestSync(e)
	p.advanceHighWatermark(nowMs, e)
	r.WaitSync = mustSync && a.Acks != 0 && p.log.Synced() < r.Next
	r.WaitHW = a.Acks == -1 && p.highWatermark < r.Next
	if a.Acks == -1 && !r.WaitHW && p.isr.maxSize() < p.minISR() {
		r.Code = protocol.NotEnoughReplicasAfterAppend
	}
}

// DeleteUpTo moves the log start offset to offset, or to the high watermark if offset is -1, for
// DeleteRecords. low is the new low watermark, or -1 after an error. If wait is set, followers have
// not moved their log start yet: call AwaitDelete with target.
func (p *Partition) DeleteUpTo(
	offset int64, e *Effects,
) (target, low int64, wait bool, code protocol.Code, err error) {
	if target, code, err = p.BeginDelete(offset); code != protocol.None {
		return -1, -1, false, code, err
	}
	if target > p.log.Start() {
		if err = p.log.SetStart(target); err != nil {
			return -1, -1, false, protocol.KafkaStorageError, err
		}
		p.Retained(e)
	}
	low = p.lowestLogStart(p.LogStart())
	return target, low, low < target, protocol.None, nil
}

// BeginDelete is the part of DeleteUpTo that leaves the log unchanged: it validates the request, and
// deletes remote records. The caller may then move the start of the log to target itself, and call
// Retained, so that DeleteUpTo does not wait for the disk.
func (p *Partition) BeginDelete(offset int64) (target int64, code protocol.Code, err error) {
	if code, _ = p.CheckAppend(0); code != protocol.None {
		return -1, code, nil
	}
	if !p.topic.CleanupDelete && p.topic.CleanupCompact {
		return -1, protocol.PolicyViolation, nil
	}
	target = offset
	if offset == -1 {
		target = p.highWatermark
	}
	if target < 0 || target > p.highWatermark {
		return -1, protocol.OffsetOutOfRange, nil
	}
	if p.older != nil && p.older.Start() < 0 {
		return -1, protocol.KafkaStorageError, nil // clients retry
	}
	if err = p.deleteOlder(target); err != nil {
		return -1, protocol.KafkaStorageError, err
	}
	return target, protocol.None, nil
}
