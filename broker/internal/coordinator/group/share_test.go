package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

func hardShare(c *shareGroup) string {
	var b strings.Builder
	fmt.Fprintf(&b, " share epoch=%d hash=%x assigned=%d at=%d\n", c.epoch, c.metadataHash, c.assignmentEpoch, c.assignedAt)
	for _, m := range c.members {
		fmt.Fprintf(&b, "  member %s epoch=%d/%d rack=%s client=%s%s topics=%v assigned=%v\n",
			m.id, m.epoch, m.previousEpoch, stringOrEmpty(m.rackID), m.clientID, m.clientHost, m.topics, m.assigned)
	}
	for _, id := range sortedKeys(c.targets) {
		fmt.Fprintf(&b, "  target %s %v\n", id, c.targets[id])
	}
	fmt.Fprintf(&b, "  topics=%v state=%t %v", c.topics, c.hasState, c.state)
	return b.String()
}

// shareBed is a harness with a share coordinator, of which it keeps only what was initialized.
type shareBed struct {
	*harness
	tokens coordinator.Token
	state  map[string]map[partitionID]int64 // start offsets by group
}

func newShareBed(t testing.TB) *shareBed {
	return &shareBed{harness: newHarness(t, testConfig()), state: map[string]map[partitionID]int64{}}
}

// ask runs an operation and returns its response, or nil if it waits.
func (b *shareBed) ask(op func(m *Machine, t coordinator.Token) coordinator.Effects) any {
	b.t.Helper()
	b.tokens++
	token := b.tokens
	b.do(func(m *Machine) coordinator.Effects { return op(m, token) })
	return b.take(token)
}

func (b *shareBed) take(token coordinator.Token) any {
	for i, r := range b.replies {
		if r.To == token {
			b.replies = slices.Delete(b.replies, i, i+1)
			return r.Response
		}
	}
	return nil
}

func (b *shareBed) heartbeat(group, member string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatResponse {
	b.t.Helper()
	q := kmsg.NewPtrShareGroupHeartbeatRequest()
	q.GroupID, q.MemberID, q.MemberEpoch, q.SubscribedTopicNames = group, member, epoch, topics
	return b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
		return m.ShareGroupHeartbeat(b.now, t, Client{ID: "c", Host: "/h"}, q)
	}).(*kmsg.ShareGroupHeartbeatResponse)
}

// answer answers all requests to the share coordinator. fails chooses partitions that get an error.
func (b *shareBed) answer(fails func() bool) {
	b.t.Helper()
	sends := b.sends
	b.sends = nil
	for _, s := range sends {
		code := func() int16 {
			if fails != nil && fails() {
				return int16(protocol.CoordinatorNotAvailable)
			}
			return 0
		}
		var answer any
		switch q := s.Request.(type) {
		case *kmsg.InitializeShareGroupStateRequest:
			resp := kmsg.NewPtrInitializeShareGroupStateResponse()
			for _, t := range q.Topics {
				x := kmsg.InitializeShareGroupStateResponseTopic{TopicID: t.TopicID}
				for _, p := range t.Partitions {
					r := kmsg.InitializeShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: code()}
					if r.ErrorCode == 0 {
						if b.state[q.GroupID] == nil {
							b.state[q.GroupID] = map[partitionID]int64{}
						}
						b.state[q.GroupID][partitionID{t.TopicID, p.Partition}] = p.StartOffset
					}
					x.Partitions = append(x.Partitions, r)
				}
				resp.Topics = append(resp.Topics, x)
			}
			answer = resp
		case *kmsg.DeleteShareGroupStateRequest:
			resp := kmsg.NewPtrDeleteShareGroupStateResponse()
			for _, t := range q.Topics {
				x := kmsg.DeleteShareGroupStateResponseTopic{TopicID: t.TopicID}
				for _, p := range t.Partitions {
					r := kmsg.DeleteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: code()}
					if r.ErrorCode == 0 {
						delete(b.state[q.GroupID], partitionID{t.TopicID, p.Partition})
					}
					x.Partitions = append(x.Partitions, r)
				}
				resp.Topics = append(resp.Topics, x)
			}
			answer = resp
		}
		b.do(func(m *Machine) coordinator.Effects { return m.Answered(b.now, s.Key, answer, nil) })
	}
}

func (b *shareBed) metadata(md *testMetadata) {
	b.md = md
	b.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(b.now, md) })
}

func partitionsOf(a *kmsg.ShareGroupHeartbeatResponseAssignment) (n int) {
	if a != nil {
		for _, tp := range a.TopicPartitions {
			n += len(tp.Partitions)
		}
	}
	return n
}

// TestShareGroup follows a group from its first member to its deletion.
func TestShareGroup(t *testing.T) {
	b := newShareBed(t)
	b.metadata(b.md.with("a", 1, 2))
	first := b.heartbeat("g", "m1", 0, "a")
	if first.ErrorCode != 0 || first.MemberEpoch != 2 || partitionsOf(first.Assignment) != 0 {
		t.Fatalf("the first member got %+v", first)
	}
	if len(b.sends) != 1 {
		t.Fatalf("%d requests to the share coordinator, want 1", len(b.sends))
	}
	b.answer(nil)
	b.advance(1000, nil)
	if r := b.heartbeat("g", "m1", 2); r.MemberEpoch != 3 || partitionsOf(r.Assignment) != 2 {
		t.Fatalf("after the initialization: %+v", r)
	}
	if r := b.heartbeat("g", "m1", 3); r.MemberEpoch != 3 || r.Assignment != nil || len(b.sends) != 0 {
		t.Fatalf("without a change: %+v", r)
	}
	for _, x := range []struct {
		group, member string
		epoch         int32
		topics        []string
		want          protocol.Code
	}{
		{"g", "m1", 9, nil, protocol.FencedMemberEpoch}, {"g", "m1", 1, nil, protocol.FencedMemberEpoch}, {"g", "m1", 2, nil, protocol.None},
		{"g", "m2", 3, nil, protocol.UnknownMemberID}, {"h", "m1", 1, nil, protocol.GroupIDNotFound}, {"g", "", 0, []string{"a"}, protocol.InvalidRequest},
		{"", "m1", 0, []string{"a"}, protocol.InvalidRequest}, {"g", "m1", 0, nil, protocol.InvalidRequest}, {"g", "m1", -2, nil, protocol.InvalidRequest},
		{"g", "m3", -1, nil, protocol.UnknownMemberID}, {"h", "m1", -1, nil, protocol.GroupIDNotFound},
	} {
		if r := b.heartbeat(x.group, x.member, x.epoch, x.topics...); protocol.Code(r.ErrorCode) != x.want {
			t.Errorf("heartbeat of %q in %q with epoch %d: %v, want %v", x.member, x.group, x.epoch, protocol.Code(r.ErrorCode), x.want)
		}
	}
	del := func() protocol.Code {
		r := b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects { return m.DeleteGroup(b.now, t, "g") })
		if r == nil {
			b.answer(nil)
			r = b.take(b.tokens)
		}
		return protocol.Code(r.(*kmsg.DeleteGroupsResponseGroup).ErrorCode)
	}
	if code := del(); code != protocol.NonEmptyGroup {
		t.Errorf("a group with a member was deleted: %v", code)
	}
	b.heartbeat("g", "m1", -1)
	if code := del(); code != protocol.None || b.m.groups["g"] != nil || len(b.state["g"]) != 0 {
		t.Errorf("the group was not deleted: %v, state %v", code, b.state["g"])
	}
}

// TestShareOffsets alters and deletes the offsets of a group.
func TestShareOffsets(t *testing.T) {
	b := newShareBed(t)
	b.metadata(b.md.with("a", 1, 2))
	last := int32(2)
	alter := func(group string) *kmsg.AlterShareGroupOffsetsResponse {
		q := kmsg.NewPtrAlterShareGroupOffsetsRequest()
		q.GroupID = group
		q.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "a", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 1, StartOffset: 7}, {Partition: last}}},
			{Topic: "b", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 0}}},
		}
		r := b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
			return m.AlterShareGroupOffsets(b.now, t, q)
		})
		if r == nil {
			b.answer(nil)
			r = b.take(b.tokens)
		}
		return r.(*kmsg.AlterShareGroupOffsetsResponse)
	}
	r := alter("g")
	unknown := int16(protocol.UnknownTopicOrPartition)
	if p := r.Topics[0].Partitions; r.ErrorCode != 0 || p[0].ErrorCode != 0 || p[1].ErrorCode != unknown || r.Topics[1].Partitions[0].ErrorCode != unknown {
		t.Fatalf("altered: %+v", r)
	}
	if got := b.state["g"][partitionID{protocol.UUID{15: 1}, 1}]; got != 7 {
		t.Errorf("the share coordinator has offset %d, want 7", got)
	}
	last = -1
	if r := alter("h"); r.ErrorCode != int16(protocol.UnknownServerError) || len(b.state["h"]) != 0 {
		t.Errorf("a negative partition: got %+v, and the state %v", r, b.state["h"])
	}
	last = 2
	drop := func(topic string) *kmsg.DeleteShareGroupOffsetsResponse {
		q := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
		q.GroupID, q.Topics = "g", []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}, {Topic: topic}}
		r := b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
			return m.DeleteShareGroupOffsets(b.now, t, q)
		})
		if r == nil {
			b.answer(nil)
			r = b.take(b.tokens)
		}
		return r.(*kmsg.DeleteShareGroupOffsetsResponse)
	}
	if r := drop("a"); r.ErrorCode != 0 || len(r.Topics) != 1 || r.Topics[0].ErrorCode != 0 || len(b.state["g"]) != 0 {
		t.Errorf("deleted: %+v, state %v", r, b.state["g"])
	}
	if r := drop("a"); r.Topics[0].ErrorCode != unknown {
		t.Errorf("deleted twice: %+v", r)
	}
	b.heartbeat("g", "m", 0, "a")
	if r := alter("g"); r.ErrorCode != int16(protocol.NonEmptyGroup) {
		t.Errorf("altered a group with a member: %+v", r)
	}
	if r := drop("a"); r.ErrorCode != int16(protocol.NonEmptyGroup) {
		t.Errorf("deleted offsets of a group with a member: %+v", r)
	}
}

// TestShareWalk runs random operations on share groups: members join, leave and die, topics come,
// grow and go, the share coordinator fails, and this coordinator moves. The harness checks replay
// and compaction. From time to time all members only send heartbeats. Then every partition must
// have a member, and every member its share.
func TestShareWalk(t *testing.T) {
	seed := testseed.Get(t)
	w := &shareWalk{shareBed: newShareBed(t), rng: rand.New(rand.NewPCG(seed, 1)), epochs: map[string]int32{}, topics: map[string][]string{}}
	w.every = 23
	for n := range 2000 {
		w.step()
		if n%250 == 249 {
			w.quiesce()
			w.log = w.log.Compact(w.rng.IntN(2) == 0)
		}
	}
}

type shareWalk struct {
	*shareBed
	rng     *rand.Rand
	epochs  map[string]int32 // of the members of group "g"
	topics  map[string][]string
	created byte
}

func (w *shareWalk) step() {
	names := []string{"a", "b", "c"}
	members := sortedKeys(w.epochs)
	id := fmt.Sprintf("m%d", w.rng.IntN(8))
	if len(members) > 0 && w.rng.IntN(3) > 0 {
		id = members[w.rng.IntN(len(members))]
	}
	switch k := w.rng.IntN(100); {
	case k < 50:
		w.beat(id)
	case k < 65:
		w.topics[id] = names[w.rng.IntN(3):]
		w.epochs[id] = 0
		w.beat(id)
	case k < 72:
		if w.epochs[id] > 0 {
			w.heartbeat("g", id, -1)
		}
		delete(w.epochs, id)
	case k < 75: // the client dies
		delete(w.epochs, id)
	case k < 83:
		name := names[w.rng.IntN(3)]
		if old := w.md.Partitions(name); old == 0 {
			w.created++
			w.metadata(w.md.with(name, w.created, 1+int32(w.rng.IntN(4))))
		} else if topic, _ := w.md.TopicID(name); w.rng.IntN(3) == 0 {
			w.metadata(w.md.with(name, 0, 0))
			w.do(func(m *Machine) coordinator.Effects {
				return m.DeleteTopicOffsets(w.now, []DeletedTopic{{name, topic}})
			})
		} else {
			w.metadata(w.md.with(name, topic[15], old+1))
		}
	case k < 92:
		w.answer(func() bool { return w.rng.IntN(4) == 0 })
	case k < 97:
		w.advance(int64(w.rng.IntN(20000)), nil)
	case k < 98:
		w.reload()
	default:
		w.ask(func(m *Machine, t coordinator.Token) coordinator.Effects { return m.DeleteGroup(w.now, t, "g") })
	}
}

// beat sends a heartbeat. A member that is fenced or unknown joins with its next one.
func (w *shareWalk) beat(id string) {
	epoch, topics := w.epochs[id], []string(nil)
	if epoch == 0 {
		if topics = w.topics[id]; topics == nil {
			topics = []string{"a"}
			w.topics[id] = topics
		}
	}
	r := w.heartbeat("g", id, epoch, topics...)
	switch protocol.Code(r.ErrorCode) {
	case protocol.None:
		if r.MemberEpoch < epoch {
			w.t.Fatalf("the epoch of %s went from %d to %d", id, epoch, r.MemberEpoch)
		}
		w.epochs[id] = r.MemberEpoch
	case protocol.UnknownMemberID, protocol.FencedMemberEpoch, protocol.GroupIDNotFound:
		w.epochs[id] = 0
	default:
		w.t.Fatalf("heartbeat of %s: %v", id, protocol.Code(r.ErrorCode))
	}
}

func (w *shareWalk) quiesce() {
	for range 8 {
		w.advance(11000, nil)
		for _, id := range sortedKeys(w.epochs) {
			w.beat(id)
		}
		w.answer(nil)
	}
	if len(w.epochs) == 0 {
		return
	}
	c := w.m.groups["g"].share
	if len(c.members) != len(w.epochs) {
		w.t.Fatalf("the group has %d members, want %d", len(c.members), len(w.epochs))
	}
	holders := map[partitionID]int{}
	for _, m := range c.members {
		if m.epoch != c.epoch {
			w.t.Fatalf("member %s has epoch %d, the group %d", m.id, m.epoch, c.epoch)
		}
		for _, tp := range m.assigned {
			name, _ := w.md.TopicName(tp.Topic)
			if !slices.Contains(m.topics, name) {
				w.t.Fatalf("member %s has topic %q, but subscribes to %v", m.id, name, m.topics)
			}
			for _, p := range tp.Partitions {
				holders[partitionID{tp.Topic, p}]++
				if _, ok := w.state["g"][partitionID{tp.Topic, p}]; !ok {
					w.t.Fatalf("partition %d of %q is assigned without a state", p, name)
				}
			}
		}
	}
	for name := range c.topics {
		id, _ := w.md.TopicID(name)
		for p := range w.md.Partitions(name) {
			if holders[partitionID{id, p}] == 0 {
				w.t.Fatalf("nobody has partition %d of %q:\n%s", p, name, hardState(w.m))
			}
		}
	}
}

// A new topic is read from where the group's settings say, even if the state of some partitions
// could not be created at first.
func TestShareInitializationFails(t *testing.T) {
	b := newShareBed(t)
	b.metadata(b.md.with("orders", 1, 2))
	r := b.heartbeat("g", "a", 0, "orders")
	asked := 0
	b.answer(func() bool { asked++; return asked == 2 })
	b.advance(1000, nil)
	b.heartbeat("g", "a", r.MemberEpoch, "orders")
	b.answer(nil)
	if got := b.state["g"]; len(got) != 2 {
		t.Errorf("%d partitions have a state, want 2", len(got))
	}
	for p, start := range b.state["g"] {
		if start != -1 {
			t.Errorf("partition %d starts at offset %d, want -1", p.partition, start)
		}
	}
}

// TestShareJoinDuringDeletion lets a member join while the share coordinator deletes the offsets of
// the group. A late deletion must not remove the state that the member needs.
func TestShareJoinDuringDeletion(t *testing.T) {
	b := newShareBed(t)
	b.metadata(b.md.with("orders", 1, 2))
	b.heartbeat("g", "a", 0, "orders")
	b.answer(nil)
	b.heartbeat("g", "a", -1)
	q := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	q.GroupID, q.Topics = "g", []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "orders"}}
	if r := b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
		return m.DeleteShareGroupOffsets(b.now, t, q)
	}); r != nil {
		t.Fatalf("%+v", r)
	}
	alter := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	alter.GroupID = "g"
	if r := b.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
		return m.AlterShareGroupOffsets(b.now, t, alter)
	}); protocol.Code(r.(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode) != protocol.CoordinatorLoadInProgress {
		t.Errorf("offsets are altered during their deletion: %+v", r)
	}
	r := b.heartbeat("g", "b", 0, "orders")
	slices.Reverse(b.sends) // the deletion is the last to succeed
	b.answer(nil)
	for range 3 {
		b.advance(1000, nil)
		r = b.heartbeat("g", "b", r.MemberEpoch)
		b.answer(nil)
	}
	if len(b.state["g"]) != 2 || len(b.m.groups["g"].share.state.initialized) != 1 || len(b.m.pendingDeletes) != 0 {
		t.Errorf("the share coordinator has the state of %d partitions, the group %+v", len(b.state["g"]), b.m.groups["g"].share.state)
	}
}

// TestShareSwitchesTopics checks that a new topic is initialized at once, even if it replaces
// another.
func TestShareSwitchesTopics(t *testing.T) {
	b := newShareBed(t)
	b.metadata(b.md.with("a", 1, 2))
	b.metadata(b.md.with("b", 2, 2))
	r := b.heartbeat("g", "m", 0, "a")
	b.answer(nil)
	for range 2 {
		b.advance(1000, nil)
		r = b.heartbeat("g", "m", r.MemberEpoch)
	}
	if b.heartbeat("g", "m", r.MemberEpoch, "b"); len(b.sends) != 1 {
		t.Errorf("%d requests to the share coordinator, want 1", len(b.sends))
	}
}

// A group forgets a topic that was deleted while there was no coordinator.
func TestShareTopicDeletedDuringFailover(t *testing.T) {
	b := newShareBed(t)
	without := b.md
	b.metadata(b.md.with("orders", 1, 2))
	b.heartbeat("g", "a", 0, "orders")
	b.answer(nil)
	b.md = without
	b.reload()
	if left := b.m.groups["g"].share.state; len(left.initialized)+len(left.initializing) > 0 {
		t.Errorf("the group still has %+v", left)
	}
}

// The records that forget a topic in very many groups do not fit into one batch.
func TestShareTopicOfManyGroupsDeletedDuringFailover(t *testing.T) {
	b := newShareBed(t)
	b.every = 0
	without := b.md
	b.metadata(b.md.with("orders", 1, 2))
	const groups = 5000
	for i := range groups {
		b.heartbeat(fmt.Sprintf("a group with a long name %d", i), "a", 0, "orders")
		b.answer(nil)
	}
	b.md = without
	b.reload()
	for steps := 1; ; steps++ {
		size := 0
		for _, r := range b.written {
			size += len(r.Key) + len(r.Value)
		}
		if size > maxSweep+1000 {
			t.Fatalf("an operation wrote %d bytes", size)
		}
		left := 0
		for _, g := range b.m.groups {
			left += len(g.share.state.initialized) + len(g.share.state.initializing)
		}
		if left == 0 && steps > 1 {
			return
		}
		if steps > 100 {
			t.Fatalf("%d groups still have the topic", left)
		}
		b.advance(0, nil)
	}
}
