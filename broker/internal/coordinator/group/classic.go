package group

import (
	"slices"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/wire"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// state is the state of a classic group. Kafka's state Dead is missing, because a machine is never
// used after it was unloaded.
type state uint8

const (
	stateEmpty state = iota
	statePreparing
	stateCompleting
	stateStable
)

var stateNames = [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable"}

// classicGroup is a group of the classic protocol. It is soft state, because a rebalance does not
// survive its coordinator. The record that is written when a group becomes Stable or Empty
// survives, and loadClassic builds this state from it.
type classicGroup struct {
	id              string
	state, previous state
	since           int64 // start of the state in milliseconds, or -1 if not known
	generation      int32
	protocolType    string // "" if no member has ever joined
	protocol        string // "" if not selected
	leader          string // "" if there is none

	// The members are in the order in which they joined. Decisions between equals fall on the first
	// one.
	members   []*classicMember
	byID      map[string]*classicMember
	instances map[string]*classicMember // static members
	// New member ids whose clients have not joined with them yet.
	pending   map[string]struct{}
	supported map[string]int // number of members by protocol
	joining   int            // members that wait for a JoinGroup response
	unsynced  int            // members of this generation without a SyncGroup request

	// The first rebalance of a group waits for more members: delayMs at a time, and then up to
	// remainingMs more.
	newMemberAdded       bool
	delayMs, remainingMs int32

	topics      []string // subscribed topics, sorted
	topicsKnown bool
}

// classicMember is a member of a classicGroup.
type classicMember struct {
	id                       string
	instance                 *string
	clientID, clientHost     string
	rebalanceMs, sessionMs   int32
	protocols                []classicProtocol
	assignment               []byte
	joinRequest, syncRequest waitingRequest
	// A member is new until its first join phase ends. A waiting JoinGroup does not keep a new
	// member alive.
	isNew    bool
	unsynced bool
}

// waitingRequest is a request without a response. The token is zero if there is none.
type waitingRequest struct {
	token   coordinator.Token
	version int16
}

func newClassicGroup(id string, now int64) *classicGroup {
	return &classicGroup{id: id, state: stateEmpty, since: now}
}

func (c *classicGroup) kind() string      { return "classic" }
func (c *classicGroup) typeName() string  { return c.protocolType }
func (c *classicGroup) stateName() string { return stateNames[c.state] }
func (c *classicGroup) empty() bool       { return c.state == stateEmpty }

func (c *classicGroup) checkCommit(
	memberID string, instanceID *string, generation int32, transactional bool, _ int16,
) (partitionCheck, protocol.Code) {
	switch {
	case generation < 0 && c.state == stateEmpty:
		return nil, protocol.None
	case generation >= 0 || memberID != "" || instanceID != nil:
		if code := c.checkMember(memberID, instanceID); code != protocol.None {
			return nil, code
		}
		if generation != c.generation {
			return nil, protocol.IllegalGeneration
		}
	case !transactional: // the client is not a member
		return nil, protocol.UnknownMemberID
	}
	if !transactional && c.state == stateCompleting {
		return nil, protocol.RebalanceInProgress
	}
	return nil, protocol.None
}

// checkMember reports whether the member is in the group, and owns its instance id.
func (c *classicGroup) checkMember(memberID string, instanceID *string) protocol.Code {
	if instanceID != nil {
		switch m := c.instances[*instanceID]; {
		case m == nil:
			return protocol.UnknownMemberID
		case m.id != memberID:
			return protocol.FencedInstanceID
		}
	}
	if c.byID[memberID] == nil {
		return protocol.UnknownMemberID
	}
	return protocol.None
}

func (c *classicGroup) checkFetch(*string, int32) protocol.Code { return protocol.None }

func (c *classicGroup) checkDelete() protocol.Code {
	if c.state != stateEmpty && c.protocolType != consumerType {
		return protocol.NonEmptyGroup
	}
	return protocol.None
}

func (c *classicGroup) checkDeleteGroup() protocol.Code {
	if c.state != stateEmpty {
		return protocol.NonEmptyGroup
	}
	return protocol.None
}

// consumerType is the protocol type of consumers. It is the only one whose subscriptions the
// coordinator can read.
const consumerType = "consumer"

func (c *classicGroup) isSubscribed(topic string) bool {
	if !c.topicsKnown {
		return c.protocolType == consumerType
	}
	_, ok := slices.BinarySearch(c.topics, topic)
	return ok
}

func (c *classicGroup) expiresFrom() (since int64, byCommit, ok bool) {
	switch {
	case c.protocolType == "":
		return 0, true, true
	case c.state == stateEmpty:
		return c.since, c.since == -1, true
	}
	return 0, true, c.protocolType == consumerType && c.topicsKnown && c.state == stateStable
}

func (c *classicGroup) deleteRecords(s *step) { s.deleteClassic(c.id) }

// classicStep is a step on a classic group.
type classicStep struct {
	*step
	group *classicGroup
}

func (s *step) classicStep(c *classicGroup) classicStep { return classicStep{s, c} }

// setState changes the state of the group.
func (s classicStep) setState(to state) {
	s.group.previous = s.group.state
	s.group.state = to
	s.group.since = s.now
	if to == stateStable || to == stateEmpty {
		s.machine.endRebalance(s.group.id, grouphistory.Completed)
	}
}

// renewSession restarts the session time-out of a member.
func (s classicStep) renewSession(m *classicMember) { s.renewSessionFor(m, m.sessionMs) }

func (s classicStep) renewSessionFor(m *classicMember, ms int32) {
	s.setTimer(timer(timerClassicSession, s.group.id, m.id), s.now+int64(ms))
}

// renewByCommit restarts the session time-out after a commit, in the same states as Kafka.
func (s *step) renewByCommit(c *classicGroup, memberID string) {
	if c.state != stateStable && c.state != statePreparing {
		return
	}
	if m := c.byID[memberID]; m != nil {
		s.classicStep(c).renewSession(m)
	}
}

// addMember adds a member.
func (c *classicGroup) addMember(m *classicMember, protocolType string) {
	if c.byID == nil {
		c.byID, c.supported = map[string]*classicMember{}, map[string]int{}
	}
	if len(c.members) == 0 {
		c.protocolType = protocolType
	}
	if c.leader == "" {
		c.leader = m.id
	}
	if m.instance != nil {
		if c.instances == nil {
			c.instances = map[string]*classicMember{}
		}
		c.instances[*m.instance] = m
	}
	c.members = append(c.members, m)
	c.byID[m.id] = m
	c.countProtocols(m, 1)
	delete(c.pending, m.id)
}

// countProtocols adds n to the count of each protocol of a member. A client may name a protocol
// twice, and may name very many.
func (c *classicGroup) countProtocols(m *classicMember, n int) {
	counted := make(map[string]struct{})
	for _, p := range m.protocols {
		if _, ok := counted[p.name]; ok {
			continue
		}
		counted[p.name] = struct{}{}
		if c.supported[p.name] += n; c.supported[p.name] == 0 {
			delete(c.supported, p.name)
		}
	}
}

// removeMember removes a member, or a member id that has not joined yet. The waiting requests of
// the member fail.
func (s classicStep) removeMember(id string) {
	c := s.group
	delete(c.pending, id)
	s.cancelTimer(timer(timerClassicSession, c.id, id))
	m := c.byID[id]
	if m == nil {
		return
	}
	s.noteAwaited(m)
	s.answerJoin(m, joinError(m.joinRequest.version, "", protocol.UnknownMemberID))
	s.answerSync(m, protocol.UnknownMemberID)
	delete(c.byID, id)
	c.members = slices.DeleteFunc(c.members, func(x *classicMember) bool { return x == m })
	c.countProtocols(m, -1)
	if m.instance != nil {
		delete(c.instances, *m.instance)
	}
	c.markSynced(m)
	if c.leader == id {
		c.leader = ""
		if len(c.members) > 0 {
			c.leader = c.members[0].id
		}
	}
}

// removeFor removes a member, or a member id that has not joined yet, and notes the cause of the
// rebalance that the caller starts.
func (s classicStep) removeFor(cause grouphistory.Cause, id string, reason *string) {
	m := s.group.byID[id]
	s.removeMember(id)
	if m != nil {
		d := grouphistory.Departure{Member: m.identity(), Cause: cause}
		if s.group.protocolType == consumerType {
			d.GroupType = "classic"
		}
		s.noteDeparture(s.group.id, 0, d, m.rebalanceMs, reason)
	}
}

// markSynced records that a member has sent SyncGroup.
func (c *classicGroup) markSynced(m *classicMember) {
	if m.unsynced {
		m.unsynced = false
		c.unsynced--
	}
}

// allJoined reports whether the join phase can end, because no member is missing.
func (c *classicGroup) allJoined() bool {
	return len(c.members) == c.joining && len(c.pending) == 0
}

// rebalanceMs returns the longest rebalance time-out of the members, which limits a join phase.
func (c *classicGroup) rebalanceMs() int64 {
	ms := int32(0)
	for _, m := range c.members {
		ms = max(ms, m.rebalanceMs)
	}
	return int64(ms)
}

// supportsProtocols reports whether a member with these protocols can join. All members need one
// protocol in common.
func (c *classicGroup) supportsProtocols(protocolType string, protocols []classicProtocol) bool {
	if c.state == stateEmpty {
		return protocolType != "" && len(protocols) > 0
	}
	return c.protocolType == protocolType &&
		slices.ContainsFunc(protocols, func(p classicProtocol) bool {
			return c.supported[p.name] == len(c.members)
		})
}

// selectProtocol chooses the protocol of the next generation. Each member votes for its first
// protocol that all members support. If protocols have the same number of votes, the one with the
// earliest vote wins.
func (c *classicGroup) selectProtocol() string {
	type vote struct {
		name string
		n    int
	}
	var votes []vote
	places := make(map[string]int) // of each protocol in votes
	for _, member := range c.members {
		for _, p := range member.protocols {
			if c.supported[p.name] != len(c.members) {
				continue
			}
			i, ok := places[p.name]
			if !ok {
				i = len(votes)
				votes = append(votes, vote{name: p.name})
				places[p.name] = i
			}
			votes[i].n++
			break
		}
	}
	best := vote{}
	for _, v := range votes {
		if v.n > best.n {
			best = v
		}
	}
	return best.name
}

// metadata returns the metadata that a member sent for a protocol.
func (m *classicMember) metadata(name string) []byte {
	for _, p := range m.protocols {
		if p.name == name {
			return p.metadata
		}
	}
	return nil
}

// learnTopics reads the subscriptions of consumers. If one of them is malformed, the topics are
// unknown.
func (c *classicGroup) learnTopics() {
	c.topics, c.topicsKnown = nil, false
	if c.protocolType != consumerType || len(c.members) > 0 && c.protocol == "" {
		return
	}
	seen := map[string]struct{}{}
	for _, m := range c.members {
		if !readSubscribedTopics(m.metadata(c.protocol), seen) {
			c.topics = nil
			return
		}
	}
	for t := range seen {
		c.topics = append(c.topics, t)
	}
	slices.Sort(c.topics)
	c.topicsKnown = true
}

// readSubscribedTopics adds the topics of a ConsumerProtocolSubscription. In all versions it starts
// with the version, the topics and the user data. It returns false if the subscription is
// malformed.
func readSubscribedTopics(data []byte, topics map[string]struct{}) bool {
	r := wire.Reader{B: data}
	r.Int16()
	n := r.Count(false, 2)
	for i := 0; i < n && !r.Bad; i++ {
		t := r.StringBytes(false)
		if _, seen := topics[string(t)]; !seen && !r.Bad {
			topics[string(t)] = struct{}{}
		}
	}
	if size := r.Int32(); size > 0 {
		r.Next(int(size))
	}
	return !r.Bad
}
