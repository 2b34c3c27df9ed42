package findings

import (
	"fmt"
	"time"
)

// Delivery counts how often a leader has sent a Reader the records from one offset.
type Delivery struct {
	Offset      int64         `json:"offset"`
	Connections int           `json:"connections"` // that began at the offset
	Rewinds     int           `json:"rewinds"`     // of a connection that had already got the offset
	Lasted      time.Duration `json:"lasted"`      // from the first time to the last
	first       time.Time
}

// NoteDelivery records the first records that a connection gets from a partition, or a rewind.
func (r *Rules) NoteDelivery(now time.Time, who Reader, offset int64, isRewind bool) {
	d, ok := r.deliveries.get(who)
	if !ok || d.Offset != offset || now.Sub(d.first)-d.Lasted > r.times.Window {
		d = Delivery{Offset: offset, first: now}
	}
	if d.Lasted = now.Sub(d.first); isRewind {
		d.Rewinds++
	} else {
		d.Connections++
	}
	r.deliveries.put(who, d)
}

// RepeatOf returns the offset that a reader has just got repeatedly, or nil.
func (r *Rules) RepeatOf(now time.Time, who Reader) *Delivery {
	d, _ := r.deliveries.get(who)
	if max(d.Connections, 1)+d.Rewinds < repeatedly || now.Sub(d.first)-d.Lasted > readingAge {
		return nil
	}
	return new(d)
}

// deliveries returns how often a group has got an offset that it has not committed. Connections
// beyond the group's own starts belong to other consumers with the same client id.
func (p *position) deliveries(d *Delivery) int {
	if d == nil || d.Offset < p.committed {
		return 0
	}
	return max(min(d.Connections, p.starts), 1) + d.Rewinds
}

// isLooping reports whether a group has been getting one offset for long. A consumer that pauses
// rewinds only once, and one that never commits may read everything at each start on purpose.
func (r *Rules) isLooping(p *position, d *Delivery) bool {
	const often = 5
	return p.deliveries(d) >= often && d.Lasted >= r.times.Stall && (p.committed >= 0 || d.Rewinds >= often)
}

// addRepeats includes groups without members: a consumer that crashes at a record is often absent.
func (r *Rules) addRepeats(l *factList, answers map[Reader]Answer) {
	for k, p := range r.positions.all() {
		if d := answers[NewReader(p.client, k.Partition)].Repeat; p.deliveries(d) >= repeatedly {
			f := repeatFinding(k, p, d)
			f.Name, f.Instance = RepeatedDelivery, fmt.Sprint(k.Index)
			l.add(f)
		}
	}
}

func repeatFinding(k positionKey, p *position, d *Delivery) Finding {
	return Finding{
		Name: StuckOffset, Severity: Warning, Group: k.group, Topic: k.Topic, Fix: stuckAdvice(k.Partition, d.Offset, p.client),
		Evidence: fmt.Sprintf("Offset %d of partition %d was delivered to %s %d times in %s.",
			d.Offset, k.Index, p.client, p.deliveries(d), span(d.Lasted)),
	}
}
