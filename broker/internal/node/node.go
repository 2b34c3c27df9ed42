package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"weir/broker/metrics"
	"weir/internal/audit"
	"weir/internal/slowlock"
)

// Node is one run of a broker, from its start to its stop. Its methods may be called by any goroutine.
type Node struct {
	*run
	storage *storage
	cluster *cluster
	serving *serving

	initial        initialState
	earlierScrapes metrics.Recent
	hasCrashed     atomic.Bool // see Crash
	closeOnce      slowlock.Once
	closed         chan struct{}
	closeErr       error
}

// newNode returns a node that has started nothing yet.
func newNode(cfg Config) *Node {
	n := &Node{run: newRun(cfg), closed: make(chan struct{})}
	n.storage = &storage{run: n.run}
	n.cluster = newCluster(n.storage)
	n.serving = &serving{run: n.run, storage: n.storage, cluster: n.cluster}
	return n
}

// Start starts a node and returns when it serves clients. ctx only limits the start.
func Start(ctx context.Context, cfg Config) (_ *Node, err error) {
	n := newNode(cfg)
	defer func() {
		if err != nil {
			n.fail(err)
			_ = n.stop() // the start's error says more
		}
	}()
	if err := n.initial.readFixtures(n.settings, n.cfg.Now(), n.log); err != nil {
		return nil, err
	}
	if err := n.openPorts(ctx); err != nil {
		return nil, err
	}
	if err := n.storage.dirs.CheckRollback(); err != nil {
		return nil, err
	}
	n.cfg.Peers.addAddress(n.settings.String("node.id"), n.cluster.calls.Address())
	if err := n.startInCluster(ctx); err != nil {
		return nil, n.cluster.lineage.Explain(ctx, n.cluster.explain(err))
	}
	if n.storage.tiered != nil {
		n.storage.tiered.Start()
	}
	n.serving.server.LogLimits()
	return n, nil
}

// openPorts reads to which node the directories belong, and starts to accept connections.
func (n *Node) openPorts(ctx context.Context) error {
	if err := n.serving.listen(ctx); err != nil {
		return err
	}
	if err := n.storage.readDirs(); err != nil {
		return err
	}
	if err := n.cluster.openCalls(n.serving.logins); err != nil {
		return err
	}
	n.cluster.openMeeting()
	n.serving.acceptConnections()
	return nil
}

// startInCluster opens the data of a broker that accepts connections, finds or founds its cluster,
// and lets the broker serve clients.
func (n *Node) startInCluster(unlimited context.Context) error {
	ctx, cancel := n.cluster.limitRegistration(unlimited)
	defer func() { cancel() }()
	founding, err := n.cluster.findClusterWithKafka(ctx)
	if err != nil {
		return err
	}
	n.cluster.attendMeeting()
	if err := n.storage.openReplicas(n.cluster.storageHooks(n.serving.server.CloseConnections)); err != nil {
		return err
	}
	n.storage.beginBucketCheck()
	if err := n.cluster.openKafka(ctx, founding); err != nil {
		return err
	}
	if err := n.storage.openBranch(unlimited); err != nil {
		return err
	}
	if err := n.storage.planRestore(); err != nil {
		return err
	}
	// Reading another cluster may have taken most of the time.
	if n.storage.branched != nil || n.storage.restored != nil || n.storage.kafka != nil {
		cancel()
		ctx, cancel = n.cluster.limitRegistration(unlimited)
	}
	if err := n.planInitialState(founding); err != nil {
		return err
	}
	if err := n.cluster.startMetadata(ctx, founding, clusterHooks{
		addresses:   boundAddresses(n.serving.listeners, n.cluster.calls.Listener()),
		setOutdated: n.serving.server.SetOutdated,
		report:      n.nodeReport,
		findings:    n.serving.exchangeFacts,
		outcomes:    n.serving.findOutcomes,
	}); err != nil {
		return err
	}
	isBroker := n.settings.HasRole("broker")
	if isBroker {
		if err := n.storage.awaitBucketCheck(ctx); err != nil {
			return err
		}
		if err := n.cluster.registration.Start(ctx); err != nil {
			return err
		}
		n.cluster.reportOtherFolders(ctx)
	}
	n.cluster.keepMarks()
	unfinished, err := n.completeMetadata(ctx)
	if err != nil {
		return err
	}
	if err := n.cluster.completeKafka(ctx); err != nil {
		return err
	}
	n.storage.saveRestored(n.cluster.raft.Image())
	n.storage.branched.begin(n.cluster.raft.Image(), n.log)
	n.serving.startCoordinators(isBroker)
	if unfinished {
		if err := n.completeGroups(ctx); err != nil {
			return err
		}
	}
	n.cluster.quorum.AwaitVote(ctx)
	if err := n.cluster.confirmMeeting(ctx); err != nil {
		return err
	}
	if err := n.Fault(); err != nil { // such as a rollback that the bucket has proved meanwhile
		return err
	}
	n.serving.serveClients(isBroker)
	return nil
}

// AwaitFault returns the first fatal fault, after which the caller must close the node. It returns nil
// if the node is closed without one.
func (n *Node) AwaitFault() error {
	select {
	case <-n.cluster.raft.Done(): // the node stops, or the metadata could not be written
		if err := n.cluster.raft.Err(); err != nil {
			n.fail(n.cluster.lineage.Explain(n.ctx, fmt.Errorf("metadata failure: %w", err)))
		}
	case <-n.closed:
	case <-n.failed.Done():
	}
	select {
	case <-n.closed:
	case <-n.failed.Done():
	}
	return n.Fault()
}

// Fault returns the first fatal fault so far, or nil.
func (n *Node) Fault() error { return context.Cause(n.failed) }

// Audit returns the audit trail of this run.
func (n *Node) Audit() *audit.Log { return n.audit }

// Abandon makes Close skip the controlled shutdown.
func (n *Node) Abandon() { n.cluster.registration.Abandon() }

// Crash disconnects the clients now, and keeps Close from recording a clean shutdown.
func (n *Node) Crash() {
	n.Abandon()
	n.hasCrashed.Store(true)
	n.serving.closeListeners()
	n.keepPositions()
	n.serving.server.CloseConnections()
}

// Close stops the node, and returns when all logs are synced. It may be called more than once.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		n.closeErr = n.stop()
		close(n.closed)
	})
	return n.closeErr
}

// stop stops what was started, each piece before those that it uses. That is not the reverse of the
// start: the controlled shutdown needs everything, and the coordinators outlast the metadata.
func (n *Node) stop() error {
	defer n.audit.Close()
	registration := n.cluster.registration
	if registration != nil {
		if n.cluster.lineage.HasEnded() { // no controller of this cluster is left to hand leaderships over
			registration.Abandon()
		}
		registration.Stop()
	}
	n.serving.closeListeners()
	n.keepPositions()
	n.end()
	n.serving.disconnect()
	metadataErr := errors.Join(n.cluster.rememberRollback(n.Fault()), n.cluster.close())
	n.serving.stopCoordinators()
	logsErr := n.storage.closeLogs()
	if logsErr == nil && registration != nil && !n.hasCrashed.Load() {
		registration.MarkStopped()
	}
	return errors.Join(metadataErr, logsErr, n.storage.closeDirs())
}
