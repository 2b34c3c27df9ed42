package findings

import (
	"fmt"
	"strings"
	"time"

	"weir/internal/text/quantity"
)

// Drop is a commit that was not stored, because it refers to the log from before a reset.
type Drop struct {
	Client Client
	Group  string
	Partition
	Offset int64
}

type dropped struct {
	reason      string
	times       int
	first, last time.Time
}

// NoteDrop records a dropped commit. reason completes "because". The fact outlives its group and topic,
// which a test may delete before it prints the facts.
func (r *Rules) NoteDrop(now time.Time, x Drop, reason string) {
	if len(x.Group) > MaxName || !isReportable(x.Topic) {
		return
	}
	x.Group, x.Topic = strings.Clone(x.Group), strings.Clone(x.Topic)
	e, ok := r.drops.get(x)
	if !ok {
		e = &dropped{first: now}
	}
	e.reason, e.times, e.last = reason, e.times+1, now
	r.drops.put(x, e)
}

func (r *Rules) addDrops(l *factList) {
	r.drops.deleteFunc(func(_ Drop, e *dropped) bool { return l.now.Sub(e.last) > r.times.Window })
	for x, e := range r.drops.all() {
		l.add(Finding{
			Name: DroppedCommit, Group: x.Group, Topic: x.Topic, FirstSeen: e.first, LastSeen: e.last,
			Instance: clientInstance(fmt.Sprintf("%d/%d", x.Index, x.Offset), x.Client),
			Evidence: fmt.Sprintf("The broker did not store %s of offset %d in partition %d by %s, because %s.",
				quantity.Of(e.times, "commit"), x.Offset, x.Index, x.Client, e.reason),
			Fix: "This is correct if the offset is from an earlier test. Otherwise send the commit after the reset has returned, " +
				"without a leader epoch, and from a client with its own client id.",
		})
	}
}
