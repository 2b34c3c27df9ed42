package broker

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/node"
	"weir/broker/internal/node/dirguard"
	"weir/broker/internal/node/supervisor"
	"weir/broker/internal/request/stale"
	"weir/broker/trace"
	"weir/controller/raft"
	"weir/internal/sys/budget"
	"weir/internal/sys/syserr"
)

// Broker is a handle for a broker. It stays valid when the control API or Cluster.Restart restarts the
// broker, and describes the last run while the broker is stopped. Its methods may be called by any
// goroutine.
type Broker struct {
	// No field or method of an exported type leads to node.Node, not even a private one: each importer
	// would compile the node's generic types again. internal/repo/lint checks this.
	slot
	cluster    *Cluster    // nil for a single broker
	supervisor supervision // has the broker only with control.enable
	ports      pinnedPorts
	tap        trace.Tap
	stale      stale.Tracker // unused in a Cluster

	mu  sync.Mutex // held while the node is replaced, and for the fields below
	end *ending
	// stopRejoin cancels a rejoin that is in progress, and waits for it. It is nil if there is none.
	stopRejoin func()
}

// ending is the result of Wait. Runs share it until one of them is closed or fails.
type ending struct {
	hasBegun bool // guarded by Broker.mu
	once     sync.Once
	done     chan struct{}
	err      error // valid after done
}

type slot = node.Slot

// Start starts a broker and returns when it serves clients. The error is one line that says what is
// wrong and where. ctx only limits the start. To stop the broker, call Close.
func Start(ctx context.Context, cfg Config) (*Broker, error) {
	cfg.budget, cfg.witness = budget.FromContext(ctx), raft.WitnessOf(ctx)
	cfg.setDefaults() // once, for all runs
	b := &Broker{supervisor: supervisor.New(nil)}
	if err := b.start(ctx, cfg); err != nil {
		return nil, err
	}
	return b, nil
}

// start begins a run. The previous one has stopped.
func (b *Broker) start(ctx context.Context, cfg Config) error { return b.startAfter(ctx, cfg, nil) }

// startAfter is start after a run that has left its cluster, unless next is nil.
func (b *Broker) startAfter(ctx context.Context, cfg Config, next *lineage.Rejoin) error {
	c := nodeConfig(cfg)
	c.Rejoin = next
	c.Tap, c.Stale = &b.tap, &b.stale
	if b.cluster != nil {
		c.Peers, c.Stale = &b.cluster.peers, &b.cluster.stale
	}
	if c.Settings.Bool("reset.enable") || c.Settings.Bool("control.enable") {
		c.Stale.Enable()
	}
	if c.Settings.Bool("control.enable") {
		c.Faults, c.Listen = b.supervisor.Faults(), b.ports.listen(c.Listen)
	}
	n, err := node.Start(ctx, c)
	if errors.As(err, &next) {
		return b.startAfter(ctx, cfg, next)
	}
	if err != nil {
		return syserr.ExplainDenied(err)
	}
	b.mu.Lock()
	node.Store(&b.slot, n)
	b.stopRejoin = nil
	if b.end == nil || b.end.hasBegun {
		b.end = &ending{done: make(chan struct{})}
	}
	b.mu.Unlock()
	if b.isSupervised() {
		b.supervisor.Attach(supervised{b, cfg})
	}
	go closeAfterFault(b, n, cfg)
	return nil
}

func closeAfterFault(b *Broker, n *node.Node, cfg Config) {
	fault := n.AwaitFault()
	if next, ok := errors.AsType[*lineage.Rejoin](fault); ok {
		fault = rejoin(b, n, cfg, next)
	}
	if fault == nil {
		return
	}
	n.Log().Error("stopping the broker", "error", fault.Error())
	if err := b.close(n, fault); err != nil {
		n.Log().Warn("error during shutdown", "error", err.Error())
	}
}

// rejoin replaces a run that has left its cluster. The process stays, because a container may have no restart policy.
func rejoin(b *Broker, n *node.Node, cfg Config, next *lineage.Rejoin) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan struct{})
	defer close(done)
	b.mu.Lock()
	if b.end.hasBegun || node.Of(b) != n {
		b.mu.Unlock()
		return nil
	}
	b.stopRejoin = func() { cancel(); <-done }
	b.mu.Unlock()
	if err := n.Close(); errors.Is(err, dirguard.ErrReplaced) {
		return err // the rejoin does not apply to that directory
	} else if err != nil {
		n.Log().Warn("error during shutdown", "error", err.Error())
	}
	err := b.startAfter(ctx, cfg, next)
	if err == nil {
		n.Log().Info("serving clients again as " + b.Ready())
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopRejoin = nil; ctx.Err() != nil {
		return nil
	}
	return err
}

// Close stops the broker. It disconnects the clients, and returns when all logs are synced. It may
// be called more than once.
func (b *Broker) Close() error { return b.close(nil, nil) }

// close ends Wait, with the fault of failed unless that is nil. A restart may have replaced that node
// already. A single broker ends all the same, but in a Cluster the new run continues.
func (b *Broker) close(failed node.Instance, fault error) error {
	if b.cluster == nil {
		b.supervisor.Close()
	}
	b.mu.Lock()
	for stop := b.stopRejoin; stop != nil && failed == nil; stop = b.stopRejoin {
		b.mu.Unlock()
		stop()
		b.mu.Lock()
	}
	n, end := node.Of(b), b.end
	if b.cluster != nil && failed != nil && failed != n {
		b.mu.Unlock()
		return nil
	}
	end.hasBegun = true
	b.mu.Unlock()
	err := n.Close()
	end.once.Do(func() {
		if _, hasLeft := errors.AsType[*lineage.Rejoin](n.Fault()); !hasLeft {
			fault = cmp.Or(fault, n.Fault())
		}
		end.err = cmp.Or(fault, err)
		close(end.done)
	})
	return err
}

// Wait returns when the broker has stopped: after Close, or because a data directory that it needs
// has failed. In the second case, the error is one line with the reason. A stop by the control API
// does not count. After Cluster.Restart, a new call waits for the new run.
func (b *Broker) Wait() error {
	b.mu.Lock()
	end := b.end
	b.mu.Unlock()
	<-end.done
	return end.err
}

// Addr returns the bound address (host:port) of the first listener for clients.
func (b *Broker) Addr() string { return node.Of(b).Addr() }

// NodeID returns node.id.
func (b *Broker) NodeID() int32 { return node.InstanceOf(b).ID() }

// ClusterID returns the id of the cluster that the broker belongs to.
func (b *Broker) ClusterID() string { return node.InstanceOf(b).ClusterID() }

// Ready describes what was started:
//
//	broker 1 on PLAINTEXT://localhost:9092, cluster <id>, data ./data
func (b *Broker) Ready() string { return node.Of(b).Ready() }
