package quorum

import (
	"context"
	"fmt"

	"weir/controller"
	"weir/controller/raft"
	"weir/protocol"
)

// changeVoters calls change, which gives a node a vote or removes it. It returns the error code and
// message for the response.
func (q *Quorum) changeVoters(ctx context.Context, cluster *string, id int32, dir protocol.UUID,
	change func(id int32, v view) (protocol.Code, string)) (int16, *string) {
	code, why := q.checkVoter(ctx, cluster, id, dir)
	if code == protocol.None {
		q.changing.Lock()
		defer q.changing.Unlock()
		q.probe(ctx)
		q.mu.Lock()
		defer q.mu.Unlock()
		code, why = change(id, q.view())
		q.wakeKeeper()
	}
	if code == protocol.None {
		return 0, nil
	}
	return int16(code), &why
}

// checkVoter returns an error if the request names another cluster, or a directory that does not
// belong to the node.
func (q *Quorum) checkVoter(
	ctx context.Context, cluster *string, id int32, dir protocol.UUID,
) (protocol.Code, string) {
	if mine := q.cfg.Node.Image().ClusterID; cluster != nil && *cluster != mine {
		why := fmt.Sprintf("The given id %q doesn't match the cluster id %q", *cluster, mine)
		return protocol.InconsistentClusterID, why
	}
	if id < 0 {
		return protocol.InvalidRequest, "The request didn't include a valid voter"
	}
	if st, ok := q.readStatuses(ctx, []raft.Server{{ID: id}})[id]; ok && dir != (protocol.UUID{}) &&
		st.Directory != dir.String() {
		return protocol.InvalidVoterKey, fmt.Sprintf("node %d has directory id %s", id, st.Directory)
	}
	return protocol.None, ""
}

// addVoter gives a vote to a node that already follows the metadata. The caller holds the locks.
func (q *Quorum) addVoter(id int32, v view) (protocol.Code, string) {
	m := v.member(id)
	switch {
	case m == nil:
		return protocol.InvalidRequest, fmt.Sprintf("node %d is not replicating the metadata: start it with "+
			"cluster.join first", id)
	case m.voter:
		// The cluster may have been faster than the operator, who still wants this voter.
		if m.state != controller.VoteAdded && len(v.members) > 1 {
			if err := q.record(controller.Vote{State: controller.VoteAdded}, id); err != nil {
				return protocol.RequestTimedOut, err.Error()
			}
		}
		why := fmt.Sprintf("The voter id for %d is already part of the set of voters.", id)
		return protocol.DuplicateVoter, why
	case len(q.Voters()) >= raft.MaxVoters:
		return protocol.InvalidRequest, fmt.Sprintf("there are already %d voters", len(q.Voters()))
	case !m.live:
		return protocol.RequestTimedOut, fmt.Sprintf("node %d does not respond, or cannot store metadata: "+
			"check that it is running, and check its disk", id)
	}
	err := q.record(controller.Vote{State: controller.VoteAdded}, id)
	if err == nil {
		err = q.promote(id, "an operator added it")
	}
	if err != nil {
		return protocol.RequestTimedOut, err.Error()
	}
	return protocol.None, ""
}

// removeVoter takes the vote of a node, which still follows the metadata. The caller holds the
// locks.
func (q *Quorum) removeVoter(id int32, v view) (protocol.Code, string) {
	m := v.member(id)
	switch {
	case (m == nil || !m.voter) && q.cfg.Node.Image().Vote(id).State == controller.VoteLeaving:
		return protocol.None, "" // unregistering has taken it, which Kafka's does not
	case m == nil || !m.voter:
		return protocol.VoterNotFound, fmt.Sprintf("Cannot remove voter %d because it is not in "+
			"the set of voters.", id)
	case len(q.Voters()) == 1:
		return protocol.InvalidRequest, "the only voter cannot be removed"
	case !v.without(*m).hasMajority():
		return protocol.InvalidRequest, fmt.Sprintf("cannot remove voter %d: without it, no majority of the "+
			"voters is online; start or remove the stopped voters first", id)
	}
	err := q.record(controller.Vote{State: controller.VoteRemoved}, id)
	if err == nil {
		err = q.demote(id, "an operator removed it")
	}
	if err != nil {
		return protocol.RequestTimedOut, err.Error()
	}
	return protocol.None, ""
}
