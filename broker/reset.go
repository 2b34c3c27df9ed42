package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/api"
	"weir/broker/bootstrap"
	"weir/broker/fixtures"
	"weir/broker/partition"
	"weir/broker/replica"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/slowlock"
	"weir/protocol"
)

// controllerPause is the pause between checks, while a reset waits for a new controller.
const controllerPause = time.Millisecond

// initialState is the state that a reset restores.
type initialState struct {
	mu       slowlock.Mutex // held during a reset
	dir      string         // the folder of the fixtures, or ""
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

// Reset resets the broker to the state after its first start, for example between two tests. It
// removes all topics, records, groups, transactions, users, access control entries, quotas and
// dynamic settings. Then it loads the folder in the setting fixtures again. A branch returns to the
// topics, records and offsets that it began with.
//
// Clients can stay connected. Consumers keep their partitions, and continue at the beginning of the
// logs. Group members whose connections are closed are removed. A group that still has members is
// kept, but loses its offsets. A transaction in progress is aborted, and its producer can begin
// another transaction. Faults of the control API are removed, and brokers that it has stopped start.
//
// A cluster can be reset if all its brokers run in this process, see [StartCluster].
func (b *Broker) Reset(ctx context.Context) error { return b.ResetWith(ctx, ResetOptions{}) }

// ResetOptions change what a reset removes. The zero value is what [Broker.Reset] does.
type ResetOptions struct {
	// AllMembers also removes the group members that are connected. Those that still run join again
	// after their next heartbeat.
	AllMembers bool
}

// ResetWith is [Broker.Reset] with options.
func (b *Broker) ResetWith(ctx context.Context, options ResetOptions) error {
	if s := b.cfg.supervisor; s != nil {
		s.resetting.Lock()
		defer s.resetting.Unlock()
		if err := s.prepareReset(ctx); err != nil {
			return fmt.Errorf("reset: %w", err)
		}
		b = b.Current()
	}
	all := b.cfg.peers.withBroker(b)
	for _, x := range all {
		x.initial.mu.Lock()
		defer x.initial.mu.Unlock()
	}
	if err := b.requireAllNodes(all); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	if b.kafka != nil {
		return errors.New("reset: this broker has taken over Apache Kafka's data and is not a test broker")
	}
	if err := b.dirs.BeginReset(); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	for _, x := range all {
		if err := x.txns.Reset(ctx); err != nil {
			return fmt.Errorf("reset: transactions: %w", err)
		}
	}
	if err := b.resetGroups(ctx, all, options); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	if err := b.initial.appendRecords(ctx, b.node.Image(), all); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	if err := b.completeGroups(ctx); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	return nil
}

// resetGroups restores the metadata, and removes the offsets and groups in all brokers.
func (b *Broker) resetGroups(ctx context.Context, all []*Broker, options ResetOptions) error {
	var resume []func()
	resumeAll := func() {
		for _, f := range resume {
			f()
		}
		resume = nil
	}
	defer resumeAll()
	for _, x := range all {
		x.api.BeginReset(x.branched.unchangedBelow)
		defer x.shareGroups.Pause()()
		resume = append(resume, x.groups.KeepOffsets())
	}
	if err := b.restoreMetadata(ctx, all, false); err != nil {
		return err
	}
	resumeAll()
	var connected func(group, member string) bool
	if !options.AllMembers {
		var servers []*api.Server
		for _, x := range all {
			servers = append(servers, x.api)
		}
		connected = api.ConnectedMembers(servers)
	}
	shareGroups := map[string]bool{}
	for _, x := range all {
		if err := x.groups.DropMembers(ctx, connected); err != nil {
			return err
		}
		if err := x.groups.Reset(ctx, shareGroups); err != nil {
			return err
		}
	}
	for _, x := range all {
		if err := x.shares.Reset(ctx, shareGroups); err != nil {
			return fmt.Errorf("share groups: %w", err)
		}
		x.api.Observer.Reset()
	}
	return nil
}

// requireAllNodes returns an error if the cluster of the broker has other nodes than these.
func (b *Broker) requireAllNodes(all []*Broker) error {
	n := len(b.node.Servers())
	if n > len(all) && b.cfg.peers != nil {
		return fmt.Errorf("only %d of the %d brokers are running, and the others would keep their "+
			"records", len(all), n)
	}
	if n > len(all) {
		return fmt.Errorf("this broker belongs to a cluster of %d nodes, and only a single "+
			"broker can do this", n)
	}
	if !b.settings.HasRole("broker") {
		return errors.New("this node is only a controller (process.roles)")
	}
	return nil
}

// planInitialState records that the first start has to load the fixtures, or to create the topics
// of the branch, before there is any metadata. If the process is killed meanwhile, the next start
// begins again.
func (b *Broker) planInitialState(founding *bootstrap.Founding) error {
	if b.initial.dir == "" && b.branched == nil && b.restored == nil ||
		b.dirs.HasMetadata() {
		return nil
	}
	if founding.How == raft.Alone {
		return b.dirs.BeginReset()
	}
	if b.restored != nil {
		return errors.New("remote.restore.cluster: the first broker must start alone; others can join it later")
	}
	if b.branched != nil {
		return errors.New("branch: a branch can have only one broker, but the configuration lists other nodes")
	}
	if b.cfg.peers == nil { // otherwise the first broker has loaded them
		b.log.Warn("not loading the fixtures: only a broker that bootstraps a new cluster alone loads them")
	}
	return nil
}

// completeMetadata completes the first start, or a reset that was interrupted. It creates all
// topics with their records. If unfinished is true, completeGroups has to do the rest.
func (b *Broker) completeMetadata(ctx context.Context) (unfinished bool, err error) {
	unfinished, err = b.dirs.ResetUnfinished()
	if err != nil {
		return false, err
	}
	if !unfinished {
		// other clusters have loaded no fixtures
		if b.cfg.peers != nil || b.requireAllNodes([]*Broker{b}) == nil {
			b.replicas.KeepInitialRecords(b.initial.recordEnds(b.node.Image()))
		}
		return false, nil
	}
	// the first start of an earlier version can leave this state
	if err := b.requireAllNodes([]*Broker{b}); err != nil {
		b.log.Warn("the fixtures were not loaded, or a reset was not completed", "reason", err.Error())
		return false, b.dirs.EndReset()
	}
	alone := []*Broker{b}
	if err := b.restoreMetadata(ctx, alone, true); err != nil {
		return true, err
	}
	return true, b.initial.appendRecords(ctx, b.node.Image(), alone)
}

// completeGroups stores the offsets of the groups in a branch, which completes the first start or a
// reset. The coordinators must be running.
func (b *Broker) completeGroups(ctx context.Context) error {
	if b.branched != nil {
		if err := b.api.RestoreOffsets(ctx, b.branched.offsets(b.node.Image())); err != nil {
			return err
		}
	}
	return b.dirs.EndReset()
}

// restoreMetadata removes all metadata, and creates the topics of the branch, and the topics, users
// and access control entries of the fixtures. It returns when all brokers have the new metadata. If
// the coordinators are running, they remove their own state.
func (b *Broker) restoreMetadata(ctx context.Context, all []*Broker, coordinators bool) error {
	formatted, err := readFormatRecords(b.dirs)
	if err != nil {
		return err
	}
	set := b.initial.fixtures
	requests := set.Requests
	if b.branched != nil {
		end, err := b.branched.beginReset()
		if err != nil {
			return err
		}
		defer end()
		requests = append(requests[:len(requests):len(requests)], b.branched.request())
	}
	if b.restored != nil {
		requests = append(requests[:len(requests):len(requests)], b.restored)
	}
	resp, offset, err := decide(ctx, all, &controller.ResetRequest{
		Then:         requests,
		Formatted:    formatted,
		Coordinators: coordinators,
	})
	if err != nil {
		return err
	}
	r := resp.(*controller.ResetResponse)
	if r.Code != protocol.None {
		return b.initial.refused(set.Places[r.Failed], r.Code, r.Message)
	}
	for _, x := range all {
		if err := x.node.WaitImage(ctx, offset); err != nil {
			return err
		}
	}
	if r.Branch != nil && coordinators { // the first start
		logLeftOut(b.log, r.Branch)
	}
	return nil
}

// decide submits a request to the active controller, which is one of the nodes.
func decide(ctx context.Context, all []*Broker, req kmsg.Request) (kmsg.Response, int64, error) {
	for {
		for _, x := range all {
			resp, offset, err := x.node.Decide(ctx, req)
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
	ctx context.Context, img *controller.Image, all []*Broker,
) error {
	var buf []byte // a copy, because the log changes the records
	leaders := map[int32]*replica.Manager{}
	ends := s.recordEnds(img)
	for _, b := range all {
		leaders[b.nodeID] = b.replicas
		b.replicas.KeepInitialRecords(ends)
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
