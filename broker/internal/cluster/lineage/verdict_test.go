package lineage

import (
	"cmp"
	"fmt"
	"testing"

	"weir/controller"
)

func TestJudge(t *testing.T) {
	own := controller.Origin{ID: 5, CreatedMs: 200}
	member := func(o controller.Origin, isLed bool) NodeStatus {
		return NodeStatus{State: Member, Cluster: Cluster{"id", o}, Led: isLed}
	}
	responses := map[rune]NodeStatus{
		'e': {State: Empty}, 's': {State: Starting}, '?': {},
		'm': member(own, false), 'M': member(own, true), 'z': member(controller.Origin{}, true),
		'n': member(controller.Origin{ID: 1, CreatedMs: 300}, false), 'N': member(controller.Origin{ID: 1, CreatedMs: 300}, true),
		'o': member(controller.Origin{ID: 9, CreatedMs: 100}, false),
		'x': {State: Empty, Node: 99}, 'a': {State: Empty, Node: -1}, 'b': {State: Empty, Node: -1, Address: "elsewhere"},
	}
	responses['w'] = NodeStatus{State: Empty, Cluster: Cluster{"id", own}}
	responses['W'] = NodeStatus{State: Empty, Cluster: responses['o'].Cluster}
	const stays, stuck = "stays", "no quorum"
	for _, c := range []struct{ name, voters, want string }{ // * is this node, and - is silence
		{"sole voter", "*", stays},
		{"silence", "*--", stays},
		{"the rest are a majority", "*N-", stays},
		{"a voter is starting", "*Ns", stays},
		{"a voter rejects the call", "*N?", stays},
		{"a cluster from an earlier version", "z", "replaced by [0]"},
		{"older copies", "*mm", stays},
		{"outdated voters", "NNM", stays},
		{"another node has the address", "x", stays},
		{"another node without an id has the address", "b", stays},
		{"a new majority", "*nn", "replaced by [1 2]"},
		{"a new cluster and an empty voter", "*eN", "replaced by [2]"},
		{"the oldest of two clusters", "*No", "replaced by [2]"},
		{"this voter has the metadata", "*ee", stuck},
		{"another voter has it", "eem", stuck},
		{"a silent voter may have it", "ee-", stuck},
		{"all voters are empty", "eea", stuck},
		{"they wait for this cluster", "ww", stuck},
		{"they wait for another", "Wn", "moved to [0]"},
		{"a half without a controller", "*o", "moved to [1]"},
		{"a half with one", "*N", "replaced by [1]"},
	} {
		var others []voter
		found := map[string]NodeStatus{}
		for i, letter := range c.voters {
			v := voter{int32(i), []string{fmt.Sprint(i)}}
			if letter != '*' {
				others = append(others, v)
			}
			if s, ok := responses[letter]; ok {
				s.Node, s.Address = cmp.Or(s.Node, v.id), cmp.Or(s.Address, v.addresses[0])
				found[v.addresses[0]] = s
			}
		}
		got := stays
		switch v := judge(own, len(others) < len(c.voters), others, found); {
		case v == nil:
		case v.isReplaced:
			got = fmt.Sprint("replaced by ", v.join)
		case v.successor.ID != "":
			got = fmt.Sprint("moved to ", v.join)
		default:
			got = stuck
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
