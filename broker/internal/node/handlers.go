package node

import (
	"encoding/binary"
	"sync"

	"weir/broker/internal/request/api"
	"weir/broker/internal/request/coordinators"
	"weir/broker/internal/request/fetch"
	"weir/broker/internal/request/logging"
	"weir/broker/internal/request/telemetry"
	"weir/broker/metrics"
	"weir/controller"
	"weir/controller/raft"
	"weir/wal/vfs"
)

// startCoordinators starts the coordinators for groups, transactions and share groups.
//
// They start after the registration: this broker becomes the leader of its partitions
// again when it registers, and each election loads a coordinator's state.
func (sv *serving) startCoordinators(isBroker bool) {
	sv.api = sv.newAPI()
	c := coordinators.Config{
		Settings: sv.settings,
		NodeID:   sv.nodeID,
		Replicas: sv.storage.replicas,
		API:      sv.api,
		Sessions: sv.budget.Sessions,
		Observer: sv.api.Observer,
		Log:      sv.log,
		Now:      sv.cfg.Now,
	}
	others := sv.cluster.otherBrokers()
	sv.groups = coordinators.NewGroups(c)
	sv.endOffsets = others.Pool("metrics")
	sv.follower = sv.newFollower()
	sv.api.Source = sv.follower
	sv.txns = coordinators.NewTxns(c, others.Pool("markers"), others.Pool("verifications"))
	sv.shares = coordinators.NewShares(c, others.Pool("shares"))
	sv.groups.UseShares(sv.shares)
	sv.shareGroups = coordinators.NewShareGroups(c, sv.shares, others.Pool("dead-letters"))
	sv.api.Groups, sv.api.OffsetMarkers, sv.api.Rebalances = sv.groups, sv.groups, sv.groups.Rebalances
	sv.api.Shares = sv.shares
	sv.api.ShareGroups = sv.shareGroups.Manager
	sv.api.Txns, sv.api.TxnVerifier = sv.txns, sv.txns
	if isBroker {
		settler := coordinators.NewSettler(c, sv.groups, sv.txns, sv.askCoordinator)
		sv.api.HoldsTxn = settler.Holds
		sv.cluster.raft.Subscribe(settler.Apply)
		sv.cluster.raft.Subscribe(sv.groups.Apply)
		sv.cluster.raft.Subscribe(sv.txns.Apply)
		sv.cluster.raft.Subscribe(sv.shares.Apply)
		sv.cluster.raft.Subscribe(sv.shareGroups.Apply)
		sv.cluster.raft.Subscribe(sv.api.Telemetry.Apply)
		sv.cluster.raft.Subscribe(sv.follower.Apply)
		sv.tasks.start(func() { sv.follower.Run(sv.ctx) })
		sv.tasks.start(func() { settler.Run(sv.ctx) })
	}
	sv.cluster.raft.Subscribe(sv.api.Observer.Apply)
	sv.cluster.raft.Subscribe(sv.api.OnMetadataChanged)
	sv.tasks.start(func() { sv.api.Observer.Run(sv.ctx) })
	if sv.settings.Bool("group.remove.disconnected.members") {
		connections := func() func(group, member string) bool { return api.ConnectedMembers([]*api.Server{sv.api}) }
		sv.tasks.start(func() { sv.groups.RemoveDisconnected(sv.ctx, connections) })
	}
}

// stopCoordinators must be called when no metadata image arrives any more.
func (sv *serving) stopCoordinators() {
	if sv.txns != nil {
		sv.txns.Stop()
		sv.groups.Stop()
		sv.shareGroups.Close()
		sv.api.Sessions.Close()
		sv.shares.Stop()
	}
}

// serveClients lets the server answer clients.
func (sv *serving) serveClients(isBroker bool) {
	sv.started.Store(true)
	sv.changes = metrics.NewChanges(sv.nodeID, sv.cluster.raft.Serving)
	sv.cluster.raft.Subscribe(sv.changes.Apply)
	follow := sv.logins.Follow(sv.nodeID)
	follow(nil, sv.cluster.raft.Image(), controller.FullDelta(sv.cluster.raft.Image()))
	sv.cluster.raft.Subscribe(follow)
	sv.server.Serve(sv.api)
	sv.cluster.calls.Serve()
	sv.cluster.raft.Subscribe(sv.server.Apply)
	if isBroker && len(sv.cluster.raft.Servers()) > 1 {
		sv.cluster.raft.Subscribe(prepareProducerIDs(sv.api))
	}
}

// prepareProducerIDs returns a subscriber that requests the first block of producer ids as soon as
// any broker has one. A cluster without idempotent producers thus allocates none.
func prepareProducerIDs(s *api.Server) raft.Subscriber {
	var once sync.Once
	return func(_, img *controller.Image, _ *controller.Delta) {
		if img.NextProducerID() > 0 {
			once.Do(func() { s.PrepareProducerIDs() })
		}
	}
}

// newAPI returns what the request handlers use, without the coordinators, which use it themselves.
func (sv *serving) newAPI() *api.Server {
	newID := func() int32 {
		var r [4]byte
		sv.cfg.Rand(r[:])
		return int32(binary.LittleEndian.Uint32(r[:]))
	}
	sv.cfg.Stale.LimitMemory(sv.budget.Limits.Shared())
	s := &api.Server{
		NodeID:     sv.nodeID,
		Image:      sv.cluster.raft.Image,
		Config:     sv.settings,
		Authorizer: sv.authorizer,
		ClusterID:  sv.clusterID,
		Controller: sv.cluster.controller,
		Replicas:   sv.storage.replicas,
		Scrub:      sv.storage.replicas.Scrub,
		Budget:     sv.budget,
		ReadAt:     vfs.ReadAt,
		Clean:      sv.storage.replicas.CleanNow,
		Sessions: fetch.NewCacheWithin(sv.budget.Sessions,
			sv.settings.Int("max.incremental.fetch.session.cache.slots"),
			newID),
		FetchMaxBytes: int32(sv.settings.Int("fetch.max.bytes")),
		QuickTiming:   sv.settings.HasQuickTiming(),
		KafkaTiming:   sv.settings.Bool("internal.kafka.timing"),
		Telemetry: telemetry.New(telemetry.Config{
			MaxBytes: sv.settings.Int("telemetry.max.bytes"),
			Now:      sv.cfg.Now,
			NewID:    sv.cfg.newUUID,
			Log:      sv.log,
		}),
		Observer:       sv.newObserver(),
		Registry:       sv.cfg.SchemaRegistryReport,
		Stale:          sv.cfg.Stale,
		Now:            sv.cfg.Now,
		Log:            sv.loggers.Logger(logging.Requests),
		Audit:          sv.audit,
		Background:     sv.background,
		Loggers:        sv.loggers,
		Release:        sv.release,
		NewID:          sv.cfg.newUUID,
		CatchUp:        sv.cluster.catchUp,
		Controllers:    sv.cluster.quorum.Controllers,
		Survey:         sv.cluster.quorum.Survey,
		CheckListeners: sv.logins.Check,
		NodeUsers:      sv.logins.NodeUsers(),
		LoginUsers:     sv.cluster.quorum.ConfiguredUsers,
		Faults:         sv.cfg.Faults,
		LeaderID: func() int32 {
			if id, _, ok := sv.cluster.raft.Leader(); ok {
				return id
			}
			return -1
		},
		MayLackMetadata: func() bool { return sv.cluster.quorum.MayLackMetadata() },
	}
	connectSchemaRegistry(s, sv.settings, &sv.cfg, sv.log)
	s.OlderRecords = sv.storage.source.counter(s.Image)
	return s
}
