package broker

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"weir/broker/api"
	"weir/broker/coordinators"
	"weir/broker/fetch"
	"weir/broker/interbroker"
	"weir/broker/logging"
	"weir/broker/metrics"
	"weir/broker/partition"
	"weir/broker/remotelog"
	"weir/broker/replica"
	"weir/broker/telemetry"
	"weir/controller"
	"weir/controller/raft"
	"weir/protocol"
	"weir/wal/vfs"
)

// openReplicas opens the data directories and the logs in them.
func (b *Broker) openReplicas() error {
	if err := b.dirs.OpenMetadata(); err != nil {
		return err
	}
	err := b.openTieredStorage()
	if err != nil {
		return err
	}
	b.replicas, err = replica.Open(replica.Config{
		NodeID:        b.nodeID,
		Static:        b.settings,
		Dirs:          b.watchDisks(),
		FS:            b.cfg.FS,
		Log:           b.loggers.Logger(logging.Replicas),
		Now:           b.cfg.Now,
		OpenStore:     b.dirs.OpenStore,
		OnDirs:        b.dirsChanged,
		OnSteppedBack: b.server.CloseConnections,
		HealthChanged: b.placements.Wake,
		OnPlaced:      b.placements.Add,
		AlterISR:      b.isr.Propose,
		AskReplica:    b.askReplica,
		Dial:          b.otherBrokers().Leader,
		WasDeleted:    func(topic protocol.UUID) bool { return b.node.WasDeleted(topic) },
		Older: func(topic string, id partition.ID) remotelog.Part {
			if part := b.kafka.Part(id); part != nil {
				return part
			}
			if part := b.branched.olderPart(topic, id); part != nil || b.tiered == nil {
				return part
			}
			return b.tiered.Part(topic, id)
		},
	})
	if err != nil {
		return err
	}
	if b.tiered != nil {
		b.tiered.Connect(b.replicas)
	}
	return b.dirs.CheckMetadata()
}

// dirsChanged is called when a log directory has gone offline or come back. It reports the change
// to the controller at once.
func (b *Broker) dirsChanged() {
	if err := b.dirs.CheckFailed(b.replicas.Dirs(false)); err != nil {
		b.fail(err)
	}
	b.placements.Wake()
}

// otherBrokers connects to the other brokers.
func (b *Broker) otherBrokers() *interbroker.Brokers {
	out := &interbroker.Brokers{
		Settings: b.settings,
		NodeID:   b.nodeID,
		Image: func() *controller.Image {
			return b.node.Image()
		},
		Connect: b.logins.Brokers(b.cfg.Dial),
		Stop:    b.ctx,
	}
	for _, e := range b.endpoints {
		if e.InterBroker {
			out.Listener = e.Name
		}
	}
	return out
}

// startCoordinators starts the coordinators for groups, transactions and share groups.
//
// They start after the registration: this broker becomes the leader of its partitions
// again when it registers, and each election loads a coordinator's state.
func (b *Broker) startCoordinators(isBroker bool) {
	b.api = b.newAPI()
	c := coordinators.Config{
		Settings: b.settings,
		NodeID:   b.nodeID,
		Replicas: b.replicas,
		API:      b.api,
		Observer: b.api.Observer,
		Log:      b.log,
		Now:      b.cfg.Now,
	}
	others := b.otherBrokers()
	b.groups = coordinators.NewGroups(c)
	b.endOffsets = others.Pool("metrics")
	b.follower = b.newFollower()
	b.api.Source = b.follower
	b.txns = coordinators.NewTxns(c, others.Pool("markers"), others.Pool("verifications"))
	b.shares = coordinators.NewShares(c, others.Pool("shares"))
	b.groups.UseShares(b.shares)
	b.shareGroups = coordinators.NewShareGroups(c, b.shares, others.Pool("dead-letters"))
	b.api.Groups, b.api.OffsetMarkers, b.api.Rebalances = b.groups, b.groups, b.groups.Rebalances
	b.api.Shares = b.shares
	b.api.ShareGroups = b.shareGroups.Manager
	b.api.Txns, b.api.TxnVerifier = b.txns, b.txns
	if isBroker {
		b.node.Subscribe(b.groups.Apply)
		b.node.Subscribe(b.txns.Apply)
		b.node.Subscribe(b.shares.Apply)
		b.node.Subscribe(b.shareGroups.Apply)
		b.node.Subscribe(b.api.Telemetry.Apply)
		b.node.Subscribe(b.follower.Apply)
		b.tasks.start(func() { b.follower.Run(b.ctx) })
	}
	b.node.Subscribe(b.api.Observer.Apply)
	b.tasks.start(func() { b.api.Observer.Run(b.ctx) })
}

// serveClients lets the server answer clients.
func (b *Broker) serveClients(isBroker bool) {
	b.changes = metrics.NewChanges(b.nodeID, b.node.Serving)
	b.node.Subscribe(b.changes.Apply)
	follow := b.logins.Follow(b.nodeID)
	follow(nil, b.node.Image(), controller.FullDelta(b.node.Image()))
	b.node.Subscribe(follow)
	b.server.Serve(b.api)
	b.calls.Serve()
	b.node.Subscribe(b.server.Apply)
	if isBroker && len(b.node.Servers()) > 1 {
		b.node.Subscribe(prepareProducerIDs(b.api))
	}
}

// prepareProducerIDs returns a subscriber that requests the first block of producer ids as soon as
// any broker has one. The first producer of a cluster thus gets the id 0, as in Kafka.
func prepareProducerIDs(s *api.Server) raft.Subscriber {
	var once sync.Once
	return func(_, img *controller.Image, _ *controller.Delta) {
		if img.NextProducerID() > 0 {
			once.Do(func() { s.PrepareProducerIDs() })
		}
	}
}

// newAPI returns what the request handlers use, without the coordinators, which use it themselves.
func (b *Broker) newAPI() *api.Server {
	newID := func() int32 {
		var r [4]byte
		b.cfg.Rand(r[:])
		return int32(binary.LittleEndian.Uint32(r[:]))
	}
	s := &api.Server{
		NodeID:     b.nodeID,
		Image:      b.node.Image,
		Config:     b.settings,
		Authorizer: b.authorizer,
		ClusterID:  b.clusterID,
		Controller: b.controller,
		Replicas:   b.replicas,
		Scrub:      b.replicas.Scrub,
		ReadAt:     vfs.ReadAt,
		Clean:      b.replicas.CleanNow,
		Sessions: fetch.NewCache(b.settings.Int("max.incremental.fetch.session.cache.slots"),
			newID),
		FetchMaxBytes: int32(b.settings.Int("fetch.max.bytes")),
		Telemetry: telemetry.New(telemetry.Config{
			MaxBytes: b.settings.Int("telemetry.max.bytes"),
			Now:      b.cfg.Now,
			NewID:    b.cfg.newUUID,
			Log:      b.log,
		}),
		Observer:       b.newObserver(),
		Schemas:        openSchemaRegistry(b.settings, &b.cfg, b.log),
		Now:            b.cfg.Now,
		Log:            b.loggers.Logger(logging.Requests),
		Loggers:        b.loggers,
		Release:        b.release,
		NewID:          b.cfg.newUUID,
		CatchUp:        b.catchUp,
		Controllers:    b.quorum.Controllers,
		Survey:         b.quorum.Survey,
		CheckListeners: b.logins.Check,
		NodeUsers:      b.logins.NodeUsers(),
		LeaderID: func() int32 {
			if id, _, ok := b.node.Leader(); ok {
				return id
			}
			return -1
		},
	}
	if b.cfg.supervisor != nil {
		s.Faults = b.cfg.supervisor.faults
	}
	if b.branched != nil {
		s.OlderRecords = b.branched.olderRecords
	}
	if b.kafka != nil {
		s.OlderRecords = b.countKafkaRecords
	}
	return s
}

// maxCatchUp is the maximum time that a request waits for newer metadata. Nodes get new metadata a
// few milliseconds after the controller has answered.
const maxCatchUp = 50 * time.Millisecond

// catchUp waits until enough returns true for the newest image, and reports whether that has
// happened. In a cluster of one node, it does not wait, because there is no newer image.
func (b *Broker) catchUp(enough func(img *controller.Image) bool) bool {
	if len(b.node.Servers()) == 1 {
		return false
	}
	ctx, cancel := context.WithTimeout(b.ctx, b.cfg.catchUp)
	defer cancel()
	for {
		img := b.node.Image()
		if enough(img) {
			return true
		}
		if b.node.WaitImage(ctx, img.Offset+1) != nil {
			return false
		}
	}
}
