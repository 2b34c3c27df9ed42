package node

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/remote/tier"
	"weir/broker/internal/remote/tier/folder"
	"weir/broker/internal/remote/tier/s3"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/request/logging"
	"weir/controller"
)

// tieredStorage is a *tier.Store, or noTieredStorage.
type tieredStorage interface {
	Connect(r tier.Replicas)
	Apply(old, img *controller.Image, d *controller.Delta)
	Part(topic string, id partition.ID) remotelog.Part
	Start()
	Close()
}

type noTieredStorage struct{}

func (noTieredStorage) Connect(tier.Replicas)                             {}
func (noTieredStorage) Apply(_, _ *controller.Image, _ *controller.Delta) {}
func (noTieredStorage) Part(string, partition.ID) remotelog.Part          { return nil }
func (noTieredStorage) Start()                                            {}
func (noTieredStorage) Close()                                            {}

// bucket returns the store, for what differs with tiered storage.
func (st *storage) bucket() (store *tier.Store, isTiered bool) {
	store, isTiered = st.tiered.(*tier.Store)
	return store, isTiered
}

func (st *storage) isTiered() bool {
	_, isTiered := st.bucket()
	return isTiered
}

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
func (st *storage) reportTieredTopics(img *controller.Image) {
	if st.isTiered() || !st.settings.HasRole("broker") {
		return
	}
	for t := range img.Topics() {
		if tier.IsTiered(img, t) {
			st.log.Error("a topic uses tiered storage, but this broker does not, so consumers miss its remote "+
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
// id is known. It returns the store if there is such a check.
func (st *storage) beginBucketCheck() (*tier.Store, bool) {
	store, isTiered := st.bucket()
	if !isTiered || st.clusterID == "" || !st.settings.HasRole("broker") {
		return nil, false
	}
	store.BeginCheck(st.incarnation, st.fail)
	return store, true
}

// awaitBucketCheck returns an error if tiered storage was written with newer metadata.
func (st *storage) awaitBucketCheck(ctx context.Context) error {
	if store, checks := st.beginBucketCheck(); checks {
		return store.AwaitCheck(ctx)
	}
	return nil
}
