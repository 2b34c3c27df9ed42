package group

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group/assignor"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

func hardStreams(c *streamsGroup) string {
	var b strings.Builder
	fmt.Fprintf(&b, " streams %+v assigned=%d at=%d topology=%x\n", c.streamsMetadataValue, c.assignmentEpoch, c.assignedAt, c.topology.bytes())
	for _, m := range c.members {
		fmt.Fprintf(&b, "  member %s %x %x\n", m.id, m.streamsMemberValue.append(nil), m.streamsCurrentValue.append(nil))
	}
	for _, id := range sortedKeys(c.targets) {
		fmt.Fprintf(&b, "  target %s %v\n", id, c.targets[id])
	}
	fmt.Fprintf(&b, "  static=%v owners=%v", c.static, c.owners)
	return b.String()
}

func (v *streamsTopology) bytes() []byte {
	if v == nil {
		return nil
	}
	return v.append(nil)
}

// streamsWalker runs clients of two streams groups. They lose responses, crash, leave and return.
type streamsWalker struct {
	*harness
	r       *rand.Rand
	clients []*streamsClient
	tokens  coordinator.Token
	seen    map[string]int
	ids     int
}

// streamsClient is a client and its knowledge.
type streamsClient struct {
	group, process, id string
	instance           *string
	epoch              int32
	owned              [3][]kmsg.TaskIDs
	report             bool // whether the next heartbeat reports the tasks
}

// walkTopology joins two topics, repartitions the result and counts it.
func walkTopology() *kmsg.StreamsGroupHeartbeatRequestTopology {
	return &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"left", "right"}, RepartitionSinkTopics: []string{"repartition"},
			CopartitionGroups: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{0, 1}}}},
		{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "repartition"}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "changelog"}}},
	}}
}

// TestStreamsWalk runs random operations, WEIR_GROUP_WALK of them, with clients of two streams
// groups. Meanwhile time passes, the coordinator moves, and topics and groups come and go. No task
// may ever have two members. At the end, all members agree, and every task has one.
func TestStreamsWalk(t *testing.T) {
	seed, ops := testseed.Get(t), 6000
	if v, err := strconv.Atoi(os.Getenv("WEIR_GROUP_WALK")); err == nil {
		ops = v
	}
	cfg := testConfig()
	common := cfg.Group("").Streams
	common.Standbys = 1
	cfg.Group = func(string) GroupConfig { return GroupConfig{Streams: common} }
	w := &streamsWalker{harness: newHarness(t, cfg), r: rand.New(rand.NewPCG(seed, 0)), seen: map[string]int{}}
	w.metadata(w.md.with("left", 1, 4).with("right", 2, 4))
	for i := range 10 {
		c := &streamsClient{group: "g" + strconv.Itoa(i%2), process: "p" + strconv.Itoa(i/4)}
		if i%5 == 0 {
			instance := "i" + strconv.Itoa(i)
			c.instance = &instance
		}
		w.clients = append(w.clients, c)
	}
	for range ops {
		w.step()
		w.check()
	}
	w.settle()
	t.Log(w.seen)
	for _, what := range []string{"NONE", "FENCED_MEMBER_EPOCH", "UNKNOWN_MEMBER_ID", "status 1", "status 2", "status 3", "status 5", "revoked"} {
		if ops >= 6000 && w.seen[what] == 0 {
			t.Errorf("the walk never saw %s", what)
		}
	}
}

func (w *streamsWalker) metadata(md *testMetadata) {
	w.md = md
	w.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(w.now, md) })
}

func (w *streamsWalker) step() {
	w.every = 0
	if w.r.IntN(150) == 0 {
		w.log, w.every = w.log.Compact(w.r.IntN(2) == 0), 1
	}
	c := w.clients[w.r.IntN(len(w.clients))]
	switch n := w.r.IntN(200); {
	case n < 130:
		w.heartbeat(c)
	case n < 165:
		w.advance(w.r.Int64N(6000), nil)
	case n < 170:
		w.advance(50_000, nil) // all sessions end, except for those that the timers renew
	case n < 178:
		w.leave(c)
	case n < 186: // crashes
		c.restart(w)
	case n < 188:
		w.reload()
	case n < 192:
		// it is missing, joined or too large
		w.metadata(w.md.with("right", 2, int32(w.r.IntN(3))*4))
	case n < 194:
		w.metadata(w.md.with("changelog", 4, 0))
	case n < 196:
		w.ask(func(m *Machine, t coordinator.Token) coordinator.Effects { return m.DeleteGroup(w.now, t, c.group) })
	case n < 198:
		w.metadata(w.md.with("left", 1, 4+int32(w.r.IntN(2))*4))
	default:
		q := kmsg.NewPtrJoinGroupRequest()
		q.Version, q.Group, q.ProtocolType, q.SessionTimeoutMillis, q.RebalanceTimeoutMillis = 5, c.group, "consumer", 6000, 6000
		q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		w.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
			return m.JoinGroup(w.now, t, Client{NewID: "x"}, q)
		})
	}
}

func (w *streamsWalker) ask(op func(m *Machine, t coordinator.Token) coordinator.Effects) any {
	w.t.Helper()
	w.tokens++
	token := w.tokens
	w.do(func(m *Machine) coordinator.Effects { return op(m, token) })
	i := slices.IndexFunc(w.replies, func(r coordinator.Reply) bool { return r.To == token })
	if i < 0 {
		return nil
	}
	response := w.replies[i].Response
	w.replies = w.replies[:0]
	return response
}

// restart forgets what the client knows. Dynamic members get a new id.
func (c *streamsClient) restart(w *streamsWalker) {
	w.ids++
	c.id, c.epoch, c.owned = fmt.Sprintf("m%04d", w.ids), 0, [3][]kmsg.TaskIDs{}
}

func (w *streamsWalker) leave(c *streamsClient) {
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.MemberID, q.InstanceID, q.MemberEpoch = c.group, c.id, c.instance, epochLeave
	if c.instance != nil && w.r.IntN(3) > 0 {
		q.MemberEpoch = epochStaticLeave
	}
	if c.id != "" {
		w.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
			return m.StreamsGroupHeartbeat(w.now, t, Client{}, q)
		})
	}
	c.restart(w)
}

func (w *streamsWalker) heartbeat(c *streamsClient) {
	if c.id == "" {
		c.restart(w)
	}
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.MemberID, q.InstanceID, q.MemberEpoch, q.RebalanceTimeoutMillis = c.group, c.id, c.instance, c.epoch, -1
	if c.epoch == epochJoin {
		q.RebalanceTimeoutMillis, q.Topology, q.ProcessID = 20_000, walkTopology(), &c.process
		c.owned, c.report = [3][]kmsg.TaskIDs{{}, {}, {}}, true
	}
	if c.report || w.r.IntN(4) == 0 {
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = c.owned[0], c.owned[1], c.owned[2]
	}
	reply := w.ask(func(m *Machine, t coordinator.Token) coordinator.Effects {
		return m.StreamsGroupHeartbeat(w.now, t, Client{ID: "c"}, q)
	}).(*StreamsHeartbeat)
	resp := reply.Response
	w.seen[protocol.Code(resp.ErrorCode).String()]++
	for _, s := range resp.Status {
		w.seen["status "+strconv.Itoa(int(s.StatusCode))]++
	}
	if len(reply.Missing) > 0 && w.r.IntN(3) == 0 {
		md := w.md
		for i, t := range reply.Missing {
			md = md.with(t.Topic, byte(10+i), t.NumPartitions)
		}
		w.metadata(md)
	}
	if w.r.IntN(10) == 0 {
		return // the response is lost
	}
	switch protocol.Code(resp.ErrorCode) {
	case protocol.None:
		if c.epoch = resp.MemberEpoch; resp.ActiveTasks != nil {
			if len(fromTaskIDs(resp.ActiveTasks)) < len(fromTaskIDs(c.owned[0])) {
				w.seen["revoked"]++
			}
			c.owned, c.report = [3][]kmsg.TaskIDs{resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks}, true
		} else {
			c.report = false
		}
	case protocol.FencedMemberEpoch, protocol.UnknownMemberID, protocol.GroupIDNotFound:
		c.epoch = 0
	case protocol.UnreleasedInstanceID, protocol.FencedInstanceID:
		c.restart(w)
	case protocol.InvalidRequest: // tasks that a smaller topic no longer has
		c.restart(w)
	default:
		w.t.Fatalf("heartbeat %+v: %v", q, protocol.Code(resp.ErrorCode))
	}
}

// check fails if a task has two members, or a process has a task twice.
func (w *streamsWalker) check() {
	w.t.Helper()
	for _, id := range w.m.groupIDs() {
		c := w.m.groups[id].streams
		if c == nil {
			continue
		}
		for t, n := range c.owners {
			if n > 1 && (t.role == roleActive || !t.anywhere) {
				w.t.Fatalf("group %s: %d members have %+v:\n%s", id, n, t, hardStreams(c))
			}
		}
	}
}

// settle lets all members send heartbeats until the groups are stable.
func (w *streamsWalker) settle() {
	w.metadata(w.md.with("left", 1, 4).with("right", 2, 4).with("repartition", 10, 0).with("changelog", 11, 0))
	w.advance(100_000, nil)
	for _, c := range w.clients {
		c.restart(w)
	}
	for range 200 {
		for _, c := range w.clients {
			w.heartbeat(c)
		}
		w.advance(1000, nil)
		w.check()
	}
	for _, id := range []string{"g0", "g1"} {
		c := w.m.groups[id].streams
		active, standby := map[assignor.Task]int{}, 0
		for _, m := range c.members {
			for _, t := range m.assigned[roleActive] {
				active[t]++
			}
			standby += len(m.assigned[roleStandby])
		}
		if c.stateName() != "Stable" || len(active) != 8 || standby != 4 || len(c.members) != 5 {
			w.t.Fatalf("group %s is %s with %d active and %d standby tasks:\n%s", id, c.stateName(), len(active), standby, hardStreams(c))
		}
	}
}
