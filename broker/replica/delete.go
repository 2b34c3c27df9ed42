package replica

import (
	"weir/broker/partition"
	"weir/protocol"
)

// DeleteRecords moves the log start offset to offset, or to the high watermark if offset is -1. The
// caller refuses clients that name an internal topic; coordinators delete their own records.
func (m *Manager) DeleteRecords(id partition.ID, offset int64) partition.DeleteResult {
	var res partition.DeleteResult
	var err error
	var in *replica
	code, _ := m.changeReplica(id, func(r *replica, e *partition.Effects) {
		in = r
		r.retainAtMs = 0 // retention removes the last file, too
		var target int64
		var wait bool
		target, res.LowWatermark, wait, res.Code, err = r.p.DeleteUpTo(offset, e)
		noteOlder(r.log, r.older, r.topic)
		if wait {
			k := newPendingAck()
			r.p.AwaitDelete(target, k)
			res.LowWatermark = target
			res.Ack = k
		}
	})
	if code != protocol.None {
		return partition.DeleteResult{Code: code, LowWatermark: -1}
	}
	if err != nil {
		in.logError("log start offset could not be advanced", err)
	}
	return res
}
