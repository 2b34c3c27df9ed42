package quorum

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/controller"
	"weir/controller/raft"
	"weir/internal/testkit/testseed"
)

func votersOf(v view) (ids []int32) {
	for _, m := range v.filter(func(m member) bool { return m.voter }) {
		ids = append(ids, m.id)
	}
	return ids
}

// checkStep returns the view after the next step, and checks the invariants of plan.go.
func checkStep(t *testing.T, v view) (next view, done bool) {
	t.Helper()
	s := v.nextStep()
	if s.action == wait {
		return v, true
	}
	next = v.after(s)
	ok := v.hasMajority() && next.hasMajority() && s.reason != "" && (len(s.nodes) == 1 || s.action == release || s.action == transfer) &&
		next.member(next.leader).voter && len(next.filter(member.seated)) <= raft.MaxVoters
	for _, id := range s.nodes {
		switch m := v.member(id); s.action {
		case promote:
			ok = ok && !m.voter && m.live && m.ready && m.state != controller.VoteRemoved && m.state != controller.VoteLeaving
		case release:
			ok = ok && !m.static && m.state == controller.VoteChosen
		case demote:
			ok = ok && !m.static && (m.state == controller.VoteReleased || m.state == controller.VoteLeaving)
		case transfer:
			ok = ok && m.voter && m.live && id != v.leader
		}
	}
	if !ok {
		t.Fatalf("%+v in %+v", s, v)
	}
	return next, false
}

func settle(t *testing.T, v view) view {
	t.Helper()
	for range maxSteps {
		var done bool
		if v, done = checkStep(t, v); done {
			return v
		}
	}
	t.Fatalf("the steps do not end: %+v in %+v", v.nextStep(), v)
	return v
}

// grown returns a cluster whose nodes have joined one by one. Each letter is a rack; - is none.
func grown(t *testing.T, racks string) view {
	v := view{leader: 1}
	for i, rack := range racks {
		m := member{id: int32(i + 1), live: true, ready: true}
		if rack != '-' {
			m.rack = string(rack)
		}
		if i == 0 {
			m.voter, m.state = true, controller.VoteChosen
		}
		v.members = append(v.members, m)
		v = settle(t, v)
	}
	return v
}

func TestPlans(t *testing.T) {
	die := func(m *member) { m.live, m.dead = false, true }
	leave := func(m *member) { m.state = controller.VoteLeaving }
	inherit := func(v view) {
		for i := range v.members {
			v.members[i].state = controller.VoteUnknown
		}
	}
	for name, test := range map[string]struct {
		racks string
		event func(view)
		want  []int32
	}{
		"two nodes":           {"--", func(view) {}, []int32{1}},
		"rack by rack":        {"aaabbbccc", func(view) {}, []int32{1, 2, 4, 5, 7}},
		"three beat five":     {"aaabc", func(view) {}, []int32{1, 4, 5}},
		"dead, replaced":      {"----", func(v view) { die(v.member(2)) }, []int32{1, 3, 4}},
		"dead, not dropped":   {"---", func(v view) { die(v.member(2)) }, []int32{1, 2, 3}},
		"stopped for a while": {"----", func(v view) { v.member(2).live = false }, []int32{1, 2, 3}},
		"dead, static":        {"----", func(v view) { die(v.member(2)); v.member(2).static = true }, []int32{1, 2, 3}},
		"dead, inherited":     {"----", func(v view) { inherit(v); die(v.member(2)) }, []int32{1, 2, 3}},
		"successor fails": {"----", func(v view) {
			die(v.member(2))
			v.member(2).state, v.member(4).live = controller.VoteReleased, false
		}, []int32{1, 2, 3}},
		"one of three leaves":        {"abc", func(v view) { leave(v.member(3)) }, []int32{1}},
		"the leader of two leaves":   {"--", func(v view) { leave(v.member(1)) }, []int32{2}},
		"one of four leaves":         {"----", func(v view) { leave(v.member(1)) }, []int32{2, 3, 4}},
		"one of five leaves":         {"aabbc", func(v view) { leave(v.member(4)) }, []int32{1, 3, 5}},
		"one leaves beside the dead": {"---", func(v view) { die(v.member(2)); leave(v.member(3)) }, []int32{1}},
		"an inherited voter leaves":  {"---", func(v view) { inherit(v); leave(v.member(3)) }, []int32{1, 2}},
	} {
		v := grown(t, test.racks)
		test.event(v)
		if got := votersOf(settle(t, v)); !slices.Equal(got, test.want) {
			t.Errorf("%s: voters %v, want %v", name, got, test.want)
		}
	}
}

// Nodes join, fail, return and leave, operators interfere, and the leader changes between any two
// steps.
func TestRandomPlans(t *testing.T) {
	for seed := range testseed.Range(t, 400) {
		r := rand.New(rand.NewPCG(seed, 0))
		operators, racks := seed%2 == 0, []string{"a", "b", "c", ""}[:1+r.IntN(4)]
		v := grown(t, "a")
		v.members[0].static = operators && r.IntN(2) == 0
		for range 60 {
			m := &v.members[r.IntN(len(v.members))]
			switch event := r.IntN(9); {
			case event < 2 && len(v.members) < 9:
				v.members = append(v.members, member{id: int32(len(v.members) + 1), rack: racks[r.IntN(len(racks))], live: true, ready: true})
			case event == 2 && m.id != v.leader:
				m.live, m.dead = false, r.IntN(2) == 0
			case event == 3:
				m.live, m.dead = true, false
			case event == 4 && m.voter && m.live:
				v.leader = m.id
			case event == 5 && !m.static && v.canHandOver(m.id):
				m.state = controller.VoteLeaving
				if v = settle(t, v); v.member(m.id).voter {
					t.Fatalf("seed %d: node %d has not handed over its vote: %+v", seed, m.id, v)
				}
			case event == 6 && operators && !m.voter && m.live && len(votersOf(v)) < raft.MaxVoters:
				m.voter, m.state = true, controller.VoteAdded
			case event == 7 && operators && m.voter && m.id != v.leader:
				m.voter, m.state = false, controller.VoteRemoved
			}
			for range r.IntN(3) {
				v, _ = checkStep(t, v)
			}
			settle(t, v)
		}
		for i := range v.members {
			v.members[i].live, v.members[i].dead = true, false
		}
		if v = settle(t, v); !operators {
			checkSettled(t, fmt.Sprint("seed ", seed), v)
		}
	}
}

// checkSettled checks a quorum of live nodes whose voters the cluster has chosen.
func checkSettled(t *testing.T, name string, v view) {
	t.Helper()
	voters := v.filter(func(m member) bool { return m.voter })
	racks := countRacks(v.filter(func(m member) bool { return m.state != controller.VoteLeaving }))
	if len(voters)%2 == 0 && len(v.filter(member.candidate)) > 0 || len(v.filter(member.outgoing)) > 0 {
		t.Errorf("%s: a change is left: %+v", name, v)
	}
	if len(voters)%2 == 1 && len(racks) == 3 && racks[""] == 0 && dependsOnRack(voters) {
		t.Errorf("%s: the loss of a rack stops the cluster: %+v", name, v)
	}
}
