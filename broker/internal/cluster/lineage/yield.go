package lineage

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"weir/controller"
)

// freshFor is how long a new cluster yields to an older one even if clients have used it. Clients reconnect and write
// within seconds, so without it, one mistake with a volume would leave two clusters for good.
const freshFor = 5 * time.Minute

// considerSummons ends the run if this node follows a summons. If it could follow but does not, it returns the
// directories that an operator must give up for that, and for the recovery that may follow.
func (w *Watch) considerSummons(own Standing, s *summons) (needs []string) {
	q, settings := w.quorum.Load(), w.cfg.Settings
	sharesZooKeeper := s.ZooKeeper != "" && s.ZooKeeper == settings.ZooKeeper().Connect
	d := &Departure{To: s.Cluster, Join: s.Voters, Node: &s.Node, Listener: s.Listener}
	isIdentified, id := sharesZooKeeper || w.identifies(d), settings.NodeID()
	if q != nil {
		id = q.ID
	}
	// Without node.id, the id is a default or that of another cluster.
	isNode := id == s.Node || own.Node < 0 && (sharesZooKeeper || own.State == Empty && (isIdentified || own.Cluster == s.Cluster))
	if s.Address != own.Address || !isNode || len(s.Voters) == 0 || !w.fits(s.Cluster) {
		return nil
	}
	d.Evidence = fmt.Sprintf("the node at %s has this node as a member of another cluster", s.Voters[0])
	mayContinue := w.continues() || controller.AreGivenUp(settings, s.Dirs)
	switch {
	case own.State == Empty && s.NoQuorum && (mayContinue || isIdentified):
		w.recallEmpty(own, d)
	case own.State != Member || own.Cluster.Origin == s.Cluster.Origin || q.Obstacle != "":
	case controller.AreGivenUp(settings, w.cfg.Dirs):
		w.leave(own, d)
	case !s.Cluster.Origin.IsBefore(own.Cluster.Origin):
		return slices.Concat(w.cfg.Dirs, s.Dirs) // the caller yields if it can
	case !w.isFresh(own, isIdentified):
		w.log(&ReplacedError{Evidence: d.Evidence, Own: w.cfg.Dirs})
		return slices.Concat(w.cfg.Dirs, s.Dirs)
	case mayContinue:
		w.leave(own, d)
	default:
		w.log(&ReplacedError{Evidence: d.Evidence, Own: s.Dirs})
		return s.Dirs
	}
	return nil
}

// recallEmpty makes an empty node wait for a cluster. A new run is the one way to undo whatever its start has begun.
func (w *Watch) recallEmpty(own Standing, d *Departure) {
	q := w.quorum.Load()
	switch {
	case q == nil && own.Cluster == d.To:
		w.awaited.add(d.To, d.Join...)
		w.awaited.note(d.Join[0], Standing{State: Member, Cluster: d.To})
	case q == nil && own.Cluster.ID != "" && own.Cluster.Origin.IsBefore(d.To.Origin):
	case q == nil || time.Since(q.attachedAt) > emptyRounds*roundPause: // a leader may be about to send the metadata
		d.IsEmpty = q == nil || q.LastIndex() == 0
		w.end(d)
	}
}

// follow makes a node leave for the cluster to which its voters have moved, if it may.
func (w *Watch) follow(own Standing, v *verdict, rounds int) {
	q, d := w.quorum.Load(), &Departure{To: v.successor, Join: v.join, Evidence: v.evidence()}
	if d.To.ID == "" || q.Obstacle != "" || !w.fits(d.To) {
		return
	}
	isOlder := d.To.Origin.IsBefore(own.Cluster.Origin)
	// A newer cluster first gets the chance to yield.
	takesBack := v.isReplaced && (isOlder || rounds >= emptyRounds) && q.HasSetAside(d.To)
	if controller.AreGivenUp(w.cfg.Settings, w.cfg.Dirs) || w.continues() && (takesBack || isOlder && w.isFresh(own, w.identifies(d))) {
		w.leave(own, d)
	}
}

func (w *Watch) leave(own Standing, d *Departure) {
	d.From = own.Cluster
	w.end(d)
}

func (w *Watch) end(d *Departure) {
	if w.ending.CompareAndSwap(nil, d) {
		w.cfg.End(d)
	}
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
	return id == "" || IsSameCluster(id, c.ID) || own != nil && own.ID == c.ID
}

// identifies reports whether this node's configs specify a cluster that fits.
func (w *Watch) identifies(d *Departure) bool {
	return w.cfg.Settings.ClusterID() != "" || slices.ContainsFunc(w.cfg.Seeds(), func(a string) bool { return slices.Contains(d.Join, a) })
}

// isFresh reports whether this member has too little to stand against an older cluster.
func (w *Watch) isFresh(own Standing, isIdentified bool) bool {
	age := max(time.Since(w.began), w.cfg.Now().Sub(time.UnixMilli(own.Cluster.Origin.CreatedMs)))
	if w.cfg.State == Empty && !w.cfg.HasLogs && age < freshFor && (w.cfg.AreExpendable || isIdentified) {
		return true
	}
	q := w.quorum.Load()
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
