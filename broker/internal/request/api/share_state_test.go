package api

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	sharestate "weir/broker/internal/coordinator/share"
	"weir/protocol"
	"weir/security/acl"
)

// shareMachine is a share coordinator that runs each operation at once, without a log.
type shareMachine struct {
	fakeShares
	machine *sharestate.Machine
}

func newShareMachine(w *world) *shareMachine {
	partitions := func(topic protocol.UUID) int32 {
		if t := w.s.Image().TopicByID(topic); t != nil {
			return int32(len(t.Partitions))
		}
		return 0
	}
	return &shareMachine{
		machine: sharestate.New(&sharestate.Config{UpdatesPerSnapshot: 500}, partitions, 0),
	}
}

func (x *shareMachine) Do(
	_ int32, op coordinator.Operation[*sharestate.Machine], done coordinator.Done,
) {
	effects := op(x.machine, 1, 1)
	for _, r := range effects.Records {
		if err := x.machine.Replay(coordinator.Position{ProducerID: -1}, r); err != nil {
			done(nil, err)
			return
		}
	}
	for _, reply := range effects.Replies {
		done(reply.Response, nil)
	}
}

// The handlers of a share group's state answer as Kafka does: one result for each partition, in
// topics as they were asked for. A topic without partitions or a missing group makes the whole
// response empty.
func TestShareGroupState(t *testing.T) {
	w := newWorld(t)
	w.s.Config = settings(t)
	w.s.Shares = newShareMachine(w)
	first, second := w.topic("first", []int32{1}, []int32{1}), w.topic("second", []int32{1})
	ids := strings.NewReplacer(jsonOf(t, first), "first", jsonOf(t, second), "second")
	ask := func(what string, version int16, request, want string) {
		t.Helper()
		key := map[string]int16{"initialize": 83, "read": 84, "write": 85, "delete": 86, "summarize": 87}
		name, _, _ := strings.Cut(what, " ")
		q := kmsg.RequestForKey(key[name])
		text := strings.NewReplacer("first", jsonOf(t, first), "second", jsonOf(t, second)).Replace(request)
		if err := json.Unmarshal([]byte(text), q); err != nil {
			t.Fatal(err)
		}
		got := ids.Replace(jsonOf(t, w.send(version, q)))
		got = regexp.MustCompile(`"(UnknownTags":\{\}|Version":\d|\w+":(0|null)|ErrorMessage":null),?|"`).ReplaceAllString(got, "")
		if got = strings.ReplaceAll(got, ",}", "}"); got != want {
			t.Errorf("%s:\n got %s\nwant %s", what, got, want)
		}
	}
	two := func(fields string) string {
		return `{"GroupID":"g","Topics":[{"TopicID":first,"Partitions":[{"Partition":1` + fields + `},{"Partition":7` + fields +
			`}]},{"TopicID":second,"Partitions":[{"Partition":0` + fields + `}]}]}`
	}
	three := func(known, unknown, other string) string {
		return `{Topics:[{TopicID:first,Partitions:[{Partition:1` + known + `},{Partition:7,` + unknown +
			`}]},{TopicID:second,Partitions:[{` + other + `}]}]}`
	}
	const (
		noPartition = "ErrorCode:3,ErrorMessage:This server does not host this topic-partition."
		noState     = "ErrorCode:42,ErrorMessage:Read operation on uninitialized share partition not allowed."
		denied      = "ErrorCode:31,ErrorMessage:Cluster authorization failed."
		state       = "StateEpoch:2,StartOffset:6,StateBatches:[{FirstOffset:6,LastOffset:9,DeliveryState:2,DeliveryCount:1}]"
		summary     = "StateEpoch:2,LeaderEpoch:3,StartOffset:6,DeliveryCompleteCount:"
	)
	ask("initialize", 0, two(`,"StateEpoch":2,"StartOffset":5`), three("", noPartition, ""))
	ask("write", 1, two(`,"StateEpoch":2,"LeaderEpoch":3,"StartOffset":6,"DeliveryCompleteCount":4,"StateBatches":[`+
		`{"FirstOffset":6,"LastOffset":9,"DeliveryState":2,"DeliveryCount":1}]`),
		three("", strings.Replace(noState, "Read", "Write", 1), ""))
	ask("read", 0, two(`,"LeaderEpoch":3`), three(","+state, noState, state))
	ask("summarize", 1, two(``), three(","+summary+"4", noPartition+",DeliveryCompleteCount:-1", summary+"4"))
	ask("summarize in the first version", 0, two(``), three(","+summary+"-1", noPartition+",DeliveryCompleteCount:-1", summary+"-1"))
	ask("delete without a group", 0, `{"Topics":[{"TopicID":first,"Partitions":[{"Partition":1}]}]}`, `{}`)
	ask("delete with an empty topic", 0,
		`{"GroupID":"g","Topics":[{"TopicID":first,"Partitions":[{"Partition":1}]},{"TopicID":second}]}`, `{}`)
	ask("delete", 0, two(``), three("", noPartition, ""))
	ask("read after that", 0, two(`,"LeaderEpoch":3`), three(","+noState, noState, noState))
	w.auth.deny(acl.ClusterAction, acl.Cluster, acl.ClusterName)
	ask("delete without permission", 0, two(``), three(","+denied, denied, denied))
}

func jsonOf(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
