package findings

import (
	"fmt"
	"slices"
	"time"
)

// repeatedly is the number of timeouts within Times.Window that make a finding.
const repeatedly = 3

// Timeout is the removal of a member whose process was still connected. A process that has ended
// also times out, but no setting of the client would change that.
type Timeout struct {
	Group     string
	GroupType string // classic, consumer, share or streams
	Client    Client
	Member    string
	IsSession bool // otherwise the member exceeded its poll interval, which is its rebalance timeout
}

// NoteTimeout evaluates MemberTimeouts.
func (r *Rules) NoteTimeout(now time.Time, t Timeout) {
	const kept = 100
	if r.deleted[t.Group] {
		r.purge()
	}
	list, _ := r.timeouts.get(t.Group)
	list = slices.DeleteFunc(list, func(at time.Time) bool { return now.Sub(at) > r.times.Window })
	list = append(slices.Delete(list, 0, max(len(list)+1-kept, 0)), now)
	r.timeouts.put(t.Group, list)
	if len(list) < repeatedly {
		return
	}
	times := count(len(list), "time")
	if len(list) == kept {
		times = "at least " + times
	}
	cause, fix := "exceeded its poll interval or rebalance timeout", pollAdvice.to(t.Client)
	if t.IsSession {
		cause, fix = "sent no heartbeat within its session timeout", sessionAdvice.to(t.Client)
		if t.GroupType != "classic" { // the coordinator decides the timeout
			fix = fmt.Sprintf("Find out what pauses the process, or raise the group config %s.session.timeout.ms.",
				t.GroupType)
		}
		if t.GroupType == "consumer" {
			fix += staticMembers
		}
	}
	r.report(now, Finding{
		Name: MemberTimeouts, Severity: Warning, Group: t.Group, Fix: fix,
		Evidence: fmt.Sprintf("Members timed out %s in %s, which makes the group rebalance; the last was %s, which %s.",
			times, span(r.times.Window), t.Client, cause),
	})
}
