package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/request/api"
	"weir/broker/internal/request/coordinators"
	"weir/broker/internal/request/stale"
	"weir/controller"
	"weir/protocol"
)

// controllerPause is the pause between checks, while a reset waits for a new controller.
const controllerPause = time.Millisecond

// Reset implements broker.Broker.ResetWith for the running nodes. Only one reset may run at a time.
func (n *Node) Reset(ctx context.Context, allMembers bool) error {
	all := n.withPeers()
	if err := n.requireAllNodes(all); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	if why := n.storage.source.traits().whyNoResets; why != "" {
		return errors.New("reset: " + why)
	}
	if err := n.storage.dirs.BeginReset(); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	// A config such as message.max.bytes can keep the coordinators from aborting transactions.
	prepare := &controller.ResetRequest{OnlyBrokerConfigs: true, HighestSchemaID: n.highestSchemaID(all)}
	if _, err := n.resetMetadata(ctx, all, prepare); err != nil {
		return fmt.Errorf("reset: broker configs: %w", err)
	}
	for _, x := range all {
		if err := x.serving.txns.Reset(ctx); err != nil {
			return fmt.Errorf("reset: transactions: %w", err)
		}
	}
	if err := n.resetGroups(ctx, all, allMembers); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	if err := n.initial.appendRecords(ctx, n.cluster.raft.Image(), all); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	if err := n.completeGroups(ctx); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	return nil
}

// resetGroups restores the metadata, and removes the offsets and groups in all brokers.
func (n *Node) resetGroups(ctx context.Context, all []*Node, allMembers bool) error {
	var resume []func()
	resumeAll := func() {
		for _, f := range resume {
			f()
		}
		resume = nil
	}
	defer resumeAll()
	var done *stale.Reset // nil until the metadata has changed
	n.cfg.Stale.Begin()
	defer func() { n.cfg.Stale.End(done) }()
	old := n.describeOldLogs(all)
	for _, x := range all {
		defer x.serving.shareGroups.Pause()()
		resume = append(resume, x.serving.groups.KeepOffsets())
	}
	if err := n.restoreMetadata(ctx, all, false); err != nil {
		return err
	}
	done = n.describeNewLogs(old)
	resumeAll()
	var connected func(group, member string) bool // nil with allMembers
	if !allMembers {
		var servers []*api.Server
		for _, x := range all {
			servers = append(servers, x.serving.api)
		}
		connected = api.ConnectedMembers(servers)
	}
	done.At = n.serving.api.Now()
	done.FaultsSince = done.At.Add(-group.ReconnectMs * time.Millisecond)
	wasCut := func(groupID, member string) bool {
		return n.cfg.Stale.IsReconnecting(groupID, member, done.FaultsSince)
	}
	shareGroups := coordinators.SurvivingShares{}
	for _, x := range all {
		if err := x.serving.groups.DropMembers(ctx, connected, wasCut); err != nil {
			return err
		}
		if err := x.describeSurvivors(ctx, done); err != nil {
			return err
		}
		if err := x.serving.groups.Reset(ctx, shareGroups); err != nil {
			return err
		}
	}
	for _, x := range all {
		if err := x.serving.shares.Reset(ctx, shareGroups); err != nil {
			return fmt.Errorf("share groups: %w", err)
		}
		x.serving.api.Observer.Reset()
	}
	return nil
}

// keepPositions lets the next reset recognize the consumers whose connections this node is about to close.
func (n *Node) keepPositions() {
	if n.cfg.Stale.IsEnabled() && n.serving.api != nil {
		n.cfg.Stale.Stopping(n.serving.api.NodeID)
	}
}

// requireAllNodes returns an error if the cluster of the broker has other nodes than these.
func (n *Node) requireAllNodes(all []*Node) error {
	count := len(n.cluster.raft.Servers())
	if count > len(all) && n.cfg.Peers != nil {
		return fmt.Errorf("only %d of the %d brokers are running, and the others would keep their "+
			"records", len(all), count)
	}
	if count > len(all) {
		return fmt.Errorf("this broker belongs to a cluster of %d nodes, and only a single "+
			"broker can do this", count)
	}
	if !n.settings.HasRole("broker") {
		return errors.New("this node is only a controller (process.roles)")
	}
	return nil
}

// resetMetadata sets q.Formatted, and returns when all brokers have the request's changes.
func (n *Node) resetMetadata(ctx context.Context, all []*Node, q *controller.ResetRequest) (r *controller.ResetResponse, err error) {
	if q.Formatted, err = readFormatRecords(n.storage.dirs); err != nil {
		return nil, err
	}
	resp, offset, err := decide(ctx, all, q)
	if err != nil {
		return nil, err
	}
	for _, x := range all {
		if err := x.cluster.raft.WaitImage(ctx, offset); err != nil {
			return nil, err
		}
	}
	return resp.(*controller.ResetResponse), nil
}

// decide submits a request to the active controller, which is one of the nodes.
func decide(ctx context.Context, all []*Node, req kmsg.Request) (kmsg.Response, int64, error) {
	for {
		for _, x := range all {
			resp, offset, err := x.cluster.raft.Decide(ctx, req)
			if !errors.Is(err, protocol.NotController) {
				return resp, offset, err
			}
		}
		select { // until there is a new controller
		case <-time.After(controllerPause):
		case <-ctx.Done():
			return nil, 0, context.Cause(ctx)
		}
	}
}
