package findings

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"weir/internal/text/quantity"
)

// Name is the stable name of a kind of finding.
type Name string

// The names.
const (
	MemberTimeouts    Name = "member-timeouts"
	StartsAtEnd       Name = "starts-at-end"
	UnevenMembers     Name = "uneven-members"
	RetentionLoss     Name = "retention-loss"
	StuckOffset       Name = "stuck-offset"
	OpenTransaction   Name = "open-transaction"
	MixedPartitioners Name = "mixed-partitioners"
	ProducerChurn     Name = "producer-churn"
	ExpiredOnArrival  Name = "expired-on-arrival"
)

// Names lists the names of warnings and notices.
var Names = []Name{
	MemberTimeouts, StartsAtEnd, UnevenMembers, RetentionLoss, StuckOffset, OpenTransaction,
	MixedPartitioners, ProducerChurn, ExpiredOnArrival,
}

// The names of the findings about lost data, which concern the cluster. Clients derive them in internal/report/status. They are not in
// Names, because they have their own log lines and metrics.
const (
	LostPartitions    Name = "lost-partitions"
	AutomaticRecovery Name = "automatic-recovery"
	SetAsideData      Name = "set-aside-data"
	ContinueOnVolumes Name = "continue-on-volumes"
	AwaitedData       Name = "awaited-data"
)

// Severity says whether a finding is a mistake, or may be intended.
type Severity string

// The severities.
const (
	Warning Severity = "warning"
	Notice  Severity = "notice"
	// Fact describes the present state, which may be correct. Only those who ask get facts: they are
	// not in the log of findings or in the metrics.
	Fact Severity = "fact"
)

// Finding is a problem of a client. It concerns a group, a topic, or both. One about lost data or an HTTP
// request concerns neither.
//
// Group, Topic and TransactionalID decide who may see it, so Evidence names none of them. Text from
// clients is quoted in Evidence, but not in these fields.
type Finding struct {
	Name     Name     `json:"name"`
	Severity Severity `json:"severity"`
	Group    string   `json:"group,omitempty"`
	Topic    string   `json:"topic,omitempty"`
	// TransactionalID is empty if it is unknown, or if the user may not describe it.
	TransactionalID string `json:"transactionalId,omitempty"`
	// Instance tells apart findings with the same name, group and topic.
	Instance  string    `json:"instance,omitempty"`
	Evidence  string    `json:"evidence"`
	Fix       string    `json:"fix"`
	FirstSeen time.Time `json:"firstSeen,omitzero"`
	LastSeen  time.Time `json:"lastSeen"`
}

type findingKey struct {
	name                   Name
	group, topic, instance string
}

func (f *Finding) key() findingKey { return findingKey{f.Name, f.Group, f.Topic, f.Instance} }

// Subject returns the resources that a finding concerns, quoted.
func (f Finding) Subject() (s string) {
	for _, part := range [][2]string{{"group", f.Group}, {"topic", f.Topic}, {"transactional id", f.TransactionalID}} {
		if part[1] != "" {
			s += fmt.Sprintf(", %s %q", part[0], part[1])
		}
	}
	return s[min(2, len(s)):]
}

// String returns a finding on one line.
func (f Finding) String() string {
	subject := f.Subject()
	if subject != "" {
		subject = " (" + subject + ")"
	}
	return fmt.Sprintf("%s %s%s: %s %s", f.Severity, f.Name, subject, f.Evidence, f.Fix)
}

// Merge sorts findings, with warnings first, and keeps the newest of those that several brokers
// have reported. It modifies all.
func Merge(all []Finding) []Finding {
	slices.SortFunc(all, func(a, b Finding) int {
		return cmp.Or(-cmp.Compare(a.Severity, b.Severity), b.LastSeen.Compare(a.LastSeen))
	})
	seen := map[findingKey]bool{}
	all = slices.DeleteFunc(all, func(f Finding) bool {
		was := seen[f.key()]
		seen[f.key()] = true
		return was
	})
	slices.SortFunc(all, func(a, b Finding) int {
		return cmp.Or(-cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Group, b.Group),
			cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Instance, b.Instance))
	})
	return all
}

// span returns a duration without needless precision.
func span(d time.Duration) string {
	switch {
	case d >= 2*time.Minute:
		return quantity.Of(int64(d/time.Minute), "minute")
	case d >= time.Second:
		return quantity.Of(int64(d/time.Second), "second")
	}
	return fmt.Sprintf("%d ms", d.Milliseconds())
}
