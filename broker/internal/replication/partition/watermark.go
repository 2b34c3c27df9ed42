package partition

import "weir/protocol"

// ownEnd returns the offset that this replica contributes to the high watermark. With
// flush.messages=1, only synced records count.
func (p *Partition) ownEnd() int64 {
	if p.topic.FlushMessages == 1 {
		return p.log.Synced()
	}
	return p.log.End()
}

// advanceHighWatermark moves the leader's high watermark as far as the in-sync replicas allow, and
// completes the requests that have waited for it. With fewer in-sync replicas than
// min.insync.replicas, the high watermark stays where it is, as in Kafka (KIP-966). Consumers then
// do not get records that were produced with acks=1.
func (p *Partition) advanceHighWatermark(nowMs int64, e *Effects) {
	if !p.isLeader {
		return
	}
	need := p.minISR()
	if len(p.isr.committed) >= need {
		if hw := p.replicatedUpTo(p.ownEnd(), p.log.End(), nowMs,
			p.settings.ReplicaLagMs); hw > p.highWatermark {
			p.setHighWatermark(hw, e)
		}
	}
	p.completeProduces(p.highWatermark, p.log.Synced(), p.isr.maxSize() >= need, e)
}

func (p *Partition) setHighWatermark(hw int64, e *Effects) {
	if hw == p.highWatermark {
		return
	}
	p.highWatermark = hw
	p.producers.ended.dropReplicated(hw)
	e.HWMoved = true
	p.wakeReaders(p.limits(), e)
}

// requestSync requests a sync if flush.messages requires it. It returns true if the newest append
// must wait for the sync.
func (p *Partition) requestSync(e *Effects) bool {
	end := p.log.End()
	if end-p.log.Synced() < p.topic.FlushMessages {
		return false
	}
	e.SyncUpTo = end
	return true
}

// Synced must be called after each successful sync of the log. It completes the requests that have
// waited for it. After a failed sync, call Fail instead.
func (p *Partition) Synced(nowMs int64, e *Effects) {
	if p.failure == protocol.None {
		p.advanceHighWatermark(nowMs, e)
	}
}

// Retained must be called after retention or DeleteRecords has moved the log start offset.
func (p *Partition) Retained(e *Effects) {
	start := p.log.Start()
	p.hasChanged = true
	e.Snapshot = e.Snapshot || p.Incomplete()
	p.epochs.truncateFromStart(start)
	if p.highWatermark < start {
		p.setHighWatermark(start, e)
	}
	p.completeDeletes(p.lowestLogStart(p.logStart(start)), e)
}

// readLimits are the offsets up to which each isolation level may read.
type readLimits [3]int64

// forIsolation returns the limit of an isolation level. A request may contain any number: like
// Kafka, forIsolation treats unknown levels as READ_UNCOMMITTED.
func (l readLimits) forIsolation(i Isolation) int64 {
	if i < 0 || int(i) >= len(l) {
		i = ReadUncommitted
	}
	return l[i]
}

func (p *Partition) limits() readLimits {
	return readLimits{
		ReadUncommitted: p.highWatermark,
		ReadCommitted:   p.LastStable(),
		ReadToEnd:       p.log.End(),
	}
}

// minISR returns min.insync.replicas, but at most the number of replicas. A replica and its successor
// count as one, or the move of a topic with fewer replicas than that setting would stop its producers.
func (p *Partition) minISR() int {
	replicas := len(p.followers) + 1
	if p.replacing {
		replicas--
	}
	return min(int(p.topic.MinInsyncReplicas), replicas)
}
