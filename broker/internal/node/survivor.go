package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/recovery"
	"weir/controller"
	"weir/controller/raft"
)

// If voters are silent and none returns empty, a survivor runs the automatic recovery. Invariants:
//
//  1. Silence gives up nothing: lost.data.directories must name every silent member's directories, for this state of
//     the metadata. See controller.SilentDirNames.
//  2. The survivor plans while it takes part in elections, so voters that return in time still find it.
//  3. Its next run, in the same process, stores the plan before it opens the metadata, unless that has changed since.

// watchSilence returns lineage.Quorum.OnSilence.
func (cl *cluster) watchSilence() func() {
	var isBusy atomic.Bool
	return func() {
		if !isBusy.CompareAndSwap(false, true) {
			return
		}
		cl.tasks.start(func() {
			defer isBusy.Store(false)
			plan, err := cl.planAsSurvivor(cl.ctx)
			if lost, ok := errors.AsType[*lineage.LostQuorumError](err); ok {
				cl.lineage.ReportSilence(lost)
			} else if err != nil {
				cl.log.Debug("cannot recover the cluster yet", "error", err.Error())
			} else if plan != nil {
				cl.lineage.Recover(plan)
			}
		})
	}
}

func (cl *cluster) planAsSurvivor(ctx context.Context) (*recovery.Plan, error) {
	self, err := cl.readBriefRemains(ctx, true)
	if err != nil {
		return nil, err
	}
	if cl.settings.IsSet(controller.LostDirsConfig) { // otherwise there will be no plan, and the logs are slow to read
		storage := self.Storage
		if self, err = cl.readRemains(ctx, true); err != nil {
			return nil, err
		}
		self.Storage = storage
	}
	self.Seeds, self.Stopped = cl.watcher.Seeds(), true
	return cl.planRecovery(ctx, self, func(raft.Copy, *controller.Image) quorum.Remains { return self })
}

// recoverAsSurvivor carries out the previous run's plan, if there is one. The directories are locked, and the quorum
// has not started.
func (cl *cluster) recoverAsSurvivor() error {
	if cl.cfg.Rejoin == nil || cl.cfg.Rejoin.Plan == nil {
		return nil
	}
	plan := cl.cfg.Rejoin.Plan.(*recovery.Plan)
	order := plan.Orders[0]
	now, err := cl.readMetadataRemains(false)
	if err != nil {
		return err
	}
	if now.Survivor() != order.Node {
		cl.log.Info("the cluster needs no recovery any more, because this node has heard from a controller")
		return nil
	}
	if err := cl.obey(order); err != nil {
		return fmt.Errorf("cannot store the recovered metadata in %s: %w", cl.storage.dirs.MetadataDir(), err)
	}
	cl.recovery = order.Recovery
	cl.calls.SetGeneration(cl.recovery.Generation)
	cl.marks.Set(nil)
	cl.log.Warn("recovered the cluster without the nodes that "+controller.LostDirsConfig+" gives up. Changes that no other node "+
		"had received are lost, even of ACLs (docs/operate/lost-data.md)", "source", plan.Source, "given_up", plan.Lost,
		"partitions_with_lost_replicas", plan.Automatic.Partitions)
	return nil
}
