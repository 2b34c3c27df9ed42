package coordinators

import (
	"slices"
	"sync/atomic"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/share"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/api"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/protocol"
	"weir/protocol/record"
)

// Shares runs the share coordinator of this broker. It also sends requests to the share
// coordinators of all brokers. It implements api.ShareState and the Store of package broker/internal/request/share.
type Shares struct {
	*coordinator.Runtime[*share.Machine]
	leadership leadership
	api        *api.Server
	image      atomic.Pointer[controller.Image]
	config     *share.Config
	brokers    *peer.Pool

	creatingTopic atomic.Bool // the internal topic
	updates       updates
}

// NewShares returns a share coordinator. It has no partitions until Apply is subscribed to the
// metadata. Disconnect closes the pool.
func NewShares(c Config, others *peer.Pool) *Shares {
	s := c.Settings
	x := &Shares{
		leadership: leadership{
			topic:    api.ShareTopic,
			nodeID:   c.NodeID,
			settings: s,
			log: &topicLog{
				replicas:  c.Replicas,
				loadBytes: c.loadBytes("share.coordinator.load.buffer.size"),
			},
		},
		api:     c.API,
		brokers: others,
		config: &share.Config{
			UpdatesPerSnapshot: int32(s.Int("share.coordinator.snapshot.update.records.per.snapshot")),
			ColdSnapshotMs:     s.Int64("share.coordinator.cold.partition.snapshot.interval.ms"),
			PruneMs:            s.Int64("share.coordinator.state.topic.prune.interval.ms"),
		},
	}
	if codec := record.Codec(s.Int("share.coordinator.state.topic.compression.codec")); codec.Valid() {
		x.leadership.log.codec = codec
	}
	x.image.Store(controller.NewImage())
	x.Runtime = coordinator.New(coordinator.Config[*share.Machine]{
		New: func(partition, _ int32) *share.Machine {
			m := share.New(x.config, x.numPartitions, partition)
			id := x.leadership.log.idOf(partition)
			m.UseLimit(limitOf(id, x.image.Load))
			if mayLackStates(x.image.Load(), id) {
				m.ExpectLostStates()
			}
			return m
		},
		Log:     x.leadership.log,
		Send:    x.deleteOldRecords,
		Logger:  c.Log.With("topic", api.ShareTopic),
		Now:     c.Now,
		Timeout: s.Duration("share.coordinator.write.timeout.ms"),
		Linger:  s.Duration("share.coordinator.append.linger.ms"),
	})
	x.leadership.runtime = x.Runtime
	c.Replicas.WatchRepairs(x.leadership.noteRepair)
	x.updates.updateAll = x.pruneMachines
	return x
}

// mayLackStates reports whether a partition of the share coordinator may be older than the groups that have initialized
// states in it: it has lost data, or was recovered. The groups' log counts too, because recovered metadata can lack the
// share coordinator's topic.
func mayLackStates(img *controller.Image, id partition.ID) bool {
	if len(img.Recovered(controller.PartitionID(id)).Ends) > 0 {
		return true
	}
	groups := img.Topic(offsetsTopic)
	isRecovery := func(e controller.RecoveredEnd) bool { return !e.IsLoss() }
	return groups != nil && slices.ContainsFunc(img.Recovered(controller.PartitionID{Topic: groups.ID}).Ends, isRecovery)
}

// Disconnect ends the requests to other brokers.
func (x *Shares) Disconnect() { x.brokers.Close() }

// Stop ends the coordinator, after the last image was published.
func (x *Shares) Stop() {
	x.Close()
	x.updates.finished.Wait()
}

// Apply handles a new metadata image. It is a raft.Subscriber.
func (x *Shares) Apply(_, img *controller.Image, d *controller.Delta) {
	x.image.Store(img)
	for _, id := range d.Brokers {
		if r := img.Broker(id); r == nil || r.Fenced {
			x.brokers.Forget(id)
		}
	}
	x.leadership.applyImage(img, d)
	if len(d.Deleted) > 0 {
		x.updates.request()
	}
}

// numPartitions is the metadata of the machines.
func (x *Shares) numPartitions(topic protocol.UUID) int32 {
	if t := x.image.Load().TopicByID(topic); t != nil {
		return int32(len(t.Partitions))
	}
	return 0
}

func (x *Shares) pruneMachines() {
	x.DoAll(func(m *share.Machine, now int64, _ coordinator.Token) coordinator.Effects {
		return m.TopicsDeleted(now)
	})
}

// deleteOldRecords deletes old records in the partitions that this broker leads. The other replicas
// delete them after their next fetch.
func (x *Shares) deleteOldRecords(q coordinator.Send, answered func(answer any, err error)) {
	if p, ok := q.Request.(share.Prune); ok {
		x.leadership.log.replicas.DeleteRecords(x.leadership.log.idOf(p.Partition), p.Offset)
	}
	answered(nil, nil)
}
