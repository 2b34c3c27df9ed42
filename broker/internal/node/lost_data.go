package node

import (
	"fmt"
	"slices"

	"weir/broker/datadir"
	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/internal/net/resolve"
	"weir/internal/text/remedy"
)

func (st *storage) aside() datadir.Aside { return datadir.Aside{FS: st.cfg.FS, Settings: st.settings} }

// setDataAside prepares the rejoin with which the previous run has ended, or one that was interrupted.
func (st *storage) setDataAside() error {
	err := st.aside().Finish()
	// A node claims its directories before it has any metadata.
	if d := st.cfg.Rejoin; d != nil && d.IsEmpty && !st.aside().IsClaimedByOther(d.To.ID) {
		st.log.Info("this empty node starts over", "reason", d.Evidence)
	} else if d != nil && d.Plan == nil && err == nil {
		var path string
		var tookBack bool
		if path, tookBack, err = st.aside().Exchange(d.From.Key(), d.To.Key(), st.cfg.Now()); err == nil {
			how := "without records"
			if tookBack {
				how = "with the data that it had set aside earlier"
			}
			st.log.Warn("this node has set its data aside, and joins its peers' cluster "+how+". "+
				"Nothing was deleted: see docs/operate/lost-data.md", "reason", d.Evidence, "path", path)
		}
	}
	if st.starts && err == nil {
		var path string
		if path, err = st.aside().Reunite(st.cfg.Now()); path != "" && err == nil {
			st.log.Warn("a directory of an earlier cluster has returned, so this node has set its data aside, and has taken "+
				"that cluster's data back. Nothing was deleted: see docs/operate/lost-data.md", "path", path)
		}
	}
	if err != nil && remedy.Of(err) == nil {
		return fmt.Errorf("cannot set this node's data aside: %w. Nothing was deleted: make all of its directories writable, "+
			"with some free space, or start it on empty ones", err)
	}
	return err
}

// checkKeptData ends the run of an empty node that has joined a cluster whose data it has set aside. Its broker
// would register without replicas, and their partitions would start empty.
func (cl *cluster) checkKeptData() error {
	if joined := cl.lineage.Cluster(); cl.startedEmpty && joined != nil {
		return cl.takeBack(*joined, cl.raft.Image())
	}
	return nil
}

func (cl *cluster) takeBack(c lineage.Cluster, img *controller.Image) error {
	if img.LostDataPolicy(cl.settings) != controller.ContinueWithoutData {
		return nil
	}
	if kept, err := cl.storage.aside().Latest(c.Key()); kept == "" {
		return err
	}
	_, members := cl.lineage.Awaited()
	return &lineage.Rejoin{To: c, Join: members, Evidence: "the cluster that this node had left has returned"}
}

// openLineage lets the nodes of any cluster ask what this node has, from before it has found its own.
func (cl *cluster) openLineage() {
	state := lineage.Empty
	if cl.storage.dirs.HasMetadata() {
		state = lineage.Starting
	} else if !cl.storage.starts || cl.storage.awaitsKafkaTakeover() || cl.storage.dirs.CheckMetadata() != nil {
		state = lineage.Unknown
	}
	c := lineage.Config{Settings: cl.cfg.Settings, Calls: cl.calls, State: state, HasLogs: cl.storage.dirs.LostDisk(),
		Rejoin: cl.cfg.Rejoin, AreExpendable: true, Seeds: cl.configuredSeeds, End: cl.endRun, Now: cl.cfg.Now, Log: cl.log}
	c.HasIDs = cl.clusterID != "" && cl.settings.IsSet("node.id")
	if c.HasLogs {
		c.LogsOf = cl.storage.dirs.ClusterID()
	}
	for _, d := range cl.storage.view().Present {
		c.Dirs = append(c.Dirs, d.ID)
		c.AreExpendable = c.AreExpendable && (d.Expendable || controller.ExplicitPolicy(c.Settings) == controller.ContinueWithoutData)
	}
	cl.lineage, cl.startedEmpty, cl.emptied.cluster = lineage.New(c), state == lineage.Empty, cl
	cl.calls.SetOrigin(cl.lineage.OriginTag)
	handlers := cl.kafkaHandlers()
	handlers[rpc.Status] = cl.lineage.Handler(cl.emptied.serveRemains)
	cl.calls.SetEarlyHandlers(handlers)
}

// configuredSeeds may be called while the start changes the node's settings.
func (cl *cluster) configuredSeeds() []string {
	return bootstrap.SeedsOf(resolve.NewContext(cl.ctx, cl.names), cl.cfg.Settings, cl.endpoints).Others
}

func (cl *cluster) attachLineage() {
	q := lineage.Quorum{Node: cl.raft, ID: cl.nodeID, Seeds: cl.watcher.Seeds, IsAbsent: cl.quorum.IsAbsent,
		HasLogs: cl.storage.hasLogs, OnSilence: cl.watchSilence(),
		HasMarks: slices.ContainsFunc(cl.marks.Get(), func(m controller.Mark) bool { return m.Offset > 0 })}
	q.HasSetAside = func(c lineage.Cluster) bool {
		kept, _ := cl.storage.aside().Latest(c.Key()) // any error: the node stays
		return kept != ""
	}
	if q.Obstacle = cl.storage.source.traits().whyNoAside; cl.storage.dirs.IsBesideKafka() {
		q.Obstacle = startedOnKafka
	}
	cl.lineage.Attach(q)
}
