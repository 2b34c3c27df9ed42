package group

import (
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/protocol"
)

// streamsRequest returns a heartbeat of a member that reads the topic "left", in version 1.
func streamsRequest(epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Version, q.Group, q.MemberID, q.MemberEpoch, q.RebalanceTimeoutMillis = 1, "g", "m", epoch, -1
	if epoch == epochJoin {
		q.RebalanceTimeoutMillis, q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = 20_000, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"left"}}}}
	}
	return q
}

// beat sends such a heartbeat and returns the response.
func beat(h *harness, epoch int32, change func(q *kmsg.StreamsGroupHeartbeatRequest)) *kmsg.StreamsGroupHeartbeatResponse {
	h.t.Helper()
	q := streamsRequest(epoch)
	if change != nil {
		change(q)
	}
	return h.ask(func(m *Machine) coordinator.Effects {
		return m.StreamsGroupHeartbeat(h.now, 1, Client{ID: "c"}, q)
	}).(*StreamsHeartbeat).Response
}

// Kafka refuses a member with an endpoint while source topics are missing. The member has not
// joined then. It can join later, and gets its tasks after the initial rebalance delay.
func TestStreamsEndpoint(t *testing.T) {
	h := newHarness(t, testConfig())
	endpoint := func(q *kmsg.StreamsGroupHeartbeatRequest) {
		q.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: 7}
	}
	if r := beat(h, epochJoin, endpoint); protocol.Code(r.ErrorCode) != protocol.UnknownServerError || h.m.groups["g"] != nil {
		t.Errorf("without the source topic: %+v, and the group is %+v", r, h.m.groups["g"])
	}
	missing := func(s kmsg.StreamsGroupHeartbeatResponseStatus) bool { return s.StatusCode == statusMissingSources }
	if r := beat(h, epochJoin, nil); r.ErrorCode != 0 || !slices.ContainsFunc(r.Status, missing) {
		t.Errorf("without an endpoint: %+v", r)
	}
	h.md = h.md.with("left", 1, 2)
	h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
	r := beat(h, epochJoin, endpoint)
	if r.ErrorCode != 0 || len(r.PartitionsByUserEndpoint) != 1 || r.PartitionsByUserEndpoint[0].UserEndpoint.Port != 7 {
		t.Errorf("with the source topic: %+v", r)
	}
	h.advance(3000, nil)
	if r = beat(h, r.MemberEpoch, nil); len(fromTaskIDs(r.ActiveTasks)) != 2 {
		t.Errorf("after the initial rebalance delay: %+v", r)
	}
}

// A refused heartbeat leaves it to the next one to notice that a topic has new partitions.
func TestStreamsRefusedHeartbeat(t *testing.T) {
	h := newHarness(t, testConfig())
	grow := func(partitions int32) {
		h.md = h.md.with("left", 1, partitions)
		h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
	}
	grow(2)
	r := beat(h, epochJoin, nil)
	h.advance(3000, nil)
	r = beat(h, r.MemberEpoch, nil)
	grow(3)
	h.advance(1000, nil)
	twice := func(q *kmsg.StreamsGroupHeartbeatRequest) {
		q.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0"}, {SubtopologyID: "0"}}
	}
	if r := beat(h, r.MemberEpoch, twice); protocol.Code(r.ErrorCode) != protocol.InvalidRequest {
		t.Errorf("two offsets of a task: %+v", r)
	}
	if r = beat(h, r.MemberEpoch, nil); len(fromTaskIDs(r.ActiveTasks)) != 3 {
		t.Errorf("after a refused heartbeat: %+v", r)
	}
}

// When an application restarts, each client reports the state that it has on disk as it joins. It
// gets the tasks of that state, whether it is the first member or the last.
func TestStreamsOffsets(t *testing.T) {
	h := newHarness(t, testConfig())
	h.md = h.md.with("left", 1, 4)
	h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
	join := func(id string, partitions ...int32) {
		t.Helper()
		r := beat(h, epochJoin, func(q *kmsg.StreamsGroupHeartbeatRequest) {
			q.MemberID, q.ProcessID = id, &id
			for _, p := range partitions {
				q.TaskOffsets = append(q.TaskOffsets, kmsg.TaskOffset{SubtopologyID: "0", Partition: p, Offset: 5})
			}
		})
		if r.ErrorCode != 0 {
			t.Fatalf("%s joins: %+v", id, r)
		}
	}
	target := func(id string, want ...int32) {
		t.Helper()
		var got []int32
		for _, task := range h.m.groups["g"].streams.targets[id][roleActive] {
			got = append(got, task.Partition)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the target of %s has the partitions %d, want %d", id, got, want)
		}
	}
	beat(h, epochJoin, nil)
	beat(h, epochLeave, nil) // the group remains
	h.advance(3000, nil)
	join("a", 2, 3)
	join("b", 0, 1)
	h.advance(3000, nil)
	target("a", 2, 3)
	target("b", 0, 1)
	join("c")
	h.advance(1000, nil)
	join("d", 1)
	target("d", 1)
}

// Members are asked once for the description of their topology, even if the coordinator moves or
// restarts after it has got the description.
func TestStreamsDescriptionOnce(t *testing.T) {
	cfg := testConfig()
	cfg.StreamsDescriptions = true
	h := newHarness(t, cfg)
	h.md = h.md.with("left", 1, 2)
	h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
	r := beat(h, epochJoin, nil)
	if !r.TopologyDescriptionRequired {
		t.Errorf("the first member is not asked: %+v", r)
	}
	h.reload()
	if r = beat(h, r.MemberEpoch, nil); !r.TopologyDescriptionRequired {
		t.Errorf("not asked again by a coordinator that has no description: %+v", r)
	}
	q := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateRequest()
	q.Group, q.MemberID = "g", "m"
	h.do(func(m *Machine) coordinator.Effects { return m.SetStreamsDescription(h.now, 1, q) })
	for range 2 {
		if r = beat(h, r.MemberEpoch, nil); r.ErrorCode != 0 || r.TopologyDescriptionRequired {
			t.Errorf("asked again: %+v", r)
		}
		h.reload()
	}
}

// A static member may return with the same id or another one. The offsets of each member are kept
// until it has left.
func TestStreamsStaticOffsets(t *testing.T) {
	h := newHarness(t, testConfig())
	beat(h, epochJoin, nil) // another member, with which the group exists
	instance := "i"
	for _, x := range []struct {
		id      string
		epoch   int32
		offsets []kmsg.TaskOffset
		want    map[string]int64 // by member id
	}{
		{"a", epochJoin, []kmsg.TaskOffset{{Offset: 5}}, map[string]int64{"a": 5}},
		{"a", epochStaticLeave, nil, map[string]int64{"a": 5}},
		{"a", epochJoin, []kmsg.TaskOffset{{Offset: 6}}, map[string]int64{"a": 6}},
		{"a", epochStaticLeave, nil, map[string]int64{"a": 6}},
		{"b", epochJoin, []kmsg.TaskOffset{{Offset: 7}}, map[string]int64{"b": 7}},
		{"b", epochLeave, nil, map[string]int64{}},
	} {
		r := beat(h, x.epoch, func(q *kmsg.StreamsGroupHeartbeatRequest) {
			q.MemberID, q.InstanceID, q.TaskOffsets = x.id, &instance, x.offsets
		})
		got := map[string]int64{}
		for id, offsets := range h.m.groups["g"].streams.offsets {
			got[id] = offsets.restored[assignor.Task{}]
		}
		if r.ErrorCode != 0 || !maps.Equal(got, x.want) {
			t.Errorf("%s with epoch %d: error code %d and offsets %v, want %v", x.id, x.epoch, r.ErrorCode, got, x.want)
		}
	}
}

// A commit with an older epoch is valid for tasks that the member had then, and a commit with a
// later epoch never is. A rejected commit writes no offset, not even of its valid partitions.
func TestStreamsCommitEpochs(t *testing.T) {
	h := newHarness(t, testConfig())
	grow := func(partitions int32) {
		h.md = h.md.with("left", 1, partitions)
		h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
	}
	grow(1)
	joined := beat(h, epochJoin, nil).MemberEpoch
	h.advance(3000, nil)
	old := beat(h, joined, nil).MemberEpoch
	grow(2)
	h.advance(1000, nil)
	current := beat(h, old, nil).MemberEpoch
	for _, c := range []struct {
		epoch, partitions int32
		want              protocol.Code
	}{
		{current, 2, protocol.None},
		{old, 1, protocol.None},
		{old, 2, protocol.StaleMemberEpoch},
		{current + 1, 1, protocol.StaleMemberEpoch},
	} {
		plain := &kmsg.OffsetCommitRequest{Version: 9, Group: "g", MemberID: "m", Generation: c.epoch,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "left"}}}
		txn := &kmsg.TxnOffsetCommitRequest{Version: 6, Group: "g", MemberID: "m", Generation: c.epoch,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "left"}}}
		for p := range c.partitions {
			plain.Topics[0].Partitions = append(plain.Topics[0].Partitions,
				kmsg.OffsetCommitRequestTopicPartition{Partition: p})
			txn.Topics[0].Partitions = append(txn.Topics[0].Partitions,
				kmsg.TxnOffsetCommitRequestTopicPartition{Partition: p})
		}
		check := func(kind string, code int16, records int) {
			if protocol.Code(code) != c.want || (records > 0) != (c.want == protocol.None) {
				t.Errorf("%s %+v at epoch %d: got %v and %d records", kind, c, current, protocol.Code(code), records)
			}
		}
		e := h.m.OffsetCommit(h.now, 1, plain)
		check("OffsetCommit", e.Replies[0].Response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode,
			len(e.Records))
		e = h.m.TxnOffsetCommit(h.now, 1, txn)
		check("TxnOffsetCommit",
			e.Replies[0].Response.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, len(e.Records))
	}
}
