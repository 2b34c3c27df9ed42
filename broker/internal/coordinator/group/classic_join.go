package group

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// newMemberJoinMs limits how long a new member waits for its first join phase to end. It sends no
// heartbeats yet, so the coordinator cannot tell whether the client still exists. Kafka has the
// same constant.
const newMemberJoinMs = 5 * 60 * 1000

// JoinGroup handles a JoinGroup request (11). The reply is a *kmsg.JoinGroupResponse, which is sent
// when the join phase ends.
func (m *Machine) JoinGroup(
	now int64, t coordinator.Token, client Client, r *kmsg.JoinGroupRequest,
) coordinator.Effects {
	s := m.startMemberStep(now, r.Group, r.MemberID)
	g := m.groups[r.Group]
	switch {
	case r.Group == "":
		s.reply(t, joinError(r.Version, r.MemberID, protocol.InvalidGroupID))
	case r.SessionTimeoutMillis < m.cfg.MinSessionMs || r.SessionTimeoutMillis > m.cfg.MaxSessionMs:
		s.reply(t, joinError(r.Version, r.MemberID, protocol.InvalidSessionTimeout))
	case g != nil && g.consumer != nil && !g.consumer.empty():
		s.consumerClassicJoin(g, t, client, r)
	case g != nil && (g.share != nil || g.streams != nil && !g.streams.empty()):
		s.reply(t, joinError(r.Version, "", protocol.InconsistentGroupProtocol))
	default:
		s.joinClassic(g, t, client, r)
	}
	return s.effects
}

// joinError returns a response with an error.
func joinError(version int16, memberID string, code protocol.Code) *kmsg.JoinGroupResponse {
	return &kmsg.JoinGroupResponse{
		Version:    version,
		ErrorCode:  int16(code),
		Generation: -1,
		Protocol:   new(string),
		MemberID:   memberID,
	}
}

// joinClassic finds or creates the group. A consumer or streams group without members
// becomes a classic group.
func (s *step) joinClassic(g *group, token coordinator.Token, client Client, r *kmsg.JoinGroupRequest) {
	isNew := g == nil || g.consumer != nil || g.streams != nil
	if isNew && r.MemberID != "" {
		s.reply(token, joinError(r.Version, r.MemberID, protocol.UnknownMemberID))
		return
	}
	if g == nil {
		g = &group{id: r.Group}
		s.machine.groups[g.id] = g
	}
	if g.consumer != nil {
		g.consumer.deleteRecords(s)
	}
	if g.streams != nil {
		g.streams.deleteRecords(s)
	}
	if g.classic == nil {
		g.classic = newClassicGroup(g.id, s.now)
	}
	j := &joinStep{
		classicStep: s.classicStep(g.classic),
		token:       token,
		client:      client,
		request:     r,
		protocols:   make([]classicProtocol, 0, len(r.Protocols)),
	}
	for _, p := range r.Protocols {
		j.protocols = append(j.protocols, classicProtocol{p.Name, p.Metadata})
	}
	j.handleJoin()
	if isNew { // the group must exist after a load
		j.writeMetadata(&groupValue{since: g.classic.since})
	}
}

// joinStep is a JoinGroup request in progress.
type joinStep struct {
	classicStep
	token     coordinator.Token
	client    Client
	request   *kmsg.JoinGroupRequest
	protocols []classicProtocol
}

func (j *joinStep) replyError(memberID string, code protocol.Code) {
	j.reply(j.token, joinError(j.request.Version, memberID, code))
}

func (j *joinStep) handleJoin() {
	switch c := j.group; {
	case !j.hasRoom():
		j.removeMember(j.request.MemberID)
		j.replyError("", protocol.GroupMaxSizeReached)
	case !c.supportsProtocols(j.request.ProtocolType, j.protocols):
		j.replyError(j.request.MemberID, protocol.InconsistentGroupProtocol)
	case j.request.MemberID != "":
		j.rejoin()
	case j.request.InstanceID == nil:
		j.joinDynamic(newMemberID(j.client.ID, j.client.NewID))
	default:
		id := newMemberID(*j.request.InstanceID, j.client.NewID)
		if old := c.instances[*j.request.InstanceID]; old != nil {
			j.replaceStatic(old, id)
		} else {
			j.joinNew(id)
		}
	}
}

// newMemberID returns a member id in Kafka's form: the client id or instance id, and a uuid. It
// shortens the prefix if the result would be too long for a record.
func newMemberID(prefix, uuid string) string {
	if most := math.MaxInt16 - len(uuid) - 1; len(prefix) > most {
		prefix = prefix[:max(most, 0)]
	}
	return prefix + "-" + uuid
}

// hasRoom reports whether group.max.size allows the member to join. Existing members are always
// accepted.
func (j *joinStep) hasRoom() bool {
	limit := int(j.machine.cfg.MaxSize)
	m := j.group.byID[j.request.MemberID]
	switch j.group.state {
	case stateEmpty:
		return true
	case statePreparing:
		return m != nil && m.joinRequest.token != 0 || j.group.joining < limit
	}
	return m != nil || len(j.group.members) < limit
}

// joinDynamic handles the first request of a member without an instance id. Since version 4 the
// client must repeat the request with the member id of this response. So a client that has given up
// leaves no member behind (KIP-394).
func (j *joinStep) joinDynamic(id string) {
	if j.request.Version < 4 {
		j.joinNew(id)
		return
	}
	if j.group.pending == nil {
		j.group.pending = map[string]struct{}{}
	}
	j.group.pending[id] = struct{}{}
	j.setTimer(timer(timerClassicSession, j.group.id, id),
		j.now+int64(j.request.SessionTimeoutMillis))
	j.replyError(id, protocol.MemberIDRequired)
}

// rejoin handles a request with a member id.
func (j *joinStep) rejoin() {
	c := j.group
	id := j.request.MemberID
	if _, ok := c.pending[id]; ok {
		if j.request.InstanceID != nil { // Kafka fails with an unexpected exception
			j.replyError("", protocol.UnknownServerError)
			return
		}
		j.joinNew(id)
		return
	}
	if code := c.checkMember(id, j.request.InstanceID); code != protocol.None {
		response := joinError(j.request.Version, id, code)
		if j.request.Version >= 7 {
			response.Protocol = nil
		}
		j.reply(j.token, response)
		return
	}
	m := c.byID[id]
	same := slices.EqualFunc(m.protocols, j.protocols, func(a, b classicProtocol) bool {
		return a.name == b.name && bytes.Equal(a.metadata, b.metadata)
	})
	switch {
	case c.state == stateCompleting && same:
		// The client repeats a request whose response was lost.
		j.reply(j.token, c.joinResponse(m, j.request.Version, c.leader == id))
	case c.state == stateStable && same && c.leader != id:
		// The leader can start a rebalance by joining again, because topics have changed. Followers
		// cannot.
		j.reply(j.token, c.joinResponse(m, j.request.Version, false))
	default:
		if c.state != statePreparing {
			j.noteChange(c.id, 0, j.rejoinCause(m), m.identity(), j.request.Reason)
		}
		j.updateMember(m)
		j.rebalanceOrComplete()
	}
}

// rejoinCause returns why the request of a known member starts a rebalance.
func (j *joinStep) rejoinCause(m *classicMember) grouphistory.Cause {
	before, after := map[string]struct{}{}, map[string]struct{}{}
	if j.group.protocolType == consumerType && readSubscribedTopics(m.metadata(j.group.protocol), before) &&
		readSubscribedTopics(j.protocols[0].metadata, after) && !maps.Equal(before, after) {
		return grouphistory.SubscriptionChanged
	}
	return grouphistory.Rejoined
}

// joinResponse returns the response for a member of the current generation. The leader also gets
// the metadata of all members.
func (c *classicGroup) joinResponse(
	m *classicMember, version int16, withMembers bool,
) *kmsg.JoinGroupResponse {
	name, kind := c.protocol, c.protocolType
	resp := &kmsg.JoinGroupResponse{
		Version:      version,
		Generation:   c.generation,
		ProtocolType: &kind,
		Protocol:     &name,
		LeaderID:     c.leader,
		MemberID:     m.id,
	}
	if withMembers {
		resp.Members = make([]kmsg.JoinGroupResponseMember, 0, len(c.members))
		for _, x := range c.members {
			resp.Members = append(resp.Members, kmsg.JoinGroupResponseMember{
				MemberID:         x.id,
				InstanceID:       x.instance,
				ProtocolMetadata: x.metadata(name),
			})
		}
	}
	return resp
}

// joinNew adds a new member.
func (j *joinStep) joinNew(id string) {
	c := j.group
	m := &classicMember{
		id:         id,
		instance:   j.request.InstanceID,
		clientID:   j.client.ID,
		clientHost: j.client.Host,
		isNew:      true,
	}
	m.protocols = j.protocols
	m.rebalanceMs = j.request.RebalanceTimeoutMillis
	m.sessionMs = j.request.SessionTimeoutMillis
	if c.state == statePreparing && c.previous == stateEmpty {
		c.newMemberAdded = true
	}
	c.addMember(m, j.request.ProtocolType)
	j.parkJoin(m)
	j.renewSessionFor(m, newMemberJoinMs)
	j.noteChange(c.id, 0, grouphistory.Joined, m.identity(), j.request.Reason)
	j.rebalanceOrComplete()
}

// updateMember applies the settings and protocols of the request to a member.
func (j *joinStep) updateMember(m *classicMember) {
	j.group.countProtocols(m, -1)
	m.protocols = j.protocols
	m.rebalanceMs = j.request.RebalanceTimeoutMillis
	m.sessionMs = j.request.SessionTimeoutMillis
	j.group.countProtocols(m, 1)
	j.parkJoin(m)
}

// parkJoin leaves the request waiting. An earlier request of the same member ends, because its
// client no longer waits for it.
func (j *joinStep) parkJoin(m *classicMember) {
	j.noteAwaited(m)
	j.answerJoin(m, joinError(m.joinRequest.version, m.id, protocol.RebalanceInProgress))
	m.joinRequest = waitingRequest{j.token, j.request.Version}
	j.group.joining++
}

// replaceStatic handles a static member that has restarted. It takes over the place of the old
// member. There is no rebalance if the group keeps its protocol.
func (j *joinStep) replaceStatic(old *classicMember, id string) {
	c := j.group
	leader := j.group.leader
	fenced := joinError(old.joinRequest.version, old.id, protocol.FencedInstanceID)
	if fenced.Version >= 7 {
		fenced.Protocol = nil
	}
	j.answerJoin(old, fenced)
	j.answerSync(old, protocol.FencedInstanceID)
	j.cancelTimer(timer(timerClassicSession, c.id, old.id))
	m := &classicMember{}
	*m = *old
	m.id = id
	m.isNew = false
	delete(c.byID, old.id)
	c.byID[id], c.instances[*m.instance] = m, m
	c.members[slices.Index(c.members, old)] = m
	if c.leader == old.id {
		c.leader = id
	}
	j.renewSession(m)
	j.updateMember(m)
	j.noteChange(c.id, 0, grouphistory.Replaced, old.identity(), j.request.Reason)
	switch {
	case c.state == stateStable && c.selectProtocol() == c.protocol:
		resp := c.joinResponse(m, j.request.Version, j.request.Version >= 9 && c.leader == id)
		// KIP-814: a leader that has restarted must not compute a new assignment.
		if j.request.Version >= 9 {
			resp.SkipAssignment = c.leader == id
		} else {
			// The member must not consider itself the leader, because no member waits for an
			// assignment.
			resp.LeaderID = leader
		}
		j.answerJoin(m, resp)
		j.writeMetadata(c.metadataValue())
		j.machine.endRebalance(c.id, grouphistory.Completed)
	case c.state == stateStable || c.state == stateCompleting:
		j.prepareRebalance()
	default:
		j.completeIfAllJoined()
	}
}

// answerJoin answers the waiting JoinGroup request of a member, if there is one.
func (s classicStep) answerJoin(m *classicMember, resp *kmsg.JoinGroupResponse) {
	if m.joinRequest.token != 0 {
		s.reply(m.joinRequest.token, resp)
		m.joinRequest = waitingRequest{}
		s.group.joining--
	}
}

func (s classicStep) writeMetadata(v *groupValue) {
	from := len(s.buf)
	s.buf = appendGroupKey(s.buf, typeGroupMetadata, s.group.id)
	mid := len(s.buf)
	s.buf = appendGroupValue(s.buf, v)
	s.addRecord(from, mid)
}

// metadataValue returns the record of the current state of the group.
func (c *classicGroup) metadataValue() *groupValue {
	v := &groupValue{protocolType: c.protocolType, generation: c.generation, since: c.since}
	if c.protocol != "" {
		v.protocol = &c.protocol
	}
	if c.leader != "" {
		v.leader = &c.leader
	}
	v.members = make([]memberValue, 0, len(c.members))
	for _, m := range c.members {
		v.members = append(v.members, memberValue{
			id:           m.id,
			instance:     m.instance,
			clientID:     m.clientID,
			clientHost:   m.clientHost,
			rebalanceMs:  m.rebalanceMs,
			sessionMs:    m.sessionMs,
			subscription: m.metadata(c.protocol),
			assignment:   m.assignment,
		})
	}
	return v
}
