package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"weir/broker/internal/cluster/quorum"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/text/remedy"
)

// checkMarks returns an error if the logs were written with metadata that img lacks. img must have everything
// that was committed before this start.
func (cl *cluster) checkMarks(img *controller.Image) error {
	if slices.ContainsFunc(cl.marks.Get(), img.Lacks) {
		return &controller.RollbackError{Evidence: "this node's logs were written with metadata that the cluster does not have"}
	}
	// A snapshot of another history can have the offset of the registration.
	if b := img.Broker(cl.nodeID); b != nil && b.Incarnation != cl.incarnation {
		return fmt.Errorf("the metadata has another process as broker %d: check that no other node has this node.id, "+
			"and start this one again", cl.nodeID)
	}
	return nil
}

// keepMarks records the metadata in the data directories from now on. That replaces the evidence for
// checkMarks, so it must come after it.
func (cl *cluster) keepMarks() {
	save := cl.storage.dirs.KeepMarks(cl.ctx, cl.tasks.start)
	cl.raft.Subscribe(func(_, img *controller.Image, _ *controller.Delta) {
		// A node that is only a controller may still be applying its old log.
		if !slices.ContainsFunc(cl.marks.Get(), img.Lacks) {
			cl.marks.Set(nil)
			save(img)
		}
	})
}

// askPeers implements raft.Config.AskPeers.
func (cl *cluster) askPeers(ctx context.Context, servers []raft.Server) []raft.Peer {
	addresses := cl.seeds()
	for _, s := range servers {
		// A copy of a single broker is harmless unless it shares a bucket with its original.
		if s.ID != cl.nodeID || cl.storage.isTiered() && s.Address != cl.calls.Address() {
			addresses = append(addresses, s.Address)
		}
	}
	return quorum.AskPeers(ctx, cl.calls, addresses)
}

// abortWithMetadata ends a start that is in progress as soon as the metadata fails.
func (cl *cluster) abortWithMetadata(start context.Context) {
	select {
	case <-cl.raft.Done():
		cl.abortStart(cl.raft.Err())
	case <-start.Done():
	case <-cl.ctx.Done():
	}
}

// explain returns the error of a failed start, with the cause that the metadata knows.
func (cl *cluster) explain(err error) error {
	if cl.raft == nil {
		return err
	}
	if cause := cl.raft.Err(); cause != nil {
		return fmt.Errorf("metadata in %s: %w", cl.storage.dirs.MetadataDir(), cause)
	}
	if hint := cl.raft.WhyNoLeader(); hint != "" && !errors.Is(err, quorum.ErrNotAdmitted) {
		return remedy.With(fmt.Errorf("%w. %s", err, hint),
			remedy.Advice("Start all voters with docker compose up -d."), remedy.Recover{When: "If they are all running"})
	}
	return err
}

// explainLostMetadata extends the error of a failed discovery if the node has only its logs.
func (cl *cluster) explainLostMetadata(err error) error {
	if !cl.storage.dirs.LostDisk() || remedy.Of(err) != nil {
		return err
	}
	return remedy.With(fmt.Errorf("%w. This node has logs of cluster %s, but %s contains no metadata: stop the node and mount its disk, "+
		`start the nodes that have the metadata, run "weir cluster recover" with all nodes (docs/operate/backup.md), or empty this node's directories, `+
		"which deletes its records", err, cl.clusterID, cl.storage.dirs.MetadataDir()),
		remedy.Advice("If the metadata is on another volume, stop this node, and mount that again. If other nodes have it, start them, and read their logs."),
		remedy.Advice("If emptied controllers have bootstrapped a cluster with another id, first give them new volumes and CLUSTER_ID="+
			cl.clusterID+", and run docker compose up -d."),
		remedy.Recover{When: "If no node has the metadata, to keep the topics that you add to the last WEIR_RECOVER as --adopt TOPIC"},
		remedy.StartEmpty)
}

// rememberRollback saves a fault that the node has found after it could vote. Raft finds its own before that.
func (cl *cluster) rememberRollback(fault error) error {
	if e, ok := errors.AsType[*controller.RollbackError](fault); ok && cl.raft != nil && cl.raft.Err() == nil && cl.raft.Voter() {
		return cl.storage.dirs.SaveRollback(e)
	}
	return nil
}
