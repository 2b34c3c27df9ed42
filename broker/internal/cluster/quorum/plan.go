package quorum

import (
	"cmp"
	"slices"

	"weir/controller"
	"weir/controller/raft"
)

// This file decides the next change of the voters. It is pure, and keeps these invariants:
//
//  1. A step gives or takes at most one vote, and a majority of the voters is live before and after.
//  2. Only a vote that the cluster has given, or the vote of an unregistered node, is taken. A node
//     whose vote an operator has removed gets none.
//  3. A vote that moves is first released in the metadata, then given to the successor, and then
//     taken. If the successor fails, the release is undone: a dead voter is never just dropped.
//  4. Without outside events, the steps end.

// member is what the active controller knows about a node.
type member struct {
	id     int32
	rack   string // "" if it has none, or if it is unknown
	voter  bool
	static bool // it is in controller.quorum.voters
	state  controller.VoteState
	live   bool // it responds, and can store metadata
	ready  bool // it may be a voter, and has caught up
	dead   bool // it has not been live for so long that it is replaced
}

// movable reports whether the cluster may take the vote for its own reasons.
func (m member) movable() bool { return m.voter && !m.static && m.state == controller.VoteChosen }

func (m member) outgoing() bool {
	return m.voter && !m.static && (m.state == controller.VoteReleased || m.state == controller.VoteLeaving)
}

// entitled reports whether a node gets a vote whatever the number of voters is.
func (m member) entitled() bool {
	return !m.voter && (m.state == controller.VoteAdded || m.static && m.state != controller.VoteRemoved)
}

// seated reports whether a node is a voter after the changes that are already decided.
func (m member) seated() bool { return m.voter && !m.outgoing() || m.entitled() }

func (m member) candidate() bool {
	return !m.voter && m.live && m.ready && !m.entitled() &&
		m.state != controller.VoteRemoved && m.state != controller.VoteLeaving
}

// view is the quorum as the active controller sees it.
type view struct {
	leader  int32
	members []member // ordered by id
}

type action int

const (
	wait     action = iota
	promote         // give a vote
	demote          // take a released vote
	release         // decide that votes will be taken
	retain          // undo a release
	transfer        // make another voter the leader, because the leader's vote will be taken
)

type step struct {
	action action
	nodes  []int32 // release has all that it concerns, and transfer all possible successors
	reason string
}

func stepFor(a action, m member, reason string) step { return step{a, []int32{m.id}, reason} }

func transferTo(successors []member, reason string) step {
	s := step{action: transfer, reason: reason}
	for _, m := range successors {
		s.nodes = append(s.nodes, m.id)
	}
	return s
}

// nextStep returns the next change of the voters.
func (v view) nextStep() step {
	if !v.hasMajority() {
		return step{}
	}
	for _, m := range v.members {
		if m.entitled() && m.live && m.ready {
			return stepFor(promote, m, "it is a static voter, or an operator has chosen it")
		}
	}
	if outgoing := v.filter(member.outgoing); len(outgoing) > 0 {
		return v.finishMove(outgoing)
	}
	seats, next := v.filter(member.seated), v.successors()
	switch {
	case len(seats)%2 == 0 && len(seats) < raft.MaxVoters && len(next) > 0:
		return stepFor(promote, next[0], "the number of voters was even")
	case len(seats)%2 == 0:
		return step{}
	case len(seats)+2 <= raft.MaxVoters && len(next) > 1 &&
		(dependsOnRack(seats) || !dependsOnRack(slices.Concat(seats, next[:2]))):
		return stepFor(promote, next[0], "the cluster has enough nodes for two more voters")
	}
	return v.startMove(seats, next)
}

// startMove releases a vote that is better elsewhere. The number of seats is odd.
func (v view) startMove(seats, next []member) step {
	movable := v.byDispensability(v.filter(member.movable))
	if i := slices.IndexFunc(movable, func(m member) bool { return m.dead }); i >= 0 && len(next) > 0 {
		return stepFor(release, movable[i], "it has been offline for longer than "+deadVoterTimeout)
	}
	if slices.ContainsFunc(seats, func(m member) bool { return !m.live }) {
		return step{} // its rack may be unknown, and the quorum has less to spare
	}
	racks := countRacks(seats)
	for _, m := range movable {
		if m.rack != "" && len(next) > 0 && next[0].rack != "" && racks[m.rack] > racks[next[0].rack]+1 {
			return stepFor(release, m, "rack "+m.rack+" has more voters than rack "+next[0].rack)
		}
	}
	// Three voters in three racks survive the loss of a rack, and a,a,a,b,c do not.
	if len(movable) > 1 && dependsOnRack(seats) {
		pair := []int32{movable[0].id, movable[1].id}
		rest := slices.DeleteFunc(seats, func(m member) bool { return slices.Contains(pair, m.id) })
		if !dependsOnRack(rest) && countRacks(rest)[""] == 0 {
			return step{release, pair, "rack " + movable[0].rack + " has a majority of the voters"}
		}
	}
	return step{}
}

// finishMove continues with the votes that are released, or belong to unregistered nodes.
func (v view) finishMove(outgoing []member) step {
	outgoing = v.byDispensability(outgoing)
	leaving := slices.ContainsFunc(outgoing, func(m member) bool { return m.state == controller.VoteLeaving })
	seats := v.filter(member.seated)
	staying := v.filter(func(m member) bool { return m.seated() && m.voter && m.live })
	if len(staying) > 0 &&
		slices.ContainsFunc(outgoing, func(m member) bool { return m.id == v.leader && m.state == controller.VoteLeaving }) {
		return transferTo(staying, "the active controller is unregistered")
	}
	if len(seats)%2 == 0 {
		if next := v.successors(); len(next) > 0 && len(seats) < raft.MaxVoters {
			return stepFor(promote, next[0], "it replaces another voter")
		}
		if i := slices.IndexFunc(outgoing, func(m member) bool { return m.state == controller.VoteReleased }); i >= 0 {
			return stepFor(retain, outgoing[i], "no node can replace it")
		}
		if s := v.makeOdd(); s.action != wait {
			return s
		}
	}
	m := outgoing[0]
	switch {
	case !v.without(m).hasMajority():
		return step{}
	case m.id == v.leader:
		if len(staying) == 0 {
			staying = v.without(m).filter(func(m member) bool { return m.voter && m.live })
		}
		return transferTo(staying, "the active controller is being replaced as a voter")
	case m.state == controller.VoteLeaving:
		return stepFor(demote, m, "it is unregistered")
	case leaving:
		return stepFor(demote, m, "the number of voters must stay odd")
	}
	return stepFor(demote, m, "it was marked for removal from the voters")
}

// makeOdd releases a vote if the seats are even and no node can take another. Only an unregistration
// does so: otherwise the missing voter returns, or an operator has chosen that number.
func (v view) makeOdd() step {
	movable := v.byDispensability(v.filter(member.movable))
	if len(v.filter(member.seated))%2 != 0 || len(v.successors()) > 0 || len(movable) == 0 ||
		!v.without(append(v.filter(member.outgoing), movable[0])...).hasMajority() {
		return step{}
	}
	return stepFor(release, movable[0], "a voter is unregistered, and the number of voters must stay odd")
}

// successors returns the candidates in the order in which they get votes: each is from the rack that
// has the fewest voters by then.
func (v view) successors() []member {
	racks, rest := countRacks(v.filter(member.seated)), v.filter(member.candidate)
	var out []member
	for len(rest) > 0 && len(out) < 2 {
		best := slices.MinFunc(rest, func(a, b member) int {
			return cmp.Or(trueLast(a.rack == "", b.rack == ""), racks[a.rack]-racks[b.rack])
		})
		racks[best.rack]++
		out = append(out, best)
		rest = slices.DeleteFunc(rest, func(m member) bool { return m.id == best.id })
	}
	return out
}

// byDispensability sorts voters: first those that are not live, then those of crowded racks. Within a
// rack, the leader is last.
func (v view) byDispensability(voters []member) []member {
	racks := countRacks(v.filter(member.seated))
	if len(v.filter(member.seated)) <= 2 { // no choice of racks helps, so spare the election
		racks = nil
	}
	slices.SortFunc(voters, func(a, b member) int {
		return cmp.Or(trueLast(a.live, b.live), racks[b.rack]-racks[a.rack],
			trueLast(a.id == v.leader, b.id == v.leader), cmp.Compare(b.id, a.id))
	})
	return voters
}

// after returns the view after a step.
func (v view) after(s step) view {
	v.members = slices.Clone(v.members)
	for i := range v.members {
		m := &v.members[i]
		if !slices.Contains(s.nodes, m.id) {
			continue
		}
		switch s.action {
		case promote:
			if !m.entitled() {
				m.state = controller.VoteChosen
			}
			m.voter = true
		case demote:
			m.voter = false
		case release:
			m.state = controller.VoteReleased
		case retain:
			m.state = controller.VoteChosen
		case transfer:
			v.leader = s.nodes[0]
		}
	}
	return v
}

// canHandOver reports whether the steps take a node's vote if the node is unregistered.
func (v view) canHandOver(id int32) bool {
	v.members = slices.Clone(v.members)
	v.member(id).state = controller.VoteLeaving
	for range maxSteps {
		v = v.after(v.nextStep())
	}
	return !v.member(id).voter
}

// maxSteps is more than the hand-over of a vote takes.
const maxSteps = 8 * raft.MaxVoters

// member returns a node of the view, or nil.
func (v view) member(id int32) *member {
	if i := slices.IndexFunc(v.members, func(m member) bool { return m.id == id }); i >= 0 {
		return &v.members[i]
	}
	return nil
}

// without returns the view in which some nodes are no voters.
func (v view) without(gone ...member) view {
	s := step{action: demote}
	for _, m := range gone {
		s.nodes = append(s.nodes, m.id)
	}
	return v.after(s)
}

func (v view) hasMajority() bool {
	live := v.filter(func(m member) bool { return m.voter && m.live })
	return 2*len(live) > len(v.filter(func(m member) bool { return m.voter }))
}

func (v view) filter(keep func(member) bool) []member {
	return slices.DeleteFunc(slices.Clone(v.members), func(m member) bool { return !keep(m) })
}

func countRacks(members []member) map[string]int {
	racks := map[string]int{}
	for _, m := range members {
		racks[m.rack]++
	}
	return racks
}

// dependsOnRack reports whether the loss of one rack leaves no majority of the voters.
func dependsOnRack(voters []member) bool {
	for rack, n := range countRacks(voters) {
		if rack != "" && 2*n >= len(voters) {
			return true
		}
	}
	return false
}

func trueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
