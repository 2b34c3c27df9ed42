package replica

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// A job becomes due while another one works on the same log. It runs or waits, and in the end both have
// had their effect.
func TestPairsOfJobs(t *testing.T) {
	waits := []string{
		"move during retention",
		"retention during compaction", "move during compaction", "repair during compaction",
		"retention during merge", "compaction during merge", "move during merge",
		"compaction during move", "merge during move",
		"compaction during repair",
	}
	for _, first := range testJobs {
		for _, second := range testJobs {
			name := second.name + " during " + first.name
			if first.name == second.name || name == "merge during compaction" { // a log is merged first
				continue
			}
			inJobBed(t, name, func(x *jobBed) {
				l := x.newLog("t", 0, first, second)
				x.pause(first, l)
				second.start(x, l)
				x.settle()
				x.wantDone("meanwhile", second, l, !slices.Contains(waits, name))
				x.resume()
				x.settle()
				x.wantDone("in the end", first, l, true)
				x.wantDone("in the end", second, l, true)
				x.wantLast(l, jobLogEnd-1)
				x.wantNoClaims(x.m.replicas.get(l.id))
			})
		}
	}
}

func (x *jobBed) wantNoClaims(r *replica) {
	x.t.Helper()
	if kinds := r.claims.before(nil) &^ jobScrub; kinds != 0 { // the scrub begins again and again
		x.t.Errorf("the log still has the claims %08b", kinds)
	}
}

// The last record is replaced during a job. No job may bring the old one back.
func TestJobsAndTruncation(t *testing.T) {
	for _, job := range testJobs {
		inJobBed(t, job.name, func(x *jobBed) {
			l := x.newLog("t", 0, job)
			x.pause(job, l)
			x.change(&controller.PartitionChangeRecord{TopicID: l.id.Topic, Leader: 2, ISR: []int32{1, 2}, LeaderRecoveryState: -1})
			recs := keyed(record.Builder{BaseOffset: jobLogEnd - 1, LeaderEpoch: 6}, x.nowMs(), "k", "new")
			set, err := record.Check(recs)
			x.must(err)
			code, _ := x.m.changeReplica(l.id, func(r *replica, e *partition.Effects) { x.must(r.p.TruncateTo(jobLogEnd-1, e)) })
			wantCode(x.t, "truncation", code, protocol.None)
			code, _ = x.m.changeReplica(l.id, func(r *replica, e *partition.Effects) {
				code, err := r.p.AppendAsFollower(&partition.Fetched{Records: recs, LeaderEpoch: 7, Offset: jobLogEnd - 1, HighWatermark: jobLogEnd}, set, e)
				wantCode(x.t, "append", code, protocol.None)
				x.must(err)
			})
			wantCode(x.t, "replacement", code, protocol.None)
			reads := l.part.firstReads.Load()
			x.resume()
			x.settle()
			x.wantDone("after the truncation", job, l, true)
			if !bytes.Equal(x.lastBatch(l), recs) {
				x.t.Error("the log does not end with the new record")
			}
			if job.name == mergeJob.name && l.part.firstReads.Load() == reads {
				x.t.Error("the merge has not begun again")
			}
			x.wantNoClaims(x.m.replicas.get(l.id))
		})
	}
}

// A job leaves nothing behind of a log that is deleted meanwhile, and continues with other logs.
func TestJobsAndDeletion(t *testing.T) {
	for _, job := range testJobs {
		inJobBed(t, job.name, func(x *jobBed) {
			l, other := x.newLog("t", 0, job), x.newLog("other", 1, job)
			r := x.m.replicas.get(l.id)
			x.pause(job, l)
			x.change(&controller.RemoveTopicRecord{TopicID: l.id.Topic})
			x.resume()
			job.start(x, other)
			x.settle()
			x.wantDone("after the deletion", job, other, true)
			for _, d := range x.m.dirs {
				names, err := d.store.Names()
				x.must(err)
				if slices.ContainsFunc(names, func(name string) bool { return name != logName("other", other.id) }) {
					x.t.Errorf("%s has the logs %q", d.Path, names)
				}
			}
			x.wantNoClaims(r)
			if x.m.cleaner.delayOf(r) != (cleanDelay{}) || x.m.repairs.isPending(l.id) {
				x.t.Error("a job still knows the log")
			}
		})
	}
}

// A reset keeps the replica and the name of its log. No job may bring the old records back.
func TestJobsAndReset(t *testing.T) {
	// With the rules of Windows, a reset waits for the open files of a compaction, which stops virtual time.
	for _, job := range []testJob{retentionJob, mergeJob, moveJob, repairingJob, scrubJob} {
		inJobBed(t, job.name, func(x *jobBed) {
			l := x.newLog("t", 0, job)
			x.pause(job, l)
			x.m.emptyPartition(l.id)
			x.ok(l.id, 1)
			x.resume()
			x.settle()
			x.wantLast(l, jobLogStart)
		})
	}
}

// A log that needs compaction again after each compaction still gets its turn for other jobs.
func TestCompactionStarvesNoJob(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		dirty := wal.Dirty{Upto: 1, DirtyBytes: 100}
		id, l := x.dirtyLog("t", dirty)
		l.on(func(wal.Cleaning) error {
			idle(time.Second)
			return l.change(func() error { l.dirty = dirty; return nil })
		})
		idle(20*time.Second + time.Microsecond)
		before := len(l.rounds())
		if err := x.m.CleanNow(x.t.Context(), id); err != nil || len(l.rounds()) > before+2 {
			t.Errorf("CleanNow has waited for %d compactions: %v", len(l.rounds())-before, err)
		}
		idle(20 * time.Second)
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		x.pass(3 * time.Second)
		x.wantLogs("[1:t-0]")
	})
	inJobBed(t, "repair", func(x *jobBed) {
		l := x.newLog("t", 0)
		x.pause(compactionJob, l)
		x.damage(l)
		idle(10 * time.Minute) // the pause between two attempts is at its longest
		next := x.m.replicas.get(l.id).enqueue(jobCompaction)
		if next.blockers()&jobRepair == 0 {
			x.t.Error("the next compaction would overtake the repair")
		}
		next.release()
		x.resume()
		x.settle()
		if x.m.repairs.isPending(l.id) {
			x.t.Error("the repair has not followed the compaction")
		}
	})
}

func TestCommitFailsAfterLogWasReplaced(t *testing.T) {
	for name, replace := range map[string]func(*jobBed, jobLog){
		"move":     moveJob.start,
		"merge":    mergeJob.start,
		"reset":    func(x *jobBed, l jobLog) { x.m.emptyPartition(l.id) },
		"offline":  func(x *jobBed, _ jobLog) { x.m.dirs[0].wentOffline("", wal.ErrNoSpace) },
		"deletion": func(x *jobBed, l jobLog) { x.change(&controller.RemoveTopicRecord{TopicID: l.id.Topic}) },
	} {
		inJobBed(t, name, func(x *jobBed) {
			l := x.newLog("t", 0, mergeJob)
			c := x.m.replicas.get(l.id).claim(jobScrub, nil)
			defer c.release()
			if x.ok(l.id, 1); !c.ifValid(func() {}) {
				x.t.Error("an append has ended the claim")
			}
			replace(x, l)
			x.settle()
			c.ifValid(func() { x.t.Error("the claim is still valid") })
		})
	}
}
