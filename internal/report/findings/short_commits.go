package findings

import (
	"fmt"
	"time"
)

// CommitOffByOne finds a consumer that commits the offset of the record that it has processed, instead of the next one.
// A handler that hangs at the newest record also leaves a lag of one, so all of these must hold in a topic:
//
//  1. The group's offset is that of the newest record, in each partition in which it has committed one. A transaction's
//     marker is no record.
//  2. No commit has ever reached the end of a partition.
//  3. Commits have stopped one short at two offsets or in two partitions. Or one was 0 although there was a record,
//     which says that nothing was processed.

// shortCommits describes the commits of a position.
type shortCommits struct {
	last          int64 // the committed offset, if hasCommitted
	hasCommitted  bool
	hasReachedEnd bool
	stops         int   // the offsets at which a commit was one short
	stop          int64 // the last of them
	hasZero       bool  // a commit of 0 with a record
	isShort       bool  // at the last evaluation
}

// note takes a committed offset, and the end of the partition at that time or later. The end is -1 if it is unknown.
func (x *shortCommits) note(offset, end int64) {
	x.last = offset
	x.hasReachedEnd = x.hasReachedEnd || offset == end
	if offset >= 0 && end == offset+1 && (x.stops == 0 || x.stop != offset) {
		x.stops, x.stop = x.stops+1, offset
	}
}

func (x *shortCommits) needsProbe() bool { return x.stops > 0 && x.stop == x.last && !x.hasReachedEnd }

// NoteCommit records an offset that a member has stored, and the last stable offset of its partition, or -1 if another broker leads it.
func (r *Rules) NoteCommit(now time.Time, group string, at Partition, offset, end int64) {
	if p, ok := r.positions.get(positionKey{group, at}); ok && offset >= 0 {
		p.active, p.short.hasCommitted = now, true
		p.short.note(offset, end)
		p.short.hasZero = p.short.hasZero || offset == 0 && end > 0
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
	type tally struct {
		first       positionKey
		stops       int
		isProven    bool
		isDisproven bool
	}
	topics := map[findingKey]*tally{}
	for k, p := range r.positions.all() {
		if !p.short.hasCommitted {
			continue
		}
		key := findingKey{group: k.group, topic: k.Topic}
		if topics[key] == nil {
			topics[key] = &tally{first: k}
		}
		t := topics[key]
		t.first.Index = min(t.first.Index, k.Index)
		t.stops += p.short.stops
		t.isProven, t.isDisproven = t.isProven || t.stops > 1 || p.short.hasZero, t.isDisproven || !p.short.isShort
	}
	for _, t := range topics {
		if p, _ := r.positions.get(t.first); t.isProven && !t.isDisproven {
			l.add(Finding{
				Name: CommitOffByOne, Group: t.first.group, Topic: t.first.Topic,
				Evidence: fmt.Sprintf("The commits of %s always stop one short: it has committed %d in partition %d, which is the "+
					"offset of the newest record.", p.client, p.short.last, t.first.Index),
				Fix: "Commit the offset of the next record, which is the processed record's offset + 1. " +
					"Otherwise each restart or rebalance delivers the last record again. A handler that is stuck at that record can look the same.",
			})
		}
	}
}
