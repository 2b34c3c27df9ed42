package findings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// The names that only findings with the severity Fact have.
const (
	DisconnectedMember   Name = "disconnected-member"
	MissingTopic         Name = "missing-topic"
	UnnoticedTopic       Name = "unnoticed-topic"
	UnassignedPartitions Name = "unassigned-partitions"
	RepeatedDelivery     Name = "repeated-delivery"
	UncommittedDelivery  Name = "uncommitted-delivery"
	CommitOffByOne       Name = "commit-off-by-one"
	NothingCommitted     Name = "nothing-committed"
	RejectedRequests     Name = "rejected-requests"
	DroppedCommit        Name = "dropped-commit"
	// usesGroup is never shown. It tells a Report that the client in Instance uses a group.
	usesGroup Name = "uses-group"
)

// maxTopicName limits the names that clients ask for, which can be anything.
const maxTopicName = 249

// maxGroupUsers limits usesGroup, which a correct cluster has for each member. Clients that have just
// started come first. The facts about the others are still listed, but not with their group.
const maxGroupUsers = 3000

// Present is what a broker knows at the end of an evaluation.
type Present struct {
	Groups      []Group
	Answers     map[Question]Answer
	Partitions  func(topic string) int // 0 if the topic does not exist
	IsConnected func(group, member string) bool
}

// factList collects at most maxFindings facts of each name, so that a frequent one cannot displace
// the others. It keeps the first of those with the same key.
type factList struct {
	now        time.Time
	byKey      map[findingKey]Finding
	counts     map[Name]int
	overflowed bool
}

func (l *factList) add(f Finding) {
	if _, ok := l.byKey[f.key()]; ok {
		return
	}
	limit := maxFindings
	if f.Name == usesGroup {
		limit = maxGroupUsers
	}
	if l.counts[f.Name]++; l.counts[f.Name] > limit {
		l.overflowed = l.overflowed || f.Name != usesGroup
		return
	}
	f.Severity, f.FirstSeen, f.LastSeen = Fact, cmp.Or(f.FirstSeen, l.now), cmp.Or(f.LastSeen, l.now)
	l.byKey[f.key()] = f
}

// Facts describes the present state, and reports whether some facts did not fit. Pass the facts of
// all brokers to NewReport.
func (r *Rules) Facts(now time.Time, p Present) (all []Finding, overflowed bool) {
	r.purge()
	l := &factList{now: now, byKey: map[findingKey]Finding{}, counts: map[Name]int{}}
	answers := make(map[Reader]Answer, len(p.Answers))
	for q, a := range p.Answers {
		answers[q.Reader] = a
	}
	r.addRequests(l, p.Partitions)
	r.addDrops(l)
	for i := range p.Groups {
		g := &p.Groups[i]
		r.recallSoftware(g)
		l.addMembers(g, p.IsConnected)
		l.addSubscriptions(g, p.Partitions)
		l.addAssignments(g, answers)
		r.addPending(l, g, answers)
	}
	r.addRepeats(l, answers)
	r.addShortCommits(l)
	r.addSplitKeys(l)
	return slices.Collect(maps.Values(l.byKey)), l.overflowed || r.rejections.overflowed || r.drops.overflowed
}

// recallSoftware completes the members whose connection is gone, so that they get their library's advice.
func (r *Rules) recallSoftware(g *Group) {
	for i := range g.Members {
		if m := &g.Members[i]; !m.IsConnected && len(m.Assigned) > 0 {
			if p, ok := r.positions.get(positionKey{g.ID, m.Assigned[0].Partition}); ok && p.client.ID == m.Client.ID {
				m.Client.Software = p.client.Software
			}
		}
	}
}

func (l *factList) addMembers(g *Group, isConnected func(group, member string) bool) {
	for i := range g.Members {
		m := &g.Members[i]
		if isConnected(g.ID, m.ID) {
			l.add(Finding{Name: usesGroup, Group: g.ID, Instance: m.Client.String()})
			continue
		}
		wait := "for another " + span(m.Remaining)
		if m.IsWaiting {
			wait = "until " + span(m.Remaining) + " after this rebalance"
		}
		fix := "Close the consumer before its process exits. In development, the broker config " +
			"group.remove.disconnected.members=true removes such a member after a second."
		state := fmt.Sprintf("The connection of %s is closed", m)
		if m.IsInherited {
			state = fmt.Sprintf("The coordinator has moved or restarted, and %s has sent no heartbeat since", m)
			fix = "A running consumer reconnects within seconds. Until then, group.remove.disconnected.members does not apply to it."
		} else if m.IsStatic {
			fix = "Restart it with the same group.instance.id. group.remove.disconnected.members does not apply to static members."
		}
		l.add(Finding{
			Name: DisconnectedMember, Group: g.ID, Instance: memberInstance(m.ID), Fix: fix,
			Evidence: fmt.Sprintf("%s. Unless it reconnects, the group waits for it %s.", state, wait),
		})
	}
}

// memberInstance returns the end of a member id, which is unique. The client id before it can be long.
func memberInstance(id string) string { return strings.ToValidUTF8(id[max(len(id)-64, 0):], "") }

// addSubscriptions compares what the members subscribe to with what exists, and with what they have.
func (l *factList) addSubscriptions(g *Group, partitions func(string) int) {
	subscribers, assigned := map[string]Client{}, map[Partition]bool{}
	for _, m := range g.Members {
		for _, topic := range m.Topics {
			subscribers[topic] = m.Client
		}
		for _, a := range m.Assigned {
			assigned[a.Partition] = true
		}
	}
	for topic, c := range subscribers {
		n := partitions(topic)
		if n == 0 && topic != "" && isReportable(topic) {
			l.add(missingTopic(g.ID, topic, c, "subscribes to it"))
		}
		var free []int32
		for i := int32(0); int(i) < n && g.IsStable && g.Partitions >= 0; i++ {
			if !assigned[Partition{topic, i}] {
				free = append(free, i)
			}
		}
		if len(free) > 0 {
			l.add(Finding{
				Name: UnassignedPartitions, Group: g.ID, Topic: topic, Fix: rejoinAdvice(c),
				Evidence: fmt.Sprintf("No member has %s, although %s subscribes to the topic.", listPartitions(free), c),
			})
		}
	}
}

func missingTopic(group, topic string, c Client, does string) Finding {
	return Finding{
		Name: MissingTopic, Group: group, Topic: topic, Instance: clientInstance("by", c),
		Evidence: fmt.Sprintf("The topic does not exist, and %s %s.", c, does),
		Fix:      "Create the topic, or correct its name.",
	}
}

// Unnoticed returns the fact about a member that has joined without a topic, which exists now.
func Unnoticed(group, topic string, c Client, now time.Time) Finding {
	return Finding{
		Name: UnnoticedTopic, Severity: Fact, Group: group, Topic: topic, FirstSeen: now, LastSeen: now,
		Evidence: fmt.Sprintf("The topic did not exist when %s asked for it, so that client has joined without it.", c),
		Fix: fmt.Sprintf("Create the topic before the consumer starts, or lower its %s. If the group does not "+
			"subscribe to it, pass the group's topics to the wait.", refreshSetting.to(c)),
	}
}

func rejoinAdvice(c Client) string {
	return fmt.Sprintf("Partitions that are created after a rebalance are assigned when a member rejoins. "+
		"Restart a consumer, or wait until it refreshes its metadata (%s).", refreshSetting.to(c))
}

// addAssignments adds what the leaders know about the partitions of the members.
func (l *factList) addAssignments(g *Group, answers map[Reader]Answer) {
	uncommitted, clients := map[string][]int32{}, map[string]Client{}
	for _, m := range g.Members {
		for _, p := range m.Assigned {
			a := answers[NewReader(m.Client, p.Partition)]
			if p.Committed < 0 && a.End > a.Start {
				uncommitted[p.Topic], clients[p.Topic] = append(uncommitted[p.Topic], p.Index), m.Client
			}
			if h := a.Hold; h != nil && p.Committed <= h.First { // otherwise it holds another with this client id
				f := HeldBack(Transaction{p.Partition, h.ProducerID, h.First}, h.Producer, h.Age, m.Client)
				f.Group = g.ID
				l.add(f)
			}
		}
	}
	for topic, indexes := range uncommitted {
		l.add(Finding{
			Name: NothingCommitted, Group: g.ID, Topic: topic,
			Evidence: fmt.Sprintf("There are records in %s, and the group has committed no offset there.", listPartitions(indexes)),
			Fix: fmt.Sprintf("If that lasts, check whether %s gets the records (%s), fails at the first one, or does not commit (%s).",
				clients[topic], earliestSetting.to(clients[topic]), commitSetting.to(clients[topic])),
		})
	}
}

// listPartitions names the first few of at least one partition. It sorts indexes.
func listPartitions(indexes []int32) string {
	const shown = 8
	if len(indexes) == 1 {
		return fmt.Sprint("partition ", indexes[0])
	}
	slices.Sort(indexes)
	text := "partitions " + strings.ReplaceAll(strings.Trim(fmt.Sprint(indexes[:min(len(indexes), shown)]), "[]"), " ", ", ")
	if len(indexes) > shown {
		text += fmt.Sprintf(" and %d more", len(indexes)-shown)
	}
	return text
}
