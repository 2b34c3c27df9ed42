package findings

import (
	"fmt"
	"slices"
	"time"

	"weir/internal/report/grouphistory"
	"weir/internal/text/quantity"
)

// Group is a group of consumers that has members.
type Group struct {
	ID       string
	IsStable bool // all members have their final assignment
	Members  []Member
	// Partitions counts the partitions of all subscribed topics. It is -1 in groups whose members
	// need no partitions of their own.
	Partitions int
}

// Member is a member of a Group.
type Member struct {
	ID          string
	Client      Client
	IsConnected bool     // otherwise its process may have ended
	Topics      []string // subscribed, sorted
	Assigned    []Assignment
	IsStatic    bool
	IsInherited bool // from the previous coordinator, and it has sent this one no heartbeat
	// Remaining is the time until the group removes the member if it sends nothing. If it IsWaiting
	// for a response, that time begins with the response.
	Remaining time.Duration
	IsWaiting bool
}

// String tells apart members with the same client id and host.
func (m *Member) String() string {
	return fmt.Sprintf("%s (member %q)", m.Client, grouphistory.Member{ID: m.ID}.ShortID())
}

// Assignment is a partition of a Member.
type Assignment struct {
	Partition
	Committed int64 // -1 without a committed offset
}

// Partition identifies a partition.
type Partition struct {
	Topic string `json:"topic"`
	Index int32  `json:"index"`
}

// Uneven returns the UnevenMembers findings of a group as it is now, without their times.
func Uneven(g *Group) (all []Finding) {
	if !g.IsStable {
		return nil
	}
	var first, idle *Member
	var idleCount, assigned int
	for i := range g.Members {
		m := &g.Members[i]
		if !m.IsConnected {
			return nil // the group is about to change
		}
		assigned += len(m.Assigned)
		if len(m.Assigned) == 0 && g.Partitions >= 0 {
			idle, idleCount = m, idleCount+1
		}
		if first == nil {
			first = m
		} else if all == nil && !slices.Equal(first.Topics, m.Topics) {
			all = append(all, differentTopics(g.ID, first, m))
		}
	}
	if idle == nil {
		return all
	}
	fix := fmt.Sprintf("Add partitions, or run fewer members. If each client should get all records, give each its own %s.",
		groupSetting.to(idle.Client))
	switch {
	case g.Partitions == 0:
		fix = "Check the names of the subscribed topics, which do not exist."
	case assigned < g.Partitions:
		fix = rejoinAdvice(idle.Client)
	case g.Partitions >= len(g.Members) && all == nil:
		fix = "The assignor leaves members idle although there are enough partitions. Add partitions to each topic, " +
			"or use a round-robin or sticky assignor."
	}
	return append(all, Finding{
		Name: UnevenMembers, Severity: Notice, Group: g.ID, Instance: "idle", Fix: fix,
		Evidence: fmt.Sprintf("No partition is assigned to %d of %s, such as %s; the subscribed topics have %s.",
			idleCount, quantity.Of(len(g.Members), "member"), idle, quantity.Of(g.Partitions, "partition")),
	})
}

func differentTopics(group string, with, without *Member) Finding {
	lacks := func(topic string) bool { _, ok := slices.BinarySearch(without.Topics, topic); return !ok }
	if !slices.ContainsFunc(with.Topics, lacks) {
		with, without = without, with
	}
	f := Finding{
		Name: UnevenMembers, Severity: Notice, Group: group, Instance: "subscriptions",
		Evidence: fmt.Sprintf("Members subscribe to different topics: %s subscribes to this one, and %s does not.",
			with, without),
		Fix: fmt.Sprintf("Give each application its own %s, so that they do not rebalance together.",
			groupSetting.to(with.Client)),
	}
	topic := with.Topics[slices.IndexFunc(with.Topics, lacks)]
	f.Topic = string([]byte(topic[:min(len(topic), maxTopicName)]))
	return f
}

// unevenGroups returns the findings of groups that have been uneven for a while. Cooperative
// rebalances and rolling restarts pass through stable states that look the same.
func (r *Rules) unevenGroups(now time.Time, groups []Group) (all []Finding) {
	since := map[string]time.Time{}
	for i := range groups {
		g := &groups[i]
		if found := Uneven(g); found != nil {
			at, ok := r.uneven[g.ID]
			if !ok {
				at = now
			}
			if since[g.ID] = at; now.Sub(at) >= r.times.Interval() {
				all = append(all, found...)
			}
		}
	}
	r.uneven = since
	return all
}
