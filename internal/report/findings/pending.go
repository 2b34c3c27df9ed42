package findings

import (
	"fmt"
	"strings"
	"time"
)

// UncommittedDelivery finds a handler that hangs although no new records arrive, which StuckOffset
// needs. All of these must hold, because healthy consumers fail one of them:
//
//  1. A record for the group has been waiting for Rules.patience. Markers and aborted records do not
//     count, nor does the time in which the partition was idle or had no connected member.
//  2. The member has committed in none of its partitions in that time. librdkafka fetches from all of
//     them, and then hands the application one after the other.
//  3. The leader has sent the record to the member's client.
//  4. Without a committed offset, the record has waited for at most Times.Window. A consumer that hangs
//     has left its group by then, so this one does not commit on purpose.
//
// A slow batch meets them too. Waiting for the member's poll interval would not tell it from a handler
// that hangs, because most clients leave the group then.

// pending describes a position since its committed offset has changed, or it got a member.
type pending struct {
	isKnown bool          // it has been evaluated before
	quiet   time.Duration // since the first evaluation
	clean   int64         // the end up to which a probe has found no record

	isWaiting bool          // the end is beyond the position and clean
	waited    time.Duration // since then
	isProbed  bool
	record    int64 // the first unread one, if isProbed
}

func (r *Rules) needsProbe(x *pending) bool {
	return x.isWaiting && !x.isProbed && x.waited >= r.times.Stall/2
}

func (r *Rules) checkPending(p *position, a *Answer, elapsed time.Duration) {
	x := &p.pending
	if x.isKnown {
		x.quiet += elapsed
	}
	x.isKnown = true
	switch {
	case !x.isWaiting:
		x.isWaiting = (p.committed >= 0 || p.readsAll) && p.floor >= 0 && a.End > max(p.floor, x.clean)
		return
	case r.needsProbe(x) && a.Probed < 0:
		x.clean, x.isWaiting, x.waited = a.End, false, 0
		return
	case r.needsProbe(x):
		x.isProbed, x.record = true, a.Probed
	}
	x.waited += elapsed
}

// addPending adds one fact for each topic in which a member of the group has stopped.
func (r *Rules) addPending(l *factList, g *Group, answers map[Reader]Answer) {
	if strings.HasPrefix(g.ID, "console-consumer-") {
		return // without --group, kafka-console-consumer makes up this name and never commits
	}
	for i := range g.Members {
		m := &g.Members[i]
		var found []Finding
		isQuiet := true
		for _, a := range m.Assigned {
			p, ok := r.positions.get(positionKey{g.ID, a.Partition})
			if isQuiet = ok && p.pending.quiet >= r.patience(); !isQuiet {
				break
			}
			x := &p.pending
			isOverdue := x.waited >= r.patience() && (p.committed >= 0 || x.waited <= r.times.Window)
			if x.isProbed && isOverdue && answers[NewReader(m.Client, a.Partition)].DeliveredTo > x.record {
				fix := stuckAdvice(a.Partition, x.record, m.Client)
				if p.short.isShort {
					fix += " If it has committed this record's own offset, commit the next one (offset + 1)."
				}
				found = append(found, Finding{
					Name: UncommittedDelivery, Group: g.ID, Topic: a.Topic,
					Evidence: fmt.Sprintf("Offset %d of partition %d was delivered to %s, but there has been no commit for %s.",
						x.record, a.Index, m.Client, span(x.waited)),
					Fix: fix + " A slow batch looks the same (raise findings.stall.ms), " +
						"and so does a consumer that pauses or never commits on purpose.",
				})
			}
		}
		for j := 0; j < len(found) && isQuiet; j++ {
			l.add(found[j])
		}
	}
}
