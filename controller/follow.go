package controller

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
)

// FollowVersion is the feature of clusters with topics that follow another cluster. The first of them finalizes it.
const FollowVersion = "weir.follow.version"

// FollowedTopic is a topic that follows the topic of another cluster, with what it has there.
type FollowedTopic struct {
	Name       string
	ID         protocol.UUID // zero if it has none
	Partitions int
	// Replicas is the replication factor. In a cluster with fewer brokers, the topic gets a replica
	// on each of them.
	Replicas int
	Epoch    int32 // the highest leader epoch of a partition, or -1
	Settings map[string]string
}

// followedEpoch stands for FollowedTopic.Epoch among the settings in a request.
const followedEpoch = "branch.epoch"

// FollowRequest returns the request that creates topics which follow another cluster. Brokers send
// it for themselves: it is a CreateTopics request with settings that clients cannot use. The limits
// for requests of clients do not apply.
func FollowRequest(topics []FollowedTopic) *kmsg.CreateTopicsRequest {
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Version = q.MaxVersion()
	for i := range topics {
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic = topics[i].Name
		t.NumPartitions = int32(topics[i].Partitions)
		t.ReplicationFactor = int16(topics[i].Replicas)
		set := maps.Clone(topics[i].Settings)
		if set == nil {
			set = map[string]string{}
		}
		set[config.FollowState] = config.Following
		set[config.FollowedID] = topics[i].ID.String()
		set[followedEpoch] = decimal(topics[i].Epoch)
		for _, name := range slices.Sorted(maps.Keys(set)) {
			value := set[name]
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
		q.Topics = append(q.Topics, t)
	}
	return q
}

// followedTopics returns the topics in a FollowRequest, and nothing for another request.
func followedTopics(q *kmsg.CreateTopicsRequest) (topics []FollowedTopic) {
	for i := range q.Topics {
		set := map[string]string{}
		for _, s := range q.Topics[i].Configs {
			if s.Value != nil {
				set[clone(s.Name)] = clone(*s.Value)
			}
		}
		epoch, err := strconv.ParseInt(set[followedEpoch], 10, 32)
		id, bad := protocol.ParseUUID(set[config.FollowedID])
		if set[config.FollowState] != config.Following || err != nil || bad != nil {
			continue
		}
		delete(set, followedEpoch)
		topics = append(topics, FollowedTopic{
			Name:       clone(q.Topics[i].Topic),
			ID:         id,
			Partitions: int(q.Topics[i].NumPartitions),
			Replicas:   int(q.Topics[i].ReplicationFactor),
			Epoch:      int32(epoch),
			Settings:   set,
		})
	}
	return topics
}

// FollowLeftOut returns what this cluster has not accepted of a FollowRequest.
func FollowLeftOut(r *kmsg.CreateTopicsResponse) (left []LeftOut) {
	for i := range r.Topics {
		t := &r.Topics[i]
		if t.ErrorCode != 0 {
			left = append(left, LeftOut{Topic: t.Topic, Reason: *t.ErrorMessage})
		}
		for _, s := range t.Configs {
			left = append(left, LeftOut{t.Topic, s.Name, *s.Value})
		}
	}
	return left
}

// followTopics handles a FollowRequest. The response has the settings that were left out, each with
// the reason.
func (c *Controller) followTopics(
	in Input, topics []FollowedTopic,
) (*kmsg.CreateTopicsResponse, []Record) {
	r := kmsg.NewPtrCreateTopicsResponse()
	refuse := func(t *FollowedTopic, why string) {
		r.Topics = append(r.Topics, failedTopic(t.Name, outcome{protocol.PolicyViolation, why}))
	}
	w := topicCreation{controller: c, input: in}
	placer := newPlacer(in)
	names := map[string]bool{}
	folded := map[string]bool{}
	for i := range topics {
		t := &topics[i]
		o := w.checkName(t.Name)
		epoch, ok := protocol.FirstEpochAbove(t.Epoch)
		switch {
		case o.failed():
			refuse(t, o.message)
			continue
		case folded[foldName(t.Name)] && mayCollide(t.Name), names[t.Name]:
			refuse(t, "The name collides with another topic.")
			continue
		case !ok:
			refuse(t, fmt.Sprintf("There is no leader epoch above %d.", t.Epoch))
			continue
		}
		id := w.followedID(t)
		factor := max(1, min(t.Replicas, placer.brokers))
		partitions, o := placeNew(in, placer, id, 0, t.Partitions, factor)
		if o.failed() {
			refuse(t, o.message)
			continue
		}
		names[t.Name] = true
		folded[foldName(t.Name)] = true
		w.records = append(w.records, &TopicRecord{Name: t.Name, TopicID: id})
		settings, left := c.followedSettings(in.Image, t)
		w.records = append(w.records, settings...)
		done := kmsg.NewCreateTopicsResponseTopic()
		done.Topic = t.Name
		for _, out := range left {
			reason := kmsg.NewCreateTopicsResponseTopicConfig()
			reason.Name = out.Setting
			reason.Value = &out.Reason
			done.Configs = append(done.Configs, reason)
		}
		r.Topics = append(r.Topics, done)
		for _, rec := range partitions {
			rec.LeaderEpoch = epoch
			w.records = append(w.records, rec)
		}
	}
	if len(w.records) == 0 {
		return r, nil
	}
	if in.Image.Feature(FollowVersion) == 0 {
		w.records = slices.Insert(w.records, 0, Record(&FeatureLevelRecord{Name: FollowVersion, Level: 1}))
	}
	return r, append(w.records, separateProducerIDs(in)...)
}

// followedID returns the id of a new topic that follows another cluster: the id that it has there.
// Some clients would accept no other when a proxy moves them here.
//
// But this cluster can have had an earlier topic with this id. Tiered storage may still have its
// records, and a broker that is down its log. So the topic gets a new id in these cases.
func (w *topicCreation) followedID(t *FollowedTopic) protocol.UUID {
	m := w.input.Image
	isDown := func(b *Broker) bool { return b.Fenced }
	isTiered := strings.EqualFold(t.Settings["remote.storage.enable"], "true")
	if t.ID == (protocol.UUID{}) || m.TopicByID(t.ID) != nil || isTiered || slices.ContainsFunc(m.brokers, isDown) {
		return w.identity(t.Name).id
	}
	return t.ID
}

// firstEpochOf returns the first leader epoch for further partitions of a topic. If the topic has
// followed another cluster, it is above all leader epochs there.
func firstEpochOf(t *Topic) int32 { return protocol.FirstEpochWith(t.Partitions[0].LeaderEpoch) }

// hasFollowers reports whether a topic follows another cluster.
func (m *configTable) hasFollowers() bool {
	for r, set := range m.Configs() {
		if r.Type == TopicConfig && set[config.FollowState] != "" {
			return true
		}
	}
	return false
}

// CopiesSetting reports whether a topic gets a setting from the cluster that it follows. Throttled
// replicas are those of brokers of that cluster.
func CopiesSetting(name string) bool {
	return !isFixed(TopicConfig, name) && name != "follower.replication.throttled.replicas" &&
		name != "leader.replication.throttled.replicas"
}

// followedSettings returns the records with the settings of a topic that follows another cluster,
// and the settings that this cluster does not accept.
func (c *Controller) followedSettings(m *Image, t *FollowedTopic) ([]Record, []LeftOut) {
	kept, refused := c.acceptedSettings(m, t.Name, t.Settings)
	maps.DeleteFunc(kept, func(name, _ string) bool { return !CopiesSetting(name) })
	kept[config.FollowState] = config.Following
	if t.ID != (protocol.UUID{}) {
		kept[config.FollowedID] = t.ID.String()
	}
	return settingRecords(t.Name, kept), refused
}

// mayAlterFollowing reports whether a client may change the state of a topic that follows another
// cluster. It may detach the topic, but not make a topic follow: that needs a new topic.
func mayAlterFollowing(r Resource, name, old string, value *string) bool {
	return r.Type == TopicConfig && name == config.FollowState && old != "" &&
		(value == nil || *value == config.Following || *value == config.Detaching)
}

// pausedName is the resource of type HistoryConfig that remembers what PauseFollowing has replaced.
const pausedName = "paused"

// PauseFollowing returns the records that keep a copy of a cluster from contacting the cluster that its
// original follows. An empty cluster-wide value also overrides the brokers' static configs.
func PauseFollowing(m *Image) []Record {
	was, _ := m.PausedSource()
	var records []Record
	for r, set := range m.Configs() {
		if r.Type != BrokerConfig || set[config.Follow] == "" {
			continue
		}
		was = set[config.Follow]
		if r.Name != "" {
			records = append(records, &ConfigRecord{ResourceType: BrokerConfig, ResourceName: r.Name, Name: config.Follow})
		}
	}
	return append(records,
		&ConfigRecord{ResourceType: BrokerConfig, Name: config.Follow, Value: new(string)},
		&ConfigRecord{ResourceType: HistoryConfig, ResourceName: pausedName, Name: config.Follow, Value: &was})
}

// PausedSource returns the dynamic config that PauseFollowing has replaced, if any. ok is false if this
// cluster is not a copy, or if all followed topics are detached.
func (m *Image) PausedSource() (source string, ok bool) {
	source, ok = m.Config(HistoryConfig, pausedName)[config.Follow]
	return source, ok && (m.Feature(FollowVersion) == 0 || m.hasFollowers())
}
