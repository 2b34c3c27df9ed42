package lineage

import (
	"context"
	"fmt"
	"slices"

	"weir/broker/internal/cluster/lineage/decision"
	"weir/controller"
)

// handleJoinRequest ends the run if this node joins the sender's cluster. If it could join but does not, it returns the
// directories that an operator must give up for that, and for the recovery that may follow.
func (w *Watch) handleJoinRequest(own NodeStatus, r *joinRequest) (needs []string) {
	if len(r.Voters) == 0 {
		return nil
	}
	settings := w.cfg.Settings
	id := settings.NodeID()
	if q := w.quorum.Load(); q != nil {
		id = q.ID
	}
	rejoin := &Rejoin{To: r.Cluster, Join: r.Voters, Node: &r.Node, Listener: r.Listener,
		Evidence: fmt.Sprintf("the node at %s has this node as a member of another cluster", r.Voters[0])}
	all := slices.Concat(w.cfg.Dirs, r.Dirs)
	switch w.act(own, rejoin, decision.JoinRequest{
		AddressMatches:  r.Address == own.Address,
		IDMatches:       r.Node == id,
		HasNodeID:       own.Node >= 0,
		SharesZooKeeper: r.ZooKeeper != "" && r.ZooKeeper == settings.ZooKeeper().Connect,
		NoQuorum:        r.NoQuorum,
		LostDirsGivenUp: controller.AreGivenUp(settings, r.Dirs),
	}) {
	case decision.LetOtherJoin:
	case decision.NeedsOwnDirs:
		w.log(&ReplacedError{Evidence: rejoin.Evidence, Own: w.cfg.Dirs})
	case decision.NeedsAllDirs:
		w.log(&ReplacedError{Evidence: rejoin.Evidence, Own: all})
	default:
		return nil
	}
	return all
}

// follow makes a node leave for the cluster to which its voters have moved, if it may.
func (w *Watch) follow(own NodeStatus, v *verdict, rounds int) decision.Action {
	if v.successor.ID == "" {
		return decision.Ignore
	}
	return w.act(own, &Rejoin{To: v.successor, Join: v.join, Evidence: v.evidence()}, decision.MovedVoters{
		HaveQuorum:  v.isReplaced,
		HasSetAside: w.quorum.Load().HasSetAside(v.successor),
		HasWaited:   rounds >= emptyRounds,
	})
}

// act decides about the cluster rejoin.To, and carries out the action. Reporting a remedy is left to the caller.
func (w *Watch) act(own NodeStatus, rejoin *Rejoin, e decision.Evidence) decision.Action {
	action := decision.Decide(w.facts(own, rejoin, e))
	switch action {
	case decision.Await:
		w.awaited.listeners.Store(rejoin.Join[0], rejoin.Listener)
		w.awaited.add(rejoin.To, rejoin.Join...)
		w.awaited.note(rejoin.Join[0], NodeStatus{State: Member, Cluster: rejoin.To})
	case decision.Restart:
		q := w.quorum.Load()
		hasWrongID := q != nil && q.ID != *rejoin.Node && w.HasNoData() // from an admission to another cluster
		rejoin.IsEmpty = !hasWrongID
		w.end(rejoin)
	case decision.SetAside:
		rejoin.From = own.Cluster
		w.end(rejoin)
	}
	return action
}

// HasNoData reports whether this node has neither committed metadata nor logs. w may be nil.
func (w *Watch) HasNoData() bool {
	if w == nil || w.quorum.Load() == nil || w.Cluster() != nil {
		return false
	}
	q := w.quorum.Load()
	// After a restart, a node cannot tell which entries were committed. The first one only lists the static voters.
	mayHaveCommitted := w.cfg.State != Empty && (q.LastIndex() > 1 || q.HasMarks) || q.Rejoining()
	return !mayHaveCommitted && q.Obstacle == "" && !q.HasLogs()
}

// StartOver makes a node without data join the cluster of the node at an address as a new one. If that does not
// respond, the node stays, and is rejected again.
func (w *Watch) StartOver(ctx context.Context, address string) {
	if s := w.ask(ctx, []string{address}, nil)[address]; s.State == Member {
		// Without node.id, the directories have an id that may mean another node in that cluster.
		w.end(&Rejoin{To: s.Cluster, Join: []string{address}, IsEmpty: w.quorum.Load().LastIndex() == 0 && w.cfg.Settings.IsSet("node.id"),
			Evidence: "the node at " + address + " has recovered the cluster before this node had any data"})
	}
}

func (w *Watch) end(d *Rejoin) {
	if w.ending.CompareAndSwap(nil, d) {
		w.cfg.End(d)
	}
}
