package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/broker/control"
	"weir/broker/datadir"
	"weir/broker/internal/node"
	"weir/broker/internal/node/supervisor"
	"weir/broker/internal/request/stale"
	"weir/broker/trace"
	"weir/config"
	"weir/internal/sys/syserr"
	"weir/wal/vfs"
)

// ClusterConfig is the configuration of all brokers of StartCluster.
type ClusterConfig struct {
	Config          // without Settings
	Dir    string   // broker n keeps its data in Dir/n
	Set    []string // settings of all brokers, key=value
	// Sources are further settings of all brokers. Set takes precedence over them.
	Sources []config.Source
	// SetOf returns additional settings for the broker with a node id. It may be nil.
	SetOf func(id int32) []string
}

// Cluster is several brokers in one process.
type Cluster struct {
	cfg        ClusterConfig
	handles    []*Broker // by node id, from 1; without a node before the first start
	supervisor supervision
	peers      node.Peers
	stale      stale.Tracker
	tap        trace.Tap // the requests to all brokers

	mu      sync.Mutex
	brokers []*Broker // like handles, but nil while stopped
}

// StartCluster runs brokers 1 to n as one cluster in this process, on free ports of 127.0.0.1. It
// returns when every broker serves clients and knows all others, and when the cluster can continue
// without any one of them. If an earlier call had the same Dir, the brokers keep their data.
func StartCluster(ctx context.Context, n int, cfg ClusterConfig) (*Cluster, error) {
	if n < 1 {
		return nil, fmt.Errorf("a cluster needs at least 1 broker, not %d", n)
	}
	c := &Cluster{cfg: cfg, brokers: make([]*Broker, n)}
	c.peers.Running, c.supervisor = c.running, supervisor.New(c.Wait)
	for range n {
		c.handles = append(c.handles, &Broker{cluster: c, supervisor: c.supervisor, tap: trace.Tap{Shared: &c.tap}})
	}
	// Brokers that had been a cluster need each other to start. If no broker has metadata, the
	// first founds a cluster. The others join.
	var old, more []int32
	for id := int32(1); id <= int32(n); id++ {
		if datadir.HoldsMetadata(vfs.OS, c.dirOf(id)) {
			old = append(old, id)
		} else {
			more = append(more, id)
		}
	}
	if len(old) == 0 {
		old = more[:1]
		more = more[1:]
	}
	c.peers.Starting.Store(n > 1)
	err := c.startBrokers(ctx, old)
	if err == nil {
		err = c.startBrokers(ctx, more)
	}
	if err == nil {
		err = c.Wait(ctx)
	}
	if err == nil {
		err = c.peers.CompleteStart(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// startBrokers starts brokers at the same time.
func (c *Cluster) startBrokers(ctx context.Context, ids []int32) error {
	errs := make([]error, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() { errs[i] = c.Restart(ctx, id) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// dirOf returns the data directory of a broker.
func (c *Cluster) dirOf(id int32) string { return filepath.Join(c.cfg.Dir, strconv.Itoa(int(id))) }

// Restart starts a stopped broker, at the same address for clients if its port is still free. If
// most brokers are stopped, it returns when enough of them have started again for a majority, so
// call it for all of them at the same time.
func (c *Cluster) Restart(ctx context.Context, id int32) error {
	if id < 1 || int(id) > len(c.brokers) {
		return fmt.Errorf("the cluster has brokers 1 to %d, and no broker %d", len(c.brokers), id)
	}
	b, port := c.handles[id-1], "0"
	if node.Of(b) != nil && b.Addr() != "" {
		_, port, _ = net.SplitHostPort(b.Addr())
	}
	err := c.startOnPort(ctx, id, port)
	if port != "0" && syserr.IsAddressInUse(err) {
		err = c.startOnPort(ctx, id, "0")
	}
	if err != nil {
		return fmt.Errorf("broker %d: %w", id, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.brokers[id-1] = b
	return nil
}

// startOnPort starts a broker on a port of 127.0.0.1, or on any free port if port is "0".
func (c *Cluster) startOnPort(ctx context.Context, id int32, port string) error {
	set := append([]string{
		"node.id=" + strconv.Itoa(int(id)), "listeners=PLAINTEXT://127.0.0.1:" + port,
		"log.dirs=" + c.dirOf(id),
	}, c.cfg.Set...)
	if c.cfg.SetOf != nil {
		set = append(set, c.cfg.SetOf(id)...)
	}
	if seeds := c.seeds(); seeds != "" {
		set = append(set, "cluster.join="+seeds)
	}
	source, err := config.FromSets(set)
	if err != nil {
		return err
	}
	cfg := c.cfg.Config
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default()).With("node.id", id)
	sources := append(slices.Clip(c.cfg.Sources), source)
	if cfg.Settings, _, err = config.Resolve(sources...); err != nil {
		return err
	}
	return c.handles[id-1].start(ctx, cfg)
}

// seeds returns the addresses at which other nodes reach the running brokers.
func (c *Cluster) seeds() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for _, b := range c.brokers {
		if b != nil {
			out = append(out, node.Of(b).Calls().Address())
		}
	}
	return strings.Join(out, ",")
}

// Wait returns when every running broker knows that all of them are in service, and when as many as
// possible are voters. The cluster can then continue without any one of them.
//
// Every running broker then also has the metadata that any of them had when Wait was called. So
// after a client has created a topic, Wait returns when all brokers know it.
func (c *Cluster) Wait(ctx context.Context) error {
	t := time.NewTicker(2 * time.Millisecond)
	defer t.Stop()
	running := node.Running(&c.peers)
	for _, b := range running {
		for !b.KnowsAll(running) {
			select {
			case <-t.C:
			case <-b.Context().Done():
				return fmt.Errorf("broker %d has stopped", b.ID())
			case <-ctx.Done():
				return fmt.Errorf("broker %d has not discovered all %d brokers yet: %w", b.ID(),
					len(running), ctx.Err())
			}
		}
	}
	return node.AwaitApplied(ctx, func() []*node.Node { return node.Running(&c.peers) })
}

// AwaitMetadata returns when every live node serves requests from the metadata that the controller has
// now, or from newer metadata. So after a client has created a topic, it returns when all brokers know it.
// Stopped and fenced brokers are not live. Unlike Wait, it waits for an election if most voters are
// running. If ctx ends first, the error names the nodes that lag.
func (c *Cluster) AwaitMetadata(ctx context.Context) error {
	return node.AwaitMetadata(ctx, func() []*node.Node { return node.Running(&c.peers) })
}

// running returns the brokers that have started, by node id.
func (c *Cluster) running() []node.Handle {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []node.Handle
	for _, b := range c.brokers {
		if b != nil {
			out = append(out, b)
		}
	}
	return out
}

// Broker returns the broker with an id, or nil if it is not running.
func (c *Cluster) Broker(id int32) *Broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	if id < 1 || int(id) > len(c.brokers) {
		return nil
	}
	return c.brokers[id-1]
}

// Control returns the control API of the brokers, or nil without control.enable.
func (c *Cluster) Control() *control.Control {
	if api := c.supervisor.Control(); len(api.Brokers()) > 0 {
		return api
	}
	return nil
}

// Addrs returns the addresses of the running brokers, for clients.
func (c *Cluster) Addrs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for _, b := range c.brokers {
		if b != nil {
			out = append(out, b.Addr())
		}
	}
	return out
}

// Stop closes one broker. The others continue.
func (c *Cluster) Stop(id int32) error {
	if b := c.markStopped(id); b != nil {
		return b.Close()
	}
	return nil
}

// markStopped returns the broker if it was running.
func (c *Cluster) markStopped(id int32) (b *Broker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if id >= 1 && int(id) <= len(c.brokers) {
		b, c.brokers[id-1] = c.brokers[id-1], nil
	}
	return b
}

// Close closes all brokers at once. They skip the controlled shutdown, as no broker is left to take
// their partitions.
func (c *Cluster) Close() error {
	c.supervisor.Close()
	for _, n := range node.Running(&c.peers) {
		n.Abandon()
	}
	errs := make([]error, len(c.brokers))
	var all sync.WaitGroup
	for i := range c.brokers {
		all.Go(func() { errs[i] = c.Stop(int32(i + 1)) })
	}
	all.Wait()
	for _, b := range c.handles { // ends Wait for those that the control API has stopped
		if node.Of(b) != nil {
			_ = b.Close() // the stop has returned the error
		}
	}
	return errors.Join(errs...)
}
