package replica

import (
	"context"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/wal"
)

// DeleteRecords moves the log start offset to offset, or to the high watermark if offset is -1. The
// caller refuses clients that name an internal topic; coordinators delete their own records.
func (m *Manager) DeleteRecords(id partition.ID, offset int64) partition.DeleteResult {
	return m.DeleteRecordsOf([]partition.DeleteRequest{{ID: id, Offset: offset}})[0]
}

// DeleteRecordsOf is DeleteRecords for several partitions, with one sync for each log directory.
func (m *Manager) DeleteRecordsOf(requests []partition.DeleteRequest) []partition.DeleteResult {
	results := make([]partition.DeleteResult, len(requests))
	targets, moves := make([]int64, len(requests)), make([]*startMove, len(requests))
	for i, q := range requests {
		res := &results[i]
		res.LowWatermark = -1
		code, _ := m.withReplica(q.ID, func(r *replica) {
			var err error
			if targets[i], res.Code, err = r.p.BeginDelete(q.Offset); res.Code == protocol.None {
				moves[i], err = r.proposeStart(targets[i])
			}
			if err != nil {
				res.Code = protocol.KafkaStorageError
				r.logError(startFailedMessage, err)
			}
		})
		if code != protocol.None {
			res.Code = code
		}
	}
	m.moveStarts(moves)
	for i, q := range requests {
		if moves[i] != nil {
			results[i].Code = moves[i].code
		}
		if results[i].Code == protocol.None {
			results[i] = m.finishDelete(q.ID, targets[i])
		}
	}
	return results
}

const startFailedMessage = "log start offset could not be advanced"

// finishDelete returns the result of DeleteRecords. The log already starts at target, unless it is not on
// disk, or was truncated or replaced since the proposal. Only then does finishDelete wait for a sync.
func (m *Manager) finishDelete(id partition.ID, target int64) (res partition.DeleteResult) {
	code, _ := m.changeReplica(id, func(r *replica, e *partition.Effects) {
		r.retainAtMs = 0 // retention removes the last file, too
		var wait bool
		var err error
		if _, res.LowWatermark, wait, res.Code, err = r.p.DeleteUpTo(target, e); err != nil {
			r.logError(startFailedMessage, err)
		}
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
	return res
}

// startMove moves the start of a leader's or a follower's log. It holds the replica's lock only to
// propose the start and to publish it, so producers do not wait for the disk.
type startMove struct {
	r          *replica
	dir        *dir
	log        Log
	offset     int64
	isFollower bool
	proposal   *wal.StartProposal
	code       protocol.Code // the result of the sync; set by moveStarts
}

// proposeStart returns a move that the caller must pass to moveStarts. It returns nil if the log
// already starts at offset or is not on disk. The caller holds r.mu.
func (r *replica) proposeStart(offset int64) (*startMove, error) {
	log, ok := r.log.(*wal.Log)
	if !ok || r.m.closed.Load() {
		return nil, nil
	}
	proposal, err := log.ProposeStart(offset)
	if proposal == nil {
		return nil, err
	}
	r.m.busy.Add(1)
	return &startMove{r: r, dir: r.dir.Load(), log: log, offset: offset, proposal: proposal}, nil
}

// moveStarts completes moves with one sync for each log directory. It ignores nil elements.
func (m *Manager) moveStarts(moves []*startMove) {
	byDir := map[*dir][]*startMove{}
	for _, v := range moves {
		if v != nil {
			byDir[v.dir] = append(byDir[v.dir], v)
		}
	}
	for _, d := range m.dirs {
		moves := byDir[d]
		if len(moves) == 0 {
			continue
		}
		var err error
		code := protocol.None
		if !d.scheduler.run(func(context.Context) { err = moveStartsInDir(moves) }) {
			code = protocol.NotLeaderOrFollower // the disk is hung, and another replica is about to lead
		} else if err != nil {
			code = protocol.KafkaStorageError
		}
		for _, v := range moves {
			v.code = code
			m.busy.Done()
		}
	}
}

// moveStartsInDir logs and returns the first error.
func moveStartsInDir(moves []*startMove) (err error) {
	proposals := make([]*wal.StartProposal, len(moves))
	for i, v := range moves {
		proposals[i] = v.proposal
	}
	if err = wal.SaveStarts(proposals...); err != nil {
		moves[0].r.logError(startFailedMessage, err)
		return err
	}
	for _, v := range moves {
		v.publish()
	}
	for _, v := range moves {
		if failed := v.proposal.DeleteSegments(); failed != nil && err == nil {
			err = failed
			v.r.logError("segments below the log start offset could not be deleted", err)
		}
	}
	return err
}

func (v *startMove) publish() {
	r, e := v.r, takeEffects()
	defer putEffects(e)
	r.mu.Lock()
	defer r.unlockAndFinish(e)
	if !v.proposal.Publish() || r.p == nil || r.log != v.log { // a later load reads the start from the log
		return
	}
	r.p.Retained(e)
	if v.isFollower {
		if err := r.expectOlderOfLeader(v.offset); err != nil {
			r.logError(startFailedMessage, err)
		}
	}
}
