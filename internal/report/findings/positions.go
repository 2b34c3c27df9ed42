package findings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/text/quantity"
)

// The group coordinator follows the position of a group in each partition that it reads. An
// evaluation has two steps: Questions, which the leaders respond to, and EvaluateGroups.

const (
	maxPositions = 25_000
	// lookupDelay is how soon a client looks up its first offset after it has learned that none is
	// committed. A later lookup may belong to another consumer with the same client id.
	lookupDelay = 5 * time.Second
	// startWait is how long the coordinator waits for the first Fetch after an OffsetFetch.
	startWait = lookupDelay + WatchFor
)

// Question asks a leader about a partition, and about a client that reads it.
type Question struct {
	Reader
	// ProbeFrom is the offset from which to search the first record for consumers, or -1.
	ProbeFrom int64 `json:"probeFrom"`
}

// Answer is the response to a Question.
type Answer struct {
	Start int64 `json:"start"`
	// End is the last stable offset: a consumer that waits for a transaction is not stuck.
	End int64 `json:"end"`
	// Expired is the offset below which retention is known to have deleted the records.
	Expired int64 `json:"expired,omitempty"`
	// Probed is the offset of the record that the search found, or -1. Transaction markers and aborted
	// records do not count, because many clients never commit past them.
	Probed int64 `json:"probed"`
	Reading
	Repeat *Delivery `json:"repeat,omitempty"`
	Hold   *Hold     `json:"hold,omitempty"` // only if the coordinator wants facts
	// DeliveredTo is the end of the partition when an open connection of the client last got records
	// from it, or 0. It is set only if the coordinator wants facts.
	DeliveredTo int64 `json:"deliveredTo,omitempty"`
}

type positionKey struct {
	group string
	Partition
}

type position struct {
	client    Client
	since     time.Time // from when the client's requests count for the group
	committed int64     // at the last evaluation or OffsetFetch, or -1
	starting  bool      // an OffsetFetch at since waits for the first Fetch
	isNew     bool      // that OffsetFetch found no offset
	readsAll  bool      // the client then did not look up an end behind existing records
	conn      uint64    // of the last OffsetFetch that found none
	lostTo    int64     // losses below this offset are counted
	assigned  *Assignment
	active    time.Time // when a connected member last had the partition, or conn last asked
	short     shortCommits

	// These fields describe the time since committed has changed.
	floor   int64         // committed, or else the first known start, or -1
	end     int64         // the first known end, or -1
	growing time.Duration // for how long the end has been beyond it, or -1
	record  int64         // the first unread record, once it is probed, or -1
	expired time.Duration // for how long retention has been past committed, or -1
	starts  int           // the connections on which the client has learned committed
	starter uint64        // the last of them
	pending pending
}

func (p *position) setCommitted(offset int64) {
	if offset != p.committed {
		p.committed, p.floor, p.end, p.growing, p.record, p.expired = offset, offset, -1, -1, -1, -1
		p.starts, p.starter, p.pending = 0, 0, pending{}
	}
}

func (r *Rules) position(now time.Time, k positionKey, c Client, committed int64) *position {
	p, ok := r.positions.get(k)
	if !ok {
		p = &position{committed: committed - 1}
		p.setCommitted(committed)
	}
	if !ok || NewReader(p.client, k.Partition) != NewReader(c, k.Partition) {
		p.since, p.starting = now, false
	}
	p.client = c
	r.positions.put(k, p)
	return p
}

// NoteOffsetFetch records that a client has learned a committed offset, or -1 for none. conn
// identifies its connection, and is not 0.
func (r *Rules) NoteOffsetFetch(now time.Time, group string, c Client, conn uint64, at Partition, offset int64) {
	if r.deleted[group] {
		r.purge()
	}
	k := positionKey{group, at}
	defer r.countStart(k, c, conn)
	switch p, ok := r.positions.get(k); {
	case !ok || offset != p.committed:
	case offset >= 0 && now.Sub(p.active) < r.times.Stall:
		return // nothing new, and the client may be a tool that watches the lag
	case offset < 0 && conn == p.conn:
		p.active = now
		return // the client has already started, and may have read all records without a commit
	}
	p := r.position(now, k, c, offset)
	if p.setCommitted(offset); offset < 0 {
		p.conn, p.active = conn, now
	}
	if offset < 0 || !p.starting || !p.isNew { // some clients commit their first offset immediately
		p.since, p.starting, p.isNew = now, true, offset < 0
	}
}

func (r *Rules) countStart(k positionKey, c Client, conn uint64) {
	if p, ok := r.positions.get(k); ok && p.starter != conn && p.client.ID == c.ID {
		p.starts, p.starter = p.starts+1, conn
	}
}

// Questions begins an evaluation of the groups that this broker coordinates.
func (r *Rules) Questions(now time.Time, groups []Group) []Question {
	r.purge()
	for _, p := range r.positions.all() {
		p.assigned = nil
	}
	for _, g := range groups {
		for _, m := range g.Members {
			for i := 0; i < len(m.Assigned) && m.IsConnected; i++ {
				a := &m.Assigned[i]
				k := positionKey{g.ID, a.Partition}
				p := r.position(now, k, m.Client, a.Committed)
				p.assigned, p.active = a, now
			}
		}
	}
	var all []Question
	for k, p := range r.positions.all() {
		p.starting = p.starting && now.Sub(p.since) <= startWait+r.times.Interval()
		switch {
		case p.assigned != nil || p.starting || now.Sub(p.active) < min(readingAge, r.times.Window):
			all = append(all, r.question(k, p))
		case now.Sub(p.active) > r.times.Window: // a consumer that crashes at a record returns sooner
			r.positions.delete(k)
		}
	}
	r.positions.overflowed = r.positions.overflowed && r.positions.len() >= maxPositions
	return all
}

// patience is how long an offset must stand still. The margin is for applications that commit once
// in Times.Stall, as Kafka Connect does by default.
func (r *Rules) patience() time.Duration { return r.times.Stall + r.times.Interval()/2 }

func (r *Rules) needsRecord(p *position) bool { return p.record < 0 && p.growing >= r.times.Stall/2 }

func (r *Rules) question(k positionKey, p *position) Question {
	q := Question{Reader: NewReader(p.client, k.Partition), ProbeFrom: -1}
	if r.needsRecord(p) {
		q.ProbeFrom = p.committed
	} else if r.needsProbe(&p.pending) {
		q.ProbeFrom = p.floor
	} else if p.short.needsProbe() {
		q.ProbeFrom = p.short.last
	}
	return q
}

// EvaluateGroups ends an evaluation. answers lacks the questions whose leader did not respond. It
// reports whether another evaluation is needed although nothing else happens.
func (r *Rules) EvaluateGroups(now time.Time, groups []Group, answers map[Question]Answer) (again bool) {
	r.purge()
	elapsed := min(now.Sub(r.evaluated), 2*r.times.Interval()) // nothing is known about a longer pause
	r.evaluated = now
	stuck := map[findingKey][]stuckPartition{}
	for k, p := range r.positions.all() {
		q := r.question(k, p)
		a, ok := answers[q]
		if ok && (p.assigned != nil || p.starting) {
			r.checkLosses(now, k, p, &a)
			r.checkStart(now, k, p, &a)
		}
		if p.assigned != nil {
			p.setCommitted(p.assigned.Committed)
			if ok {
				r.checkPending(p, &a, elapsed)
			}
			var loop *Delivery
			if r.isLooping(p, a.Repeat) {
				loop = a.Repeat
			}
			if ok && r.checkStall(now, k, p, &a, elapsed) || loop != nil {
				key := findingKey{group: k.group, topic: k.Topic}
				stuck[key] = append(stuck[key], stuckPartition{k.Index, a.End, loop, p})
			}
		} else {
			p.pending = pending{} // the next member gets its own time
		}
		if ok {
			p.checkShort(q, &a)
		}
		again = again || p.assigned != nil || p.starting
		p.assigned = nil
	}
	current := r.unevenGroups(now, groups)
	for k, list := range stuck {
		current = append(current, stuckFinding(k.group, k.topic, list))
	}
	r.replace(now, current, UnevenMembers, StuckOffset)
	return again || slices.ContainsFunc(groups, func(g Group) bool {
		return slices.ContainsFunc(g.Members, func(m Member) bool { return m.IsConnected })
	})
}

// checkStart evaluates StartsAtEnd: the client had no committed offset, looked up the end, and
// fetched nothing before it.
func (r *Rules) checkStart(now time.Time, k positionKey, p *position, a *Answer) {
	if !p.starting || !p.isNew {
		return
	}
	first := slices.IndexFunc(a.Lookups, func(l Lookup) bool { return !l.At.Before(p.since) })
	if first < 0 || a.Lookups[first].Lowest < 0 {
		return
	}
	p.starting, p.readsAll = false, false
	if a.Lookups[first].At.Sub(p.since) > lookupDelay || first == 0 && len(a.Lookups) == keptEvents {
		return
	}
	lookups, start := a.Lookups[first:], a.Lookups[first].Lowest
	p.readsAll = start <= a.Start && !slices.ContainsFunc(lookups, func(l Lookup) bool { return l.Latest > a.Start })
	if start <= a.Start || !slices.ContainsFunc(lookups, func(l Lookup) bool { return l.Latest == start }) ||
		slices.ContainsFunc(lookups, func(l Lookup) bool { return l.Lowest >= 0 && l.Lowest < start }) {
		return
	}
	f := Finding{Name: StartsAtEnd, Severity: Notice, Group: k.group, Topic: k.Topic}
	amounts := r.amounts(now, &f)
	amounts[k.Index] = start - a.Start
	f.Evidence = fmt.Sprintf("The group had no committed offset, so %s started at the end and skipped %s.",
		p.client, total(amounts))
	f.Fix = fmt.Sprintf("To read them, set %s, and use a new group or reset this group's offsets.",
		earliestSetting.to(p.client))
	r.report(now, f).amounts = amounts
}

// amounts returns what a finding has added up so far.
func (r *Rules) amounts(now time.Time, f *Finding) map[int32]int64 {
	if e, ok := r.findings.get(f.key()); ok && !r.hasExpired(now, e) {
		return e.amounts
	}
	return map[int32]int64{}
}

func total(amounts map[int32]int64) string {
	var sum int64
	for n := range maps.Values(amounts) {
		sum += n
	}
	// The amounts are offsets, and not every offset has a record.
	return "up to " + quantity.Of(sum, "record") + " in " + quantity.Of(len(amounts), "partition")
}

// checkLosses evaluates RetentionLoss for the client's Fetch requests. One from below the committed
// offset belongs to another group with the same client id, or was a seek. A group without a committed
// offset can lose only records that existed when it was first evaluated.
func (r *Rules) checkLosses(now time.Time, k positionKey, p *position, a *Answer) {
	if p.floor < 0 {
		p.floor = a.Start
	}
	for _, l := range a.Losses {
		if !l.At.Before(p.since) && l.From >= p.floor {
			r.reportLoss(now, k, p, l.From, l.To)
		}
	}
}

func (r *Rules) reportLoss(now time.Time, k positionKey, p *position, from, to int64) {
	if !IsLoss(from, to) || to <= p.lostTo {
		return
	}
	amounts := r.amounts(now, &Finding{Name: RetentionLoss, Group: k.group, Topic: k.Topic})
	amounts[k.Index] += to - max(from, p.lostTo)
	p.lostTo = to
	r.report(now, LostRecords(k.group, k.Topic, p.client, amounts)).amounts = amounts
}

// IsLoss reports whether a consumer at an offset has lost records if the log starts at start. A
// single offset proves nothing: it is often the marker after the last transaction.
func IsLoss(offset, start int64) bool { return offset >= 0 && start-offset > 1 }

// LostRecords returns a RetentionLoss finding without its times. amounts has the records by partition.
func LostRecords(group, topic string, c Client, amounts map[int32]int64) Finding {
	return Finding{
		Name: RetentionLoss, Severity: Warning, Group: group, Topic: topic,
		Evidence: fmt.Sprintf("Retention deleted %s before %s had consumed them.", total(amounts), c),
		Fix:      "Raise the topic's retention.ms or retention.bytes, or consume faster.",
	}
}

// checkStall reports whether the committed offset is stuck. Time counts only while a connected member
// has the partition, and only from when the lag has grown: an idle partition can have lag, too.
func (r *Rules) checkStall(now time.Time, k positionKey, p *position, a *Answer, elapsed time.Duration) bool {
	advance := func(d *time.Duration) {
		if *d < 0 {
			*d = 0
		} else {
			*d += elapsed
		}
	}
	switch {
	case p.committed < 0:
		return false
	case IsLoss(p.committed, a.Expired):
		if advance(&p.expired); p.expired >= r.patience() {
			r.reportLoss(now, k, p, p.committed, a.Expired)
		}
		return false
	case p.end < 0:
		p.end = max(a.End, p.committed)
		return false
	case a.End <= p.end:
		return false
	}
	if r.needsRecord(p) {
		if p.record = a.Probed; p.record < 0 {
			p.end, p.growing = a.End, -1
			return false
		}
	}
	advance(&p.growing)
	return p.record >= 0 && p.growing >= r.patience()
}

// consumeCommand precedes the only name of a resource in the text of a finding.
const consumeCommand = "weir consume "

type stuckPartition struct {
	index int32
	end   int64
	loop  *Delivery // or nil
	*position
}

// stuckFinding is a notice unless an offset is delivered in a loop: an application may pause on purpose.
func stuckFinding(group, topic string, all []stuckPartition) Finding {
	slices.SortFunc(all, func(a, b stuckPartition) int { return cmp.Compare(a.index, b.index) })
	for _, p := range all {
		if p.loop != nil {
			return repeatFinding(positionKey{group, Partition{topic, p.index}}, p.position, p.loop)
		}
	}
	p, others := all[0], ""
	if len(all) > 1 {
		others = fmt.Sprintf(" (%s are stuck)", quantity.Of(len(all), "partition"))
	}
	return Finding{
		Name: StuckOffset, Severity: Notice, Group: group, Topic: topic,
		Evidence: fmt.Sprintf("The committed offset of partition %d has stayed at %d for %s while %s had it, "+
			"and the lag has grown to %d%s.", p.index, p.committed, span(p.growing), p.client, p.end-p.committed, others),
		Fix: stuckAdvice(Partition{topic, p.index}, p.record, p.client) + " A consumer that pauses on purpose looks the same.",
	}
}

func stuckAdvice(at Partition, offset int64, c Client) string {
	return fmt.Sprintf("Check whether the application fails at the record at offset %d "+
		"("+consumeCommand+"%s --partition %d --offset %[1]d -n 1), and whether it commits (%[4]s).",
		offset, at.Topic, at.Index, commitSetting.to(c))
}
