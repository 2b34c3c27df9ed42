package coordinators

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/api"
	"weir/config"
	"weir/controller"
	"weir/internal/report/grouphistory"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/protocol/record"
)

// offsetsTopic holds the state of the group coordinator.
const offsetsTopic = "__consumer_offsets"

// maxLoadBytes limits the memory of each load, even if offsets.load.buffer.size is higher.
const maxLoadBytes = 64 << 20

// Config has the settings and dependencies of the coordinators.
type Config struct {
	Settings *config.Static
	NodeID   int32
	Replicas *replica.Manager
	API      *api.Server
	Sessions *budget.Pool // the memory for share sessions; may be nil
	Observer Observer     // may be nil
	Log      *slog.Logger
	Now      func() time.Time
}

// Groups runs the group coordinator. It implements api.Groups and api.OffsetMarkers.
type Groups struct {
	*coordinator.Runtime[*group.Machine]
	leadership leadership
	errorCode  func(error) protocol.Code // the error code for a failed operation
	config     atomic.Pointer[group.Config]
	metadata   atomic.Pointer[groupMetadata]
	history    history

	shares    atomic.Pointer[Shares] // nil until UseShares
	updates   updates
	deletedMu sync.Mutex
	deleted   []group.DeletedTopic // deleted topics that the machines do not know about yet

	resetting atomic.Bool // topics are being deleted by a reset, which removes all offsets itself
}

// NewGroups returns a group coordinator. It has no partitions until Apply is subscribed to the
// metadata.
func NewGroups(c Config) *Groups {
	codec := record.Codec(c.Settings.Int("offsets.topic.compression.codec"))
	if !codec.Valid() {
		codec = record.Uncompressed
	}
	g := &Groups{
		leadership: leadership{
			topic:    offsetsTopic,
			nodeID:   c.NodeID,
			settings: c.Settings,
			log: &topicLog{
				replicas:  c.Replicas,
				codec:     codec,
				loadBytes: c.loadBytes("offsets.load.buffer.size"),
			},
		},
		errorCode: c.API.CoordinatorCode,
		history:   history{log: c.Log, observer: c.Observer},
	}
	img := controller.NewImage()
	g.metadata.Store(&groupMetadata{img})
	g.config.Store(g.machineConfig(img))
	g.Runtime = coordinator.New(coordinator.Config[*group.Machine]{
		New: func(partition, _ int32) *group.Machine {
			m := group.New(g.config.Load(), g.metadata.Load())
			m.UseLimit(limitOf(g.leadership.log.idOf(partition), func() *controller.Image { return g.metadata.Load().img }))
			m.UseLateLimit(func(topic protocol.UUID, partition, epoch int32, sinceMs int64) (int64, bool) {
				return g.metadata.Load().img.LateLimit(controller.PartitionID{Topic: topic, Partition: partition}, epoch, sinceMs)
			})
			return m
		},
		Log:     g.leadership.log,
		Changed: g.updateMachine,
		Send:    g.sendToShares,
		Logger:  c.Log.With("topic", offsetsTopic),
		Now:     c.Now,
		Timeout: c.Settings.Duration("offsets.commit.timeout.ms"),
		Linger:  c.Settings.Duration("group.coordinator.append.linger.ms"),
	})
	g.leadership.runtime = g.Runtime
	c.Replicas.WatchRepairs(g.leadership.noteRepair)
	g.updates.updateAll = g.updateMachines
	return g
}

// UseShares connects the group coordinator with the share coordinator.
func (g *Groups) UseShares(x *Shares) { g.shares.Store(x) }

// sendToShares sends the requests of the machines to the share coordinator.
func (g *Groups) sendToShares(q coordinator.Send, answered func(answer any, err error)) {
	if x := g.shares.Load(); x != nil {
		x.sendForGroups(q, answered)
		return
	}
	answered(nil, coordinator.ErrNotCoordinator)
}

// Do implements api.Groups. If new metadata is still being passed to the machines, the machine of
// this operation gets it first. Otherwise a client that has just created a topic could see its
// group start another epoch because of that topic.
func (g *Groups) Do(partition int32, op coordinator.Operation[*group.Machine], done coordinator.Done) {
	if g.updates.running.Load() {
		first := op
		op = func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
			m.MetadataChanged(now, g.metadata.Load())
			return first(m, now, t)
		}
	}
	g.Runtime.Do(partition, op, done)
}

// Rebalances returns the rebalances of a group that have ended on this broker, oldest first.
func (g *Groups) Rebalances(group string) []grouphistory.Rebalance { return g.history.of(group) }

// Stop ends the coordinator, after the last image was published.
func (g *Groups) Stop() {
	g.Close()
	g.updates.finished.Wait()
}

// Apply handles a new metadata image. It is a raft.Subscriber.
func (g *Groups) Apply(old, img *controller.Image, d *controller.Delta) {
	g.metadata.Store(&groupMetadata{img})
	settings := slices.ContainsFunc(d.Configs, func(r controller.Resource) bool {
		return r.Type == controller.GroupConfig || r.Type == controller.BrokerConfig
	})
	if settings {
		g.config.Store(g.machineConfig(img))
	}
	g.leadership.applyImage(img, d)
	if settings || concernsGroups(d) {
		if !g.resetting.Load() {
			g.deletedMu.Lock()
			for _, t := range d.Deleted {
				g.deleted = append(g.deleted, group.DeletedTopic{Name: t.Name, ID: t.ID})
			}
			g.deletedMu.Unlock()
		}
		g.updates.request()
	}
}

// concernsGroups reports whether a delta changes anything that assignments depend on: topics, the
// number of their partitions, and the racks of replicas.
func concernsGroups(d *controller.Delta) bool {
	if len(d.Deleted) > 0 || len(d.Brokers) > 0 {
		return true
	}
	for i := range d.Topics {
		t := &d.Topics[i]
		if t.Old == nil || len(t.Old.Partitions) != len(t.Topic.Partitions) {
			return true
		}
		for _, n := range t.Partitions {
			if !slices.Equal(t.Old.Partition(n).Replicas, t.Topic.Partition(n).Replicas) {
				return true
			}
		}
	}
	return false
}

// updateMachines is a round of updates.
func (g *Groups) updateMachines() {
	g.deletedMu.Lock()
	deleted := g.deleted
	g.deleted = nil
	g.deletedMu.Unlock()
	if len(deleted) > 0 {
		g.DoAll(func(m *group.Machine, now int64, _ coordinator.Token) coordinator.Effects {
			return m.DeleteTopicOffsets(now, deleted)
		})
	}
	cfg := g.config.Load()
	g.DoAll(func(m *group.Machine, now int64, _ coordinator.Token) coordinator.Effects {
		return m.SetConfig(now, cfg)
	})
	g.DoAll(g.updateMachine)
}

// updateMachine passes the newest metadata and settings to one machine.
func (g *Groups) updateMachine(m *group.Machine, now int64, _ coordinator.Token) coordinator.Effects {
	m.SetConfig(now, g.config.Load())
	return m.MetadataChanged(now, g.metadata.Load())
}

// machineConfig reads the settings of the machines.
func (g *Groups) machineConfig(img *controller.Image) *group.Config {
	l := img.Layers(g.leadership.settings, g.leadership.nodeID)
	number := func(name string) int32 { return int32(l.Int64(name)) }
	common := group.GroupConfig{
		ConsumerSessionMs:    number("group.consumer.session.timeout.ms"),
		ConsumerHeartbeatMs:  number("group.consumer.heartbeat.interval.ms"),
		ConsumerAssignmentMs: int32(l.GroupTimerMs("group.consumer.assignment.interval.ms")),
		ShareSessionMs:       number("group.share.session.timeout.ms"),
		ShareHeartbeatMs:     number("group.share.heartbeat.interval.ms"),
		ShareAssignmentMs:    int32(l.GroupTimerMs("group.share.assignment.interval.ms")),
		Streams:              streamsSettings(&l),
	}
	return &group.Config{
		MinSessionMs:            number("group.min.session.timeout.ms"),
		MaxSessionMs:            number("group.max.session.timeout.ms"),
		InitialRebalanceDelayMs: number("group.initial.rebalance.delay.ms"),
		SparesRegistry:          g.leadership.settings.Bool("internal.kafka.timing"),
		MaxSize:                 number("group.max.size"),
		OffsetMetadataMaxBytes:  number("offset.metadata.max.bytes"),
		OffsetsRetentionMs:      l.Int64("offsets.retention.minutes") * time.Minute.Milliseconds(),
		OffsetsRetentionCheckMs: l.Duration("offsets.retention.check.interval.ms").Milliseconds(),
		ConsumerMaxSize:         number("group.consumer.max.size"),
		ConsumerAssignors:       l.List("group.consumer.assignors"),
		ConsumerMigrationPolicy: strings.ToLower(l.String("group.consumer.migration.policy")),
		ConsumerRegexRefreshMs:  number("group.consumer.regex.refresh.interval.ms"),
		ConsumerRegexIsEager:    g.leadership.settings.HasQuickTiming(),
		ShareMaxSize:            number("group.share.max.size"),
		ShareRetryMs:            number("group.share.initialize.retry.interval.ms"),
		ShareAssignors:          l.List("group.share.assignors"),
		StreamsMaxSize:          number("group.streams.max.size"),
		StreamsDescriptions: l.String("group.streams.topology.description.plugin.class") ==
			config.InMemoryTopologies,
		History:       &g.history,
		MaxBatchBytes: func() int { return g.leadership.log.MaxBatchBytes(0) },
		Group: func(id string) group.GroupConfig {
			own := img.Config(controller.GroupConfig, id)
			if len(own) == 0 {
				return common
			}
			return applyGroupSettings(&l, own, common)
		},
	}
}

// Complete implements api.OffsetMarkers. The marker passes through the machine, so that the machine
// knows the marker's position among the records of the log.
func (g *Groups) Complete(partition int32, m api.TxnMarker, done func(protocol.Code)) {
	g.completeIf(nil, partition, m, done)
}

// completeIf is Complete with a condition, which may be nil. Nothing is appended between its check and the marker.
func (g *Groups) completeIf(holds func() bool, partition int32, m api.TxnMarker, done func(protocol.Code)) {
	op := func(_ *group.Machine, _ int64, t coordinator.Token) coordinator.Effects {
		code := g.leadership.log.replicas.CheckMarker(g.leadership.log.idOf(partition), m.ProducerID,
			m.ProducerEpoch, m.CoordinatorEpoch, m.Version)
		if holds != nil && !holds() {
			code = protocol.InvalidTxnState
		}
		fx := coordinator.Effects{Replies: []coordinator.Reply{{To: t, Response: code}}}
		if code == protocol.None {
			fx.Producer = &coordinator.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}
			fx.Marker = &coordinator.Marker{
				Commit:           m.Commit,
				CoordinatorEpoch: m.CoordinatorEpoch,
				Version:          m.Version,
			}
		}
		return fx
	}
	g.Do(partition, op, func(response any, err error) {
		code, ok := response.(protocol.Code)
		if err != nil || !ok {
			code = g.errorCode(err)
		}
		done(code)
	})
}

// applyGroupSettings applies a group's own settings to the common ones, within the broker's bounds.
func applyGroupSettings(
	l *config.Layers, own map[string]string, c group.GroupConfig,
) group.GroupConfig {
	for _, x := range []struct {
		name string
		to   *int32
	}{
		{"consumer.session.timeout.ms", &c.ConsumerSessionMs},
		{"consumer.heartbeat.interval.ms", &c.ConsumerHeartbeatMs},
		{"consumer.assignment.interval.ms", &c.ConsumerAssignmentMs},
		{"share.session.timeout.ms", &c.ShareSessionMs},
		{"share.heartbeat.interval.ms", &c.ShareHeartbeatMs},
		{"share.assignment.interval.ms", &c.ShareAssignmentMs},
	} {
		*x.to = int32(groupSetting(l, own, x.name, "group."+x.name))
	}
	applyStreamsSettings(l, own, &c.Streams)
	return c
}
