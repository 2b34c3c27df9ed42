package differential

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicGroup has the clients of the classic protocol. JoinGroup and SyncGroup can wait for other
// members, and the lack of a response does not show that a broker has handled them. Therefore:
//
//  1. A JoinGroup waits beyond its step only if DescribeGroups shows its effect.
//  2. Any other request that may wait is sent with those that complete it. The responses do not
//     depend on the order of these requests.
type classicGroup struct {
	members [3]*classicMember
	leader  *classicMember
}

type classicMember struct {
	memberState
	client   string   // client id, which identifies the member in descriptions
	next     kmsg.Key // what a correct client would send
	accepted fields   // the last JoinGroup that was not rejected
	protocol string   // of the generation
	joining  *pendingCall
}

const (
	preparingRebalance  = "PreparingRebalance"
	completingRebalance = "CompletingRebalance"
)

func (e *episode) setUpClassicGroup() {
	for i := range e.classic.members {
		m := &classicMember{client: fmt.Sprint("c", i), next: kmsg.JoinGroup}
		m.instance, m.epoch, m.topics = pick[any](e, nil, nil, fmt.Sprint("i", i)), -1, e.subscription()
		e.classic.members[i] = m
	}
}

// groupView is the state of the classic group at one broker.
type groupView struct {
	state string
	ids   map[string]string // member ids by client id
}

func (e *episode) viewGroup(broker int) groupView {
	r := e.brokers[broker].quiet(5, &kmsg.DescribeGroupsRequest{Groups: []string{e.mainGroup()}}).(*kmsg.DescribeGroupsResponse)
	view := groupView{r.Groups[0].State, map[string]string{}}
	for _, m := range r.Groups[0].Members {
		view.ids[m.ClientID] = m.MemberID
	}
	return view
}

func (e *episode) stepAnyClassic() { e.stepClassic(pick(e, e.classic.members[:]...)) }

// stepOnlyClassic is for groups with both protocols. With several classic members, their random ids
// would decide the assignment, and the leader after a downgrade.
func (e *episode) stepOnlyClassic() { e.stepClassic(e.classic.members[0]) }

func (e *episode) stepClassic(m *classicMember) {
	switch key := mostly(e, m.next, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat); {
	case m.joining == nil && e.oneIn(12):
		e.leave(m)
	case m.joining != nil || key == kmsg.Heartbeat:
		if e.send(kmsg.Heartbeat, e.identity(&m.memberState)).(*kmsg.HeartbeatResponse).ErrorCode != 0 {
			m.next = kmsg.JoinGroup
		}
	case key == kmsg.JoinGroup:
		e.join(m)
	default:
		e.sync(m)
	}
}

func (e *episode) leave(m *classicMember) {
	before := e.viewGroup(atKafka)
	if m == e.classic.leader && len(before.ids) > 2 {
		return // Kafka would choose the next leader by the hashes of random ids
	}
	members := []fields{{"MemberID": m.id, "InstanceID": m.instance}, {"InstanceID": "none"}}
	e.send(kmsg.LeaveGroup, fields{"Group": e.mainGroup(), "MemberID": m.id, "Members": members[:pick(e, 1, 1, 1, 2)]})
	m.id, m.epoch, m.next = "", -1, kmsg.JoinGroup
	for _, other := range e.classic.members {
		if m == e.classic.leader && other != m && before.ids[other.client] != "" {
			e.classic.leader = other
		}
	}
}

func (e *episode) join(m *classicMember) {
	view := e.viewGroup(atKafka)
	if view.state == preparingRebalance && view.ids[m.client] != "" {
		e.completeRebalance(view)
		return
	}
	if e.oneIn(6) {
		m.topics = e.subscription()
	}
	id := m.id
	// A static member's restart before SyncGroup is a documented difference.
	if m.instance != nil && view.state != completingRebalance && e.oneIn(3) {
		id = ""
	}
	subscribed := (&kmsg.ConsumerMemberMetadata{Version: mostly[int16](e, 1, 0, 3), Topics: m.topics, Generation: m.epoch}).AppendTo(nil)
	protocols := []fields{{"Name": mostly(e, "range", "range", "other"), "Metadata": subscribed}, {"Name": "sticky", "Metadata": subscribed}}
	request := fields{"Group": e.mainGroup(), "MemberID": id, "InstanceID": m.instance, "Protocols": protocols[:1+e.IntN(2)],
		"ProtocolType": mostly(e, "consumer", "consumer", "connect", ""), "SessionTimeoutMillis": mostly(e, longTimeoutMs, longTimeoutMs-1, 1),
		"RebalanceTimeoutMillis": longTimeoutMs}
	if e.joinAlone(m, request) == kerr.MemberIDRequired.Code {
		// An unused id would block the rebalance, and no description shows it.
		request["MemberID"] = m.id
		e.joinAlone(m, request)
	}
}

func (e *episode) startJoin(m *classicMember, request fields) {
	var lowest int16
	if m.instance != nil {
		lowest = 5
	}
	m.joining = e.start(m.client, kmsg.JoinGroup, e.version(kmsg.JoinGroup, lowest, newest), request)
}

// joinAlone returns when both brokers have handled a JoinGroup. The error code is 0 if the request
// waits.
func (e *episode) joinAlone(m *classicMember, request fields) int16 {
	e.startJoin(m, request)
	var ids [2]string
	for i, b := range e.brokers {
		b.until(func() bool {
			view := e.viewGroup(i)
			ids[i] = view.ids[m.client]
			return m.joining.hasResponse(i) || view.state == preparingRebalance && ids[i] != ""
		})
	}
	if m.joining.hasResponse(atKafka) || m.joining.hasResponse(atOurs) {
		return e.finishJoin(m)
	}
	e.toOurs[ids[atKafka]], e.toKafka[ids[atOurs]] = ids[atOurs], ids[atKafka]
	return 0
}

// completeRebalance joins with all members that the group waits for.
func (e *episode) completeRebalance(view groupView) {
	for _, m := range e.classic.members {
		if id := view.ids[m.client]; id != "" && m.joining == nil {
			m.accepted["MemberID"] = id
			e.startJoin(m, m.accepted)
		}
	}
}

// collectJoins checks the responses to the waiting JoinGroup requests, if they are due.
func (e *episode) collectJoins() {
	members := e.classic.members[:]
	if !slices.ContainsFunc(members, func(m *classicMember) bool { return m.joining != nil }) {
		return
	}
	view := e.viewGroup(atKafka)
	isBlocked := view.state == preparingRebalance &&
		slices.ContainsFunc(members, func(m *classicMember) bool { return view.ids[m.client] != "" && m.joining == nil })
	for _, m := range members {
		if m.joining != nil && (!isBlocked || m.joining.hasResponse(atOurs)) {
			e.finishJoin(m)
		}
	}
}

func (e *episode) finishJoin(m *classicMember) int16 {
	call := m.joining
	m.joining, m.next = nil, kmsg.JoinGroup
	r := e.finish(call).(*kmsg.JoinGroupResponse)
	switch r.ErrorCode {
	case 0:
		m.id, m.epoch, m.accepted, m.next = r.MemberID, r.Generation, call.request, kmsg.SyncGroup
		if m.protocol = *r.Protocol; r.LeaderID == r.MemberID {
			e.classic.leader = m
		}
	case kerr.MemberIDRequired.Code:
		m.id = r.MemberID
	case kerr.UnknownMemberID.Code, kerr.FencedInstanceID.Code:
		m.id = ""
	}
	return r.ErrorCode
}

func (e *episode) sync(m *classicMember) {
	leader := e.classic.leader
	needsLeader := m != leader && e.viewGroup(atKafka).state == completingRebalance
	request := e.identity(&m.memberState)
	request["ProtocolType"], request["Protocol"] = mostly[any](e, "consumer", nil, "connect"), mostly[any](e, m.protocol, nil, "other")
	if m == leader {
		request["GroupAssignment"] = e.assignments()
	}
	call := e.start(m.client, kmsg.SyncGroup, e.version(kmsg.SyncGroup, 0, newest), request)
	if needsLeader {
		e.send(kmsg.SyncGroup, fields{"Group": e.mainGroup(), "MemberID": leader.id, "Generation": leader.epoch,
			"ProtocolType": leader.accepted["ProtocolType"], "Protocol": leader.protocol, "GroupAssignment": e.assignments()})
	}
	if m.next = kmsg.Heartbeat; e.finish(call).(*kmsg.SyncGroupResponse).ErrorCode != 0 {
		m.next = kmsg.JoinGroup
	}
}

// assignments gives most members one partition of the first topic.
func (e *episode) assignments() (all []fields) {
	for i, m := range e.classic.members {
		var a kmsg.ConsumerMemberAssignment
		if t := e.topics[0]; i < t.partitions {
			a.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: t.name, Partitions: []int32{int32(i)}}}
		}
		if m.id != "" && !e.oneIn(15) {
			all = append(all, fields{"MemberID": m.id, "MemberAssignment": a.AppendTo(nil)})
		}
	}
	return all
}
