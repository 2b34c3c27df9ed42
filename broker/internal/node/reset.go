package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/api"
	"weir/broker/coordinators"
	"weir/broker/fixtures"
	"weir/broker/partition"
	"weir/broker/replica"
	"weir/broker/stale"
	"weir/config"
	"weir/controller"
	"weir/coordinator/group"
	"weir/protocol"
)

// controllerPause is the pause between checks, while a reset waits for a new controller.
const controllerPause = time.Millisecond

// initialState is the state that a reset restores.
type initialState struct {
	dir      string // the folder of the fixtures, or ""
	fixtures *fixtures.Set
}

// readFixtures reads the folder of fixtures, so that a mistake in it is found before anything else
// happens.
func (s *initialState) readFixtures(settings *config.Static, now time.Time, log *slog.Logger) error {
	s.fixtures = &fixtures.Set{}
	if s.dir = settings.String("fixtures"); s.dir == "" {
		return nil
	}
	set, err := fixtures.Read(os.DirFS(s.dir), fixtures.Defaults{
		Partitions: int32(settings.Int("num.partitions")),
		NowMs:      now.UnixMilli(),
	})
	if err != nil {
		return fmt.Errorf("fixtures in %s: %w", s.dir, err)
	}
	s.fixtures = set
	for _, warning := range set.Warnings {
		log.Warn("a fixture record may be wrong", "fixtures", s.dir, "reason", warning)
	}
	if set.ACLs && settings.String("authorizer.class.name") == "" {
		log.Warn("the fixtures contain ACLs, but they are not enforced: authorizer.class.name is "+
			"not set", "fixtures", s.dir)
	}
	return nil
}

// refused returns the error for a line of the fixtures that the broker has refused.
func (s *initialState) refused(place string, code protocol.Code, message string) error {
	if message == "" {
		message = code.Error()
	}
	return fmt.Errorf("fixtures in %s: %s: %s", s.dir, place, message)
}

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
	if _, err := n.resetMetadata(ctx, all, &controller.ResetRequest{OnlyBrokerConfigs: true}); err != nil {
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

// completeMetadata completes the first start, or a reset that was interrupted. It creates all
// topics with their records. If unfinished is true, completeGroups has to do the rest.
func (n *Node) completeMetadata(ctx context.Context) (unfinished bool, err error) {
	unfinished, err = n.storage.dirs.ResetUnfinished()
	if err != nil {
		return false, err
	}
	if !unfinished {
		// other clusters have loaded no fixtures
		if n.cfg.Peers != nil || n.requireAllNodes([]*Node{n}) == nil {
			n.storage.replicas.KeepInitialRecords(n.initial.recordEnds(n.cluster.raft.Image()))
		}
		return false, nil
	}
	// the first start of an earlier version can leave this state
	if err := n.requireAllNodes([]*Node{n}); err != nil {
		n.log.Warn("the fixtures were not loaded, or a reset was not completed", "reason", err.Error())
		return false, n.storage.dirs.EndReset()
	}
	alone := []*Node{n}
	if err := n.restoreMetadata(ctx, alone, true); err != nil {
		return true, err
	}
	return true, n.initial.appendRecords(ctx, n.cluster.raft.Image(), alone)
}

// completeGroups stores the offsets of the source's groups, which completes the first start or a
// reset. The coordinators must be running.
func (n *Node) completeGroups(ctx context.Context) error {
	if err := n.storage.source.restoreOffsets(ctx, n.serving.api); err != nil {
		return err
	}
	return n.storage.dirs.EndReset()
}

// restoreMetadata removes all metadata, and creates the topics of the source, and the topics, users
// and access control entries of the fixtures. It returns when all brokers have the new metadata. If
// the coordinators are running, they remove their own state.
func (n *Node) restoreMetadata(ctx context.Context, all []*Node, coordinators bool) error {
	set := n.initial.fixtures
	topics, end, err := n.storage.source.beginReset()
	if err != nil {
		return err
	}
	defer end()
	r, err := n.resetMetadata(ctx, all, &controller.ResetRequest{Then: slices.Concat(set.Requests, topics), Coordinators: coordinators})
	if err != nil {
		return err
	}
	if r.Code != protocol.None {
		return n.initial.refused(set.Places[r.Failed], r.Code, r.Message)
	}
	if r.Branch != nil && coordinators { // the first start
		logLeftOut(n.log, r.Branch)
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

// recordEnds returns the offset after the records of the fixtures for each partition that has some.
func (s *initialState) recordEnds(img *controller.Image) map[partition.ID]int64 {
	ends := map[partition.ID]int64{}
	for i := range s.fixtures.Batches {
		batch := &s.fixtures.Batches[i]
		if topic := img.Topic(batch.Topic); topic != nil {
			ends[partition.ID{Topic: topic.ID, Partition: batch.Partition}] += batch.Count()
		}
	}
	return ends
}

// appendRecords appends the records of the fixtures to the partitions of these brokers.
func (s *initialState) appendRecords(
	ctx context.Context, img *controller.Image, all []*Node,
) error {
	var buf []byte // a copy, because the log changes the records
	leaders := map[int32]*replica.Manager{}
	ends := s.recordEnds(img)
	for _, b := range all {
		leaders[b.nodeID] = b.storage.replicas
		b.storage.replicas.KeepInitialRecords(ends)
	}
	for i := range s.fixtures.Batches {
		batch := &s.fixtures.Batches[i]
		buf = append(buf[:0], batch.Records...)
		topic := img.Topic(batch.Topic)
		var res partition.AppendResult
		leaders[topic.Partitions[batch.Partition].Leader].Append(
			partition.ID{Topic: topic.ID, Partition: batch.Partition},
			&partition.AppendRequest{Version: 12, Acks: 1, Records: buf}, &res)
		if res.Ack != nil {
			select {
			case <-res.Ack.Done():
				res.Code = res.Ack.Code()
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		if res.Code != protocol.None {
			return s.refused(batch.Place, res.Code, res.Message)
		}
	}
	return nil
}
