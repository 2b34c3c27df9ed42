package differential

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// This file is a table: it sends each of groupRequests to each of groupTypes, with a member and after that has left.

// groupCell is the group to which a request is sent. It reads the topic a.
type groupCell struct {
	*session
	name   string // without the prefix
	member string // requests of members use its id and epoch, whatever their protocol
	epoch  int32
	leave  func()
	// blocksJoin is set if a new classic member would wait for the existing one to join again.
	blocksJoin bool
}

func (g groupCell) id() string { return g.topic(g.name) }

const absentMember = "0000000000000000000000"

var groupTypes = []struct {
	name      string
	hasMember bool
	create    func(s *session, name string) groupCell
}{
	{"missing", false, func(s *session, name string) groupCell {
		return groupCell{member: absentMember, epoch: 1}
	}},
	{"simple", false, func(s *session, name string) groupCell {
		s.quiet(8, s.commit(s.topic(name), "", -1, "a", 0))
		return groupCell{member: absentMember, epoch: 1}
	}},
	{"classic", true, func(s *session, name string) groupCell {
		group := s.topic(name)
		join := classicConsumer(group, "", s.topic("a"))
		join.MemberID = s.quiet(5, join).(*kmsg.JoinGroupResponse).MemberID
		s.quiet(5, join)
		sync := syncGroup(group, join.MemberID, 1)
		sync.GroupAssignment[0].MemberAssignment = (&kmsg.ConsumerMemberAssignment{}).AppendTo(nil)
		s.quiet(3, sync)
		s.quiet(8, s.commit(group, join.MemberID, 1, "a", 0))
		return groupCell{member: join.MemberID, epoch: 1, blocksJoin: true, leave: func() { s.quiet(3, leaveGroup(group, join.MemberID)) }}
	}},
	{"consumer", true, func(s *session, name string) groupCell {
		m := s.consumer(name, 1)
		m.topics = []string{s.topic("a")}
		s.stable(m)
		s.quiet(9, s.commit(m.group, m.id, m.epoch, "a", 0))
		return groupCell{member: m.id, epoch: m.epoch, leave: func() { m.epoch = -1; m.beat() }}
	}},
	{"share", true, func(s *session, name string) groupCell {
		s.shareFromStart(name, "a")
		m := s.sharer(name, 1, "a")
		s.sharing(m)
		return groupCell{member: m.id, epoch: m.epoch, leave: func() { m.epoch = -1; s.quiet(1, m.heartbeat()) }}
	}},
	{"streams", true, func(s *session, name string) groupCell {
		m := s.streams(name, 1, s.reading("0", "a"))
		s.settled(m)
		s.quiet(9, s.commit(m.group, m.id, m.epoch, "a", 0))
		return groupCell{member: m.id, epoch: m.epoch, leave: func() { m.epoch = -1; s.quiet(1, m.heartbeat()) }}
	}},
}

// groupRequests are sent in their first and last version. One that changes a group gets a new one each time.
var groupRequests = []struct {
	name     string
	changes  bool
	from, to int16
	send     func(g groupCell, what string, v int16)
}{
	{"OffsetFetch", false, 1, 10, func(g groupCell, what string, v int16) {
		g.ask(what, v, g.offsets(v, g.id(), "a"))
		g.ask(what+" of all topics", max(v, 2), g.offsets(v, g.id()))
		q := g.offsets(v, g.id(), "a")
		q.Groups[0].MemberID, q.Groups[0].MemberEpoch = &g.member, g.epoch
		g.ask(what+" by the member", v, q)
	}},
	{"DescribeGroups", false, 0, 6, func(g groupCell, what string, v int16) {
		g.ask(what, v, &kmsg.DescribeGroupsRequest{Groups: []string{g.id()}})
	}},
	{"ListGroups", false, 0, 5, groupCell.list},
	{"ConsumerGroupDescribe", false, 0, 1, func(g groupCell, what string, v int16) { g.describeConsumers(what, v, g.id()) }},
	{"ShareGroupDescribe", false, 1, 1, func(g groupCell, what string, v int16) {
		g.ask(what, v, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{g.id()}})
	}},
	{"StreamsGroupDescribe", false, 0, 1, func(g groupCell, what string, v int16) {
		g.ask(what, v, &kmsg.StreamsGroupDescribeRequest{Groups: []string{g.id()}})
	}},
	{"DescribeShareGroupOffsets", false, 0, 1, func(g groupCell, what string, v int16) {
		g.ask(what, v, describeShares(g.id(), g.topic("a")))
		g.ask(what+" of all topics", v, describeShares(g.id()))
	}},
	{"Heartbeat", false, 0, 4, func(g groupCell, what string, v int16) { g.ask(what, v, heartbeat(g.id(), g.member, g.epoch)) }},
	{"SyncGroup", false, 0, 5, func(g groupCell, what string, v int16) { g.ask(what, v, syncGroup(g.id(), g.member, g.epoch)) }},
	{"OffsetCommit", true, 2, 10, func(g groupCell, what string, v int16) {
		g.ask(what+" by the member", v, g.commit(g.id(), g.member, g.epoch, "a", 0))
		g.ask(what, v, g.commit(g.id(), "", -1, "a", 0))
	}},
	{"TxnOffsetCommit", true, 3, 6, func(g groupCell, what string, v int16) {
		p := g.begun(g.name)
		g.quiet(3, g.addOffsets(p, g.name))
		q := g.commitTxn(p, g.name, "a", 0)
		q.MemberID, q.Generation = g.member, g.epoch
		g.ask(what+" by the member", v, q)
		g.ask(what, v, g.commitTxn(p, g.name, "a", 0))
		g.quiet(3, g.end(p, true))
		g.over(p.name)
	}},
	{"OffsetDelete", true, 0, 0, func(g groupCell, what string, v int16) {
		g.ask(what, v, &kmsg.OffsetDeleteRequest{Group: g.id(), Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: g.topic("a"), Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
		}})
	}},
	{"JoinGroup", true, 0, 9, func(g groupCell, what string, v int16) {
		g.askCode(what+" by the member", v, classicConsumer(g.id(), g.member, g.topic("a")))
		if g.blocksJoin {
			return
		}
		r, ok := g.askCode(what, v, classicConsumer(g.id(), "", g.topic("a"))).(*kmsg.JoinGroupResponse)
		if ok && r.ErrorCode == int16(protocol.MemberIDRequired) {
			g.askCode(what+" with the new id", v, classicConsumer(g.id(), r.MemberID, g.topic("a")))
		}
	}},
	{"LeaveGroup", true, 0, 5, func(g groupCell, what string, v int16) { g.ask(what, v, leaveGroup(g.id(), g.member)) }},
	{"DeleteGroups", true, 0, 3, func(g groupCell, what string, v int16) {
		g.ask(what, v, &kmsg.DeleteGroupsRequest{Groups: []string{g.id()}})
	}},
	{"ConsumerGroupHeartbeat", true, 1, 1, func(g groupCell, what string, v int16) {
		g.beats(what, v, func(id string, epoch int32) kmsg.Request {
			return (&consumerMember{group: g.id(), id: id, epoch: epoch, topics: []string{g.topic("a")}}).heartbeat()
		})
	}},
	{"ShareGroupHeartbeat", true, 1, 1, func(g groupCell, what string, v int16) {
		g.beats(what, v, func(id string, epoch int32) kmsg.Request {
			return (&sharer{group: g.id(), id: id, epoch: epoch, topics: []string{g.topic("a")}}).heartbeat()
		})
	}},
	{"StreamsGroupHeartbeat", true, 1, 1, func(g groupCell, what string, v int16) {
		g.beats(what, v, func(id string, epoch int32) kmsg.Request {
			m := g.streams(g.name, 1, g.reading("0", "a"))
			m.id, m.epoch = id, epoch
			return m.heartbeat()
		})
	}},
	{"StreamsGroupTopologyDescriptionUpdate", true, 0, 0, func(g groupCell, what string, v int16) {
		g.ask(what, v, (&streamsMember{group: g.id(), id: g.member}).described(0))
	}},
	{"AlterShareGroupOffsets", true, 0, 0, func(g groupCell, what string, v int16) {
		g.ask(what, v, alterShares(g.id(), g.topic("a"), 0, 0))
	}},
	{"DeleteShareGroupOffsets", true, 0, 0, func(g groupCell, what string, v int16) {
		g.ask(what, v, deleteShares(g.id(), g.topic("a")))
	}},
}

// askCode is like ask, but stores only the error code. A new member's epoch and assignment depend on random member ids,
// and on whether the assignment interval has passed.
func (g groupCell) askCode(what string, v int16, request kmsg.Request) kmsg.Response {
	response := g.ask(what, v, request)
	if response != nil {
		bare := request.ResponseKind()
		codeOf := func(r kmsg.Response) reflect.Value { return reflect.ValueOf(r).Elem().FieldByName("ErrorCode") }
		codeOf(bare).Set(codeOf(response))
		g.answers[len(g.answers)-1].body = bare
	}
	return response
}

// beats sends heartbeats in which an unknown member continues, leaves and joins.
func (g groupCell) beats(what string, v int16, heartbeat func(id string, epoch int32) kmsg.Request) {
	for _, epoch := range []int32{1, -1, 0} {
		g.askCode(fmt.Sprint(what, " with epoch ", epoch), v, heartbeat("9999999999999999999999", epoch))
	}
}

// list stores what ListGroups returns for the group. Of its state, only whether it is empty counts: see askCode.
func (g groupCell) list(what string, v int16) {
	if r, ok := g.ask(what, v, &kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse); ok {
		r.Groups = slices.DeleteFunc(r.Groups, func(x kmsg.ListGroupsResponseGroup) bool { return x.Group != g.id() })
		if len(r.Groups) > 0 && r.Groups[0].GroupState != "Empty" {
			r.Groups[0].GroupState = ""
		}
	}
}

func groupTypeScripts() (scripts []script) {
	for _, kind := range groupTypes {
		scripts = append(scripts, script{"requests to a " + kind.name + " group", 16, 5, 5, func(s *session, _ int16) {
			askGroupRequests(s, kind.create)
		}})
		if kind.hasMember {
			scripts = append(scripts, script{"requests to an empty " + kind.name + " group", 16, 5, 5, func(s *session, _ int16) {
				askGroupRequests(s, func(s *session, name string) groupCell {
					g := kind.create(s, name)
					g.leave()
					g.blocksJoin = false
					return g
				})
			}})
		}
	}
	return scripts
}

// askGroupRequests plays one column of the table.
func askGroupRequests(s *session, create func(s *session, name string) groupCell) {
	s.create("a", 1)
	s.shareFromStart("first", "a") // creates the share coordinator's topic
	s.awaitMetadata()
	groups := 0
	newGroup := func() groupCell {
		groups++
		name := "g" + itoa(groups)
		s.coordinate(s.topic(name))
		g := create(s, name)
		g.session, g.name = s, name
		return g
	}
	unchanged := newGroup()
	for _, q := range groupRequests {
		for _, v := range slices.Compact([]int16{q.from, q.to}) {
			what := q.name + " v" + itoa(v)
			if !q.changes {
				q.send(unchanged, what, v)
				continue
			}
			g := newGroup()
			q.send(g, what, v)
			g.list("the group after "+what, 5)
			g.ask("the offsets after "+what, 8, g.offsets(8, g.id(), "a"))
		}
	}
}
