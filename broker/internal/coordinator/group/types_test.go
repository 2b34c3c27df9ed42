package group

import (
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// operation is a request of a client for the group "g".
type operation func(m *Machine, now int64) coordinator.Effects

// groupStates brings the group into each state that a request can find. The member is "a", or "c-1"
// in a classic group.
var groupStates = []struct {
	name string
	ops  []operation
}{
	{"no group", nil},
	{"only offsets", []operation{commits("", -1)}},
	{"offsets that an administrator has deleted in part", []operation{commits("", -1), deletesOffsets("other")}},
	{"classic, empty", []operation{joins(3), syncs("c-1"), leaves("c-1")}},
	{"classic", []operation{joins(3), syncs("c-1")}},
	{"consumer, empty", []operation{consumes("a", epochJoin), consumes("a", epochLeave)}},
	{"consumer", []operation{consumes("a", epochJoin)}},
	{"share, empty", []operation{shares("a", epochJoin), shares("a", epochLeave)}},
	{"share", []operation{shares("a", epochJoin)}},
	{"streams, empty", []operation{runsTasks("a", epochJoin), runsTasks("a", epochLeave)}},
	{"streams", []operation{runsTasks("a", epochJoin)}},
}

var codesByLetter = map[string]protocol.Code{
	"-": protocol.None, "G": protocol.GroupIDNotFound, "M": protocol.MemberIDRequired, "N": protocol.NonEmptyGroup,
	"P": protocol.InconsistentGroupProtocol, "U": protocol.UnknownMemberID,
}

// TestGroupTypes sends each request to a group in each state. The requests come from the client
// "b", which is not a member. The letters are Kafka's error codes, in the order of groupStates.
func TestGroupTypes(t *testing.T) {
	for _, x := range []struct {
		request, codes string
		op             operation
	}{
		{"JoinGroup", "M M M M M M M P P M P", joins(5)},
		{"SyncGroup", "U U U U U U U U U U U", syncs("b")},
		{"Heartbeat", "U U U U U U U U U U U", beats("b")},
		{"LeaveGroup", "U U U U U U U U U U U", leaves("b")},
		{"ConsumerGroupHeartbeat, joining", "- - - - - - - G G G G", consumes("b", epochJoin)},
		{"ConsumerGroupHeartbeat", "G G G G G U U G G G G", consumes("b", 1)},
		{"ConsumerGroupHeartbeat, leaving", "G G G G G U U G G G G", consumes("b", epochLeave)},
		{"ShareGroupHeartbeat, joining", "- G G G G G G - - G G", shares("b", epochJoin)},
		{"ShareGroupHeartbeat", "G G G G G G G U U G G", shares("b", 1)},
		{"ShareGroupHeartbeat, leaving", "G G G G G G G U U G G", shares("b", epochLeave)},
		{"StreamsGroupHeartbeat, joining", "- - - - G G G G G - -", runsTasks("b", epochJoin)},
		{"StreamsGroupHeartbeat", "G G G G G G G G G U U", runsTasks("b", 1)},
		{"StreamsGroupHeartbeat, leaving", "G G G G G G G G G U U", runsTasks("b", epochLeave)},
		{"StreamsGroupTopologyDescriptionUpdate", "G G G G G G G G G U U", describesTopology("b")},
		{"OffsetCommit", "G U U U U U U G G U U", commits("b", 1)},
		{"OffsetCommit of an administrator", "- - - - U - U G G - U", commits("", -1)},
		{"TxnOffsetCommit", "- - - - - - - G G - -", commitsTxn},
		{"OffsetFetch", "- - - - - - - - - - -", func(m *Machine, now int64) coordinator.Effects {
			return m.OffsetFetch(now, 1, 8, &kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1}, false)
		}},
		{"OffsetDelete", "G - - - - - - G G - -", deletesOffsets("t")},
		{"AlterShareGroupOffsets", "- G G G G G G - N G G", func(m *Machine, now int64) coordinator.Effects {
			return m.AlterShareGroupOffsets(now, 1, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g"})
		}},
		{"DeleteShareGroupOffsets", "G G G G G G G - N G G", func(m *Machine, now int64) coordinator.Effects {
			return m.DeleteShareGroupOffsets(now, 1, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g"})
		}},
		{"DescribeGroups", "G - - - - G G G G G G", func(m *Machine, now int64) coordinator.Effects { return m.DescribeGroup(now, 1, 6, "g") }},
		{"ConsumerGroupDescribe", "G G G G G - - G G G G", func(m *Machine, now int64) coordinator.Effects { return m.ConsumerGroupDescribe(now, 1, "g") }},
		{"ShareGroupDescribe", "G G G G G G G - - G G", func(m *Machine, now int64) coordinator.Effects { return m.ShareGroupDescribe(now, 1, "g") }},
		{"StreamsGroupDescribe", "G G G G G G G G G - -", func(m *Machine, now int64) coordinator.Effects { return m.StreamsGroupDescribe(now, 1, "g", true) }},
		{"DeleteGroups", "G - - - N - N - N - N", func(m *Machine, now int64) coordinator.Effects { return m.DeleteGroup(now, 1, "g") }},
	} {
		codes := strings.Fields(x.codes)
		for i, state := range groupStates {
			h := newHarness(t, testConfig())
			for _, op := range state.ops {
				h.do(func(m *Machine) coordinator.Effects { return op(m, h.now) })
				h.advance(3000, nil)
			}
			got := errorCode(h.ask(func(m *Machine) coordinator.Effects { return x.op(m, h.now) }))
			if want := codesByLetter[codes[i]]; got != want {
				t.Errorf("%s, %s: %v, want %v", x.request, state.name, got, want)
			}
			h.advance(700_000, nil) // ends all sessions
		}
	}
}

// errorCode returns the first error code of a response.
func errorCode(response any) protocol.Code {
	switch r := response.(type) {
	case *kmsg.OffsetCommitResponse:
		return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.TxnOffsetCommitResponse:
		return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.LeaveGroupResponse:
		return protocol.Code(r.Members[0].ErrorCode)
	case *StreamsHeartbeat:
		response = r.Response
	}
	return protocol.Code(reflect.ValueOf(response).Elem().FieldByName("ErrorCode").Int())
}

func joins(version int16) operation {
	q := kmsg.NewPtrJoinGroupRequest()
	q.Version, q.Group, q.SessionTimeoutMillis, q.RebalanceTimeoutMillis, q.ProtocolType = version, "g", 10_000, 10_000, consumerType
	q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscribe("t")}}
	return func(m *Machine, now int64) coordinator.Effects {
		return m.JoinGroup(now, 1, Client{ID: "c", NewID: strconv.Itoa(int(version) - 2)}, q) // ids are unique
	}
}

func syncs(member string) operation {
	q := kmsg.NewPtrSyncGroupRequest()
	q.Version, q.Group, q.MemberID, q.Generation = 5, "g", member, 1
	return func(m *Machine, now int64) coordinator.Effects { return m.SyncGroup(now, 1, q) }
}

func beats(member string) operation {
	q := kmsg.NewPtrHeartbeatRequest()
	q.Version, q.Group, q.MemberID, q.Generation = 4, "g", member, 1
	return func(m *Machine, now int64) coordinator.Effects { return m.Heartbeat(now, 1, q) }
}

func leaves(member string) operation {
	q := kmsg.NewPtrLeaveGroupRequest()
	q.Version, q.Group, q.Members = 5, "g", []kmsg.LeaveGroupRequestMember{{MemberID: member}}
	return func(m *Machine, now int64) coordinator.Effects { return m.LeaveGroup(now, 1, q) }
}

func consumes(member string, epoch int32) operation {
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Version, q.Group, q.MemberID, q.MemberEpoch, q.RebalanceTimeoutMillis = 1, "g", member, epoch, 10_000
	q.SubscribedTopicNames, q.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return func(m *Machine, now int64) coordinator.Effects {
		return m.ConsumerGroupHeartbeat(now, 1, Client{ID: "c"}, q)
	}
}

func shares(member string, epoch int32) operation {
	q := kmsg.NewPtrShareGroupHeartbeatRequest()
	q.GroupID, q.MemberID, q.MemberEpoch, q.SubscribedTopicNames = "g", member, epoch, []string{"t"}
	return func(m *Machine, now int64) coordinator.Effects {
		return m.ShareGroupHeartbeat(now, 1, Client{ID: "c"}, q)
	}
}

func runsTasks(member string, epoch int32) operation {
	q := streamsRequest(epoch)
	q.MemberID = member
	return func(m *Machine, now int64) coordinator.Effects {
		return m.StreamsGroupHeartbeat(now, 1, Client{ID: "c"}, q)
	}
}

func describesTopology(member string) operation {
	q := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateRequest()
	q.Group, q.MemberID = "g", member
	return func(m *Machine, now int64) coordinator.Effects { return m.SetStreamsDescription(now, 1, q) }
}

func commits(member string, generation int32) operation {
	return func(m *Machine, now int64) coordinator.Effects {
		return m.OffsetCommit(now, 1, commitRequest("g", member, generation, 1))
	}
}

func commitsTxn(m *Machine, now int64) coordinator.Effects {
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.Version, q.Group, q.TransactionalID, q.ProducerID = 5, "g", "x", 1
	q.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}
	return m.TxnOffsetCommit(now, 1, q)
}

func deletesOffsets(topic string) operation {
	q := kmsg.NewPtrOffsetDeleteRequest()
	q.Group, q.Topics = "g", []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
	return func(m *Machine, now int64) coordinator.Effects { return m.OffsetDelete(now, 1, q) }
}
