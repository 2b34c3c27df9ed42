package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"weir/broker/metrics"
	"weir/internal/report/audit"
	"weir/internal/sys/slowlock"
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
	n.storage = newStorage(n.run)
	n.cluster = newCluster(n.storage)
	n.serving = &serving{run: n.run, storage: n.storage, cluster: n.cluster}
	return n
}

// openPorts reads to which node the directories belong, and starts to accept connections.
func (n *Node) openPorts(ctx context.Context) error {
	if err := n.serving.listen(ctx); err != nil {
		return err
	}
	if err := n.storage.discardUnconfirmed(); err != nil {
		return err
	}
	if err := n.storage.readDirs(); err != nil {
		return err
	}
	if err := n.cluster.openCalls(n.serving.logins); err != nil {
		return err
	}
	n.cluster.openZooKeeper()
	n.serving.acceptConnections()
	if n.storage.starts {
		n.serving.serveHealthChecks()
	}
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
	defer n.storage.guard.Close()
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
	err := errors.Join(metadataErr, logsErr, n.storage.closeDirs())
	return cmp.Or(n.storage.guard.Err(), err)
}
