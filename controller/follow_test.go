package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
)

func (w *world) follow(topics ...FollowedTopic) []LeftOut {
	w.t.Helper()
	return FollowLeftOut(w.handle(FollowRequest(topics)).(*kmsg.CreateTopicsResponse))
}

// alterState changes branch.state of a topic as a client does. nil removes it.
func (w *world) alterState(topic string, value *string) protocol.Code {
	op := kmsg.IncrementalAlterConfigOpSet
	if value == nil {
		op = kmsg.IncrementalAlterConfigOpDelete
	}
	r := w.handle(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.FollowState, Op: op, Value: value}},
	}}}).(*kmsg.IncrementalAlterConfigsResponse)
	return protocol.Code(r.Resources[0].ErrorCode)
}

// Topics that follow another cluster have leader epochs above all of that cluster, also in
// partitions that are added later. Clients can only end the following.
func TestFollow(t *testing.T) {
	w := securedBroker(t)
	id := protocol.UUID{7}
	left := w.follow(
		FollowedTopic{Name: "orders", ID: id, Partitions: 2, Replicas: 3, Epoch: 41, Settings: map[string]string{
			"retention.ms": "5000", "segment.bytes": "7", "leader.replication.throttled.replicas": "*",
		}},
		FollowedTopic{Name: "moved-twice", Partitions: 1, Replicas: 1, Epoch: 5<<20 + 3},
		FollowedTopic{Name: "no-epoch", Partitions: 1, Replicas: 1, Epoch: 1<<31 - 1},
	)
	if len(left) != 2 || left[0].Setting != "segment.bytes" || left[1].Topic != "no-epoch" {
		t.Errorf("left out: %+v", left)
	}
	epochs := func(topic string, want ...int32) {
		t.Helper()
		for i, epoch := range want {
			if p := w.m.Topic(topic).Partition(int32(i)); p == nil || p.LeaderEpoch != epoch || len(p.Replicas) != 1 {
				t.Errorf("partition %d of %s: %+v, want leader epoch %d and one replica", i, topic, p, epoch)
			}
		}
	}
	epochs("orders", 1<<20, 1<<20)
	epochs("moved-twice", 6<<20)
	w.handle(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: 3}}})
	epochs("orders", 1<<20, 1<<20, 1<<20)
	if w.m.NextProducerID() < branchProducerIDs {
		t.Errorf("the next producer id is %d, which the other cluster can have", w.m.NextProducerID())
	}

	if w.m.Topic("moved-twice").ID == (protocol.UUID{}) {
		t.Error("a topic without an id in the other cluster has none here")
	}

	set := w.m.Config(TopicConfig, "orders")
	if len(set) != 3 || set[config.FollowState] != config.Following || set[config.FollowedID] != id.String() || set["retention.ms"] != "5000" {
		t.Errorf("settings: %v", set)
	}
	// Tools that replace all settings of a topic do not detach it.
	w.handle(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}}})
	if set := w.m.Config(TopicConfig, "orders"); len(set) != 2 || set[config.FollowState] != config.Following {
		t.Errorf("settings after AlterConfigs: %v", set)
	}
	down := &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: FollowVersion, UpgradeType: 2}}}
	if r := w.handle(down).(*kmsg.UpdateFeaturesResponse); r.ErrorCode == 0 {
		t.Error("the feature is taken back while topics follow")
	}
	detaching, other := config.Detaching, "other"
	if code := w.alterState("orders", &other); code != protocol.InvalidConfig {
		t.Errorf("an unknown state: %v", code)
	}
	if code := w.alterState("orders", &detaching); code != protocol.None {
		t.Errorf("detaching: %v", code)
	}
	for _, topic := range []string{"orders", "moved-twice"} {
		if code := w.alterState(topic, nil); code != protocol.None || len(w.m.Config(TopicConfig, topic)) != 0 {
			t.Errorf("detached: %v, settings %v", code, w.m.Config(TopicConfig, topic))
		}
	}
	byClient := w.handle(&ClientRequest{Request: FollowRequest([]FollowedTopic{{Name: "own", Partitions: 1, Replicas: 1}})})
	if r := byClient.(*kmsg.CreateTopicsResponse); r.Topics[0].ErrorCode != int16(protocol.InvalidConfig) || w.m.Topic("own") != nil {
		t.Errorf("a client created a topic that follows: %+v", r.Topics[0])
	}
	following := config.Following
	if code := w.alterState("orders", &following); code != protocol.InvalidConfig {
		t.Errorf("a client made a topic follow: %v", code)
	}
	if r := w.handle(down).(*kmsg.UpdateFeaturesResponse); r.ErrorCode != 0 {
		t.Errorf("the feature cannot be taken back after all topics were detached: %v", protocol.Code(r.ErrorCode))
	}
}

// A topic has the id that it has in the other cluster, unless this cluster can still have records
// of an earlier topic with that id.
func TestFollowedID(t *testing.T) {
	w := securedBroker(t)
	w.follow(
		FollowedTopic{Name: "orders", ID: protocol.UUID{7}, Partitions: 1, Replicas: 1},
		FollowedTopic{Name: "tiered", ID: protocol.UUID{8}, Partitions: 1, Replicas: 1,
			Settings: map[string]string{"remote.storage.enable": "true"}},
	)
	w.commit([]Record{&RegisterBrokerRecord{BrokerID: 2, Incarnation: uuidB, BrokerEpoch: -1, Fenced: true, Features: SupportedFeatures}})
	w.follow(FollowedTopic{Name: "late", ID: protocol.UUID{9}, Partitions: 1, Replicas: 1})
	for name, want := range map[string]protocol.UUID{"orders": {7}, "tiered": {8}, "late": {9}} {
		if got := w.m.Topic(name).ID; (got == want) != (name == "orders") {
			t.Errorf("topic %s has id %v, and %v in the other cluster", name, got, want)
		}
	}
}
