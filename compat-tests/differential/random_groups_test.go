package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// longTimeoutMs is a timeout that does not expire during an episode.
const longTimeoutMs = 900_000

// memberState is what a member knows about itself, in either group protocol.
type memberState struct {
	id       string
	instance any   // a string, or nil
	epoch    int32 // or generation
	topics   []string
}

// mainGroup returns the group that has members.
func (e *episode) mainGroup() string { return e.prefix + "g0" }

// anyMember returns a member, or a client that is not in the group.
func (e *episode) anyMember() *memberState {
	all := []*memberState{{epoch: -1}}
	for i := range e.consumers {
		for _, m := range []*memberState{&e.classic.members[i].memberState, &e.consumers[i].memberState} {
			if m.id != "" {
				all = append(all, m)
			}
		}
	}
	return pick(e, all...)
}

// group usually returns the main group.
func (e *episode) group() string { return mostly(e, e.mainGroup(), e.prefix+"g1") }

func (e *episode) subscription() []string {
	return pick(e, []string{e.topics[0].name}, []string{e.topics[0].name}, []string{e.topics[0].name, e.topics[1].name}, []string{e.topics[2].name})
}

// identity returns the fields that identify a member. Occasionally one is wrong.
func (e *episode) identity(m *memberState) fields {
	return fields{"Group": e.mainGroup(), "MemberID": mostly(e, m.id, m.id, "other", ""),
		"InstanceID": mostly[any](e, m.instance, nil, "i0"), "Generation": mostly(e, m.epoch, m.epoch-1, m.epoch+1, -1)}
}

func (e *episode) commitRequest() fields {
	m := e.identity(e.anyMember())
	// Without a generation, a commit that stores nothing is a documented difference.
	long := strings.Repeat("m", 4096)
	if m["Generation"].(int32) >= 0 {
		long += "m"
	}
	m["Group"], m["Topics"] = e.group(), e.somePartitions(func(topicPartition) fields {
		return fields{"Offset": mostly(e, e.IntN(1000), -1, -1001), "LeaderEpoch": mostly(e, pick(e, -1, 0), 5, -2),
			"Metadata": mostly[any](e, pick[any](e, nil, "", "m"), "é", long)}
	})
	return m
}

func (e *episode) commit() { e.send(kmsg.OffsetCommit, e.commitRequest()) }

func (e *episode) fetchOffsets() {
	version, topics := e.version(kmsg.OffsetFetch, 0, newest), any(e.somePartitions(nil))
	if version >= 2 && e.oneIn(2) {
		topics = mostly[any](e, nil, []fields{})
	}
	g := fields{"Group": e.mainGroup(), "Topics": topics}
	if m := e.anyMember(); e.oneIn(2) {
		g["MemberID"], g["MemberEpoch"] = m.id, mostly(e, m.epoch, m.epoch-1, -1)
	}
	e.sendAs(kmsg.OffsetFetch, version, fields{"Group": e.group(), "Topics": topics, "RequireStable": e.oneIn(2),
		"Groups": []fields{g, {"Group": e.prefix + "g1"}}[:1+e.IntN(2)]})
}

func (e *episode) deleteOffsets() {
	e.send(kmsg.OffsetDelete, fields{"Group": e.group(), "Topics": e.somePartitions(func(topicPartition) fields { return fields{} })})
}

func (e *episode) deleteGroups() {
	e.send(kmsg.DeleteGroups, fields{"Groups": []any{e.group(), e.group()}[:1+e.IntN(2)]})
}

func (e *episode) describeGroups() {
	if e.oneIn(4) {
		e.send(kmsg.ListGroups, fields{"StatesFilter": pick(e, nil, []string{"Stable", "empty"}, []string{"Reconciling", "PreparingRebalance"}), "TypesFilter": pick(e, nil, []string{"Classic"}, []string{"consumer", "x"})})
	} else {
		e.send(pick(e, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe), fields{"Groups": []any{e.group()},
			"IncludeAuthorizedOperations": e.oneIn(2)})
	}
}
