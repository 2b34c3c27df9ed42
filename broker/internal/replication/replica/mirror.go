package replica

import (
	"math"

	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// MirrorPosition returns where the leader of a partition has to read on in the other cluster. It
// returns an error code if this broker does not lead the partition, or if the topic does not follow
// another cluster.
func (m *Manager) MirrorPosition(id partition.ID) (partition.MirrorPosition, protocol.Code) {
	var at partition.MirrorPosition
	var refusal protocol.Code
	code, _ := m.withReplica(id, func(r *replica) { at, refusal = r.p.MirrorPosition() })
	return at, firstCode(code, refusal)
}

// AppendMirrored appends records of the other cluster to a partition that this broker leads. It
// stops before a corrupt batch, and returns CORRUPT_MESSAGE if that is the first one.
func (m *Manager) AppendMirrored(id partition.ID, f *partition.Mirrored) protocol.Code {
	intact, set, invalid := record.CheckPrefix(f.Records)
	f.Records = intact
	return m.changeMirrored(id, func(r *replica, effects *partition.Effects) (protocol.Code, error) {
		if invalid != nil {
			return protocol.None, invalid
		}
		code, err := r.p.AppendMirrored(m.nowMs(), f, set, effects)
		if code == protocol.None && err == nil {
			r.topic.meter[metrics.ReplicationBytesIn].Add(int64(len(f.Records)))
		}
		return code, err
	})
}

// SkipMirrored continues the log of a partition at offset, because the other cluster has no records
// from the log end offset end to there.
func (m *Manager) SkipMirrored(id partition.ID, end, offset int64) protocol.Code {
	return m.changeMirrored(id, func(r *replica, e *partition.Effects) (protocol.Code, error) {
		return r.p.SkipMirrored(m.nowMs(), end, offset, e)
	})
}

// changeMirrored changes the log of a partition, and returns the reason if that was not possible.
func (m *Manager) changeMirrored(
	id partition.ID, step func(*replica, *partition.Effects) (protocol.Code, error),
) protocol.Code {
	var r *replica
	var refusal protocol.Code
	var err error
	code, _ := m.changeReplica(id, func(found *replica, e *partition.Effects) {
		r = found
		refusal, err = step(r, e)
		if err != nil && e.Cut {
			r.unloadTruncated(e)
			return
		}
		r.retainAtMs = math.MinInt64
		r.startFlushTimer()
	})
	if err != nil {
		return r.logAndConvert("append of records from the source cluster failed", err)
	}
	return firstCode(code, refusal)
}

// endMirroredTxns ends the open transactions of a topic that has stopped following. The caller
// holds r.mu.
func (r *replica) endMirroredTxns(e *partition.Effects) {
	e.EndMirrored = false
	// A recovery raises the leader epoch as far as following does. If any topic has ever followed a source, the recovery
	// leaves it to the settler to end the transactions that need it.
	img := r.m.image.Load()
	if p := img.Recovered(controller.PartitionID(r.id)); img.Feature(controller.FollowVersion) == 0 || p.Unsettled || p.Audit != 0 {
		return
	}
	if err := r.p.EndMirroredTxns(r.m.nowMs(), e); err != nil {
		r.logError("open transactions of the source cluster could not be aborted", err)
	}
}

// followsMessage is the error message for producers.
const followsMessage = "The topic follows another cluster and is read-only until you run weir branch detach."
