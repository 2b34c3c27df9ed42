package virtual

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"weir/broker"
)

// This file has the procedures of docs/operate/backup.md.

// Restore stops all nodes, and runs weir cluster recover --restore on one of them, with --standby on the others.
// It starts none. Check forgets the records that were written before.
func (c *Cluster) Restore(on int32, o broker.RecoveryOptions) (shown broker.Recovery, err error) {
	c.Stop(c.Nodes()...)
	clear(c.written)
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	others := c.Nodes(append(slices.Clone(o.Without), on)...)
	results := make(chan error)
	for _, id := range others {
		p, cfg := c.newProcess(id)
		go func() {
			err := cfg.Standby(ctx, broker.RecoveryOptions{NewCluster: o.NewCluster, SameAddresses: o.SameAddresses}, func(string) {})
			p.sockets.Kill()
			results <- err
		}()
	}
	p, cfg := c.newProcess(on)
	defer p.sockets.Kill()
	o.Restore = true
	if err = cfg.Recover(ctx, o, func(r broker.Recovery) error { shown = r; return nil }); err != nil {
		cancel()
	}
	for range others {
		if failure := <-results; !errors.Is(failure, context.Canceled) {
			err = errors.Join(err, failure)
		}
	}
	c.Logf("weir cluster recover --restore on node %d: %+v, error: %v", on, shown, err)
	return shown, err
}

// AllowRecoveryAdvice sets whether nodes may exit with the advice to run weir cluster recover.
func (c *Cluster) AllowRecoveryAdvice(allow bool) { c.mayAdvise.Store(allow) }

// AdviseRecovery returns the nodes whose last exit since Start has had that advice, and that have not started since.
func (c *Cluster) AdviseRecovery() []int32 {
	return slices.DeleteFunc(c.Nodes(), func(id int32) bool {
		p := c.node(id).process
		return p == nil || !p.advises.Load() || p.broker.Load() != nil
	})
}

// AwaitAdvice waits until AdviseRecovery returns exactly some nodes.
func (c *Cluster) AwaitAdvice(ids ...int32) {
	c.Await(InSyncWithin, fmt.Sprintf("nodes %v stop and name the command", ids), func(context.Context) error {
		if got := c.AdviseRecovery(); !slices.Equal(got, ids) {
			return fmt.Errorf("nodes %v do", got)
		}
		return nil
	})
}
