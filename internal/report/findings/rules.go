package findings

import (
	"slices"
	"strings"
	"time"
)

// Times are the durations in the rules.
type Times struct {
	Window time.Duration // in which timeouts and new producers are counted
	Stall  time.Duration // after which an offset stands still, or a transaction holds consumers back
	Expiry time.Duration // of findings about past events
}

// DefaultTimes are the defaults of the broker's settings.
var DefaultTimes = Times{Window: 10 * time.Minute, Stall: time.Minute, Expiry: time.Hour}

// Interval returns the pause between two evaluations.
func (t Times) Interval() time.Duration {
	return min(max(t.Stall/12, 10*time.Millisecond), 5*time.Second)
}

// MaxName limits the group ids and transactional ids that the rules keep. They are needed whole, to
// check permissions.
const MaxName = 1024

const maxFindings = 1000

// Rules has the facts and findings of one broker. It is not safe for concurrent use.
type Rules struct {
	times    Times
	findings table[findingKey, *entry]
	fresh    []*entry // new since TakeNew

	timeouts  table[string, []timedOut] // by group
	deleted   map[string]bool           // groups; see purge
	uneven    map[string]time.Time      // since when a group is uneven
	positions table[positionKey, *position]
	evaluated time.Time // the last EvaluateGroups
	readers   table[Reader, *reading]

	producers    table[int64, Producer] // transactional ones, by producer id
	transactions map[Transaction]time.Time
	writers      table[string, []*writer] // by topic
	newProducers table[int64, *newProducer]

	deliveries  table[Reader, Delivery]
	groupUsers  table[groupUser, time.Time]
	rejections  table[Rejection, *rejected]
	logged      int // rejections, since loggedSince
	loggedSince time.Time
	drops       table[Drop, *dropped]
}

// entry is a finding. One that has ended is kept until it expires, so that it is not reported as new
// each time that its cause returns.
type entry struct {
	Finding
	isActive, hasWarned bool
	amounts             map[int32]int64 // records by partition, for findings that add them up
	newest              time.Time       // of the facts, for findings whose facts are evaluated repeatedly
}

// New returns rules without facts.
func New(t Times) *Rules {
	r := &Rules{times: t, deleted: map[string]bool{}}
	r.findings.limit, r.timeouts.limit, r.writers.limit = 2*maxFindings, 1000, 200 // a round calls replace twice
	r.positions.limit, r.readers.limit = maxPositions, 10_000
	r.producers.limit, r.newProducers.limit = 2000, 5000
	r.deliveries.limit, r.groupUsers.limit, r.rejections.limit, r.drops.limit = 10_000, 1000, maxFindings/2, maxFindings/2
	return r
}

// report stores a finding, or updates it.
func (r *Rules) report(now time.Time, f Finding) *entry {
	e, ok := r.findings.get(f.key())
	if !ok || r.hasExpired(now, e) {
		e = &entry{}
	}
	f.FirstSeen, f.LastSeen = now, now
	if e.isActive {
		f.FirstSeen = e.FirstSeen
	}
	if isNew := e.Name == "" || !e.hasWarned && f.Severity == Warning; isNew && len(r.fresh) < maxFindings {
		r.fresh = append(r.fresh, e)
	}
	e.hasWarned = e.hasWarned || f.Severity == Warning
	e.Finding, e.isActive = f, true
	r.findings.put(f.key(), e)
	return e
}

// replace makes current the only active findings with these names. It keeps the same ones of too many
// in each round: those that the table drops would be new again and again.
func (r *Rules) replace(now time.Time, current []Finding, names ...Name) {
	if len(current) > maxFindings {
		current, r.findings.overflowed = Merge(current)[:maxFindings], true
	}
	keys := make(map[findingKey]bool, len(current))
	for _, f := range current {
		r.report(now, f)
		keys[f.key()] = true
	}
	for k, e := range r.findings.all() {
		if slices.Contains(names, k.name) && !keys[k] {
			e.isActive = false
		}
	}
}

func (r *Rules) hasExpired(now time.Time, e *entry) bool {
	return now.Sub(e.LastSeen) > max(r.times.Expiry, 3*r.times.Interval())
}

// List returns the current findings, and whether there were more than the rules keep.
func (r *Rules) List(now time.Time) (all []Finding, overflowed bool) {
	r.purge()
	r.findings.deleteFunc(func(_ findingKey, e *entry) bool { return r.hasExpired(now, e) })
	for _, e := range r.findings.all() {
		if e.isActive {
			all = append(all, e.Finding)
		}
	}
	return Merge(all), r.findings.overflowed || r.positions.overflowed
}

// TakeNew returns the findings that are new since the last call.
func (r *Rules) TakeNew() (all []Finding) {
	for _, e := range r.fresh {
		all = append(all, e.Finding)
	}
	r.fresh = nil
	return Merge(all)
}

// ForgetGroup removes the facts and findings about a deleted group.
func (r *Rules) ForgetGroup(group string) {
	const batch = 1000
	if group == "" || len(group) > MaxName {
		return
	}
	r.timeouts.delete(group)
	if r.deleted[strings.Clone(group)] = true; len(r.deleted) >= batch {
		r.purge()
	}
}

// purge completes ForgetGroup. It visits all positions, so it handles many groups at a time. Call it
// before reading findings or positions, or storing one of a deleted group.
func (r *Rules) purge() {
	if len(r.deleted) > 0 {
		r.findings.deleteFunc(func(k findingKey, _ *entry) bool { return r.deleted[k.group] })
		r.positions.deleteFunc(func(k positionKey, _ *position) bool { return r.deleted[k.group] })
		r.rejections.deleteFunc(func(k Rejection, _ *rejected) bool { return r.deleted[k.Group] })
		clear(r.deleted)
	}
}

// ForgetTopics removes the facts and findings about deleted topics.
func (r *Rules) ForgetTopics(deleted map[string]bool) {
	r.findings.deleteFunc(func(k findingKey, _ *entry) bool { return deleted[k.topic] })
	r.positions.deleteFunc(func(k positionKey, _ *position) bool { return deleted[k.Topic] })
	r.readers.deleteFunc(func(k Reader, _ *reading) bool { return deleted[k.Topic] })
	r.deliveries.deleteFunc(func(k Reader, _ Delivery) bool { return deleted[k.Topic] })
	r.rejections.deleteFunc(func(k Rejection, _ *rejected) bool { return deleted[k.Topic] })
	r.writers.deleteFunc(func(topic string, _ []*writer) bool { return deleted[topic] })
	r.newProducers.deleteFunc(func(_ int64, p *newProducer) bool { return deleted[p.topic] })
}
