package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/api"
	"weir/broker/bootstrap"
	"weir/broker/coordinators"
	"weir/broker/datadir"
	"weir/broker/forward"
	"weir/broker/kafkadata"
	"weir/broker/liveness"
	"weir/broker/logging"
	"weir/broker/login"
	"weir/broker/metrics"
	"weir/broker/mirror"
	"weir/broker/peer"
	"weir/broker/quorum"
	"weir/broker/registration"
	"weir/broker/replica"
	"weir/broker/rpc"
	"weir/broker/server"
	"weir/broker/tier"
	"weir/broker/tier/folder"
	"weir/broker/trace"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/nodehealth"
	"weir/internal/slowlock"
	"weir/membership/stream"
	"weir/protocol"
	"weir/protocol/release"
)

// Broker is one running broker. Its methods may be called by any goroutine.
type Broker struct {
	cfg         Config
	loggers     *logging.Loggers
	log         *slog.Logger
	settings    *config.Static // with the node id from the data directories or the cluster
	nodeID      int32
	release     *release.Release // which the broker emulates, or nil
	clusterID   string
	incarnation protocol.UUID   // of this process
	recovery    quorum.Recovery // the last one of the cluster when this node started
	listeners   []*server.Listener
	endpoints   []config.Listener // of the listeners
	authorizer  api.Authorizer

	// The parts, in the order in which they start. A part is nil until then.
	dirs         *datadir.Dirs
	logins       *login.Logins
	calls        *rpc.Calls
	server       *server.Server
	isr          *registration.ISRChanges
	placements   *registration.Placements
	disks        nodehealth.Disks
	replicas     *replica.Manager
	watcher      *liveness.Watcher
	node         *raft.Node
	quorum       *quorum.Quorum
	controller   *forward.Forwarder
	registration *registration.Registration
	api          *api.Server
	groups       *coordinators.Groups
	txns         *coordinators.Txns
	shares       *coordinators.Shares
	shareGroups  *coordinators.ShareGroups
	changes      *metrics.Changes
	follower     *mirror.Follower
	endOffsets   *peer.Pool // asks other brokers where their partitions end
	tiered       *tier.Store
	tierFolder   *folder.Bucket            // has the objects of tiered, or nil
	restored     *controller.BranchRequest // creates the topics of a lost cluster, or nil

	earlierScrapes metrics.Recent
	initial        initialState
	branched       *branched       // nil unless this broker is a branch
	kafka          *kafkadata.Data // nil unless this broker continues data of Kafka
	kafkaReports   brokerReports

	othersOnce  sync.Once   // see startClusterParts
	outdated    atomic.Bool // see setOutdated
	started     atomic.Bool // all parts exist
	isSuspended bool        // the control API has stopped it; guarded by supervisor.mu
	hasCrashed  atomic.Bool // the control API simulates a crash
	tasks       tasks
	ctx         context.Context // until stop
	cancel      context.CancelFunc
	abortStart  context.CancelCauseFunc // ends a start that is in progress

	closeOnce slowlock.Once
	closed    chan struct{}
	closeErr  error
	failed    context.Context         // done after a fatal fault, which is the cause of the context
	fail      context.CancelCauseFunc // only the first fault counts
}

// Start starts a broker and returns when it serves clients. The error is one line that says what is
// wrong and where. ctx only limits the start. To stop the broker, call Close.
func Start(ctx context.Context, cfg Config) (_ *Broker, err error) {
	cfg.setDefaults()
	b := newBroker(cfg)
	defer func() {
		if err != nil {
			b.stop()
		}
	}()
	if err := b.initial.readFixtures(b.settings, b.cfg.Now(), b.log); err != nil {
		return nil, err
	}
	if err := b.openPorts(ctx); err != nil {
		return nil, err
	}
	b.cfg.peers.addAddress(b)
	if err := b.startInCluster(ctx); err != nil {
		return nil, err
	}
	if b.tiered != nil {
		b.tiered.Start()
	}
	if cfg.supervisor != nil {
		cfg.supervisor.attach(b)
	}
	go b.stopAfterFault()
	return b, nil
}

// openPorts reads to which node the directories belong, and starts to accept connections.
func (b *Broker) openPorts(ctx context.Context) (err error) {
	if err := b.openSecurity(); err != nil {
		return err
	}
	if b.logins, err = login.Open(ctx, login.Config{
		Settings: b.settings,
		File:     b.cfg.LoginFile,
		Log:      b.log,
		Now:      b.cfg.Now,
	}); err != nil {
		return err
	}
	b.incarnation = b.logins.Incarnation()
	b.tasks.start(func() { b.logins.WarnOfExpiry(b.ctx) })
	if b.listeners, err = server.Listen(b.ctx, b.settings, b.cfg.ports.listen(b.cfg.Listen)); err != nil {
		return err
	}
	for _, l := range b.listeners {
		b.endpoints = append(b.endpoints, l.Endpoint)
	}
	if err := b.readDirs(); err != nil {
		return err
	}
	if b.dirs.HasMetadata() {
		if b.recovery, err = quorum.LoadRecovery(b.dirs.MetadataPath()); err != nil {
			return err
		}
	}
	b.acceptConnections()
	return nil
}

// startInCluster opens the data of a broker that accepts connections, finds or founds its cluster,
// and lets the broker serve clients.
func (b *Broker) startInCluster(unlimited context.Context) error {
	ctx, cancel := b.limitRegistration(unlimited)
	defer func() { cancel() }()
	founding, err := b.findClusterWithKafka(ctx)
	if err != nil {
		return err
	}
	if err := b.openReplicas(); err != nil {
		return err
	}
	if err := b.openKafka(ctx, founding); err != nil {
		return err
	}
	if err := b.openBranch(unlimited); err != nil {
		return err
	}
	if err := b.planRestore(); err != nil {
		return err
	}
	// Reading another cluster may have taken most of the time.
	if b.branched != nil || b.restored != nil || b.kafka != nil {
		cancel()
		ctx, cancel = b.limitRegistration(unlimited)
	}
	if err := b.planInitialState(founding); err != nil {
		return err
	}
	if err := b.startMetadata(ctx, founding); err != nil {
		return err
	}
	isBroker := b.settings.HasRole("broker")
	if isBroker {
		if err := b.registration.Start(ctx); err != nil {
			return err
		}
		b.reportOtherFolders(ctx)
	}
	unfinished, err := b.completeMetadata(ctx)
	if err != nil {
		return err
	}
	if err := b.completeKafka(ctx); err != nil {
		return err
	}
	b.saveRestored()
	b.branched.begin(b.node.Image(), b.log)
	b.startCoordinators(isBroker)
	if unfinished {
		if err := b.completeGroups(ctx); err != nil {
			return err
		}
	}
	b.quorum.AwaitVote(ctx)
	b.started.Store(true)
	b.serveClients(isBroker)
	return nil
}

// limitRegistration limits the time in which a broker registers with its cluster. As in Kafka, a
// controller waits for the others without a limit.
func (b *Broker) limitRegistration(ctx context.Context) (context.Context, context.CancelFunc) {
	end := func() {}
	if b.settings.HasRole("broker") {
		ms := b.settings.Int64("initial.broker.registration.timeout.ms")
		limit := time.Duration(ms) * time.Millisecond
		ctx, end = context.WithTimeoutCause(ctx, limit,
			fmt.Errorf("could not join a cluster within %v (initial.broker.registration.timeout.ms)", limit))
	}
	ctx, b.abortStart = context.WithCancelCause(ctx)
	abort := b.abortStart
	return ctx, func() {
		abort(nil)
		end()
	}
}

// newBroker returns a broker that has started nothing yet.
func newBroker(cfg Config) *Broker {
	b := &Broker{
		cfg:      cfg,
		loggers:  logging.New(cfg.Logger.Handler()),
		settings: cfg.Settings,
		closed:   make(chan struct{}),
	}
	b.log = b.loggers.Logger(logging.Broker)
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.failed, b.fail = context.WithCancelCause(context.Background())
	b.isr = registration.NewISRChanges(b.log,
		time.Duration(cfg.Settings.Int64("controller.socket.timeout.ms"))*time.Millisecond)
	b.placements = registration.NewPlacements()
	return b
}

// readDirs reads to which node and cluster the data directories belong.
func (b *Broker) readDirs() error {
	err := b.inspectDirs()
	if err == nil {
		err = b.findKafka()
	}
	if err != nil {
		return err
	}
	b.settings = b.dirs.Settings()
	if name := b.settings.String("emulate.version"); name != "" {
		if b.release, err = release.Find(name); err != nil {
			return fmt.Errorf("emulate.version: %w", err)
		}
	}
	b.clusterID = b.dirs.ClusterID()
	b.nodeID = b.settings.NodeID()
	return nil
}

func (b *Broker) inspectDirs() (err error) {
	b.dirs, err = datadir.Inspect(datadir.Config{
		Settings: b.settings,
		FS:       b.cfg.FS,
		NewID:    b.cfg.newUUID,
		HasSeeds: func() bool {
			return len(b.seeds()) > 0
		},
		Log:    b.log,
		WALLog: b.loggers.Logger(logging.WAL),
	})
	return err
}

// seeds returns the addresses of other nodes in the settings.
func (b *Broker) seeds() []string {
	return append(bootstrap.SeedsOf(b.ctx, b.settings, b.endpoints).Others,
		b.cfg.peers.otherAddresses(b)...)
}

// acceptConnections starts to accept connections. It answers other nodes at once. Clients wait
// until serveClients is called.
func (b *Broker) acceptConnections() {
	b.calls = rpc.New(rpc.Config{
		Settings:    b.settings,
		Endpoints:   b.endpoints,
		NodeID:      b.nodeID,
		Incarnation: b.incarnation,
		Dial:        b.logins.Nodes(b.cfg.Dial),
		Met:         b.logins.Remember,
		Log:         b.log,
		Authorizes: b.settings.String("authorizer.class.name") != "" &&
			!b.settings.IsSet("cluster.key"),
	})
	b.calls.SetGeneration(b.recovery.Generation)
	if b.clusterID != "" && b.dirs.HasMetadata() {
		// other nodes may already ask whether there is a cluster
		b.calls.SetCluster(b.clusterID, b.nodeID)
	}
	b.calls.SetEarlyHandlers(b.kafkaHandlers())
	var sharedTap *trace.Tap
	if b.cfg.peers != nil {
		sharedTap = &b.cfg.peers.tap
	}
	b.server = server.Start(server.Config{
		SharedTap: sharedTap,
		Settings:  b.settings,
		Listeners: b.listeners,
		Logins:    b.logins,
		Log:       b.log,
		Now:       b.cfg.Now,
		Spans:     b.cfg.Spans,
		Streams: server.Streams{
			OnControllers: slices.ContainsFunc(b.endpoints, func(l config.Listener) bool {
				return l.Controller
			}),
			Keyed:  b.settings.IsSet("cluster.key"),
			Prefix: stream.Prefix,
			Accept: b.calls.Accept,
			Deny:   b.calls.Deny,
		},
	})
}

// findCluster decides whether this node founds a cluster or belongs to one.
func (b *Broker) findCluster(ctx context.Context) (*bootstrap.Founding, error) {
	f, err := bootstrap.Find(ctx, bootstrap.Config{
		Settings:    b.settings,
		Endpoints:   b.endpoints,
		ClusterID:   b.clusterID,
		Incarnation: b.incarnation,
		HasMetadata: b.dirs.HasMetadata(),
		LostDisk:    b.dirs.LostDisk(),
		Calls:       b.calls,
		NewID:       b.cfg.newUUID,
		Log:         b.log,
		Now:         b.cfg.Now,
	})
	if err != nil {
		return nil, err
	}
	b.settings = f.Settings
	b.clusterID = f.ClusterID
	b.nodeID = f.Settings.NodeID()
	if f.Recovery != nil {
		b.recovery = *f.Recovery
		b.calls.SetGeneration(b.recovery.Generation)
	}
	b.calls.SetCluster(b.clusterID, b.nodeID)
	b.dirs.SetOwner(b.clusterID, b.nodeID)
	return f, nil
}

// Addr returns the bound address (host:port) of the first listener for clients.
func (b *Broker) Addr() string {
	for _, l := range b.listeners {
		if !l.Endpoint.Controller {
			return l.Addr().String()
		}
	}
	return ""
}

// NodeID returns node.id.
func (b *Broker) NodeID() int32 { return b.nodeID }

// ClusterID returns the id of the cluster that the broker belongs to.
func (b *Broker) ClusterID() string { return b.clusterID }

// Ready describes what was started:
//
//	broker 1 on PLAINTEXT://localhost:9092, cluster <id>, data ./data
func (b *Broker) Ready() string {
	var on []string
	kind := "broker"
	if !b.settings.HasRole(kind) {
		kind = "controller"
	}
	for _, e := range b.endpoints {
		if e.Controller == (kind == "broker") {
			continue
		}
		u := e.Name + "://" + net.JoinHostPort(e.AdvertisedHost, fmt.Sprint(e.AdvertisedPort))
		if len(on) == 0 || on[len(on)-1] != u {
			on = append(on, u)
		}
	}
	return fmt.Sprintf("%s %d on %s, cluster %s, data %s", kind, b.nodeID, strings.Join(on, ","),
		b.clusterID, strings.Join(b.settings.LogDirs(), ","))
}

// Close stops the broker. It disconnects the clients, and returns when all logs are synced. It may
// be called more than once.
func (b *Broker) Close() error {
	if s := b.cfg.supervisor; s != nil && s.cluster == nil {
		s.close()
		b = b.Current()
	}
	return b.shutDown()
}

// shutDown is Close for this Broker, not for one that has replaced it.
func (b *Broker) shutDown() error {
	b.closeOnce.Do(func() {
		b.closeErr = b.stop()
		close(b.closed)
	})
	<-b.closed
	return b.closeErr
}

// Wait returns when the broker has stopped: after Close, or because a data directory that it needs
// has failed. In the second case, the error is one line with the reason. A stop by the control API
// does not count.
func (b *Broker) Wait() error {
	for {
		select {
		case <-b.closed:
		case <-b.failed.Done():
			_ = b.Close() // its error follows from the fault, and stopAfterFault logs it
		}
		if err := context.Cause(b.failed); err != nil {
			return err
		}
		next := b.cfg.supervisor.awaitSuccessor(b)
		if next == nil {
			return b.closeErr
		}
		b = next
	}
}

// stopAfterFault stops the broker after a fatal fault.
func (b *Broker) stopAfterFault() {
	select {
	case <-b.closed:
		return
	case <-b.node.Done(): // the metadata could not be written
		if err := b.node.Err(); err != nil {
			b.fail(fmt.Errorf("metadata failure: %w", err))
		}
	case <-b.failed.Done():
	}
	select {
	case <-b.closed:
	case <-b.failed.Done():
		b.log.Error("stopping the broker", "error", context.Cause(b.failed).Error())
		if err := b.Close(); err != nil {
			b.log.Warn("error during shutdown", "error", err.Error())
		}
	}
}

// stop stops the parts that were started. Each part stops before the parts that it uses.
func (b *Broker) stop() error {
	var errs []error
	if b.registration != nil {
		b.registration.Stop()
	}
	for _, l := range b.listeners {
		l.Close()
	}
	b.cancel()
	b.tasks.stop()
	if b.txns != nil {
		b.endOffsets.Close()
		b.txns.Disconnect()
		b.shares.Disconnect()
		b.shareGroups.Disconnect()
	}
	if b.server != nil {
		b.server.Close()
	}
	if b.logins != nil {
		b.logins.Close()
	}
	b.isr.Close()
	if b.controller != nil {
		b.controller.Close()
	}
	if b.node != nil {
		errs = append(errs, b.node.Close())
	}
	if b.calls != nil {
		b.calls.CloseListeners() // gossip can still say goodbye with packets
	}
	if b.watcher != nil {
		b.watcher.Close()
	}
	if b.calls != nil {
		b.calls.Close()
	}
	if b.txns != nil {
		b.txns.Stop()
	}
	if b.groups != nil {
		b.groups.Stop()
	}
	if b.shares != nil {
		b.shareGroups.Close()
		b.shares.Stop()
	}
	if b.tiered != nil {
		b.tiered.Close()
	}
	if b.replicas != nil {
		err := b.replicas.Close()
		if err == nil && b.registration != nil && !b.hasCrashed.Load() {
			b.registration.MarkStopped()
		}
		errs = append(errs, err)
	}
	if b.tierFolder != nil {
		errs = append(errs, b.tierFolder.Close())
	}
	for _, d := range b.disks {
		d.Close()
	}
	errs = append(errs, b.branched.end(), b.kafka.Close())
	if b.dirs != nil {
		errs = append(errs, b.dirs.Close())
	}
	return errors.Join(errs...)
}

// tasks are goroutines that run until the broker stops.
type tasks struct {
	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup
}

// start runs f in a goroutine, unless the broker stops.
func (t *tasks) start(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.running.Go(f)
	}
}

// enter counts the caller's goroutine as a task, unless the broker stops. The caller must then call
// running.Done.
func (t *tasks) enter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.running.Add(1)
	}
	return !t.closed
}

// stop prevents new goroutines, and returns when all running ones have ended.
func (t *tasks) stop() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.running.Wait()
}
