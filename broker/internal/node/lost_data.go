package node

import (
	"fmt"
	"slices"

	"weir/broker/datadir"
	"weir/broker/internal/lineage"
	"weir/broker/rpc"
	"weir/controller"
	"weir/internal/remedy"
)

func (st *storage) aside() datadir.Aside { return datadir.Aside{FS: st.cfg.FS, Settings: st.settings} }

// setDataAside carries out the departure of the previous run, or one that was interrupted.
func (st *storage) setDataAside() error {
	err := st.aside().Finish()
	if d := st.cfg.Departure; d != nil && err == nil {
		var path string
		var tookBack bool
		if path, tookBack, err = st.aside().Exchange(d.From.Key(), d.To.Key(), st.cfg.Now()); err == nil {
			how := "without records"
			if tookBack {
				how = "with the data that it had set aside earlier"
			}
			st.log.Warn("this node has set its data aside, and joins its peers' cluster "+how+" (lost.data.policy=continue). "+
				"Nothing was deleted: see docs/lost-data.md", "reason", d.Evidence, "path", path)
		}
	}
	if st.starts && err == nil {
		var path string
		if path, err = st.aside().Reunite(st.cfg.Now()); path != "" && err == nil {
			st.log.Warn("a directory of an earlier cluster has returned, so this node has set its data aside, and has taken "+
				"that cluster's data back (lost.data.policy=continue). Nothing was deleted: see docs/lost-data.md", "path", path)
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
	joined := cl.lineage.Cluster()
	if !cl.startedEmpty || joined == nil || cl.raft.Image().LostDataPolicy(cl.settings) != controller.ContinueWithoutData {
		return nil
	}
	if kept, err := cl.storage.aside().Latest(joined.Key()); kept == "" {
		return err
	}
	return &lineage.Departure{To: *joined, Evidence: "the cluster that this node had left has returned"}
}

// openLineage lets the nodes of any cluster ask what this node has, from before it has found its own.
func (cl *cluster) openLineage() {
	state := lineage.Empty
	if cl.storage.dirs.HasMetadata() {
		state = lineage.Starting
	} else if cl.storage.awaitsKafkaTakeover() || cl.storage.dirs.CheckMetadata() != nil {
		state = lineage.Unknown
	}
	cl.lineage = lineage.New(lineage.Config{Settings: cl.cfg.Settings, Calls: cl.calls, State: state,
		HasLogs: cl.storage.dirs.LostDisk(), Log: cl.log})
	cl.startedEmpty = state == lineage.Empty
	cl.calls.SetOrigin(cl.lineage.OriginTag)
	handlers := cl.kafkaHandlers()
	handlers[rpc.Status] = cl.lineage.Handler(nil)
	cl.calls.SetEarlyHandlers(handlers)
}

func (cl *cluster) attachLineage() {
	q := lineage.Quorum{Node: cl.raft, ID: cl.nodeID, Seeds: cl.watcher.Seeds, IsAbsent: cl.quorum.IsAbsent, End: cl.endRun,
		HasMarks: slices.ContainsFunc(cl.marks.Get(), func(m controller.Mark) bool { return m.Offset > 0 })}
	if q.Obstacle = cl.storage.source.traits().whyNoAside; cl.storage.dirs.IsBesideKafka() {
		q.Obstacle = startedOnKafka
	}
	cl.lineage.Attach(q)
}

// joinAfterDeparture returns the addresses of the cluster for which the previous run has left its own.
func (r *run) joinAfterDeparture() []string {
	if r.cfg.Departure == nil {
		return nil
	}
	return r.cfg.Departure.Join
}
