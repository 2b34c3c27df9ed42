package findings

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/text/spelling"
)

// Report has the findings and facts of all brokers, as one user may see them.
//
// Whatever relates two resources that no request has named together is done here, after ACLs and
// proxies have filtered both. A broker cannot tell the tenants of a proxy apart.
type Report struct {
	All   []Finding          // warnings, then notices, then facts
	users map[[2]string]bool // by group and client
	held  map[[3]string]bool // by group, topic and producer id: a member waits for that open transaction
}

// clientInstance returns an Instance from which a Report can tell the client. kind has no spaces.
func clientInstance(kind string, c Client) string { return kind + " " + c.String() }

// NewReport combines what the brokers have returned, and modifies all. It calls topics, for the sorted
// names that the user may see, only if a topic is missing.
func NewReport(all []Finding, topics func() []string) Report {
	r, subscribed := Report{users: map[[2]string]bool{}, held: map[[3]string]bool{}}, map[[2]string]bool{}
	stuck, warned := map[[2]string]bool{}, map[[3]string]bool{} // by group, topic and evidence
	for _, f := range all {
		if f.Name == StuckOffset || f.Name == RepeatedDelivery || f.Name == CommitOffByOne {
			stuck[[2]string{f.Group, f.Topic}] = true
		}
		if f.Name == StuckOffset {
			warned[[3]string{f.Group, f.Topic, f.Evidence}] = true
		}
		if f.Name == OpenTransaction && f.Group != "" {
			r.held[[3]string{f.Group, f.Topic, f.Instance}] = true
		}
		if f.Name == usesGroup {
			r.users[[2]string{f.Group, f.Instance}] = true
		} else if f.Name == MissingTopic && f.Group != "" {
			subscribed[[2]string{f.Topic, f.Instance}] = true
		}
	}
	r.All = Merge(slices.DeleteFunc(all, func(f Finding) bool {
		if f.Name == RepeatedDelivery && warned[[3]string{f.Group, f.Topic, f.Evidence}] ||
			f.Name == UncommittedDelivery && stuck[[2]string{f.Group, f.Topic}] {
			return true // it would repeat another text
		}
		return f.Name == usesGroup || f.Name == MissingTopic && f.Group == "" && subscribed[[2]string{f.Topic, f.Instance}]
	}))
	var names []string
	if slices.ContainsFunc(r.All, func(f Finding) bool { return f.Name == MissingTopic }) {
		names = topics()
	}
	for i, comparisons := 0, 1_000_000; i < len(r.All) && comparisons > 0; i++ {
		if f := &r.All[i]; f.Name == MissingTopic {
			comparisons -= len(names)
			if similar := spelling.Similar(f.Topic, names); similar != "" && similar != f.Topic {
				f.Fix += fmt.Sprintf(" Did you mean %q?", similar)
			}
		}
	}
	return r
}

// OfGroup returns what concerns a group that reads these topics: its own findings, the failed requests
// of its clients, and what keeps records of the topics from it.
func (r Report) OfGroup(group string, topics []string) []Finding {
	return slices.DeleteFunc(slices.Clone(r.All), func(f Finding) bool { return !r.concerns(&f, group, topics) })
}

func (r Report) concerns(f *Finding, group string, topics []string) bool {
	if f.Group != "" {
		return f.Group == group
	}
	_, client, _ := strings.Cut(f.Instance, " ")
	switch isUser := r.users[[2]string{group, client}]; f.Name {
	case MissingTopic:
		return isUser
	case RejectedRequests:
		return isUser || slices.Contains(topics, f.Topic)
	}
	return f.Name == OpenTransaction && slices.Contains(topics, f.Topic)
}

// Problems returns the names with which lists mark a group: its warnings, and whatever says
// that it does not get through its records. Other notices and facts are common in healthy groups.
func (r Report) Problems(group string, topics []string) (names []string) {
	for i := range r.All {
		f := &r.All[i]
		isProblem := f.Severity == Warning || f.Group != "" && slices.Contains(blocking, f.Name)
		if !isProblem || !r.concerns(f, group, topics) || slices.Contains(names, string(f.Name)) {
			continue
		}
		if f.Name != OpenTransaction || r.held[[3]string{group, f.Topic, f.Instance}] {
			names = append(names, string(f.Name))
		}
	}
	return names
}

var blocking = []Name{StuckOffset, RepeatedDelivery, UncommittedDelivery, MissingTopic, UnassignedPartitions}

// IsNoteworthy reports whether a finding is more than a fact that healthy clients have too.
func (f Finding) IsNoteworthy() bool {
	return f.Severity != Fact || f.Name == RejectedRequests || slices.Contains(blocking, f.Name)
}

// ConcernsProducer reports whether a finding about a topic names a client that writes to it.
func (f Finding) ConcernsProducer(c Client) bool {
	if f.Name == OpenTransaction { // it can also name a consumer
		return strings.HasPrefix(f.Evidence, "A transaction of "+c.String()+" ")
	}
	return strings.Contains(f.Evidence, c.String()+" ")
}

// IsDisconnected reports whether the findings of a group say that a member's connection is closed.
func IsDisconnected(all []Finding, member string) bool {
	instance := memberInstance(member)
	return slices.ContainsFunc(all, func(f Finding) bool { return f.Name == DisconnectedMember && f.Instance == instance })
}

// Split separates the facts from the warnings and notices. Neither result is nil.
func Split(all []Finding) (found, facts []Finding) {
	found, facts = []Finding{}, []Finding{}
	for _, f := range all {
		if f.Severity == Fact {
			facts = append(facts, f)
		} else {
			found = append(found, f)
		}
	}
	return found, facts
}
