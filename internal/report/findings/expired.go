package findings

import (
	"fmt"
	"time"
)

// NoteExpired reports ExpiredOnArrival for a batch whose newest record was already past the topic's
// retention.ms. A replay sends many such batches, so the finding is updated only once in an interval.
func (r *Rules) NoteExpired(now time.Time, topic string, c Client, newest time.Time) {
	f := Finding{Name: ExpiredOnArrival, Severity: Warning, Topic: topic}
	if e, ok := r.findings.get(f.key()); ok && now.Sub(e.LastSeen) < r.times.Interval() {
		return
	}
	f.Evidence = fmt.Sprintf("Records from %s were already older than retention.ms when they arrived, so retention "+
		"can delete them at its next check. The timestamp of one is %s.", c, newest.UTC().Format(time.RFC3339))
	f.Fix = "Write them with the current time, in milliseconds. Otherwise raise the topic's retention.ms, " +
		"or set message.timestamp.type=LogAppendTime."
	r.report(now, f)
}
