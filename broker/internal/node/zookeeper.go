package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/meeting"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/report/audit"
)

// openZooKeeper prepares the use of ZooKeeper. The brokers of a broker.Cluster already know each other.
func (cl *cluster) openZooKeeper() {
	if cl.cfg.Peers == nil {
		cl.zooKeeper = meeting.New(meeting.Config{Settings: cl.settings, Endpoints: cl.endpoints, Address: cl.calls.Address(),
			Process: cl.incarnation.String(), LoginFile: cl.cfg.LoginFile, Dial: cl.cfg.Dial, Quorum: cl.quorumNodes, Log: cl.log,
			Claimed: cl.storage.dirs.MarkUnconfirmed, Users: cl})
	}
}

func (cl *cluster) quorumNodes() (ids []int32) {
	if cl.hasRaft.Load() {
		for _, s := range cl.raft.Servers() {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// currentAddress returns where gossip or else ZooKeeper has last seen a node.
func (cl *cluster) currentAddress(id int32) (string, bool) {
	if address, ok := cl.watcher.HeardAt(id); ok {
		return address, true
	}
	return cl.zooKeeper.AddressOf(id)
}

// discoversInZooKeeper reports whether this is an empty broker that finds its cluster in ZooKeeper. Kafka's
// data counts as data.
func (cl *cluster) discoversInZooKeeper() bool {
	return cl.zooKeeper != nil && !cl.storage.awaitsKafkaTakeover() && !cl.storage.dirs.HasMetadata()
}

// registerInZooKeeper registers this node in the background, as soon as its cluster is certain. That cannot
// wait for the metadata: if all nodes have new addresses, they need ZooKeeper to find a quorum.
func (cl *cluster) registerInZooKeeper() {
	if cl.zooKeeper != nil && cl.clusterID != "" && !cl.zooKeeper.IsClaiming() {
		cl.stayRegistered()
	}
}

// confirmBootstrap makes the node start over if another broker has meanwhile registered a cluster in ZooKeeper.
func (cl *cluster) confirmBootstrap(ctx context.Context) error {
	if !cl.isInZooKeeper && cl.zooKeeper.IsClaiming() {
		if err := cl.zooKeeper.Confirm(ctx, cl.clusterID, cl.nodeID); errors.Is(err, meeting.ErrRival) {
			return &lineage.Rejoin{IsEmpty: true, Evidence: err.Error()} // see discardUnconfirmed
		} else if err != nil {
			return err
		}
	}
	if err := cl.storage.dirs.MarkConfirmed(); err != nil || cl.zooKeeper == nil {
		return err
	}
	cl.isConfirmed.Store(true)
	if !cl.isInZooKeeper {
		cl.zooKeeper.ImportUsers(ctx) // the first clients and brokers may need them
		cl.stayRegistered()
	}
	cl.awaitBrokers(ctx, cl.zooKeeper.Companions())
	return nil
}

// CanImportUsers is false until the cluster is confirmed, because a first start can still reset or discard it.
func (cl *cluster) CanImportUsers() bool { return cl.isConfirmed.Load() && cl.raft.Serving() }

// IsConfirmed implements meeting.Importer.
func (cl *cluster) IsConfirmed() bool { return cl.isConfirmed.Load() }

// HasUser reports whether a user has a SCRAM credential.
func (cl *cluster) HasUser(name string) bool {
	_, has256 := cl.raft.Image().SCRAMCredential(name, 1)
	_, has512 := cl.raft.Image().SCRAMCredential(name, 2)
	return has256 || has512
}

// ImportUser commits a batch that has only SCRAM credentials.
func (cl *cluster) ImportUser(ctx context.Context, batch []byte) error {
	_, records, err := controller.DecodeBatch(batch)
	if err != nil {
		return err
	}
	var name string
	var events []audit.Event
	for _, r := range records {
		user, ok := r.(*controller.SCRAMRecord)
		if !ok || user.Name == "" || user.Mechanism != 1 && user.Mechanism != 2 {
			return errors.New("it is not a credential for SCRAM-SHA-256 or SCRAM-SHA-512")
		}
		name = user.Name
		events = append(events, audit.Event{Listener: "zookeeper", Operation: "AlterUserScramCredentials",
			Resource: audit.Resource("User", name), Detail: fmt.Sprint("set=SCRAM-SHA-", 256*int(user.Mechanism))})
	}
	if cl.raft.Image().Feature(controller.SecurityVersion) == 0 {
		records = slices.Insert(records, 0, controller.Record(&controller.FeatureLevelRecord{Name: controller.SecurityVersion, Level: 1}))
	}
	err = cl.raft.Propose(ctx, records...)
	for _, e := range events {
		if err != nil { // a later leader can still commit the records
			e.Result, e.Reason = audit.Unknown, err.Error()
		}
		cl.audit.Change(e)
	}
	if err != nil {
		return fmt.Errorf("user %q: %w", name, err)
	}
	cl.log.Info("imported SCRAM credentials from ZooKeeper", "user", name)
	return nil
}

// discardUnconfirmed empties a starting node whose last run has bootstrapped a cluster without confirming it.
func (st *storage) discardUnconfirmed() error {
	if d := st.cfg.Rejoin; !st.starts || d != nil && !d.IsEmpty { // a rejoin sets the cluster aside itself
		return nil
	}
	path, err := st.aside().DiscardUnconfirmed(st.cfg.Now(), st.mayHaveServed)
	if err != nil {
		return fmt.Errorf("cannot set aside the cluster that ZooKeeper has not confirmed: %w; make this node's directories "+
			"writable, or start it on empty ones", err)
	}
	if path != "" {
		st.log.Warn("the last start has bootstrapped a cluster that ZooKeeper has not confirmed, so this broker starts empty. "+
			"That cluster has served no clients, and its directory can be removed", "path", path)
	}
	return nil
}

// mayHaveServed reports whether an unconfirmed cluster has topics or other nodes. Clients can have reached it through
// a node with cluster.join, or through an earlier release, which ignores the mark.
func (st *storage) mayHaveServed(metadataPath string) bool {
	stored, err := raft.Salvage(metadataPath, true)
	if err != nil || len(stored.Servers) > 1 {
		return true
	}
	if st.settings.String("fixtures") != "" { // their topics precede the confirmation
		return false
	}
	img, err := stored.Image()
	return err != nil || len(slices.Collect(img.Topics())) > 0
}

// maxCompanionWait limits awaitBrokers, because a broker that has started with this one may fail.
const maxCompanionWait = 5 * time.Second

// awaitBrokers waits until these processes are brokers in service. An init container is often already
// connected, and its first request creates a topic with a replica on each of them.
func (cl *cluster) awaitBrokers(ctx context.Context, processes []string) {
	ctx, cancel := context.WithTimeout(ctx, maxCompanionWait)
	defer cancel()
	for _, process := range processes {
		isReady := func(b *controller.Broker) bool { return !b.Fenced && b.Incarnation.String() == process }
		for img := cl.raft.Image(); !slices.ContainsFunc(img.Brokers(), isReady); img = cl.raft.Image() {
			if cl.raft.WaitImage(ctx, img.Offset+1) != nil {
				return
			}
		}
	}
}

func (cl *cluster) stayRegistered() {
	cl.isInZooKeeper = true
	cluster, node := cl.clusterID, cl.nodeID
	cl.tasks.start(func() { cl.zooKeeper.Attend(cl.ctx, cluster, node) })
}
