package coordinators

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	delivery "weir/broker/internal/request/share"
	"weir/broker/internal/request/share/inflight"
	"weir/config"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/protocol"
)

// ShareGroups connects the delivery of records to share groups with the metadata and the share
// coordinator.
type ShareGroups struct {
	*delivery.Manager
	static      *config.Static
	nodeID      int32
	image       atomic.Pointer[controller.Image]
	paused      atomic.Bool
	deadLetters *deadLetters
}

// NewShareGroups returns the delivery of records to share groups. letters connects to the leaders
// of dead-letter topics. Disconnect closes it.
func NewShareGroups(c Config, shares *Shares, letters *peer.Pool) *ShareGroups {
	g := &ShareGroups{static: c.Settings, nodeID: c.NodeID}
	g.image.Store(controller.NewImage())
	g.deadLetters = newDeadLetters(g, c, letters)
	g.Manager = delivery.New(delivery.Config{
		Replicas:    c.Replicas,
		Store:       shares,
		DeadLetters: g.deadLetters,
		LeaderEpoch: g.leaderEpoch,
		Group:       g.groupConfig,
		Memory:      c.Sessions,
		MaxSessions: c.Settings.Int("group.share.max.share.sessions"),
		Log:         c.Log,
		Now:         c.Now,
		WasReset:    func() bool { return g.image.Load().EpochFloor() > 0 },
	})
	return g
}

// Disconnect ends the copying of dead letters.
func (g *ShareGroups) Disconnect() { g.deadLetters.stop() }

// Apply handles a new metadata image. It is a raft.Subscriber.
func (g *ShareGroups) Apply(_, img *controller.Image, d *controller.Delta) {
	g.image.Store(img)
	for _, r := range d.Configs {
		if r.Type == controller.GroupConfig || r.Type == controller.BrokerConfig {
			g.SettingsChanged()
			break
		}
	}
	if d.Features {
		g.SettingsChanged()
	}
	if len(d.Deleted) > 0 || slices.ContainsFunc(d.Topics, hasNewLeader) {
		g.LeadersChanged()
	}
}

// hasNewLeader reports whether a partition of the topic has another leader or leader epoch.
func hasNewLeader(t controller.TopicDelta) bool {
	return slices.ContainsFunc(t.Partitions, func(id int32) bool {
		old := t.Old.Partition(id)
		now := t.Topic.Partition(id)
		return old != nil && now != nil &&
			(old.Leader != now.Leader || old.LeaderEpoch != now.LeaderEpoch)
	})
}

func (g *ShareGroups) leaderEpoch(id partition.ID) (int32, protocol.Code) {
	p := g.image.Load().TopicByID(id.Topic).Partition(id.Partition)
	switch {
	case g.paused.Load():
		return -1, protocol.NotLeaderOrFollower // the member tries again
	case p == nil:
		return -1, protocol.UnknownTopicOrPartition
	case p.Leader != g.nodeID:
		return -1, protocol.NotLeaderOrFollower
	}
	return p.LeaderEpoch, protocol.None
}

// groupConfig returns the settings of a group. If the group has a setting of its own, the broker's
// bounds limit it. Otherwise the broker's setting applies.
func (g *ShareGroups) groupConfig(id string) *delivery.GroupConfig {
	img := g.image.Load()
	l := img.Layers(g.static, g.nodeID)
	own := img.Config(controller.GroupConfig, id)
	number := func(name string) int64 {
		return groupSetting(&l, own, "share."+name, "group.share."+name)
	}
	text := func(name string) string {
		if v, ok := own[name]; ok {
			return strings.TrimSpace(v)
		}
		return config.Lookup(config.GroupScope, name).Default
	}
	c := &delivery.GroupConfig{Config: inflight.Config{
		MaxInFlight:   number("partition.max.record.locks"),
		MaxDeliveries: int16(number("delivery.count.limit")),
		LockMs:        number("record.lock.duration.ms"),
		Renew:         strings.EqualFold(text("share.renew.acknowledge.enable"), "true"),
		DeadLetters:   img.Feature(controller.ShareVersion) >= 2 && text(deadLetterTopic) != "",
	}}
	if strings.EqualFold(text("share.isolation.level"), "read_committed") {
		c.Isolation = partition.ReadCommitted
	}
	switch reset := strings.ToLower(text("share.auto.offset.reset")); {
	case reset == "earliest":
		c.ResetMs = earliestOffset
	case strings.HasPrefix(reset, "by_duration:"):
		ago, _ := config.ResetDuration(reset[len("by_duration:"):])
		c.ResetMs = ago.Milliseconds()
		c.ResetAgo = true
	default:
		c.ResetMs = latestOffset
	}
	return c
}

// groupSetting returns one setting of a group, by the same rules as groupConfig.
func groupSetting(l *config.Layers, own map[string]string, name, common string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(own[name]), 10, 32)
	if err != nil {
		return l.GroupTimerMs(common)
	}
	kind, rest, _ := strings.Cut(name, ".")
	return max(l.Int64("group."+kind+".min."+rest), min(n, l.Int64("group."+kind+".max."+rest)))
}

// LatestOffset implements api.ShareState.
func (x *Shares) LatestOffset(topic string, id int32, done func(offset int64, code protocol.Code)) {
	t := x.image.Load().Topic(topic)
	p := t.Partition(id)
	switch {
	case p == nil:
		done(-1, protocol.UnknownTopicOrPartition)
		return
	case p.Leader < 0:
		done(-1, protocol.LeaderNotAvailable)
		return
	case p.Leader == x.leadership.nodeID:
		result := x.leadership.log.replicas.ListOffset(partition.ID{Topic: t.ID, Partition: id},
			latestOffset,
			partition.ReadUncommitted, -1, true)
		done(result.Offset, result.Code)
		return
	}
	q := kmsg.NewPtrListOffsetsRequest()
	q.Version = 8
	q.ReplicaID = -1
	ask := kmsg.NewListOffsetsRequestTopicPartition()
	ask.Partition = id
	ask.Timestamp = latestOffset
	q.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic:      topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{ask},
	}}
	go func() { // it ends when the pool is closed
		ctx, cancel := context.WithTimeout(context.Background(), lagTimeout)
		defer cancel()
		resp, err := x.brokers.Request(ctx, p.Leader, q)
		response, ok := resp.(*kmsg.ListOffsetsResponse)
		if err != nil || !ok || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			done(-1, protocol.NotLeaderOrFollower)
			return
		}
		done(response.Topics[0].Partitions[0].Offset, protocol.Code(response.Topics[0].Partitions[0].ErrorCode))
	}()
}

// lagTimeout limits how long the lag of a group waits for the leader of a partition.
const lagTimeout = 10 * time.Second
