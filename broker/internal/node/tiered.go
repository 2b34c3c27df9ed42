package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/logging"
	"weir/broker/tier"
	"weir/broker/tier/folder"
	"weir/broker/tier/s3"
	"weir/controller"
)

// openTieredStorage opens the store of older records if the settings ask for it. It sends no
// request: a store that is down does not keep a broker from starting.
func (st *storage) openTieredStorage(hooks storageHooks) error {
	if !st.settings.Bool("remote.log.storage.system.enable") {
		return nil
	}
	// As in Kafka, a controller only needs to know that topics may use tiered storage.
	prefix := st.settings.String("remote.log.storage.manager.impl.prefix")
	if !st.settings.HasRole("broker") && len(st.settings.Below(prefix)) == 0 {
		return nil
	}
	o, err := tier.ReadOptions(st.settings)
	if err != nil {
		return fmt.Errorf("tiered storage: %w", err)
	}
	var bucket tier.Bucket
	if o.Folder != "" {
		st.tierFolder, err = folder.Open(o.Folder)
		bucket = st.tierFolder
	} else {
		bucket, err = s3.Open(st.ctx, o.Storage, o.StoragePrefix)
	}
	if err != nil {
		return fmt.Errorf("tiered storage: %w", err)
	}
	memory := o.Reserve(st.budget.Remote)
	o.LimitCaches()
	for _, text := range o.Warnings {
		st.log.Warn(text)
	}
	st.tiered = tier.New(tier.Config{
		Settings:   st.settings,
		Options:    o,
		Memory:     memory,
		Bucket:     bucket,
		ClusterID:  func() string { return st.clusterID },
		NodeID:     st.nodeID,
		Newest:     hooks.newestMetadata,
		WasDeleted: hooks.replicas.WasDeleted,
		Log:        st.loggers.Logger(logging.Replicas),
		Now:        st.cfg.Now,
	})
	return nil
}

// reportTieredTopics logs an error for each topic whose older records this broker cannot read,
// because it was started without tiered storage.
func reportTieredTopics(log *slog.Logger, img *controller.Image) {
	for t := range img.Topics() {
		if tier.IsTiered(img, t) {
			log.Error("a topic uses tiered storage, but this broker does not, so consumers miss its remote "+
				"records: set remote.log.storage.system.enable=true and configure the object store", "topic", t.Name)
		}
	}
}

// newestMetadata waits until this node has all metadata of the active controller, and returns it.
func (cl *cluster) newestMetadata(ctx context.Context) (*controller.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	// The response to any request comes when this node has the metadata that was used for it. This
	// request changes nothing.
	q := kmsg.NewPtrListPartitionReassignmentsRequest()
	q.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{}
	if _, err := cl.controller.Submit(ctx, q); err != nil {
		return nil, fmt.Errorf("the active controller does not respond: %w", err)
	}
	return cl.raft.Image(), nil
}

// beginBucketCheck begins to look for a rollback of the metadata in tiered storage, as soon as the cluster
// id is known. It reports whether there is such a check.
func (st *storage) beginBucketCheck() bool {
	if st.tiered == nil || st.clusterID == "" || !st.settings.HasRole("broker") {
		return false
	}
	st.tiered.BeginCheck(st.incarnation, st.fail)
	return true
}

// awaitBucketCheck returns an error if tiered storage was written with newer metadata.
func (st *storage) awaitBucketCheck(ctx context.Context) error {
	if !st.beginBucketCheck() {
		return nil
	}
	return st.tiered.AwaitCheck(ctx)
}

// planRestore reads the topics of a lost cluster from the bucket, if the settings name one and this
// is the first start. The other cluster may still live: nothing of it is changed.
func (st *storage) planRestore() error {
	const key = "remote.restore.cluster"
	cluster := st.settings.String(key)
	if cluster == "" {
		return nil
	}
	unfinished, err := st.dirs.ResetUnfinished()
	if err != nil || st.dirs.HasMetadata() && !unfinished {
		return err
	}
	if st.tiered == nil {
		return fmt.Errorf("%s=%s: set remote.log.storage.system.enable=true, and specify the bucket", key, cluster)
	}
	if st.restored, err = st.tiered.Restore(cluster); err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	st.log.Info("restoring the topics of another cluster from tiered storage", "cluster", cluster,
		"topics", len(st.restored.Branched))
	return nil
}

// saveRestored tells the bucket which topics this cluster shows of a lost one. That must happen
// before clients can delete a topic. A store that only allows reads is enough to show the records.
func (st *storage) saveRestored(img *controller.Image) {
	if st.restored == nil {
		return
	}
	if err := st.tiered.SaveRestored(img); err != nil {
		st.log.Error("the manifests of the restored topics are not in tiered storage yet", "error", err)
	}
}
