package findings

import (
	"fmt"
	"slices"
	"time"

	"weir/internal/text/quantity"
)

// repeatedly is the number of timeouts within Times.Window, or of deliveries, that are reported.
const repeatedly = 3

// Timeout is the removal of a member whose process was still connected. A process that has ended
// also times out, but no setting of the client would change that.
type Timeout struct {
	Group     string
	GroupType string // classic, consumer, share or streams
	Client    Client
	Member    string
	IsSession bool // otherwise the member exceeded its poll interval, which is its rebalance timeout
	// IsInferred is set if the member left without a reason and rejoined, as it also does when the
	// application subscribes again.
	IsInferred bool
}

type timedOut struct {
	at         time.Time
	isInferred bool
}

// NoteTimeout evaluates MemberTimeouts.
func (r *Rules) NoteTimeout(now time.Time, t Timeout) {
	const kept = 100
	if t.IsInferred && t.Client.library() == kafkaJS { // it leaves only when it is stopped or crashes
		return
	}
	if r.deleted[t.Group] {
		r.purge()
	}
	list, _ := r.timeouts.get(t.Group)
	list = slices.DeleteFunc(list, func(x timedOut) bool { return now.Sub(x.at) > r.times.Window })
	list = append(slices.Delete(list, 0, max(len(list)+1-kept, 0)), timedOut{now, t.IsInferred})
	r.timeouts.put(t.Group, list)
	if len(list) < repeatedly {
		return
	}
	times := quantity.Of(len(list), "time")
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
	if t.IsInferred {
		cause = "left after its poll interval and rejoined"
	}
	severity, did := Warning, "timed out"
	if certain := slices.DeleteFunc(slices.Clone(list), func(x timedOut) bool { return x.isInferred }); len(certain) < repeatedly {
		severity, did = Notice, "timed out or subscribed again"
	}
	r.report(now, Finding{
		Name: MemberTimeouts, Severity: severity, Group: t.Group, Fix: fix,
		Evidence: fmt.Sprintf("Members %s %s in %s, which makes the group rebalance; the last was %s, which %s.",
			did, times, span(r.times.Window), t.Client, cause),
	})
}
