package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// actClassic performs the next step of a client of the classic protocol: it joins, syncs or sends a
// heartbeat.
func (w *consumerWalk) actClassic(c *consumerClient, lost bool) {
	if c.joining {
		return
	}
	if w.mode == "cooperative" && w.consumer() == nil {
		// Clients that keep their partitions while they join are safe in a consumer group. In a
		// classic group, that depends on the leader.
		return
	}
	switch {
	case c.epoch == 0 || c.changed:
		w.joinClassic(c, lost)
	case !c.synced:
		w.syncClassic(c, lost)
	default:
		resp := w.op(c, func(m *Machine, t coordinator.Token) coordinator.Effects {
			return m.Heartbeat(w.now, t, &kmsg.HeartbeatRequest{Version: 4, Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.epoch})
		})
		if !lost {
			w.classicAnswer(c, resp)
		}
	}
}

func (w *consumerWalk) joinClassic(c *consumerClient, lost bool) {
	if g := w.consumer(); c.eager || c.epoch == 0 || g != nil && g.member(c.id) == nil {
		// Eager clients stop reading first. A client that is no longer a member has lost its
		// partitions, and would learn so from its next heartbeat.
		c.reads = map[partitionID]bool{}
	}
	sub := kmsg.NewConsumerMemberMetadata()
	sub.Version, sub.Topics = 3, c.names
	for id := range c.reads {
		if name, ok := w.md.TopicName(id.topic); ok {
			sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: name, Partitions: []int32{id.partition}})
		}
	}
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.ProtocolType = 9, "g", c.id, c.instance, "consumer"
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 6000, 3000
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: sub.AppendTo(nil)}}
	w.names++
	client := Client{ID: "classic", Host: "/host", NewID: "k" + string(rune('0'+w.names%10)) + "-" + describeInt(w.names)}
	resp := w.op(c, func(m *Machine, t coordinator.Token) coordinator.Effects { return m.JoinGroup(w.now, t, client, r) })
	w.answered(c, resp, lost)
}

func describeInt(n int) string {
	var b []byte
	for ; n > 0; n /= 10 {
		b = append(b, byte('0'+n%10))
	}
	slices.Reverse(b)
	return string(b)
}

// answered handles a response. If there is none yet, it arrives later, or is lost.
func (w *consumerWalk) answered(c *consumerClient, resp any, lost bool) {
	switch {
	case resp == nil:
		c.joining = true
	case !lost:
		w.classicAnswer(c, resp)
	}
}

// syncClassic requests the assignment. The leader of a classic group distributes all partitions of
// its topics in turn.
func (w *consumerWalk) syncClassic(c *consumerClient, lost bool) {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.Generation = 5, "g", c.id, c.instance, c.epoch
	if len(c.leader) > 0 {
		shares := make([]kmsg.ConsumerMemberAssignment, len(c.leader))
		n := 0
		for _, name := range c.names {
			for p := range w.md.Partitions(name) {
				s := &shares[n%len(shares)]
				s.Topics = append(s.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: []int32{p}})
				n++
			}
		}
		for i, id := range c.leader {
			r.GroupAssignment = append(r.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: id, MemberAssignment: shares[i].AppendTo(nil)})
		}
	}
	resp := w.op(c, func(m *Machine, t coordinator.Token) coordinator.Effects { return m.SyncGroup(w.now, t, r) })
	w.answered(c, resp, lost)
}

func (w *consumerWalk) classicAnswer(c *consumerClient, resp any) {
	var code protocol.Code
	switch r := resp.(type) {
	case *kmsg.JoinGroupResponse:
		if code = protocol.Code(r.ErrorCode); code == protocol.None {
			c.id, c.epoch, c.changed, c.synced, c.leader = r.MemberID, r.Generation, false, false, nil
			for _, m := range r.Members {
				c.leader = append(c.leader, m.MemberID)
			}
			// After a downgrade with an old assignment, the member must join again.
			if c.epoch == 0 {
				c.changed = true
			}
		}
		if code == protocol.MemberIDRequired {
			c.id = r.MemberID
		}
	case *kmsg.SyncGroupResponse:
		if code = protocol.Code(r.ErrorCode); code == protocol.None {
			w.assigned(c, r.MemberAssignment)
		}
	case *kmsg.HeartbeatResponse:
		code = protocol.Code(r.ErrorCode)
	}
	switch code {
	case protocol.None, protocol.MemberIDRequired:
	case protocol.RebalanceInProgress:
		c.changed = true
	case protocol.FencedInstanceID:
		w.remove(c)
	case protocol.UnknownMemberID, protocol.IllegalGeneration, protocol.GroupMaxSizeReached,
		protocol.InconsistentGroupProtocol, protocol.NotCoordinator:
		if code != protocol.IllegalGeneration && code != protocol.NotCoordinator {
			c.id = ""
		}
		if code == protocol.NotCoordinator {
			c.changed = true // it keeps its partitions, and asks again
			return
		}
		c.epoch, c.reads, c.synced = 0, map[partitionID]bool{}, false
	default:
		w.t.Fatalf("%T: %v", resp, code)
	}
}

// assigned applies an assignment. Cooperative clients that lose partitions first stop reading them,
// and then join again.
func (w *consumerWalk) assigned(c *consumerClient, b []byte) {
	before := c.reads
	c.reads, c.synced = map[partitionID]bool{}, true
	a, ok := decodeAssignment(b)
	if !ok {
		a = &kmsg.ConsumerMemberAssignment{}
	}
	for _, t := range a.Topics {
		if id, ok := w.md.TopicID(t.Topic); ok {
			for _, p := range t.Partitions {
				c.reads[partitionID{id, p}] = true
			}
		}
	}
	for id := range before {
		if !c.eager && !c.reads[id] {
			c.changed = true
		}
	}
}
