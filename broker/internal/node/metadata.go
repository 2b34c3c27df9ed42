package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/datadir"
	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/cluster/forward"
	"weir/broker/internal/cluster/liveness"
	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/registration"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/logging"
	"weir/broker/internal/request/server"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/controller/succession"
	"weir/internal/report/nodehealth"
	"weir/internal/sys/steady"
	"weir/internal/text/remedy"
	"weir/protocol"
)

// startMetadata starts this node's part of the metadata quorum, and waits until it has the metadata
// of the cluster. It also creates the parts that depend on the metadata.
func (cl *cluster) startMetadata(ctx context.Context, discovered *bootstrap.Founding, first []controller.Record, hooks clusterHooks) error {
	cl.hooks = hooks
	cl.watcher = liveness.New(cl.ctx, liveness.Config{
		Settings:      cl.settings,
		NodeID:        cl.nodeID,
		Incarnation:   cl.incarnation,
		Calls:         cl.calls,
		Seeds:         cl.seeds,
		Addresses:     hooks.addresses,
		Secured:       cl.logins.Listener(cl.calls.Listener()) != nil,
		ListenPacket:  cl.cfg.ListenPacket,
		Go:            cl.tasks.start,
		Log:           cl.log,
		MembershipLog: cl.loggers.Logger(logging.Membership),
	})
	cl.useStoredListeners()
	node, err := cl.startNode(discovered, first)
	if _, wentBack := errors.AsType[*controller.RollbackError](err); wentBack {
		if recovered, failure := cl.recoverAlone(ctx); failure != nil {
			return fmt.Errorf("%w; the automatic recovery failed: %w", err, failure)
		} else if recovered {
			node, err = cl.startNode(discovered, first)
		}
	}
	if err != nil {
		return err
	}
	cl.raft = node
	cl.hasRaft.Store(true)
	if known := node.LastKnown(); cl.clusterID == "" && len(known.Brokers()) > 0 {
		// meta.properties is lost. Without a cluster id, the other nodes would reject this one's streams.
		// The id is committed, because brokers register only after that.
		cl.calls.SetCluster(known.ClusterID, cl.nodeID)
	}
	cl.tasks.start(func() { cl.abortWithMetadata(ctx) })
	cl.logins.SetMetadata(node.LastKnown)
	cl.connectMetadata()
	cl.logins.SetListenerKinds(cl.listenerAt)
	cl.raft.Subscribe(cl.probeNewBrokers)
	cl.raft.Subscribe(cl.storage.source.apply)
	cl.raft.Subscribe(cl.storage.tiered.Apply)
	if discovered.How != raft.Alone || node.Rejoining() || len(node.Servers()) > 1 {
		cl.startClusterParts()
	}
	if err := cl.waitForMetadata(ctx); err != nil {
		return err
	}
	cl.registration = registration.New(registration.Config{
		Settings:    cl.settings,
		NodeID:      cl.nodeID,
		ClusterID:   cl.clusterID,
		Incarnation: cl.incarnation,
		Endpoints:   cl.endpoints,
		Controller:  cl.controller,
		Node:        node,
		Replicas:    cl.storage.replicas,
		Dirs:        cl.storage.dirs,
		ISRChanges:  cl.isr,
		Placements:  cl.placements,
		Outdated:    cl.outdated.Load,
		Prober:      cl.prober,
		Deadline:    cl.deadline,
		CheckImage: func(img *controller.Image) error {
			if err := cl.checkMarks(img); err != nil {
				return err
			}
			return cl.recordStorage(ctx, img)
		},
		Sickness: cl.storage.sickness,
		Log:      cl.log,
	})
	return nil
}

// startNode starts this node's part of the metadata quorum.
func (cl *cluster) startNode(discovered *bootstrap.Founding, first []controller.Record) (*raft.Node, error) {
	dir := cl.storage.dirs.MetadataDir()
	if !cl.storage.dirs.HasMetadata() {
		if err := cl.recovery.Save(cl.cfg.MetadataFS, cl.storage.dirs.MetadataPath()); err != nil {
			return nil, err
		}
	}
	settings := controller.ConfigOf(cl.settings)
	settings.ContinuesKafka = cl.storage.source.traits().isKafka
	node, err := raft.Start(raft.Config{
		ScrubInterval: cl.settings.Duration("log.scrub.interval.ms"),

		Dir:       cl.storage.dirs.MetadataPath(),
		NodeID:    cl.nodeID,
		ClusterID: cl.clusterID,
		Settings:  settings,
		Streams:   cl.calls.Raft,
		Found:     discovered.How,
		Formatted: first,
		Voters:    discovered.Voters,
		Since:     discovered.Since,
		NewID:     cl.cfg.newUUID().String(),
		Unsynced:  !cl.settings.Bool("fsync.enable"),
		Disk:      cl.storage.disks.Of(dir),
		FS:        cl.cfg.MetadataFS,
		AddressOf: cl.currentAddress,
		Marks:     cl.marks.Get,
		AskPeers:  cl.askPeers,
		AskVoters: cl.askVoters,
		Witness:   cl.cfg.Witness,
		OnServing: cl.watcher.FenceGone,
		Logger:    cl.loggers.Logger(logging.Controller),
		Now:       cl.cfg.Now,
		Rand:      randomSource{cl.cfg.Rand},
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

func (cl *cluster) askVoters(ctx context.Context, ids []int32) []succession.Voter {
	if !cl.hasQuorum.Load() {
		return nil // Raft's timeouts elect the next controller
	}
	return cl.quorum.AskVoters(ctx, ids)
}

// waitForMetadata waits until this node has the metadata of the cluster. It returns an error if the
// metadata belongs to another cluster, or if this version of Weir cannot serve its features.
func (cl *cluster) waitForMetadata(ctx context.Context) error {
	dir := cl.storage.dirs.MetadataDir()
	cl.reportVoters(ctx)
	if err := cl.raft.WaitImage(ctx, 0); err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		if errors.Is(err, quorum.ErrEnds) {
			return err
		}
		if c := cl.compareVoters(); c.lacksMajority && (errors.Is(err, errRegistrationTimeout) || errors.Is(ctx.Err(), context.DeadlineExceeded)) {
			return fmt.Errorf("no leader of the cluster was found: %w: %w", err, c.refusal())
		}
		return fmt.Errorf("metadata in %s: no leader of the cluster was found%s: %w", dir,
			describeSearched(cl.watcher.Seeds()), err)
	}
	img := cl.raft.Image()
	if cl.clusterID != "" && img.ClusterID != cl.clusterID {
		return remedy.With(fmt.Errorf("metadata in %s belongs to cluster %s, but this broker belongs to %s: give all nodes the "+
			"same cluster.id, and empty this node's directories, which deletes its records", dir, img.ClusterID, cl.clusterID),
			remedy.Empty{When: "After you have given all nodes the same CLUSTER_ID"})
	}
	cl.clusterID = img.ClusterID
	cl.calls.SetCluster(cl.clusterID, cl.nodeID)
	cl.storage.dirs.SetOwner(cl.clusterID, cl.nodeID)
	if err := cl.storage.dirs.Claim(); err != nil {
		return err
	}
	if f, level, bad := img.TooNew(); bad {
		return remedy.With(fmt.Errorf("metadata in %s is from a newer version: feature %s is at level %d, but this "+
			"version supports %d to %d: start the newer version again", dir, f.Name, level, f.Min, f.Max), remedy.ForNewerData...)
	}
	if err := cl.checkKeptData(); err != nil {
		return err
	}
	cl.reportLostData()
	warnMinISR(cl.log, cl.settings, img)
	cl.storage.reportTieredTopics(img)
	return cl.storage.noteFolder()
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
func (cl *cluster) connectMetadata() {
	cl.watcher.Follow(cl.raft)
	cl.quorum = quorum.New(cl.ctx, quorum.Config{
		Settings:    cl.settings,
		Endpoints:   cl.endpoints,
		NodeID:      cl.nodeID,
		Incarnation: cl.incarnation,
		Directory:   cl.storage.dirs.MetadataID(),
		Disks:       cl.storage.disks,
		Node:        cl.raft,
		Calls:       cl.calls,
		Nodes:       cl.watcher,
		Report:      cl.hooks.report,
		Users:       cl.logins.ConfiguredUsers,
		Log:         cl.log,
		Now:         cl.cfg.Now,
		Closed: func() bool { // a reset restores a single broker, unless CompleteStart follows
			unfinished, err := cl.storage.dirs.ResetUnfinished()
			return unfinished && !cl.cfg.Peers.isStarting() || err != nil
		},
		Single: func() string { return cl.storage.source.traits().whyAlone },
		Sick: func() bool {
			return slices.ContainsFunc(cl.storage.health().Dirs, func(d nodehealth.Dir) bool {
				return d.Path == cl.storage.dirs.MetadataDir() || d.Path == cl.storage.dirs.MetadataPath()
			})
		},
		Admitted: func() {
			cl.startClusterParts()
			cl.watcher.Added()
		},
		End:          cl.endRun,
		Lineage:      cl.lineage,
		Marks:        &cl.marks,
		Remains:      cl.readRemains,
		BriefRemains: cl.readBriefRemains,
		Recovery:     cl.recovery,
		MetadataFS:   cl.cfg.MetadataFS,
		MetadataPath: cl.storage.dirs.MetadataPath(),
		Outdated:     func(outdated bool) { cl.setOutdated(outdated) },
	})
	cl.hasQuorum.Store(true)
	cl.controller = forward.New(cl.ctx, forward.Config{
		NodeID:  cl.nodeID,
		Node:    cl.raft,
		Calls:   cl.calls,
		Decide:  cl.decideRequest,
		Decides: func(key int16) bool { return controller.Handles(key) || quorum.Decides(key) },
	})
	handlers := cl.controller.Handlers()
	maps.Copy(handlers, cl.quorum.Handlers())
	maps.Copy(handlers, cl.kafkaHandlers())
	handlers[rpc.Repair] = cl.storage.offerBatches
	handlers[rpc.Findings] = cl.hooks.findings
	handlers[rpc.Outcomes] = cl.hooks.outcomes
	handlers[rpc.Status] = cl.lineage.Handler(handlers[rpc.Status])
	cl.attachLineage()
	cl.calls.SetHandlers(handlers)
}

// startClusterParts starts the parts that only a cluster of several nodes needs.
func (cl *cluster) startClusterParts() {
	cl.othersOnce.Do(func() {
		for _, d := range cl.storage.disks {
			d.ProbeWhileIdle()
		}
		cl.watcher.Start()
		cl.tasks.start(cl.quorum.Attend)
		cl.tasks.start(cl.quorum.KeepVoters)
		cl.tasks.start(cl.quorum.WatchMetadata)
		cl.tasks.start(cl.quorum.ProbeNodes)
		cl.tasks.start(func() { cl.lineage.Run(cl.ctx) })
		cl.tasks.start(func() { cl.prober.Run(cl.ctx) })
	})
}

// probeNewBrokers wakes the prober once an image with changed brokers is published. Elections wait for
// its results.
func (cl *cluster) probeNewBrokers(_, img *controller.Image, d *controller.Delta) {
	if len(d.Brokers) > 0 && len(img.Brokers()) > 1 {
		cl.tasks.start(func() {
			if cl.raft.WaitImage(cl.ctx, img.Offset) == nil {
				cl.prober.Wake()
			}
		})
	}
}

// setOutdated ends or resumes the service for clients, because the metadata of this node is too old
// or current again. Meanwhile the broker is fenced, so that others lead its partitions.
func (cl *cluster) setOutdated(outdated bool) {
	if outdated {
		cl.log.Warn("this node is not receiving the cluster metadata; closing client connections so that " +
			"clients use other brokers")
	} else {
		cl.log.Info("this node is receiving the cluster metadata again and serving clients")
	}
	cl.outdated.Store(outdated)
	cl.hooks.setOutdated(outdated)
	cl.placements.Wake()
}

// decideRequest passes a request to this node's controller. It returns the response, and the
// metadata offset at which the effects are visible.
func (cl *cluster) decideRequest(ctx context.Context, req kmsg.Request) (kmsg.Response, int64, error) {
	if request, ok := req.(*kmsg.BrokerRegistrationRequest); ok {
		return cl.decideRegistration(ctx, request)
	}
	if quorum.Decides(req.Key()) {
		resp, err := cl.quorum.Decide(ctx, req)
		return resp, cl.raft.Image().Offset, err
	}
	if request, ok := req.(*kmsg.UnregisterBrokerRequest); ok {
		return cl.quorum.UnregisterBroker(ctx, request)
	}
	return cl.raft.Decide(ctx, req)
}

// decideRegistration delays the rejection of a broker whose release does not fit. That broker then exits, and only the
// response to its concurrent request to join names the reason and the remedy.
func (cl *cluster) decideRegistration(ctx context.Context, req *kmsg.BrokerRegistrationRequest) (kmsg.Response, int64, error) {
	cl.watcher.CheckPredecessor(ctx, req)
	resp, offset, err := cl.raft.Decide(ctx, req)
	if r, ok := resp.(*kmsg.BrokerRegistrationResponse); ok && protocol.Code(r.ErrorCode) == protocol.UnsupportedVersion {
		_ = steady.Sleep(ctx, time.Second) // the response holds even if the context ends
	}
	return resp, offset, err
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
	return fmt.Sprintf(" at %s (most voters must run; if a node has moved, add its new address to cluster.join)",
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
