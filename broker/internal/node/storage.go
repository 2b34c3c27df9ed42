package node

import (
	"context"
	"errors"
	"fmt"

	"weir/broker/datadir"
	"weir/broker/internal/node/dirguard"
	"weir/broker/internal/remote/kafkadata"
	"weir/broker/internal/remote/tier/folder"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/logging"
	"weir/controller"
	"weir/internal/report/nodehealth"
	"weir/protocol"
	"weir/protocol/release"
)

// storage owns a node's directories and logs, and the sources of its remote logs. It needs no other
// part. A field is nil until it is opened.
type storage struct {
	*run
	guard      *dirguard.Guard // never nil
	dirs       *datadir.Dirs
	disks      nodehealth.Disks
	replicas   *replica.Manager
	tiered     tieredStorage   // never nil
	tierFolder *folder.Bucket  // has the objects of tiered, or nil
	kafka      *kafkadata.Data // what readDirs has found of Kafka's data, or nil
	source     stateSource     // never nil

	starts         bool // the node is to run, which a command on its files does not
	recovers       bool // logs without metadata are accepted
	changesCluster bool // a recovery gives the directories a new cluster id
}

// newStorage puts the guard in front of the run's file systems.
func newStorage(r *run) *storage {
	guard := dirguard.New(append([]string{r.settings.MetadataLogDir()}, r.settings.LogDirs()...), r.fail)
	r.cfg.FS, r.cfg.MetadataFS = guard.Wrap(r.cfg.FS), guard.Wrap(r.cfg.MetadataFS)
	return &storage{run: r, guard: guard, tiered: noTieredStorage{}, source: ownData{}}
}

// storageHooks are the calls from the storage to the other parts.
type storageHooks struct {
	// replicas has the functions that need a cluster, and those that report changes.
	replicas       replica.Config
	newestMetadata func(context.Context) (*controller.Image, error)
}

// withoutCluster are the hooks of a command on a stopped node.
var withoutCluster = storageHooks{
	replicas:       replica.Config{HealthChanged: func() {}, WasDeleted: func(protocol.UUID) bool { return false }},
	newestMetadata: func(context.Context) (*controller.Image, error) { return nil, errors.New("the node is not running") },
}

// readDirs reads to which node and cluster the data directories belong.
func (st *storage) readDirs() error {
	err := st.inspectDirs()
	if err == nil {
		err = st.findKafka()
	}
	if err != nil {
		return err
	}
	st.settings = st.dirs.Settings()
	if name := st.settings.String("emulate.version"); name != "" {
		if st.release, err = release.Find(name); err != nil {
			return fmt.Errorf("emulate.version: %w", err)
		}
	}
	st.clusterID = st.dirs.ClusterID()
	st.nodeID = st.settings.NodeID()
	return nil
}

func (st *storage) inspectDirs() (err error) {
	if err := datadir.JoinSplit(st.cfg.FS, st.settings, st.log); err != nil {
		return err
	}
	if err := st.setDataAside(); err != nil {
		return err
	}
	st.dirs, err = datadir.Inspect(datadir.Config{
		Settings:       st.settings,
		FS:             st.cfg.FS,
		Recovers:       st.recovers,
		ChangesCluster: st.changesCluster,
		NewID:          st.cfg.newUUID,
		HasSeeds: func() bool {
			return st.recovers || len(st.seeds()) > 0
		},
		Log:    st.log,
		WALLog: st.loggers.Logger(logging.WAL),
	})
	return err
}

// openReplicas opens the data directories and the logs in them.
func (st *storage) openReplicas(hooks storageHooks) error {
	if err := st.dirs.OpenMetadata(); err != nil {
		return err
	}
	err := st.openTieredStorage(hooks)
	if err != nil {
		return err
	}
	c := hooks.replicas
	c.NodeID, c.Static, c.FS, c.Now = st.nodeID, st.settings, st.cfg.FS, st.cfg.Now
	c.Log = st.loggers.Logger(logging.Replicas)
	c.Dirs, c.OpenStore, c.Older = st.watchDisks(c.HealthChanged), st.dirs.OpenStore, st.remoteLog
	// A log directory can go offline while it is being opened, so its notification must wait for the result.
	opened := make(chan struct{})
	defer close(opened)
	c.OnDirs = func() {
		if <-opened; st.replicas == nil {
			return
		}
		if err := st.dirs.CheckFailed(st.replicas.Dirs(false)); err != nil {
			st.fail(err)
		} else {
			st.releaseFailedDirs()
		}
		c.HealthChanged()
	}
	c.Budget = st.budget
	if st.replicas, err = replica.Open(c); err != nil {
		return err
	}
	st.tiered.Connect(st.replicas)
	st.releaseFailedDirs()
	return st.dirs.CheckMetadata()
}

// releaseFailedDirs lets an operator unmount a failed disk while the node serves its other ones.
func (st *storage) releaseFailedDirs() {
	for _, d := range st.replicas.Dirs(false) {
		if d.Code != protocol.None && !d.Full {
			st.guard.Release(d.Path)
		}
	}
}

// remoteLog returns the remote log of a partition, or nil.
func (st *storage) remoteLog(topic string, id partition.ID) remotelog.Part {
	if part := st.source.remoteLog(topic, id); part != nil {
		return part
	}
	return st.tiered.Part(topic, id)
}

// closeLogs returns nil if all logs are synced.
func (st *storage) closeLogs() error {
	st.tiered.Close()
	if st.replicas == nil {
		return nil
	}
	return st.replicas.Close()
}

// closeDirs follows closeLogs.
func (st *storage) closeDirs() error {
	var errs []error
	if st.tierFolder != nil {
		errs = append(errs, st.tierFolder.Close())
	}
	for _, d := range st.disks {
		d.Close()
	}
	errs = append(errs, st.source.close())
	if st.dirs != nil {
		errs = append(errs, st.dirs.Close())
	}
	return errors.Join(errs...)
}
