package findings

import (
	"fmt"
	"time"
)

// CommitOffByOne finds a consumer that commits the offset of the record that it has processed, instead of the next one.
// A handler that hangs at the newest record also leaves a lag of one, so all of these must hold in a topic:
//
//  1. The group has committed the newest record's offset, in each partition in which it has an offset. A transaction's
//     marker is no record.
//  2. No commit has ever reached the end of a partition.
//  3. In one partition, commits have stopped one short at two offsets. A commit of 0 counts as a stop if there was a
//     record. It proves nothing alone, because some clients commit their position before they have read anything.

// shortCommits describes the commits of a position.
type shortCommits struct {
	last          int64 // the committed offset, if hasCommitted
	hasCommitted  bool
	hasReachedEnd bool
	stops         int   // the offsets at which a commit was one short
	stop          int64 // the last of them
	isShort       bool  // at the last evaluation
}

// note takes a committed offset, and the end of the partition at that time or later. The end is -1 if it is unknown.
func (x *shortCommits) note(offset, end int64) {
	x.last = offset
	x.hasReachedEnd = x.hasReachedEnd || offset == end
	isStop := offset >= 0 && end == offset+1 || offset == 0 && end > 0
	if isStop && (x.stops == 0 || x.stop != offset) {
		x.stops, x.stop = x.stops+1, offset
	}
}

func (x *shortCommits) needsProbe() bool { return x.stops > 0 && x.stop == x.last && !x.hasReachedEnd }

// NoteCommit records an offset that a member has stored, and the last stable offset of its partition, or -1 if another broker leads it.
func (r *Rules) NoteCommit(now time.Time, group string, at Partition, offset, end int64) {
	if p, ok := r.positions.get(positionKey{group, at}); ok && offset >= 0 {
		p.active, p.short.hasCommitted = now, true
		p.short.note(offset, end)
	}
}

// checkShort evaluates the answer to q.
func (p *position) checkShort(q Question, a *Answer) {
	x := &p.short
	if !x.hasCommitted {
		return
	}
	if p.assigned != nil {
		x.last = p.committed // the transaction of the last commit may have been aborted
	}
	x.note(x.last, a.End)
	isProbed := x.needsProbe() && q.ProbeFrom == x.last && a.End == x.last+1
	x.isShort = isProbed && a.Probed == x.last
	x.hasReachedEnd = x.hasReachedEnd || isProbed && !x.isShort
}

// addShortCommits adds one fact for each group and topic.
func (r *Rules) addShortCommits(l *factList) {
	proofs, isDisproven := map[findingKey]positionKey{}, map[findingKey]bool{} // by group and topic
	for k, p := range r.positions.all() {
		key := findingKey{group: k.group, topic: k.Topic}
		if p.short.hasCommitted && !p.short.isShort {
			isDisproven[key] = true
		} else if first, ok := proofs[key]; p.short.stops > 1 && (!ok || k.Index < first.Index) {
			proofs[key] = k
		}
	}
	for key, k := range proofs {
		if p, _ := r.positions.get(k); !isDisproven[key] {
			l.add(Finding{
				Name: CommitOffByOne, Group: k.group, Topic: k.Topic,
				Evidence: fmt.Sprintf("The commits of %s always stop one short: it has committed %d in partition %d, which is the "+
					"offset of the newest record.", p.client, p.short.last, k.Index),
				Fix: "If it has processed that record, commit the offset of the next one (offset + 1). Otherwise each restart or " +
					"rebalance delivers the last record again.",
			})
		}
	}
}
