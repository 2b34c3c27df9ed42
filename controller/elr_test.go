package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// elrCluster returns the cluster of three with eligible leader replicas enabled, a second topic,
// and min.insync.replicas=2 for both.
func elrCluster(t *testing.T) *world {
	w := three(t)
	w.setFeature(ELRVersion, 1)
	w.handle(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{with(assigned("own", []int32{0, 1, 2}), "min.insync.replicas", "2")}})
	w.mustAlter(kmsg.ConfigResourceTypeBroker, "", ptr("2"))
	return w
}

func (w *world) setFeature(name string, level int16) {
	w.t.Helper()
	q := kmsg.NewPtrUpdateFeaturesRequest()
	kind := int8(upgrade)
	if level == 0 {
		kind = safeDowngrade
	}
	q.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: name, MaxVersionLevel: level, UpgradeType: kind}}
	if r := w.handle(q).(*kmsg.UpdateFeaturesResponse); r.ErrorCode != 0 || w.m.Feature(name) != level {
		w.t.Fatalf("UpdateFeatures: %+v", r)
	}
}

// A feature that depends on a metadata.version can be enabled with it, but not before.
func TestFeatureNeedsMetadata(t *testing.T) {
	w := newWorld(t, 1, false)
	w.commit([]Record{&FeatureLevelRecord{MetadataVersion, 22}})
	q := kmsg.NewPtrUpdateFeaturesRequest()
	q.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: ELRVersion, MaxVersionLevel: 1, UpgradeType: upgrade}}
	r := w.handle(q).(*kmsg.UpdateFeaturesResponse)
	if protocol.Code(r.ErrorCode) != protocol.InvalidUpdateVersion || !strings.HasSuffix(*r.ErrorMessage, "because it depends on metadata.version level 23") {
		t.Errorf("with metadata.version 22: %+v", r)
	}
	q.FeatureUpdates = append(q.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: MetadataVersion, MaxVersionLevel: 23, UpgradeType: upgrade})
	if r := w.handle(q).(*kmsg.UpdateFeaturesResponse); r.ErrorCode != 0 || w.m.Feature(ELRVersion) != 1 {
		t.Errorf("with metadata.version 23 in the same request: %+v", r)
	}
}

// alterMinISR sets min.insync.replicas, or removes it.
func (w *world) alterMinISR(kind kmsg.ConfigResourceType, name string, value *string) kmsg.IncrementalAlterConfigsResponseResource {
	w.t.Helper()
	op := kmsg.IncrementalAlterConfigOpSet
	if value == nil {
		op = kmsg.IncrementalAlterConfigOpDelete
	}
	return w.handle(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: minISRSetting, Op: op, Value: value}}}}}).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
}

func (w *world) mustAlter(kind kmsg.ConfigResourceType, name string, value *string) {
	w.t.Helper()
	if r := w.alterMinISR(kind, name, value); r.ErrorCode != 0 {
		w.t.Fatal(*r.ErrorMessage)
	}
}

func (w *world) fenceBroker(id int32) {
	w.beat(id, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
}

// want checks the leader, ISR and ELR of the first partition of a topic.
func (w *world) want(topic string, leader int32, isr, elr []int32) {
	w.t.Helper()
	p := w.m.Topic(topic).Partitions[0]
	if p.Leader != leader || !slices.Equal(p.ISR, isr) || !slices.Equal(slices.Sorted(slices.Values(p.ELR)), elr) {
		w.t.Errorf("%s: leader %d, ISR %v, ELR %v, last leader %v, want leader %d, ISR %v, ELR %v", topic, p.Leader, p.ISR, p.ELR, p.LastELR, leader, isr, elr)
	}
}

// While eligible leader replicas are enabled, all brokers have the same min.insync.replicas. The
// messages are Kafka's.
func TestOneMinISR(t *testing.T) {
	w := three(t)
	delete1 := &ConfigRecord{BrokerConfig, "", minISRSetting, nil}
	w.commit([]Record{delete1, &ConfigRecord{BrokerConfig, "1", minISRSetting, ptr("3")}, &ConfigRecord{BrokerConfig, "1", "log.retention.ms", ptr("3")}})
	w.setFeature(ELRVersion, 1)
	if got := w.m.Config(BrokerConfig, "")[minISRSetting]; got != "1" {
		t.Errorf("the cluster-wide min.insync.replicas is %q, want 1", got)
	}
	if set := w.m.Config(BrokerConfig, "1"); len(set) != 1 {
		t.Errorf("settings of broker 1: %v, want one", set)
	}
	for _, c := range []struct {
		name  string
		value *string
		want  string
	}{
		{"1", ptr("2"), "Broker-level min.insync.replicas cannot be altered while ELR is enabled."},
		{"", nil, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled."},
		{"", ptr("2"), ""},
	} {
		r := w.alterMinISR(kmsg.ConfigResourceTypeBroker, c.name, c.value)
		if c.want == "" && r.ErrorCode != 0 || c.want != "" && (protocol.Code(r.ErrorCode) != protocol.InvalidConfig || !strings.Contains(*r.ErrorMessage, c.want)) {
			t.Errorf("min.insync.replicas of %q: %+v", c.name, r)
		}
	}
	w.setFeature(ELRVersion, 0)
	w.mustAlter(kmsg.ConfigResourceTypeBroker, "1", ptr("2"))
	w.mustAlter(kmsg.ConfigResourceTypeBroker, "", nil)
}

// Once the leader may go on alone, the other replicas fall behind and are no longer eligible.
func TestLowerMinISR(t *testing.T) {
	w := elrCluster(t)
	w.fenceBroker(2)
	w.fenceBroker(1)
	w.want("t", 0, []int32{0}, []int32{1})
	w.want("own", 0, []int32{0}, []int32{1})
	w.mustAlter(kmsg.ConfigResourceTypeBroker, "", ptr("1"))
	w.want("t", 0, []int32{0}, nil)
	w.want("own", 0, []int32{0}, []int32{1})
	w.fenceBroker(0)
	w.want("own", -1, nil, []int32{0, 1})
	// nothing is written without a leader
	w.mustAlter(kmsg.ConfigResourceTypeTopic, "own", ptr("1"))
	w.want("own", -1, nil, []int32{0, 1})
	w.beat(1, nil)
	w.want("own", 1, []int32{1}, nil)
}

// The last member of an ISR from before the feature was enabled can lead afterwards, even after an
// unclean shutdown.
func TestFeatureRaisedWithoutLeader(t *testing.T) {
	w := three(t)
	for _, id := range []int32{2, 1, 0} {
		w.fenceBroker(id)
	}
	w.want("t", -1, []int32{0}, nil)
	w.setFeature(ELRVersion, 1)
	w.mustRegister(0, 9)
	w.want("t", -1, nil, nil)
	w.setFeature(ELRVersion, 0) // removing the setting makes no difference either
	for id := range int32(3) {
		w.enter(id, 1)
	}
	w.want("t", 0, []int32{0}, nil)
	if last := w.m.Topic("t").Partitions[0].LastELR; len(last) != 0 {
		t.Errorf("LastELR is still %v after the election", last)
	}
}

// The last leader cannot lead again after a reassignment has removed its replica.
func TestLastLeaderWithoutReplica(t *testing.T) {
	w := elrCluster(t)
	for want, replicas := range map[int32][]int32{noLeader: {0}, 1: {1}} {
		topic := &Topic{Partitions: []*Partition{{Replicas: replicas, LastELR: []int32{1}, Leader: noLeader}}}
		if leader, _ := newPartitionChange(w.m, topic, 0).chooseLeader(); leader != want {
			t.Errorf("replicas %v: the leader is %d, want %d", replicas, leader, want)
		}
	}
}

// Reporting the directory of a replica does not change which replicas are eligible.
func TestAssignedDirectoryKeepsELR(t *testing.T) {
	w := elrCluster(t)
	w.fenceBroker(2)
	w.fenceBroker(1)
	topic := w.m.Topic("t")
	own := w.m.Broker(0).LogDirs[0]
	w.commit([]Record{&PartitionChangeRecord{TopicID: topic.ID, Leader: NoLeaderChange, LeaderRecoveryState: -1, Directories: []protocol.UUID{DirUnassigned, {1, 1}, {2, 1}}}})
	w.handle(&kmsg.AssignReplicasToDirsRequest{BrokerID: 0, BrokerEpoch: w.m.Broker(0).Epoch, Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{ID: own,
		Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{TopicID: topic.ID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: 0}}}}}}})
	if got := w.m.Topic("t").Partitions[0].Directories[0]; got != own {
		t.Error("the directory of the replica was not recorded")
	}
	w.want("t", 0, []int32{0}, []int32{1})
}
