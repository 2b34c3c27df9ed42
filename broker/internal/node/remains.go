package node

import (
	"context"
	"fmt"
	"net"
	"time"

	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/recovery"
	"weir/controller/raft"
	"weir/protocol"
)

// bucketWait limits the wait for tiered storage, whose outage must not prevent a recovery.
const bucketWait = 15 * time.Second

// readRemains reads what this node's directories can contribute to a recovery.
func (cl *cluster) readRemains(ctx context.Context, image bool) (r quorum.Remains, err error) {
	if r, err = cl.readMetadataRemains(image); err != nil || !cl.settings.HasRole("broker") {
		return r, err
	}
	r.Logs, r.Unreadable = cl.storage.replicas.Inventory()
	if store, isTiered := cl.storage.bucket(); isTiered {
		ctx, cancel := context.WithTimeout(ctx, bucketWait)
		defer cancel()
		if r.BucketMarks, err = store.Marks(ctx); err != nil {
			cl.log.Warn("cannot read tiered storage", "error", err.Error())
			r.Unreadable = append(r.Unreadable, "tiered storage")
		}
	}
	return r, nil
}

// hasLogs reports whether the open directories have any log, or may have one that cannot be read.
func (st *storage) hasLogs() bool {
	logs, unreadable := st.replicas.Inventory()
	return len(logs)+len(unreadable) > 0
}

// readBriefRemains reads what decides whether the cluster recovers without a command.
func (cl *cluster) readBriefRemains(_ context.Context, image bool) (quorum.Remains, error) {
	r, err := cl.readMetadataRemains(true)
	if err != nil {
		return r, err
	}
	img, err := r.Image()
	if err != nil {
		return r, err
	}
	if r.Storage = new(img.StorageInRecovery(cl.nodeID, cl.storage.view(), true)); !image {
		r.Snapshot = nil
	}
	return r, nil
}

func (cl *cluster) readMetadataRemains(image bool) (r quorum.Remains, err error) {
	dirs := cl.storage.dirs
	r = cl.describeRemains()
	r.Stopped = cl.raft == nil
	if r.Recovery, err = quorum.LoadRecovery(dirs.MetadataPath()); err != nil {
		return r, err
	}
	if r.Copy, err = raft.Salvage(dirs.MetadataPath(), image); err != nil {
		return r, fmt.Errorf("metadata in %s: %w", dirs.MetadataDir(), err)
	}
	return r, nil
}

// describeRemains returns the part of the remains that needs neither metadata nor open directories.
func (cl *cluster) describeRemains() quorum.Remains {
	dirs := cl.storage.dirs
	r := quorum.Remains{
		Node: cl.nodeID, ClusterID: dirs.ClusterID(), Address: cl.calls.Address(), Directory: dirs.MetadataID().String(),
		Seeds: cl.seeds(), Marks: dirs.Marks(), Settles: true, KeepsTxns: true, HasServed: cl.hasServed.Load(),
		Recovers: cl.settings.HasRole("controller"),
	}
	if !cl.settings.HasRole("broker") {
		return r
	}
	for _, e := range cl.endpoints {
		r.Advertised = append(r.Advertised, net.JoinHostPort(e.AdvertisedHost, fmt.Sprint(e.AdvertisedPort)))
	}
	for _, d := range dirs.Logs() {
		r.Dirs = append(r.Dirs, d.ID)
	}
	return r
}

func (cl *cluster) recoveryRequest(ctx context.Context, o recovery.Options) (recovery.Request, error) {
	self, err := cl.readRemains(ctx, true)
	return recovery.Request{
		Options: o, Self: self, Settings: cl.settings, NowMs: cl.cfg.Now().UnixMilli(),
		NewClusterID: cl.cfg.newUUID().String(), Standbys: func() []string { return nil },
		Ask: func(ctx context.Context, address string, image bool) (*quorum.Remains, error) {
			return cl.askRemains(ctx, address, image)
		},
	}, err
}

// obey changes the directories of this node, whose metadata is not open. Each step relies on those before it:
//
//  1. Abandoned logs leave before there is metadata that would use them.
//  2. With the new metadata but without its generation, this node would lead old nodes.
//  3. The marks go last, so that they stop a node whose recovery was interrupted.
func (cl *cluster) obey(o recovery.Order) error {
	dirs := cl.storage.dirs
	if o.Node.Node != cl.nodeID || o.Node.Directory != dirs.MetadataID().String() {
		return fmt.Errorf("node %d with other directories has taken its address", cl.nodeID)
	}
	img, err := o.Metadata.Image()
	if err != nil {
		return err
	}
	if err := cl.storage.replicas.Relocate(o.Relocations); err != nil {
		return err
	}
	if err := o.Recovery.Save(cl.cfg.MetadataFS, dirs.MetadataPath()); err != nil {
		return err
	}
	if err := raft.Rebuild(cl.cfg.MetadataFS, dirs.MetadataPath(), img, o.Metadata.Servers, cl.log, cl.cfg.Now()); err != nil {
		return err
	}
	return dirs.Recovered(img.ClusterID)
}

// recoverAlone recovers a starting broker whose logs are newer than its metadata, if that needs no decision: it was
// the only node at both times, and shares no bucket with a possible original.
func (cl *cluster) recoverAlone(ctx context.Context) (recovered bool, err error) {
	if cl.storage.isTiered() || !cl.storage.dirs.WereAlone() {
		return false, nil
	}
	request, err := cl.recoveryRequest(ctx, recovery.Options{Restore: true})
	if self := request.Self; err != nil || len(self.Known())+len(self.Unreadable) > 0 {
		return false, err
	}
	plan, err := recovery.NewPlan(ctx, request)
	if err != nil || plan.LostEntries == 0 { // the evidence may be another node's
		return false, err
	}
	order := plan.Orders[0]
	order.Recovery = cl.recovery // there are no old nodes to keep out
	if err := cl.obey(order); err != nil {
		return false, err
	}
	cl.marks.Set(nil)
	cl.deletedEarlier = request.Self.Deleted
	cl.log.Warn("recovered metadata that is older than the logs: configs, users and ACLs have their older values, and "+
		"the logs of newer topics are kept as stray logs (docs/operate/backup.md)", "topics", plan.Unknown, "retention_set_to_unlimited", plan.Retained)
	return true, nil
}

// wasDeleted reports whether the metadata proves that a topic was deleted.
func (cl *cluster) wasDeleted(topic protocol.UUID) bool {
	return cl.deletedEarlier[topic] || cl.raft.WasDeleted(topic)
}
