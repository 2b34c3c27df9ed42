package quorum

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
)

// UnregisterBroker hands over the vote of a node and the controller role, unregisters its broker,
// and removes the node from the quorum if its process has ended. It returns like raft.Node.Decide.
//
// The request also succeeds if the broker was never registered, but a stopped node belongs to the
// quorum. Kafka has no list of non-voters. Weir does, so an administrator must be able to remove a
// node that ended before it registered, or that is only a controller.
func (q *Quorum) UnregisterBroker(ctx context.Context, r *kmsg.UnregisterBrokerRequest) (kmsg.Response, int64, error) {
	if !q.cfg.Node.Serving() {
		return nil, 0, protocol.NotController
	}
	q.changing.Lock()
	defer q.changing.Unlock()
	id := r.BrokerID
	if q.cfg.Node.Image().Broker(id) != nil || !q.isRunning(id) {
		if why, err := q.handOver(ctx, id); err != nil {
			return nil, 0, protocol.NotController // the next controller continues
		} else if why != "" {
			resp := r.ResponseKind().(*kmsg.UnregisterBrokerResponse)
			resp.ErrorCode, resp.ErrorMessage = int16(protocol.InvalidRequest), &why
			return resp, q.cfg.Node.Image().Offset, nil
		}
	}
	decided, offset, err := q.cfg.Node.Decide(ctx, r)
	if err != nil {
		return nil, 0, err
	}
	resp := decided.(*kmsg.UnregisterBrokerResponse)
	never := protocol.Code(resp.ErrorCode) == protocol.BrokerIDNotRegistered
	if resp.ErrorCode != 0 && !never {
		return resp, offset, nil
	}
	removed, err := q.removeStopped(id) // KeepVoters retries
	switch {
	case err != nil && never:
		return nil, 0, protocol.NotController
	case removed && never:
		resp.ErrorCode, resp.ErrorMessage = 0, nil
	}
	return resp, offset, nil
}

// unregisterController answers UnregisterController. A controller is a node of the quorum: there is
// no other list of them.
func (q *Quorum) unregisterController(ctx context.Context, r *kmsg.UnregisterControllerRequest) (kmsg.Response, error) {
	resp := r.ResponseKind().(*kmsg.UnregisterControllerResponse)
	reject := func(code protocol.Code, why string) (kmsg.Response, error) {
		resp.ErrorCode, resp.ErrorMessage = int16(code), &why
		return resp, nil
	}
	q.changing.Lock()
	defer q.changing.Unlock()
	switch id := r.ControllerID; {
	case id == q.cfg.NodeID:
		return reject(protocol.InvalidRequest, "Controller cannot unregister itself while it is active.")
	case q.addressOf(id) == "":
		return reject(protocol.ControllerIDNotRegistered, fmt.Sprintf("Controller ID %d is not currently registered.", id))
	case q.cfg.Node.Image().Broker(id) != nil: // the broker needs the metadata
		return resp, nil
	}
	why, err := q.handOver(ctx, r.ControllerID)
	if why != "" {
		return reject(protocol.InvalidRequest, why)
	}
	if err == nil {
		_, err = q.removeStopped(r.ControllerID)
	}
	if err != nil {
		return nil, protocol.NotController // the next controller continues
	}
	return resp, nil
}

// handOver takes the vote of a node that is being unregistered, live or dead, and keeps its process
// from getting another. A static voter keeps its vote, and so does a sole voter without a successor.
// If why is not empty, the vote cannot be taken and nothing was changed. After an error the call can
// be repeated on any controller. The caller holds q.changing.
func (q *Quorum) handOver(ctx context.Context, id int32) (why string, err error) {
	if q.addressOf(id) == "" || len(q.cfg.Node.Servers()) == 1 {
		return "", nil
	}
	if err := q.recordOldRemovals(); err != nil {
		return "", err
	}
	q.probe(ctx)
	v := q.view()
	m := v.member(id)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case m == nil:
		return "", nil
	case m.static && (m.voter || m.state != controller.VoteRemoved):
		q.cfg.Log.Info("an unregistered node remains a voter because it is in controller.quorum.voters", "node", id)
		return "", nil
	case m.voter && !v.canHandOver(id) && len(q.Voters()) == 1:
		q.cfg.Log.Warn("an unregistered node remains the only voter because no other node is eligible; the "+
			"cluster needs it", "node", id)
		return "", nil
	case m.voter && !v.canHandOver(id):
		return fmt.Sprintf("cannot unregister node %d: without it, no majority of the voters is online; "+
			"start or unregister the stopped voters first", id), nil
	}
	if err := q.recordLeaving(v, m); err != nil {
		return "", err
	}
	if err := q.takeSteps(ctx); err != nil {
		return "", err
	}
	if q.Voters()[id] { // a node has failed meanwhile
		return "", protocol.RequestTimedOut
	}
	return "", nil
}

// recordLeaving records that m, a member of v, is being unregistered. If it has lost its vote before,
// to an operator or with its disk, the voters may have been even since, and now become odd.
func (q *Quorum) recordLeaving(v view, m *member) error {
	before := m.state
	if m.state = controller.VoteLeaving; !m.voter && before != controller.VoteUnknown {
		if s := v.makeOdd(); s.action == release {
			if err := q.release(s); err != nil {
				return err
			}
		}
	}
	if !m.voter && before == controller.VoteRemoved {
		return nil // that decision outlasts a restart
	}
	return q.record(controller.Vote{State: controller.VoteLeaving, Incarnation: q.incarnationOf(m.id)}, m.id)
}

// incarnationOf returns the last known process of a node, or zero.
func (q *Quorum) incarnationOf(id int32) protocol.UUID {
	r := q.lockReports()
	defer r.mu.Unlock()
	if incarnation, err := protocol.ParseUUID(r.nodes[id].Incarnation); err == nil {
		return incarnation
	}
	if b := q.cfg.Node.Image().Broker(id); b != nil {
		return b.Incarnation
	}
	return protocol.UUID{}
}

// isRunning reports whether the process of a node of the quorum responds.
func (q *Quorum) isRunning(id int32) bool {
	address := q.addressOf(id)
	if id == q.cfg.NodeID || address == "" {
		return id == q.cfg.NodeID
	}
	who, err := q.cfg.Calls.WhoIs(q.ctx, address)
	return err == nil && who.Node == id
}

// removeStopped removes a non-voter from the quorum if its process does not respond. A running node
// needs the metadata even if its broker is unregistered: when it forwards a client's request to the
// controller, it responds after the change has reached it.
func (q *Quorum) removeStopped(id int32) (removed bool, err error) {
	if q.addressOf(id) == "" || q.Voters()[id] || q.isRunning(id) {
		return false, nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return true, q.cfg.Node.Remove(id)
}
