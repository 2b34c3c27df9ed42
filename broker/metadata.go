package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/bootstrap"
	"weir/broker/datadir"
	"weir/broker/forward"
	"weir/broker/liveness"
	"weir/broker/logging"
	"weir/broker/quorum"
	"weir/broker/registration"
	"weir/broker/rpc"
	"weir/broker/server"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/nodehealth"
)

// startMetadata starts this node's part of the metadata quorum, and waits until it has the metadata
// of the cluster. It also creates the parts that depend on the metadata.
func (b *Broker) startMetadata(ctx context.Context, founding *bootstrap.Founding) error {
	b.watcher = liveness.New(b.ctx, liveness.Config{
		Settings:      b.settings,
		NodeID:        b.nodeID,
		Incarnation:   b.incarnation,
		Calls:         b.calls,
		Seeds:         b.seeds,
		Addresses:     boundAddresses(b.listeners, b.calls.Listener()),
		Secured:       b.logins.Listener(b.calls.Listener()) != nil,
		ListenPacket:  b.cfg.ListenPacket,
		Go:            b.tasks.start,
		Log:           b.log,
		MembershipLog: b.loggers.Logger(logging.Membership),
	})
	node, err := b.startNode(founding)
	if err != nil {
		return err
	}
	b.node = node
	b.logins.SetMetadata(node.LastKnown)
	b.connectMetadata()
	if b.branched != nil { // before the replica manager, which asks it for older parts
		b.node.Subscribe(b.branched.apply)
	}
	if b.kafka != nil {
		b.node.Subscribe(b.kafka.Apply)
	}
	if b.tiered != nil {
		b.node.Subscribe(b.tiered.Apply)
	}
	if founding.How != raft.Alone || node.Rejoining() || len(node.Servers()) > 1 {
		b.startClusterParts()
	}
	if err := b.waitForMetadata(ctx); err != nil {
		return err
	}
	b.registration = registration.New(registration.Config{
		Settings:    b.settings,
		NodeID:      b.nodeID,
		ClusterID:   b.clusterID,
		Incarnation: b.incarnation,
		Endpoints:   b.endpoints,
		Controller:  b.controller,
		Node:        node,
		Replicas:    b.replicas,
		Dirs:        b.dirs,
		ISRChanges:  b.isr,
		Placements:  b.placements,
		Outdated:    b.outdated.Load,
		Sickness:    b.sickness,
		Log:         b.log,
	})
	return nil
}

// startNode starts this node's part of the metadata quorum.
func (b *Broker) startNode(founding *bootstrap.Founding) (*raft.Node, error) {
	dir := b.dirs.MetadataDir()
	formatted, err := foundingRecords(founding, b.dirs, b.kafka)
	if err != nil {
		return nil, err
	}
	if !b.dirs.HasMetadata() {
		if err := b.recovery.SaveFS(b.cfg.MetadataFS, b.dirs.MetadataPath()); err != nil {
			return nil, err
		}
	}
	settings := controller.ConfigOf(b.settings)
	settings.ContinuesKafka = b.kafka != nil
	node, err := raft.Start(raft.Config{
		Dir:       b.dirs.MetadataPath(),
		NodeID:    b.nodeID,
		ClusterID: b.clusterID,
		Settings:  settings,
		Streams:   b.calls.Raft,
		Found:     founding.How,
		Formatted: formatted,
		Voters:    founding.Voters,
		Since:     founding.Since,
		NewID:     b.cfg.newUUID().String(),
		Unsynced:  !b.settings.Bool("fsync.enable"),
		Disk:      b.disks.Of(dir),
		FS:        b.cfg.MetadataFS,
		AddressOf: b.watcher.HeardAt,
		OnServing: b.watcher.FenceGone,
		Logger:    b.loggers.Logger(logging.Controller),
		Now:       b.cfg.Now,
		Rand:      randomSource{b.cfg.Rand},
	})
	if errors.Is(err, raft.ErrTooNew) {
		return nil, fmt.Errorf("the data in %s was written by a newer version of Weir; this version cannot "+
			"read it and has not changed it: start the newer version again, or use an empty directory or "+
			"volume (%w)", dir, err)
	}
	if err != nil {
		return nil, err // it names the directory
	}
	return node, nil
}

// waitForMetadata waits until this node has the metadata of the cluster. It returns an error if the
// metadata belongs to another cluster, or if this version of Weir cannot serve its features.
func (b *Broker) waitForMetadata(ctx context.Context) error {
	dir := b.dirs.MetadataDir()
	if err := b.node.WaitImage(ctx, 0); err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		if errors.Is(err, quorum.ErrEnds) {
			return err
		}
		return fmt.Errorf("metadata in %s: no leader of the cluster was found%s: %w", dir,
			describeSearched(b.watcher.Seeds()), err)
	}
	img := b.node.Image()
	if b.clusterID != "" && img.ClusterID != b.clusterID {
		return fmt.Errorf("metadata in %s belongs to cluster %s, but this broker belongs to %s", dir,
			img.ClusterID, b.clusterID)
	}
	b.clusterID = img.ClusterID
	b.calls.SetCluster(b.clusterID, b.nodeID)
	b.dirs.SetOwner(b.clusterID, b.nodeID)
	if err := b.dirs.Claim(); err != nil {
		return err
	}
	if f, level, bad := img.TooNew(); bad {
		return fmt.Errorf("metadata in %s is from a newer version: feature %s is at level %d, but this "+
			"version supports %d to %d", dir, f.Name, level, f.Min, f.Max)
	}
	warnMinISR(b.log, b.settings, img)
	if b.tiered == nil && b.settings.HasRole("broker") {
		reportTieredTopics(b.log, img)
	}
	return b.noteFolder()
}

// readFormatRecords returns the records that kafka-storage has written, or nil.
func readFormatRecords(dirs *datadir.Dirs) ([]controller.Record, error) {
	batch, err := dirs.Bootstrap()
	if err != nil || batch == nil {
		return nil, err
	}
	_, records, err := controller.DecodeBatch(batch)
	return records, err
}

// connectMetadata creates the parts that work with the quorum, and starts to answer the calls of
// other nodes.
func (b *Broker) connectMetadata() {
	b.watcher.Follow(b.node)
	b.quorum = quorum.New(b.ctx, quorum.Config{
		Settings:    b.settings,
		Endpoints:   b.endpoints,
		NodeID:      b.nodeID,
		Incarnation: b.incarnation,
		Directory:   b.dirs.MetadataID(),
		Disks:       b.disks,
		Node:        b.node,
		Calls:       b.calls,
		Nodes:       b.watcher,
		Report:      b.nodeReport,
		Log:         b.log,
		Now:         b.cfg.Now,
		Closed: func() bool { // a reset restores a single broker
			unfinished, err := b.dirs.ResetUnfinished()
			return unfinished || err != nil
		},
		Single: func() string {
			if b.branched == nil {
				return ""
			}
			return "this broker is a branch of another cluster, and a branch can have only one broker"
		},
		Sick: func() bool {
			return slices.ContainsFunc(b.health().Dirs, func(d nodehealth.Dir) bool {
				return d.Path == b.dirs.MetadataDir() || d.Path == b.dirs.MetadataPath()
			})
		},
		Admitted: func() {
			b.startClusterParts()
			b.watcher.Added()
		},
		End: func(err error) {
			b.abortStart(err)
			b.fail(err)
		},
		Recovery:     b.recovery,
		MetadataFS:   b.cfg.MetadataFS,
		MetadataPath: b.dirs.MetadataPath(),
		Outdated:     func(outdated bool) { b.setOutdated(outdated) },
	})
	b.controller = forward.New(b.ctx, forward.Config{
		NodeID:  b.nodeID,
		Node:    b.node,
		Calls:   b.calls,
		Decide:  b.decideRequest,
		Decides: func(key int16) bool { return controller.Handles(key) || quorum.Decides(key) },
	})
	handlers := b.controller.Handlers()
	maps.Copy(handlers, b.quorum.Handlers())
	maps.Copy(handlers, b.kafkaHandlers())
	handlers[rpc.Repair] = b.offerBatches
	handlers[rpc.Findings] = b.exchangeFacts
	b.calls.SetHandlers(handlers)
}

// startClusterParts starts the parts that only a cluster of several nodes needs.
func (b *Broker) startClusterParts() {
	b.othersOnce.Do(func() {
		for _, d := range b.disks {
			d.ProbeWhileIdle()
		}
		b.watcher.Start()
		b.tasks.start(b.quorum.Attend)
		b.tasks.start(b.quorum.KeepVoters)
		b.tasks.start(b.quorum.WatchMetadata)
	})
}

// setOutdated ends or resumes the service for clients, because the metadata of this node is too old
// or current again. Meanwhile the broker is fenced, so that others lead its partitions.
func (b *Broker) setOutdated(outdated bool) {
	if outdated {
		b.log.Warn("this node is not receiving the cluster metadata; closing client connections so that " +
			"clients use other brokers")
	} else {
		b.log.Info("this node is receiving the cluster metadata again and serving clients")
	}
	b.outdated.Store(outdated)
	b.server.SetOutdated(outdated)
	b.placements.Wake()
}

// decideRequest passes a request to this node's controller. It returns the response, and the
// metadata offset at which the effects are visible.
func (b *Broker) decideRequest(ctx context.Context, req kmsg.Request) (kmsg.Response, int64, error) {
	if request, ok := req.(*kmsg.BrokerRegistrationRequest); ok {
		b.watcher.CheckPredecessor(ctx, request)
	}
	if quorum.Decides(req.Key()) {
		resp, err := b.quorum.Decide(ctx, req)
		return resp, b.node.Image().Offset, err
	}
	if request, ok := req.(*kmsg.UnregisterBrokerRequest); ok {
		return b.quorum.UnregisterBroker(ctx, request)
	}
	return b.node.Decide(ctx, req)
}

// boundAddresses returns the addresses that the listeners with a name were bound to.
func boundAddresses(listeners []*server.Listener, name string) []net.Addr {
	var out []net.Addr
	for _, l := range listeners {
		if l.Endpoint.Name == name {
			out = append(out, l.Addr())
		}
	}
	return out
}

// describeSearched lists the addresses where this node has looked for other nodes, for an error
// message.
func describeSearched(addresses []string) string {
	if len(addresses) == 0 {
		return ""
	}
	slices.Sort(addresses)
	return fmt.Sprintf(" at %s (if a node has moved, add its new address to cluster.join)",
		strings.Join(slices.Compact(addresses), ", "))
}

// warnMinISR logs that the cluster's min.insync.replicas overrides the broker's own setting.
func warnMinISR(log *slog.Logger, own *config.Static, img *controller.Image) {
	const name = "min.insync.replicas"
	if set, ok := img.Config(controller.BrokerConfig, "")[name]; ok && own.IsSet(name) &&
		own.String(name) != set {
		log.Warn("the cluster's "+name+" overrides the broker's", "cluster", set, "broker", own.String(name))
	}
}
