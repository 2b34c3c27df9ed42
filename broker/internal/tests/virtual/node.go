package virtual

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"weir/broker"
	"weir/broker/internal/tests/testdisk"
	"weir/controller/raft"
	"weir/internal/net/memnet"
	"weir/internal/sys/budget"
)

// node is a machine.
type node struct {
	ip      string
	disk    *testdisk.Disk
	badDisk atomic.Bool // the broker may exit because of it
	process *process    // nil while the node is stopped

	isExpendable bool     // the disk is a container's own, and not a named volume
	set          []string // more configs of this node
}

// process is a broker from a Start to the next Stop or crash.
//
// Goroutines cannot be killed. A crash instead takes the network and the files away from the broker,
// and only then closes it, so that its shutdown has no effect.
type process struct {
	id      int32
	sockets *memnet.Process
	budget  *budget.Budget
	broker  atomic.Pointer[broker.Broker] // nil while it starts
	crashed atomic.Bool
	advises atomic.Bool // its last exit has named weir cluster recover
	stop    context.CancelFunc
	exited  chan struct{}
}

// stopWithin limits a controlled shutdown. It is the grace period of systemd.
const stopWithin = 90 * time.Second

// Start starts those of the nodes that are stopped. It does not wait for them.
func (c *Cluster) Start(ids ...int32) {
	for _, id := range ids {
		n := c.node(id)
		if n.process != nil {
			continue
		}
		c.Logf("start node %d", id)
		p, cfg := c.newProcess(id)
		var ctx context.Context
		ctx, p.stop = context.WithCancel(context.Background())
		n.process, c.processes = p, append(c.processes, p)
		go c.supervise(ctx, n, p, cfg)
	}
}

func (c *Cluster) newProcess(id int32) (*process, broker.Config) {
	n := c.node(id)
	p := &process{id: id, sockets: c.network.Process(n.ip), exited: make(chan struct{})}
	p.budget = budget.New(c.options.Limits)
	files := n.disk.FS()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if slices.Contains(c.forbidden, address) {
			c.Errorf("node %d connects to %s", id, address)
		}
		conn, err := p.sockets.Dial(ctx, network, address)
		if err == nil && c.options.Controllers > 0 && c.options.Secure {
			conn = &tlsOnly{halfCloser: conn.(halfCloser), record: c.record, node: id}
		}
		return conn, err
	}
	return p, broker.Config{
		Settings: c.settings(id), Logger: c.logger(fmt.Sprint("node", id), p.crashed.Load),
		Dial: dial, Listen: p.sockets.Listen, ListenPacket: p.sockets.ListenPacket,
		FS: files, MetadataFS: files,
	}
}

// supervise restarts a broker that exits, as a service manager would. An exit fails the story unless
// the manual predicts it.
func (c *Cluster) supervise(ctx context.Context, n *node, p *process, cfg broker.Config) {
	defer close(p.exited)
	if !c.options.Rebootstraps {
		ctx = raft.WithWitness(ctx, witness{c, p})
	}
	for ctx.Err() == nil {
		badDisk := n.badDisk.Load()
		err := p.serve(ctx, cfg)
		p.advises.Store(strings.Contains(fmt.Sprint(err), "recover"))
		switch {
		case p.crashed.Load() || ctx.Err() != nil:
			return
		case badDisk || n.badDisk.Load() || strings.Contains(fmt.Sprint(err), "initial.broker.registration.timeout.ms"),
			p.advises.Load() && c.mayAdvise.Load():
			c.Logf("node %d has exited: %v", p.id, err)
		default:
			c.Errorf("node %d has exited: %v", p.id, err)
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Second):
		}
	}
}

func (p *process) serve(ctx context.Context, cfg broker.Config) error {
	b, err := broker.Start(budget.NewContext(ctx, p.budget), cfg)
	if err != nil {
		return err
	}
	p.broker.Store(b)
	defer p.broker.Store(nil)
	defer context.AfterFunc(ctx, func() { _ = b.Close() })() // Wait returns the error
	return b.Wait()
}

// Broker returns the broker of a node, or an error if it has not started.
func (c *Cluster) Broker(id int32) (*broker.Broker, error) {
	if p := c.node(id).process; p != nil {
		if b := p.broker.Load(); b != nil {
			return b, nil
		}
	}
	return nil, fmt.Errorf("node %d has not started", id)
}

// Stop shuts nodes down concurrently, as SIGTERM does, and returns how long that took.
func (c *Cluster) Stop(ids ...int32) time.Duration {
	c.Logf("stop nodes %v", ids)
	began := time.Now()
	var stopping []*process
	for _, id := range ids {
		if n := c.node(id); n.process != nil {
			n.process.stop()
			stopping, n.process = append(stopping, n.process), nil
		}
	}
	for _, p := range stopping {
		c.awaitExit(p)
	}
	return time.Since(began)
}

func (c *Cluster) awaitExit(p *process) {
	select {
	case <-p.exited:
	case <-time.After(stopWithin):
		c.Errorf("node %d has not stopped within %v", p.id, stopWithin)
	}
	p.sockets.Kill()
}

// Crash is how a node ends without closing its logs.
type Crash string

const (
	Kill         Crash = "SIGKILL"       // peers notice closed connections, and no data is lost
	PowerFailure Crash = "power failure" // the host goes silent, and loses unsynced data
)

// Crash crashes nodes at the same instant.
func (c *Cluster) Crash(how Crash, ids ...int32) {
	c.Logf("%s of nodes %v", how, ids)
	for _, id := range ids {
		if p := c.node(id).process; p != nil {
			p.disconnect(how)
		}
	}
	for _, id := range ids {
		n := c.node(id)
		c.Must(n.disk.Crash(how == PowerFailure))
		if n.process != nil {
			n.process.stop()
			n.process = nil
		}
	}
}

// CrashMidway crashes a running node just before the nth change of its files from now, or after a
// minute. Crash alone finds a broker only between its operations, because they take no virtual time.
// The actions run meanwhile.
func (c *Cluster) CrashMidway(how Crash, id int32, nth int, actions ...func()) {
	c.Logf("node %d will crash at file operation %d", id, nth)
	n, crashed := c.node(id), make(chan struct{})
	if p := n.process; p != nil {
		n.disk.CrashAfter(nth, how == PowerFailure, func() {
			p.disconnect(how)
			close(crashed)
		})
		for _, action := range actions {
			action()
		}
		select {
		case <-crashed:
		case <-time.After(time.Minute):
			n.disk.CrashAfter(0, false, nil)
		}
	}
	c.Crash(how, id)
}

func (p *process) disconnect(how Crash) {
	switch {
	case p.crashed.Swap(true):
	case how == PowerFailure:
		p.sockets.PowerOff()
	default:
		p.sockets.Kill()
	}
}

// stopped returns a node that must not be running.
func (c *Cluster) stopped(id int32) *node {
	if c.node(id).process != nil {
		c.Fatalf("node %d is running: stop it first", id)
	}
	return c.node(id)
}
