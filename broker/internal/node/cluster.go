package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/cluster/forward"
	"weir/broker/internal/cluster/interbroker"
	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/liveness"
	"weir/broker/internal/cluster/probe"
	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/registration"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/login"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/resolve"
	"weir/internal/report/status"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// cluster owns a node's place in its cluster: the streams to other nodes, the metadata quorum, failure
// detection and the broker's registration. A field is nil until it is started.
type cluster struct {
	*run
	storage *storage
	logins  *login.Logins // of the serving part, to authenticate at other nodes
	hooks   clusterHooks

	recovery     quorum.Recovery // the last one of the cluster when this node started
	marks        quorum.Marks
	calls        *rpc.Calls
	lineage      *lineage.Watch
	emptied      emptied
	isr          *registration.ISRChanges
	placements   *registration.Placements
	prober       *probe.Prober // of the inter-broker addresses
	watcher      *liveness.Watcher
	raft         *raft.Node
	quorum       *quorum.Quorum
	controller   *forward.Forwarder
	registration *registration.Registration

	deletedEarlier map[protocol.UUID]bool // topics in the log that recoverAlone has replaced

	hasRaft       atomic.Bool // for goroutines that start earlier
	hasQuorum     atomic.Bool // likewise
	isConfirmed   atomic.Bool // see confirmBootstrap
	hasServed     atomic.Bool // the start is complete
	startedEmpty  bool
	isInZooKeeper bool // see registerInZooKeeper
	kafkaReports  brokerReports
	othersOnce    sync.Once                    // see startClusterParts
	outdated      atomic.Bool                  // see setOutdated
	setAside      atomic.Pointer[setAsideData] // see reportLostData
	abortStart    context.CancelCauseFunc      // ends a start that is in progress
	deadline      func() time.Time             // see limitRegistration
}

// clusterHooks are what the cluster part needs from the serving part.
type clusterHooks struct {
	addresses   []net.Addr // on which the node listens for other nodes
	setOutdated func(bool)
	report      func() status.NodeReport
	findings    rpc.Handler
	outcomes    rpc.Handler
}

func newCluster(st *storage) *cluster {
	return &cluster{
		abortStart: func(error) {},
		run:        st.run,
		storage:    st,
		isr:        registration.NewISRChanges(st.log, st.settings.Duration("controller.socket.timeout.ms")),
		placements: registration.NewPlacements(),
	}
}

// openCalls prepares the streams to other nodes. The storage has read its directories.
func (cl *cluster) openCalls(logins *login.Logins) (err error) {
	cl.logins = logins
	if cl.storage.dirs.HasMetadata() {
		if cl.recovery, err = quorum.LoadRecovery(cl.storage.dirs.MetadataPath()); err != nil {
			return err
		}
	}
	cl.marks.Set(cl.storage.dirs.Marks())
	cl.calls = rpc.New(rpc.Config{
		Settings:    cl.settings,
		Endpoints:   cl.endpoints,
		NodeID:      cl.nodeID,
		Incarnation: cl.incarnation,
		Dial:        cl.logins.Nodes(cl.names.Dialer(cl.cfg.Dial)),
		Connect:     cl.names.Dialer(cl.cfg.Dial),
		Met:         cl.logins.Remember,
		Redirected:  cl.logins.NoteRedirect,
		Log:         cl.log,
		Authorizes: cl.settings.String("authorizer.class.name") != "" &&
			!cl.settings.IsSet("cluster.key"),
	})
	cl.calls.SetGeneration(cl.recovery.Generation)
	if cl.clusterID != "" && cl.storage.dirs.HasMetadata() {
		// other nodes may already ask whether there is a cluster
		cl.calls.SetCluster(cl.clusterID, cl.nodeID)
	}
	cl.openLineage()
	return nil
}

// storageHooks connects the storage to the cluster. steppedBack is called when a failing disk has cost
// leaderships.
func (cl *cluster) storageHooks(steppedBack func()) storageHooks {
	return storageHooks{newestMetadata: cl.newestMetadata, replicas: replica.Config{
		OnSteppedBack: steppedBack,
		HealthChanged: cl.placements.Wake,
		OnPlaced:      cl.placements.Add,
		AlterISR:      cl.isr.Propose,
		AskReplica:    cl.askReplica,
		ScrubMetadata: cl.scrubMetadata,
		Dial:          cl.otherBrokers().Leader,
		WasMoved:      func(id controller.PartitionID) bool { return cl.raft.WasMoved(id) },
		WasDeleted:    cl.wasDeleted,
	}}
}

// limitRegistration limits the time in which a broker registers with its cluster. As in Kafka, a controller waits for
// the others without a limit.
func (cl *cluster) limitRegistration(ctx context.Context) (context.Context, context.CancelFunc) {
	const key = "initial.broker.registration.timeout.ms"
	ctx, cancel := context.WithCancelCause(ctx)
	if !cl.settings.HasRole("broker") {
		return ctx, func() { cancel(nil) }
	}
	began, limit, isExplicit := time.Now(), cl.settings.Duration(key), cl.settings.IsSet(key)
	if cl.discoversInZooKeeper() {
		limit += cl.zooKeeper.MaxWait()
	}
	// A node that exits while it waits for a volume could neither keep empty nodes from bootstrapping nor take part in a recovery.
	deadline := func() time.Time {
		if waited := cl.lineage.WaitedAt(); waited.After(began) && !isExplicit {
			return waited.Add(limit)
		}
		return began.Add(limit)
	}
	go func() {
		for time.Until(deadline()) > 0 && steady.Sleep(ctx, time.Until(deadline())) == nil {
		}
		cancel(fmt.Errorf("%w within %v (%s)", errRegistrationTimeout, limit, key))
	}()
	cl.deadline = deadline
	return ctx, func() { cancel(nil) }
}

var errRegistrationTimeout = errors.New("could not join a cluster")

// endRun stops the node, also while it starts.
func (cl *cluster) endRun(err error) {
	cl.abortStart(err)
	cl.fail(err)
}

// discover decides whether this node bootstraps a cluster or belongs to one.
func (cl *cluster) discover(ctx context.Context) (*bootstrap.Founding, error) {
	c := bootstrap.Config{
		Settings:    cl.settings,
		Endpoints:   cl.endpoints,
		ClusterID:   cl.clusterID,
		Incarnation: cl.incarnation,
		HasMetadata: cl.storage.dirs.HasMetadata(),
		LostDisk:    cl.storage.dirs.LostDisk(),
		Calls:       cl.calls,
		NewID:       cl.cfg.newUUID,
		Log:         cl.log,
		Now:         cl.cfg.Now,
	}
	find := bootstrap.Find
	if cl.storage.awaitsKafkaTakeover() { // Kafka's data has its own agreement among the voters
		find = cl.discoverWithKafka
	} else if cl.startedEmpty {
		c.AwaitVoters, c.Await, c.Admitted = cl.lineage.AwaitVoters, cl.emptied.await, cl.lineage.NoteAdmission
		_, c.Join = cl.lineage.Awaited()
		cl.emptied.prepare()
	}
	if cl.discoversInZooKeeper() {
		c.Meet = cl.zooKeeper.Meet
	}
	f, err := find(resolve.NewContext(ctx, cl.names), c)
	if err != nil {
		return nil, err
	}
	if awaited, members := cl.lineage.Awaited(); awaited.ID != "" && f.How != raft.Never { // they have left ZooKeeper since
		if err := cl.storage.dirs.MarkConfirmed(); err != nil { // the claim has no files that the next run must set aside
			return nil, err
		}
		return nil, &lineage.Rejoin{To: awaited, IsEmpty: true, Join: members, Evidence: "it knows of a member"}
	}
	cl.settings = f.Settings
	cl.clusterID = f.ClusterID
	cl.nodeID = f.Settings.NodeID()
	if f.Recovery != nil {
		cl.recovery = *f.Recovery
		cl.calls.SetGeneration(cl.recovery.Generation)
	}
	cl.calls.SetCluster(cl.clusterID, cl.nodeID)
	cl.storage.dirs.SetOwner(cl.clusterID, cl.nodeID)
	cl.marks.Settle(cl.recovery, cl.nodeID)
	cl.prober = cl.otherBrokers().NewProber(cl.log, cl.placements.Wake)
	return f, nil
}

// otherBrokers connects to the other brokers.
func (cl *cluster) otherBrokers() *interbroker.Brokers {
	out := &interbroker.Brokers{
		Memory:   cl.budget.Replication,
		Lender:   cl.budget.Connections,
		Settings: cl.settings,
		NodeID:   cl.nodeID,
		Image: func() *controller.Image {
			return cl.raft.Image()
		},
		Connect: cl.logins.Brokers(cl.names.Dialer(cl.cfg.Dial)),
		Stop:    cl.ctx,
		Prober:  cl.prober,
	}
	for _, e := range cl.endpoints {
		if e.InterBroker {
			out.Listener = e.Name
		}
	}
	return out
}

// maxCatchUp is the maximum time that a request waits for newer metadata. Nodes get new metadata a
// few milliseconds after the controller has answered.
const maxCatchUp = 50 * time.Millisecond

// catchUp waits until enough returns true for the newest image, and reports whether that has
// happened. In a cluster of one node, it does not wait, because there is no newer image.
func (cl *cluster) catchUp(enough func(img *controller.Image) bool) bool {
	if len(cl.raft.Servers()) == 1 {
		return false
	}
	ctx, cancel := context.WithTimeout(cl.ctx, cmp.Or(cl.cfg.CatchUp, maxCatchUp))
	defer cancel()
	for {
		img := cl.raft.Image()
		if enough(img) {
			return true
		}
		if cl.raft.WaitImage(ctx, img.Offset+1) != nil {
			return false
		}
	}
}

// close leaves the cluster, and fails the requests to the controller that are in progress.
func (cl *cluster) close() (err error) {
	cl.zooKeeper.Close()
	cl.isr.Close()
	if cl.controller != nil {
		cl.controller.Close()
	}
	if cl.raft != nil {
		err = cl.raft.Close()
	}
	if cl.calls != nil {
		cl.calls.CloseListeners() // gossip can still say goodbye with packets
	}
	if cl.watcher != nil {
		cl.watcher.Close()
	}
	if cl.calls != nil {
		cl.calls.Close()
	}
	return err
}
