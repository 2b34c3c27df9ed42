package lineage

import (
	"cmp"
	"slices"
	"time"

	"weir/broker/internal/cluster/lineage/decision"
	"weir/controller"
)

// freshFor is how long a new cluster yields to an older one even if clients have used it. Clients reconnect and write
// within seconds, so without it, one mistake with a volume would leave two clusters for good.
const freshFor = 5 * time.Minute

// facts reads the clocks, configs and files for a decision about the cluster rejoin.To.
func (w *Watch) facts(own NodeStatus, rejoin *Rejoin, e decision.Evidence) decision.Facts {
	q, other := w.quorum.Load(), relation(own.Cluster, rejoin.To)
	age := max(time.Since(w.began), w.cfg.Now().Sub(time.UnixMilli(own.Cluster.Origin.CreatedMs)))
	return decision.Facts{
		Evidence:        e,
		State:           decisionState(own.State, q),
		Other:           other,
		IsCompatible:    w.fits(rejoin.To),
		IsConfigured:    w.cfg.Settings.ClusterID() != "" || w.hasSeedIn(rejoin.Join),
		CanSetAside:     q != nil && q.Obstacle == "",
		HasLogEntries:   q != nil && q.LastIndex() > 0,
		PolicyContinues: w.continues(),
		OwnDirsGivenUp:  controller.AreGivenUp(w.cfg.Settings, w.cfg.Dirs),
		StartedEmpty:    w.cfg.State == Empty && !w.cfg.HasLogs,
		HasMoved:        w.cfg.Rejoin.SetsDataAside(),
		IsYoung:         age < freshFor,
		IsExpendable:    w.cfg.AreExpendable,
		IsUnused:        own.State == Member && other == decision.Older && q.isUnused(),
	}
}

// decisionState refines a node's state. q is nil until Raft has started.
func decisionState(s State, q *Quorum) decision.State {
	switch {
	case s == Member:
		return decision.Member
	case s != Empty:
		return decision.Unknown
	case q == nil:
		return decision.Empty
	case time.Since(q.attachedAt) > emptyRounds*roundPause:
		return decision.Leaderless
	}
	return decision.Electing
}

func relation(own, other Cluster) decision.Relation {
	switch {
	case own.ID == "":
		return decision.Unrelated
	case own == other:
		return decision.Same
	case own.Origin == other.Origin:
		return decision.SameOrigin
	case other.Origin.IsBefore(own.Origin):
		return decision.Older
	}
	return decision.Newer
}

func (w *Watch) continues() bool {
	img := controller.NewImage()
	if q := w.quorum.Load(); q != nil {
		img = q.LastKnown()
	}
	return img.LostDataPolicy(w.cfg.Settings) == controller.ContinueWithoutData
}

// fits reports whether this node's configs and logs allow it to be in a cluster.
func (w *Watch) fits(c Cluster) bool {
	id, own := cmp.Or(w.cfg.LogsOf, w.cfg.Settings.ClusterID()), w.Cluster()
	hasSameID := own != nil && own.ID == c.ID
	return id == "" || IsSameCluster(id, c.ID) || hasSameID
}

func (w *Watch) hasSeedIn(addresses []string) bool {
	return slices.ContainsFunc(w.cfg.Seeds(), func(a string) bool { return slices.Contains(addresses, a) })
}

// isUnused reports whether the node's cluster has no topics, ACLs or users.
func (q *Quorum) isUnused() bool {
	if !q.Image().IsUnused() {
		return false
	}
	// That image can lag behind the log. Any error: unreadable is not unused.
	stored, err := q.ReadCopy(true)
	if err != nil || stored.Rejoining {
		return false
	}
	img, err := stored.Image()
	return err == nil && img.IsUnused()
}
