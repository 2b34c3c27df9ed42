package replica

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
	"weir/wal"
)

// This file repairs the leader epochs of batches. broker/internal/replication/partition/epoch_damage.go has the rules.

// epochHint has the leader epoch before the saved high watermark in its upper half. The lower half is
// taken from the high watermark, which can be saved without this hint.
const epochHint = "epoch"

// hintEpoch sets epochHint for r.savedHW. The caller holds r.mu.
func (r *replica) hintEpoch() {
	r.log.SetHint(epochHint, int64(r.epochBefore(r.savedHW))<<32|r.savedHW&math.MaxUint32)
}

// epochBefore returns the leader epoch of the record before an offset, or -1. The hint still has it after
// retention has deleted the record. The caller holds r.mu.
func (r *replica) epochBefore(offset int64) int32 {
	if saved := savedEpoch(r.log, offset); saved.End > 0 && offset <= r.log.Start() {
		return saved.Epoch
	}
	return r.p.EpochOf(offset - 1)
}

// savedEpoch returns the epoch before the saved high watermark, or the zero value.
func savedEpoch(log Log, hw int64) partition.EpochEnd {
	if hint, ok := log.Hint(epochHint); ok && hint >= 0 && uint32(hint) == uint32(hw) {
		return partition.EpochEnd{Epoch: int32(hint >> 32), End: hw}
	}
	return partition.EpochEnd{}
}

// doubtEpochs has the leader epochs around some offsets verified. It does not wait.
func (x *repairs) doubtEpochs(id partition.ID, offsets ...int64) {
	for _, offset := range offsets {
		x.note(id, func(job *repairJob) {
			if !slices.Contains(job.doubts, offset) {
				job.doubts = append(job.doubts, offset)
			}
		})
	}
}

// doubtCopied is doubtEpochs for a follower, which may have copied the damage from its leader.
func (f *fetcher) doubtCopied(p *followedPartition, offsets ...int64) {
	for _, offset := range offsets {
		f.m.repairs.suspect(p.id, f.key.leader, offset)
		f.m.repairs.doubtEpochs(p.id, offset)
	}
}

// verifyOffered verifies the leader epochs of batches that another replica has asked for.
func (x *repairs) verifyOffered(id partition.ID, check *partition.EpochCheck, batches []byte) {
	for b, rest, err := record.Next(batches); err == nil; b, rest, err = record.Next(rest) {
		if check.IsDoubtful(b.LastOffset(), b.LeaderEpoch()) {
			x.doubtEpochs(id, b.LastOffset())
		}
	}
}

// repairEpochs repairs the epochs around some offsets, and leaves the rest to the next attempt.
func (run *repairRun) repairEpochs(offsets []int64) {
	for _, offset := range offsets {
		err := run.repairEpochAt(offset)
		if err == nil {
			continue
		}
		run.m.repairs.doubtEpochs(run.id, offset)
		run.addReason("%v", err)
		run.hasDoubts = true
		run.mustRetry = run.mustRetry || errors.Is(err, errInterrupted) || errors.Is(err, wal.ErrChanged)
	}
}

func (run *repairRun) repairEpochAt(offset int64) error {
	var check *partition.EpochCheck
	l, _ := run.m.loadLog(run.id, jobRead, func(l loadedLog) { check = l.p.NewEpochCheck() })
	if l.log == nil {
		return nil
	}
	doubts, err := check.FindDoubts(l.log, offset)
	if run.sources == nil {
		run.sources = run.m.sourcesOf(l.r)
	}
	wrongFrom := int64(-1) // in the cache only, as after an outdated epochHint
	for _, d := range doubts {
		epoch, source, mustWait := check.Resolve(d, len(run.sources), run.ask)
		if mustWait {
			err = fmt.Errorf("the leader epoch %d at offset %d is damaged, and a source that may have the "+
				"right one does not respond", d.Stored, d.From)
		} else if epoch != d.Stored {
			name := "its own leader epochs"
			if source >= 0 {
				name = run.sources[source].name
			}
			return run.setEpoch(l, d, epoch, name) // this explains the other doubt
		} else if source >= 0 && epoch != d.Cached && wrongFrom < 0 {
			wrongFrom = d.From
		}
	}
	if err != nil || wrongFrom < 0 {
		return err
	}
	l.claim = l.followWith(jobScrub)
	defer l.release()
	return l.change(func(e *partition.Effects) error {
		return l.rebuildState(wrongFrom, e, func() error { return nil })
	})
}

// setEpoch rewrites the segment of a batch, and rebuilds the state if that has adopted the damage.
func (run *repairRun) setEpoch(l loadedLog, d partition.EpochDoubt, epoch int32, source string) error {
	patch := l.log.EpochPatch(d.From, epoch,
		fmt.Sprintf("the batch at offset %d has leader epoch %d, not %d", d.From, d.Stored, epoch))
	defer patch.Close()
	if err := run.beginPatch(&l, patch); err != nil {
		return err
	}
	if err := patch.Write(nil); err != nil {
		return err
	}
	err := l.change(func(e *partition.Effects) error {
		commit := func() error { return patch.Commit(math.MaxInt64) }
		if !d.Contradicts(epoch) {
			return commit()
		}
		if err := l.rebuildState(d.From, e, commit); err != nil {
			return err
		}
		l.r.hintEpoch()
		if leader, _ := l.p.Leader(); leader >= 0 && leader != run.m.cfg.NodeID { // it may have sent the damage
			run.m.repairs.suspect(run.id, leader, d.From)
		}
		run.m.repairs.doubtEpochs(run.id, l.p.TakeDoubts()...)
		return nil
	})
	if err != nil {
		return err
	}
	run.progressed = true
	run.m.fetchers.refresh(run.id)
	damage := patch.Damage[0]
	damage.To = d.To
	run.m.noteRepaired(l.r, damage, 0, []string{source})
	return nil
}
